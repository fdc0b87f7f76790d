/**
 * A master process: follows the registry, queues for leadership, leads, and steps back in place. One scope per role.
 * Knows no transport: the doors are handed the `api` objects, the stores and links come as ports.
 */
import { anySignal, delay, withDeadline } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import { Scope } from "../util/async/scope.ts";
import { AgentSessions } from "../api/agent-sessions.ts";
import { type LeaderHint, Numbers } from "../api/leadership.ts";
import { LeaderViews } from "../api/leader-views.ts";
import { MesosOperator } from "../api/mesos-operator.ts";
import { BrowserService } from "../api/browser-service.ts";
import { bundledFrameworkUrls } from "../core/views/framework-address.ts";
import { Delegation } from "../api/delegation.ts";
import { OperatorCalls } from "../api/operator-calls.ts";
import { SchedulerSessions } from "../api/scheduler-sessions.ts";
import { epochText } from "../util/base/epoch.ts";
import { MesarchError } from "../util/base/errors.ts";
import { sameContent } from "../util/base/same-content.ts";
import type { Random } from "../util/base/random.ts";
import { httpText } from "../core/model/host-port.ts";
import type { DrillFaults } from "../core/interfaces/drill-faults.ts";
import type { Candidate, Fence, Store } from "../core/interfaces/registry.ts";
import type { PeerLinks } from "../core/interfaces/peers.ts";
import { StoreError } from "../core/interfaces/store-errors.ts";
import type { TaskSeal } from "../core/interfaces/task-seal.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import type { EtcdMember } from "../wire/gen/mesarch/v1/overview.ts";
import type { PeerHeartbeat } from "../wire/gen/mesarch/v1/peers.ts";
import type { Authorities, CandidateRecord, MetaRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { Campaign, type CampaignResult, type Victory } from "./election/campaign.ts";
import { bootstrap, clearOwnName, mayQueue, STORE_RETRY_MS } from "./election/entrance.ts";
import { Follower } from "./standby/follower.ts";
import { observeMaster } from "./reporting/gauges.ts";
import type { LeadershipEnd } from "./leading/leader-contract.ts";
import { Leadership, removeKey } from "./leading/leadership.ts";
import { LeaseKeeper } from "./election/lease-keeper.ts";
import { type OwnFacts, MesosReport } from "./reporting/mesos-report.ts";
import { MasterReport } from "./reporting/master-report.ts";
import type { MasterOptions } from "./options.ts";
import { OwnCandidate } from "./election/own-candidate.ts";
import { tellReach } from "./election/reach.ts";
import { warmUp } from "./standby/warm-up.ts";
import { tellOutages } from "./standby/store-outage.ts";
import { type KnownCandidate, Watchtower } from "./election/watchtower.ts";
import { TaskSites } from "../api/task-sites.ts";
import { taskSite } from "../core/views/task-site.ts";
import { RevocationFeed } from "../api/revocation-feed.ts";
import type { MasterCondition } from "./reporting/readiness.ts";

export interface MasterDeps {
  readonly store: Store;
  readonly peers: PeerLinks;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  /** Why the store does not work, for people; empty if nothing is known to be wrong. */
  readonly storeTrouble?: (() => string) | undefined;
  readonly etcdMembers?: (() => EtcdMember[]) | undefined;
  /** Default: no operator may crash or hang this process. */
  readonly drills?: DrillFaults | undefined;
  /** What operators are told of this process by Mesos' API. */
  readonly mesos?: OwnFacts | undefined;
  /** Of rows. Absent: secrets of tasks are stored as they are. */
  readonly seal?: TaskSeal | undefined;
}

/** Pause before queueing again after a leadership that ended by a bug or a foreign writer. */
const FAILURE_PAUSE_MS = 5_000;
/** Masters that clients and agents are told of. */
const MAX_NAMED = 16;

export class Master implements AsyncDisposable {
  readonly schedulers: SchedulerSessions;
  readonly agents: AgentSessions;
  readonly operators: OperatorCalls;
  readonly delegation: Delegation;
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
  readonly #own: OwnCandidate;
  readonly #report: MasterReport;
  readonly #numbers = new Numbers();
  readonly #stopping = new AbortController();
  /** Fires when this process leads for the first time. */
  readonly #leads = new AbortController();
  #fence: Fence | undefined;
  #campaign: Campaign | undefined;
  #leadership: Leadership | undefined;
  #candidatesRevision = 0;
  #hint = "";
  #authorities: Authorities | undefined;
  #onAuthorities: () => void = () => {};
  #masters = "";

  constructor(options: MasterOptions, deps: MasterDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#incarnation = deps.random.hex(8);
    const { clock, telemetry, store, peers } = deps;
    this.#follower = new Follower(store, clock, telemetry, deps.seal);
    this.#lease = new LeaseKeeper(store, options.leaseTtlSeconds * 1000, clock, telemetry.log);
    const { name: master, address, version, http } = options;
    const self = { master, incarnation: this.#incarnation, address, version, secret: peers.secret, http, seal: deps.seal?.id ?? "" };
    this.#own = new OwnCandidate({ self, store, clock, telemetry, lease: this.#lease });
    this.schedulers = new SchedulerSessions(this.#numbers, clock, deps.random, telemetry, options.rateLimits);
    const { policy } = options.machine;
    this.revocations = new RevocationFeed(clock);
    this.agents = new AgentSessions(this.#numbers, policy, this.revocations, clock);
    this.views = new LeaderViews(options.name, clock, policy);
    this.#watchtower = new Watchtower({
      self: { master: options.name, incarnation: this.#incarnation, address: options.address },
      links: peers,
      clock,
      heartbeatMs: options.heartbeatMs,
      suspicion: options.suspicion,
      log: telemetry.log,
      ownState: () => this.#ownState(),
      onChange: () => {
        this.#checkLeader();
        this.#campaign?.poke();
      },
      onPeer: (beat, record) => this.#peerSaid(beat, record),
      onUnreadable: (key) =>
        this.#report.alarm(`candidate ${key}`, `candidate key ${key} was not written by a master; delete it in etcd`, telemetry.log),
    });
    this.#report = new MasterReport({
      options,
      clock,
      follower: this.#follower,
      watchtower: this.#watchtower,
      leadership: () => this.#leadership?.loop,
      reach: () => ({ agents: this.agents.connected, clients: this.views.watching }),
      etcdMembers: deps.etcdMembers,
    });
    this.operators = new OperatorCalls(
      this.#numbers,
      clock,
      {
        answerStale: (request, caller) => this.#report.answerStale(request, caller, this.views.view.obstacle),
        complete: (response) => this.#report.complete(response),
        stepDown: (traceparent) => void this.#leadership?.handOver("operator", traceparent),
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
      revision: () => this.#leadership?.loop?.committer.revision ?? this.#follower.shownRevision,
      frameworkUrls: (trustedOnly) => bundledFrameworkUrls(this.#follower.tables, policy, trustedOnly),
    });
    this.delegation = new Delegation(policy, this.operators);
    const report = new MesosReport({
      clock,
      telemetry,
      own: deps.mesos,
      leadership: () => this.#leadership?.loop,
      subscribers: () => this.mesosOperator.subscribed,
      loadMs: () => (this.#follower.shownRevision === 0 ? undefined : this.#follower.loadMs),
    });
    this.#verbosity = report.verbosity;
    this.mesosOperator = new MesosOperator(this.#numbers, clock, report, options.machine.schedulerHeartbeatMs, telemetry, policy);
    this.done = this.#scope.done;
  }

  /** As the registry has it, which a leader's tables are ahead of; undefined: there is none, or it was not read yet. */
  get authorities(): Authorities | undefined {
    return this.#authorities;
  }

  /** From the registry, or from a leadership that has written them. */
  metaIs(meta: MetaRecord | undefined): void {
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
        leadership: () => this.#leadership?.loop,
        leaderRevision: () => this.#report.leaderRevision(),
      }),
    );
    this.#scope.defer(() => this.views.close());
    this.#scope.defer(() => this.#watchtower[Symbol.asyncDispose]());
    this.#scope.run((signal) => this.#live(signal));
  }

  /** Hands over if it leads, then ends (2.15). */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const leadership = this.#leadership;
    if (leadership !== undefined) {
      await leadership.handOver("stop");
      await leadership.yieldToSuccessor();
    } else if (this.#fence !== undefined) await removeKey(this.#deps.store, this.#fence, this.#deps.clock, this.#deps.telemetry);
    await this.#scope.stop();
    this.#verbosity.set(0, 0);
    using bounded = withDeadline(undefined, 1_000, this.#deps.clock);
    await this.#deps.store.revokeLease(bounded.signal).catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  get leading(): boolean {
    return this.#leadership !== undefined;
  }

  get taskCount(): number {
    return this.#follower.tables.tasks.size;
  }

  get condition(): MasterCondition {
    const { view, obstacles } = this.views;
    const leadership = this.#leadership;
    return {
      isLoaded: leadership !== undefined || this.#follower.revision > 0,
      isRegistryBlocked: obstacles.registry !== "",
      isStoreSilent: obstacles.store !== "",
      stalledMs: leadership?.loop.committer.stuckMs(this.#deps.clock.now()) ?? 0,
      knowsLeader: view.leader !== "",
      isLeader: view.leading && leadership?.drained === false,
      isStopping: this.#stopping.signal.aborted,
    };
  }

  async #live(signal: AbortSignal): Promise<void> {
    const { clusterId } = await bootstrap(this.#options.initialFormat, this.views, this.#deps, signal);
    this.views.clusterIs(clusterId);
    this.#deps.telemetry.clusterIs(clusterId);
    const livedLately = await clearOwnName(this.#options, this.#deps, signal);
    if (livedLately) this.#report.ledAt = this.#deps.clock.now() - this.#options.leaseTtlSeconds * 1000;
    this.#scope.run((inner) => this.#lease.run(inner));
    this.#scope.run((inner) => this.#watchCandidates(inner));
    this.#scope.run((inner) => tellOutages(this.#deps, this.views, this.#lease, inner));
    this.#scope.run((inner) => this.#warmUp(inner));
    while (!signal.aborted && !this.#stopping.signal.aborted) await this.#oneRound(signal);
  }

  /** Runs the warm-up once. It is aborted if this master becomes the leader. */
  async #warmUp(signal: AbortSignal): Promise<void> {
    using both = anySignal([signal, this.#leads.signal]);
    await warmUp(this.#options, this.#deps.random, both.signal);
  }

  /** Follows until it leads or its key is lost; leads until that ends. */
  async #oneRound(signal: AbortSignal): Promise<void> {
    const { log } = this.#deps.telemetry;
    const following = new AbortController();
    using both = anySignal([signal, following.signal]);
    const follow = this.#follow(both.signal);
    const compete = this.#compete(both.signal);
    try {
      const won = await Promise.race([compete, follow]);
      if (won === undefined || this.#fence === undefined) return;
      following.abort();
      const { store, clock, telemetry } = this.#deps;
      // What was folded from behind its election is another leader's: this one was over before the store's answer came (2.8).
      if (this.#follower.headModRevision > won.revision) {
        this.#keyLost();
        return await removeKey(store, this.#fence, clock, telemetry);
      }
      const end = await this.#lead(won, this.#fence, signal);
      if (end.kind === "deposed") this.#keyLost();
      if (end.kind === "failed" || end.kind === "intruder") await delay(FAILURE_PAUSE_MS, signal, this.#deps.clock);
    } catch (error) {
      if (signal.aborted || this.#stopping.signal.aborted) return;
      // The pause must not begin with a key in the queue: it might be elected, and nobody would lead (2.8).
      following.abort();
      await compete.catch(() => {});
      if (this.#fence !== undefined) await removeKey(this.#deps.store, this.#fence, this.#deps.clock, this.#deps.telemetry);
      if (error instanceof MesarchError && error.code === "refused") throw error;
      const bug = !(error instanceof MesarchError) && !(error instanceof StoreError);
      log[bug ? "error" : "warn"]("this master had an error and starts again", { error });
      await delay(bug ? FAILURE_PAUSE_MS : STORE_RETRY_MS, signal, this.#deps.clock).catch(() => {});
    } finally {
      following.abort();
      this.#fence = undefined;
      this.#own.next();
      await Promise.allSettled([follow, compete]);
    }
  }

  async #follow(signal: AbortSignal): Promise<undefined> {
    await this.#follower.follow(signal, () => {
      this.#campaign?.poke();
      this.metaIs(this.#follower.tables.meta);
    });
    return undefined;
  }

  /** Waits to be warm, queues and campaigns until it leads; whatever becomes of its keys, the fold goes on. */
  async #compete(signal: AbortSignal): Promise<Victory> {
    for (;;) {
      const result = await this.#candidacy(signal);
      if (result.kind === "leading") return result;
      this.#fence = undefined;
      this.#own.next();
      if (result.kind === "lost") this.#keyLost();
    }
  }

  async #candidacy(signal: AbortSignal): Promise<CampaignResult> {
    const { store, clock, telemetry } = this.#deps;
    await this.#own.clearLeftOvers(signal);
    await mayQueue(this.#follower, this.views, this.#deps, signal);
    await this.#lease.ensure(signal);
    const fence = await this.#enqueue(signal);
    this.#fence = fence;
    this.#watchtower.beat();
    const campaign = new Campaign(
      {
        store,
        follower: this.#follower,
        watchtower: this.#watchtower,
        lease: this.#lease,
        clock,
        log: telemetry.log,
        canaryMs: this.#options.canaryMs,
        report: this.#report,
        onCandidates: (candidates, revision) => this.#candidatesAre(candidates, revision),
      },
      fence,
    );
    this.#campaign = campaign;
    const over = new AbortController();
    using both = anySignal([signal, over.signal]);
    const telling = this.#tellReach(fence, both.signal);
    try {
      return await campaign.run(signal);
    } finally {
      over.abort();
      await telling;
      this.#campaign = undefined;
    }
  }

  /** While it is queued: the row says whom it reaches where heartbeats may not (2.20). */
  #tellReach(fence: Fence, signal: AbortSignal): Promise<void> {
    const { name, cutOffMs } = this.#options;
    const first = (): KnownCandidate | undefined => this.#watchtower.candidates.slice(0, 1).find(({ record }) => record.master !== name);
    return tellReach(
      {
        clock: this.#deps.clock,
        patienceMs: cutOffMs,
        own: () => this.#report.reach(),
        first,
        agentsOf: (candidate) => this.#report.agentsOf(candidate),
        write: (reach) => this.#own.tellReach(fence, reach, signal),
      },
      signal,
    );
  }

  /** Somebody deleted it, wrongly, as this process lives; unless the store had left this master alone, which is nobody's fault (2.12). */
  #keyLost(): void {
    if (this.#lease.mayHaveExpired || this.#watchtower.calledStuckAt > this.#lease.provedAt) return;
    this.#own.deposed();
  }

  async #enqueue(signal: AbortSignal): Promise<Fence> {
    const { fence, candidates, revision } = await this.#own.enqueue(signal);
    this.#candidatesAre(candidates, revision);
    return fence;
  }

  /** Leads until the leadership is over; the key it led on is then gone for good (2.8). */
  async #lead(victory: Victory, fence: Fence, signal: AbortSignal): Promise<LeadershipEnd> {
    const { store, clock, telemetry, random } = this.#deps;
    const leadership = new Leadership(
      {
        options: this.#options,
        store,
        clock,
        random,
        telemetry,
        follower: this.#follower,
        watchtower: this.#watchtower,
        lease: this.#lease,
        report: this.#report,
        doors: this,
        numbers: this.#numbers,
        seal: this.#deps.seal,
      },
      victory,
      fence,
    );
    this.metaIs(this.#follower.tables.meta);
    this.#leaderIs(undefined);
    this.#leads.abort();
    this.#leadership = leadership;
    try {
      return await leadership.serve(signal);
    } finally {
      this.#leadership = undefined;
      this.#report.ledAt = this.#lease.provedAt;
      this.#fence = undefined;
      this.#own.next();
      this.#hint = "";
      this.#watchtower.beat();
      await leadership.yieldToSuccessor();
      await removeKey(store, fence, clock, telemetry);
    }
  }

  async #watchCandidates(signal: AbortSignal): Promise<void> {
    await this.#deps.store.watchCandidates((candidates, revision) => this.#candidatesAre(candidates, revision), signal);
  }

  /** The candidate set, from a watch (with its revision) or a transaction (newest there is). */
  #candidatesAre(candidates: readonly Candidate[], revision?: number): void {
    if (revision !== undefined) {
      if (revision < this.#candidatesRevision) return;
      this.#candidatesRevision = revision;
    }
    this.#watchtower.candidatesAre(candidates);
    this.#tellMasters();
    if (!this.#stopping.signal.aborted) this.#own.removeLeftOvers(candidates);
    this.#checkLeader();
    this.#campaign?.poke();
  }

  /** Whoever is reached names all that could lead (2.21). */
  #tellMasters(): void {
    const masters = this.#watchtower.candidates
      .map(({ record: { master: name, address, http } }) => ({ name, address, httpAddress: http && httpText(http) }))
      .slice(-MAX_NAMED);
    const text = JSON.stringify(masters);
    if (text === this.#masters) return;
    this.#masters = text;
    this.views.mastersAre(masters);
    this.browsers.mastersAre(this.#watchtower.candidates.slice(-MAX_NAMED).flatMap(({ record }) => record.http ?? []));
    this.agents.mastersAre({ clusterId: this.views.view.clusterId, masters });
  }

  #peerSaid(beat: PeerHeartbeat, { http }: CandidateRecord): void {
    this.#report.peer(beat);
    if (this.#leadership !== undefined) return;
    const leader = this.views.view;
    if (beat.leading !== undefined && !beat.handingOver) {
      const generation = this.#follower.tables.meta?.generation ?? beat.leading.generation;
      const hint: LeaderHint = { master: beat.master, address: beat.address, http, epoch: { generation, revision: beat.leading.revision } };
      this.#leaderIs(hint);
    } else if (leader.leader === beat.master) this.#leaderIs(undefined);
  }

  /** A leader whose key is gone, or who is dead or silent, is not where clients should be sent (10.6). */
  #checkLeader(): void {
    const { leader } = this.views.view;
    if (this.#leadership !== undefined || leader === "") return;
    const queued = this.#watchtower.candidates.find(({ record }) => record.master === leader);
    const verdict = queued === undefined ? "dead" : this.#watchtower.verdictOn(queued);
    if (verdict === "dead" || verdict === "silent") this.#leaderIs(undefined);
  }

  #leaderIs(hint: LeaderHint | undefined): void {
    // Heartbeats repeat it ten times a second; every agent and framework is told of changes only.
    const text = hint === undefined ? "" : `${hint.master} ${hint.address} ${epochText(hint.epoch)}`;
    if (text === this.#hint) return;
    this.#hint = text;
    this.views.leaderIs(hint);
    this.agents.leaderIs(hint);
    this.schedulers.leaderIs(hint);
    this.operators.leaderIs(hint);
  }

  #ownState() {
    const now = this.#deps.clock.now();
    const loop = this.#leadership?.loop;
    return {
      master: this.#options.name,
      incarnation: this.#incarnation,
      candidateKey: this.#fence?.candidateKey ?? "",
      candidateRevision: this.#fence?.createRevision ?? 0,
      leading: loop === undefined ? undefined : { ...loop.epoch },
      foldedRevision: loop?.committer.revision ?? this.#follower.revision,
      stuckMs: Math.round(loop?.committer.stuckMs(now) ?? 0),
      agentsConnected: this.agents.connected,
      handingOver: this.#leadership?.drained ?? false,
      clusterId: this.#follower.tables.meta?.clusterId ?? "",
      address: this.#options.address,
    };
  }
}
