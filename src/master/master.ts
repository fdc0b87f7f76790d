/**
 * A master process: connects its parts to each other and to the API objects, and starts and stops them.
 * It knows no transport: servers call the API objects, and the store and the peer links are passed in.
 */
import { anySignal, withDeadline } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import { Scope } from "../util/async/scope.ts";
import { AgentSessions } from "../api/master/agent-sessions.ts";
import { Numbers } from "../api/master/leadership.ts";
import { LeaderViews } from "../api/master/leader-views.ts";
import { MesosOperator } from "../api/master/mesos-operator.ts";
import { BrowserService } from "../api/master/browser-service.ts";
import { bundledFrameworkUrls } from "../core/views/framework-address.ts";
import { type CheckAssignment, checkAssignment } from "../api/master/assignments.ts";
import { assignmentsIn } from "../core/views/assignments.ts";
import { Delegation } from "../api/master/delegation.ts";
import { OperatorCalls } from "../api/master/operator-calls.ts";
import { SchedulerSessions } from "../api/master/scheduler-sessions.ts";
import { sameContent } from "../util/base/same-content.ts";
import type { Random } from "../util/base/random.ts";
import type { DrillFaults } from "../core/interfaces/drill-faults.ts";
import type { Store } from "../core/interfaces/registry.ts";
import type { PeerLinks } from "../core/interfaces/peers.ts";
import type { TaskSeal } from "../core/interfaces/task-seal.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import type { EtcdMember } from "../wire/gen/mesarch/v1/overview.ts";
import type { Authorities, MetaRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { Announcer } from "./announcer.ts";
import { RoleCycle } from "./role-cycle.ts";
import { Candidacy } from "./election/candidacy.ts";
import { awaitSupportedMasters, bootstrap, clearOwnName } from "./election/entrance.ts";
import { Follower } from "./standby/follower.ts";
import { observeMaster } from "./reporting/gauges.ts";
import { LeaseKeeper } from "./election/lease-keeper.ts";
import { type OwnFacts, MesosReport } from "./reporting/mesos-report.ts";
import { MasterReport } from "./reporting/master-report.ts";
import type { MasterOptions } from "./options.ts";
import { OwnCandidate } from "./election/own-candidate.ts";
import { warmUp } from "./standby/warm-up.ts";
import { tellOutages } from "./standby/store-outage.ts";
import { type OwnState, Watchtower } from "./election/watchtower.ts";
import { TaskSites } from "../api/master/task-sites.ts";
import { taskSite } from "../core/views/task-site.ts";
import type { CredentialPage, IssuedCredential } from "../wire/gen/mesarch/v1/credentials.ts";
import type { OperatorResponse } from "../wire/gen/mesarch/v1/operator.ts";
import type { RevocationSigner } from "../core/interfaces/revocations.ts";
import { RevocationFeed } from "../api/master/revocation-feed.ts";
import type { MasterCondition } from "./reporting/readiness.ts";
import type { HostProber } from "../core/interfaces/host-prober.ts";
import { HostProbes } from "./leading/host-probes.ts";
import { hostOf } from "../core/model/network/host-port.ts";
import { hostOfEndpoint } from "../core/model/problems/cluster.ts";
import { leaderFacts, listenersOf } from "./links/link-facts.ts";
import { type LinkProbes, LinkWatch } from "./links/link-watch.ts";
import { ownNameClash } from "../core/views/name-clashes.ts";

export interface MasterDeps {
  readonly store: Store;
  readonly peers: PeerLinks;
  /** If absent, hosts are not checked for silence (5.8). */
  readonly hostProber?: HostProber | undefined;
  /** If absent, links are not tested (29.1). */
  readonly linkProbes?: LinkProbes | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  /** Why the store does not work, for people; empty if nothing is known to be wrong. */
  readonly storeTrouble?: (() => string) | undefined;
  readonly etcdMembers?: (() => EtcdMember[]) | undefined;
  /** The principals of the agents that were recently refused for an expired certificate. */
  readonly expiredAgents?: (() => string[]) | undefined;
  /** Default: no operator may crash or hang this process. */
  readonly drills?: DrillFaults | undefined;
  /** What operators are told of this process by Mesos' API. */
  readonly mesos?: OwnFacts | undefined;
  /** Of rows. Absent: secrets of tasks are stored as they are. */
  readonly seal?: TaskSeal | undefined;
  /** Absent without an authority key. */
  readonly revocationSigner?: RevocationSigner | undefined;
  /** Adds which CA each credential depends on. Absent without a built-in CA. */
  readonly completeCredentials?: ((page: CredentialPage, issued: readonly IssuedCredential[]) => CredentialPage) | undefined;
}

export class Master implements AsyncDisposable {
  readonly schedulers: SchedulerSessions;
  readonly agents: AgentSessions;
  readonly operators: OperatorCalls;
  readonly delegation: Delegation;
  readonly checkAssignment: CheckAssignment;
  readonly browsers: BrowserService;
  readonly taskSites: TaskSites;
  readonly mesosOperator: MesosOperator;
  readonly views: LeaderViews;
  readonly revocations: RevocationFeed;
  /** Rejects when the master cannot go on (another master has its name, the store went back in time). */
  readonly done: Promise<void>;

  readonly #options: MasterOptions;
  readonly #verbosity: MesosReport["verbosity"];
  readonly #deps: MasterDeps;
  readonly #incarnation: string;
  readonly #scope = new Scope("master");
  readonly #follower: Follower;
  readonly #lease: LeaseKeeper;
  readonly #watchtower: Watchtower;
  readonly #announcer: Announcer;
  readonly #candidacy: Candidacy;
  readonly #roles: RoleCycle;
  readonly #report: MasterReport;
  readonly #hostProbes: HostProbes | undefined;
  readonly #links: LinkWatch | undefined;
  readonly #numbers = new Numbers();
  readonly #stopping = new AbortController();
  #meta: MetaRecord | undefined;
  #authorities: Authorities | undefined;
  #onAuthorities: () => void = () => {};

  constructor(options: MasterOptions, deps: MasterDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#incarnation = deps.random.hex(8);
    const { clock, telemetry, store, peers } = deps;
    this.#follower = new Follower(store, clock, telemetry, deps.seal, options.recentTasks);
    this.#lease = new LeaseKeeper(store, options.leaseTtlSeconds * 1000, clock, telemetry.log);
    const { name: master, address, version, http } = options;
    const self = { master, incarnation: this.#incarnation, address, version, secret: peers.secret, http, seal: deps.seal?.id ?? "" };
    const own = new OwnCandidate({ self, store, clock, telemetry, lease: this.#lease });
    this.schedulers = new SchedulerSessions(this.#numbers, clock, deps.random, telemetry, options.rateLimits);
    const { policy } = options.machine;
    this.revocations = new RevocationFeed(clock, deps.revocationSigner);
    this.agents = new AgentSessions(this.#numbers, policy, this.revocations, clock, { settings: options.sessionQueue, log: telemetry.log });
    this.views = new LeaderViews(options.name, clock, policy);
    const addressOf = (agentId: string): string | undefined => this.#follower.tables.agents.get(agentId)?.address;
    this.#hostProbes = deps.hostProber && new HostProbes({ prober: deps.hostProber, clock, incarnation: this.#incarnation, addressOf });
    this.#links = deps.linkProbes && this.#watchLinks(deps.linkProbes);
    this.#watchtower = new Watchtower({
      self: { master: options.name, incarnation: this.#incarnation, address: options.address },
      links: peers,
      clock,
      heartbeatMs: options.heartbeatMs,
      suspicion: options.suspicion,
      leaseMs: options.leaseTtlSeconds * 1000,
      clusterSize: () => ({ agents: this.#follower.tables.agentsIn, tasks: this.taskCount }),
      log: telemetry.log,
      ownState: () => this.#ownState(),
      onChange: () => {
        this.#announcer.checkLeader();
        this.#candidacy.wake();
      },
      onPeer: (beat, record) => {
        this.#report.peer(beat);
        this.#hostProbes?.onHeartbeat(beat);
        this.#links?.onHeartbeat(beat.links);
        this.#announcer.onHeartbeat(beat, record);
      },
      onUnreadable: (key) =>
        this.#report.alarm(`candidate ${key}`, `candidate key ${key} was not written by a master; delete it in etcd`, telemetry.log),
    });
    this.#report = new MasterReport({
      options,
      clock,
      follower: this.#follower,
      watchtower: this.#watchtower,
      leadership: () => this.#roles.leadership?.loop,
      reach: () => ({ agents: this.#agentsReached(), clients: this.views.watching }),
      roundTripMs: () => store.roundTripMs(),
      storeTrouble: deps.storeTrouble,
      etcdMembers: deps.etcdMembers,
      expiredAgents: deps.expiredAgents,
      failedLinks: () => this.#links?.failedLinks(),
      exportFailure: () => telemetry.exportFailure(),
    });
    this.operators = new OperatorCalls(
      this.#numbers,
      clock,
      {
        answerStale: (request, caller) => this.#report.answerStale(request, caller, this.views.view.obstacle),
        complete: (response, caller) => this.#withCaStates(response) ?? this.#report.complete(response, caller),
        stepDown: (traceparent) => void this.#roles.leadership?.handover.run("operator", traceparent),
        drills: deps.drills,
      },
      telemetry,
      policy,
    );
    this.taskSites = new TaskSites(policy, (caller, launchId) => taskSite(this.#follower.tables, policy, caller, launchId));
    this.browsers = new BrowserService({
      clock,
      policy,
      views: this.views,
      operators: this.operators,
      url: options.uiUrl,
      allowsDrills: deps.drills !== undefined,
      revision: () => this.#roles.leadership?.loop?.committer.revision ?? this.#follower.shownRevision,
      frameworkUrls: (trustedOnly) => bundledFrameworkUrls(this.#follower.tables, policy, trustedOnly),
    });
    const recordOf = (owner: string) => this.#follower.tables.owners.get(owner);
    this.delegation = new Delegation(policy, this.operators, () => this.#follower.tables.meta, recordOf);
    this.checkAssignment = (request, caller) => checkAssignment(policy, assignmentsIn(this.#follower.tables), request, caller);
    const report = new MesosReport({
      clock,
      telemetry,
      own: deps.mesos,
      leadership: () => this.#roles.leadership?.loop,
      subscribers: () => this.mesosOperator.subscribed,
      loadMs: () => (this.#follower.shownRevision === 0 ? undefined : this.#follower.loadMs),
    });
    this.#verbosity = report.verbosity;
    this.mesosOperator = new MesosOperator(this.#numbers, clock, report, options.machine.schedulerHeartbeatMs, telemetry, policy);
    this.#announcer = new Announcer({ apis: this, watchtower: this.#watchtower, follower: this.#follower, isLeading: () => this.leading });
    const parts = {
      ...deps,
      options,
      follower: this.#follower,
      watchtower: this.#watchtower,
      lease: this.#lease,
      report: this.#report,
      announcer: this.#announcer,
      hostProbes: this.#hostProbes,
      stopping: this.#stopping.signal,
    };
    this.#candidacy = new Candidacy({ ...parts, own, views: this.views });
    this.#roles = new RoleCycle({ ...parts, own, candidacy: this.#candidacy, doors: this, numbers: this.#numbers, seal: deps.seal });
    this.done = this.#scope.done;
    this.#watchtower.start();
  }

  /** As the registry has it, which a leader's tables are ahead of; undefined: there is none, or it was not read yet. */
  get authorities(): Authorities | undefined {
    return this.#authorities;
  }

  /** The last committed row that this master has seen. Undefined until the registry has been read. */
  get meta(): MetaRecord | undefined {
    return this.#meta;
  }

  mastersWithoutLogins(): string[] {
    return this.#watchtower.candidates.flatMap(({ record }) => (record.endsLogins === true ? [] : record.master));
  }

  namesakesOf(agentPrincipal: string): string[] | undefined {
    return ownNameClash(this.#follower.tables, agentPrincipal)?.addresses;
  }

  /** From the registry, or from a leadership that has written them. */
  metaIs(meta: MetaRecord | undefined): void {
    this.#meta = meta ?? this.#meta;
    if (meta !== undefined) this.revocations.update(meta);
    const authorities = meta?.authorities;
    // Every write of the row decodes to a new object, and a new authority makes this master renew its certificate.
    if (sameContent(authorities, this.#authorities)) return;
    this.#authorities = authorities;
    this.#onAuthorities();
  }

  /** Calls back whenever they may be others. */
  onAuthorities(callback: () => void): void {
    this.#onAuthorities = callback;
  }

  /** Begins to follow and to queue. The doors must be open already (2.14). */
  start(): void {
    this.#scope.defer(
      observeMaster(this.#deps.telemetry.instruments, {
        follower: this.#follower,
        leadership: () => this.#roles.leadership?.loop,
        leaderRevision: () => this.#report.leaderRevision(),
        condition: () => this.condition,
        problems: () => this.#report.problems(),
      }),
    );
    this.#scope.defer(() => this.#hostProbes?.cancel());
    this.#scope.defer(() => this.views.close());
    this.#scope.defer(() => this.#watchtower[Symbol.asyncDispose]());
    this.#scope.run((signal) => this.#live(signal));
  }

  /** Hands over if it leads, then ends (2.15). */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#roles.resign();
    await this.#scope.stop();
    this.#verbosity.set(0, 0);
    using bounded = withDeadline(undefined, 1_000, this.#deps.clock);
    await this.#deps.store.revokeLease(bounded.signal).catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  get leading(): boolean {
    return this.#roles.leadership !== undefined;
  }

  get taskCount(): number {
    return this.#follower.tables.tasks.size;
  }

  /** False until the first load of the registry has ended. */
  get hasLoaded(): boolean {
    return this.#follower.shownRevision > 0;
  }

  get condition(): MasterCondition {
    const { view, obstacles } = this.views;
    const leadership = this.#roles.leadership;
    return {
      isLoaded: leadership !== undefined || this.#follower.revision > 0,
      isRegistryBlocked: obstacles.registry !== "",
      isStoreSilent: obstacles.store !== "",
      stalledMs: leadership?.loop.committer.stuckMs(this.#deps.clock.now()) ?? 0,
      stallAfterMs: leadership?.loop.stallAfterMs,
      knowsLeader: view.leader !== "",
      isLeader: view.leading && leadership?.handover.isReleased === false,
      isStopping: this.#stopping.signal.aborted,
    };
  }

  async #live(signal: AbortSignal): Promise<void> {
    const { clusterId } = await bootstrap(this.#options.initialFormat, this.views, this.#deps, signal);
    this.views.clusterIs(clusterId);
    this.#deps.telemetry.clusterIs(clusterId);
    await clearOwnName(this.#options, this.#deps, signal);
    await awaitSupportedMasters(this.views, this.#deps, signal);
    this.#scope.run((inner) => this.#lease.run(inner));
    this.#scope.run((inner) => this.#candidacy.watchQueue(inner));
    this.#scope.run((inner) => tellOutages(this.#deps, this.views, this.#lease, inner));
    this.#scope.run((inner) => this.#warmUp(inner));
    if (this.#links !== undefined) this.#scope.run((inner) => this.#links!.run(inner));
    await this.#roles.run(signal);
  }

  #watchLinks(probes: LinkProbes): LinkWatch {
    const { clock, random, etcdMembers = () => [] } = this.#deps;
    const { address, etcdPeerPort, machine } = this.#options;
    const watch = new LinkWatch({
      ...probes,
      host: hostOf(address),
      tables: () => this.#follower.tables,
      listeners: () =>
        listenersOf({
          masters: this.#watchtower.candidates.map(({ record }) => record),
          servicesUrls: bundledFrameworkUrls(this.#follower.tables, machine.policy, true, ["services"]),
          etcdUrls: etcdMembers().map(({ endpoint }) => endpoint),
          etcdPeerPort,
        }),
      failingMembers: () => etcdMembers().flatMap(({ endpoint, downMs }) => (downMs === undefined ? [] : hostOfEndpoint(endpoint))),
      unheardMasters: () =>
        this.#watchtower.candidates.flatMap((each) => (this.#watchtower.verdictOn(each) === "alive" ? [] : hostOf(each.record.address))),
      leader: () => this.#roles.leadership && leaderFacts(this.#roles.leadership.loop, clock),
      clock,
      random,
    });
    this.agents.onLinkReport = (report, principal) => watch.onReport(report, principal);
    return watch;
  }

  #withCaStates(response: OperatorResponse): OperatorResponse | undefined {
    if (response.answer?.$case !== "credentials") return undefined;
    const value = this.#deps.completeCredentials?.(response.answer.value, this.#follower.tables.meta?.issued?.entries ?? []);
    return value && { ...response, answer: { $case: "credentials", value } };
  }

  /** Runs the warm-up once. It is aborted if this master becomes the leader. */
  async #warmUp(signal: AbortSignal): Promise<void> {
    using both = anySignal([signal, this.#roles.firstElection]);
    await warmUp(this.#options, this.#deps.random, both.signal);
  }

  /** A stream over a cut link stays open for up to 30 s, but probes show the cut sooner (2.16). */
  #agentsReached(): number {
    const cutOff = this.#roles.leadership?.loop.machine.state.hosts.cutOff.size ?? 0;
    return Math.max(0, this.agents.connected - cutOff);
  }

  #ownState(): OwnState {
    const now = this.#deps.clock.now();
    const loop = this.#roles.leadership?.loop;
    const { etcdCompactedAt } = this.#report;
    return {
      master: this.#options.name,
      incarnation: this.#incarnation,
      candidateKey: this.#candidacy.fence?.candidateKey ?? "",
      candidateRevision: this.#candidacy.fence?.createRevision ?? 0,
      leading: loop === undefined ? undefined : { ...loop.epoch },
      foldedRevision: loop?.committer.revision ?? this.#follower.revision,
      stuckMs: Math.round(loop?.committer.stuckMs(now) ?? 0),
      roundTripMs: this.#report.ownRoundTripMs(),
      serving: this.#roles.leadership?.stalls.state(now),
      agentsConnected: this.#agentsReached(),
      hostProbes: this.#hostProbes?.list(),
      links: this.#links?.takeUnsent(),
      backup: this.#options.backup?.(),
      fillingDisks: this.#report.ownDisks(),
      failedDisks: this.#report.ownFailedDisks(),
      telemetryFailure: this.#deps.telemetry.exportFailure(),
      clientWarnings: this.#report.ownClientWarnings(),
      failingChores: this.#report.ownFailingChores(),
      etcdCompactedMsAgo: loop === undefined || etcdCompactedAt === undefined ? undefined : Math.round(now - etcdCompactedAt),
      handingOver: this.#roles.leadership?.handover.isReleased ?? false,
      clusterId: this.#follower.tables.meta?.clusterId ?? "",
      address: this.#options.address,
    };
  }
}
