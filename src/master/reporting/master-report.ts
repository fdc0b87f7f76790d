/** What this process knows beyond the machine: peers, alarms, store size; and stale answers from the folded tables. */
import type { Clock } from "../../util/async/clock.ts";
import { runInTurns } from "../../util/async/in-turns.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { epochText } from "../../util/base/epoch.ts";
import { canUseHeartbeat, type KnownLeader, updateKnownLeader } from "../../core/election/gap-start.ts";
import { RevisionTimes } from "../../core/election/revision-times.ts";
import { whySetBack } from "../../core/master/state/lineage.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { fillingDisks } from "../../core/model/volumes/disk-space.ts";
import {
  absentMasters,
  clusterProblems,
  describeFailingBackups,
  faultConditions,
  hostOfEndpoint,
  warningCondition,
} from "../../core/model/problems/cluster.ts";
import { type Condition, fails, nextStep, type Problem, problemOf } from "../../core/model/problems/problem.ts";
import { describeExportFailure } from "../../core/model/problems/telemetry.ts";
import { agentConditions } from "../../core/views/agent-conditions.ts";
import { withDisks, withExpiredCertificates } from "../../core/views/faults.ts";
import { isSearch, search } from "../../core/views/lists/search.ts";
import { readOnlyWarning, warning, type WarningKind } from "../../core/views/overview.ts";
import { answerFromTables, type Asker, listTasks, type OperatorAnswer, searchTask, status as statusOf } from "../../core/views/queries.ts";
import { hostOf, httpText } from "../../core/model/network/host-port.ts";
import type { StoreSize } from "../../core/interfaces/registry.ts";
import { MAKE_ROOM } from "../../core/interfaces/store-errors.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { BackupStatus } from "../../wire/gen/mesarch/v1/backup.ts";
import type { MasterView, MissingMasters, OperatorRequest, OperatorResponse, Status } from "../../wire/gen/mesarch/v1/operator.ts";
import type { EtcdMember, FailedDisk, FailedDisks, FailingChores, Faults, FillingDisks, Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import type { ClientWarnings, PeerHeartbeat } from "../../wire/gen/mesarch/v1/peers.ts";
import type { Reach } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Follower } from "../standby/follower.ts";
import type { LeaderLoop } from "../leading/leader-loop.ts";
import type { MasterOptions } from "../options.ts";
import type { Others } from "../election/reach.ts";
import type { KnownCandidate, Watchtower } from "../election/watchtower.ts";
import { ChoreFailures } from "./chore-failures.ts";
import { describeMissing, MasterRoll } from "./master-roll.ts";
import { StandbyLag } from "./standby-lag.ts";

/** An alarm is shown to operators for this long after it was last raised. */
const ALARM_SHOWN_MS = 10 * 60_000;
const MAX_ALARMS = 100;
/** Without a leader for so long it is an outage, and no failover. */
const OUTAGE_SECONDS = 2;
/** A restart or a defragmentation of a member takes less. The masters' roll uses the same time. */
const MEMBER_DOWN_MS = 10_000;
/** A new leader has confirmed one of its connected agents by then. */
const CONFIRMING_MS = 10_000;
const HANDOVER_PAUSE_MS = 60_000;
/** Longer than the pause between two attempts of an agent to connect. */
const CONNECTING_MS = 1_500;
/** A standby searches a list for this long, and then lets other work run. */
const TURN_MS = 5;

export interface MasterReportOptions {
  readonly options: MasterOptions;
  readonly clock: Clock;
  readonly follower: Follower;
  readonly watchtower: Watchtower;
  readonly leadership: () => LeaderLoop | undefined;
  /** Who keeps a stream to this master. */
  readonly reach: () => Reach;
  readonly roundTripMs?: (() => number) | undefined;
  readonly storeTrouble?: (() => string) | undefined;
  readonly etcdMembers?: (() => EtcdMember[]) | undefined;
  readonly failedLinks?: (() => Faults["links"]) | undefined;
  /** The principals of the agents that were recently refused for an expired certificate. */
  readonly expiredAgents?: (() => string[]) | undefined;
  /** Why this master's exports to OpenTelemetry fail. */
  readonly exportFailure?: (() => string | undefined) | undefined;
}

export class MasterReport {
  /** The last leader that this process has received a heartbeat from, or has been itself (5.6). */
  lastLeader: KnownLeader | undefined;
  readonly revisionTimes = new RevisionTimes();
  /** Set if this process ended its last leadership by a handover: the revision of that epoch. */
  handedOverRevision: number | undefined;
  /** When this master or an earlier leader last saw etcd compact by itself (13.3). */
  etcdCompactedAt: number | undefined;
  readonly chores: ChoreFailures;
  readonly #options: MasterReportOptions;
  readonly #peers = new Map<string, PeerHeartbeat>();
  readonly #alarms = new Map<string, { message: string; at: number }>();
  readonly #lag = new StandbyLag();
  readonly #roll = new MasterRoll();
  #handedOverAt = -Infinity;
  /** When a peer last reported more agents than in its previous heartbeat. */
  #peerGainedAgentsAt = -Infinity;
  /** The standby that has last connected to a host for the leader (5.8). */
  #lastProberKey: string | undefined;
  /** Epoch and key of the leader heard last, and the revisions that it named first and last. */
  #leader = { epoch: "", key: "", first: 0, last: 0 };
  #size: StoreSize = { usedBytes: 0, quotaBytes: 0 };

  constructor(options: MasterReportOptions) {
    this.#options = options;
    this.chores = options.options.chores ?? new ChoreFailures(options.options.name);
  }

  /** Of a queued master. */
  peer(beat: PeerHeartbeat): void {
    if (beat.agentsConnected > (this.#peers.get(beat.master)?.agentsConnected ?? 0)) this.#peerGainedAgentsAt = this.#options.clock.now();
    this.#peers.set(beat.master, beat);
    if (beat.hostProbes?.accepted[0] !== undefined) this.#lastProberKey = beat.candidateKey;
    this.#roll.noteHeartbeat(beat.master, beat.address, this.#options.clock.now());
    const loop = this.#options.leadership();
    if (loop !== undefined) this.#lag.sample(loop.committer.revision, this.#options.clock.now());
    if (beat.leading !== undefined) {
      const now = this.#options.clock.now();
      if (beat.serving !== undefined && canUseHeartbeat(this.lastLeader, beat.leading, this.#options.watchtower.hasBacklog))
        this.lastLeader = updateKnownLeader(this.lastLeader, beat.leading, beat.serving, now);
      if (beat.etcdCompactedMsAgo !== undefined) this.etcdCompactedAt = now - beat.etcdCompactedMsAgo;
      const epoch = epochText(beat.leading);
      const first = epoch === this.#leader.epoch ? this.#leader.first : beat.foldedRevision;
      this.#leader = { epoch, key: beat.candidateKey, first, last: beat.foldedRevision };
    }
    const { candidates } = this.#options.watchtower;
    if (this.#peers.size <= candidates.length) return;
    const queued = new Set(candidates.map(({ record }) => record.master));
    for (const master of this.#peers.keys()) if (!queued.has(master)) this.#peers.delete(master);
  }

  /** Whether the candidate sent the last heartbeat of a leader, or wrote the last batch. */
  isLastLeader({ key, createRevision }: KnownCandidate): boolean {
    return this.#leader.key === key || this.#options.follower.tables.head?.epoch?.revision === createRevision;
  }

  /** Whom the others reach: of those heard what a silent one reached says nothing (2.16), and rows say the rest (2.20). */
  reachOfOthers(): Others {
    const { watchtower, options } = this.#options;
    const others = watchtower.candidates.filter(({ record }) => record.master !== options.name);
    const heard = others.map((one) => this.agentsOf(one)).filter((agents) => agents !== undefined);
    return { heard: heard.length === 0 ? undefined : Math.max(...heard), told: others.flatMap(({ record: { reach } }) => reach ?? []) };
  }

  /** Agents that a candidate says it reaches; undefined while it is not heard. */
  agentsOf(candidate: KnownCandidate): number | undefined {
    const { watchtower } = this.#options;
    return watchtower.verdictOn(candidate) === "alive" ? this.#peers.get(candidate.record.master)?.agentsConnected : undefined;
  }

  reach(): Reach {
    return this.#options.reach();
  }

  /** Handing over for lack of agents or for a failed disk happens once a minute at most (2.16, 2.22). */
  mayHandOver(): boolean {
    const now = this.#options.clock.now();
    if (now - this.#handedOverAt < HANDOVER_PAUSE_MS) return false;
    this.#handedOverAt = now;
    return true;
  }

  /** Revision every live candidate has folded. */
  slowestFold(): number {
    return Math.min(...this.#livePeers().map((beat) => beat.foldedRevision), Number.MAX_SAFE_INTEGER);
  }

  /** Another candidate is alive and has folded the registry up to that revision: it could lead at once (2.5). */
  hasSuccessor(revision: number): boolean {
    return this.#ready(revision).length > 0;
  }

  /** One of those whom over twice as many agents are connected to as to this master, so that it would soon have to give way to it (2.15, 2.16). */
  outreachedBy(revision: number, leaving: string | undefined): KnownCandidate | undefined {
    const own = this.reach().agents;
    return this.#ready(revision).find((one) => one.record.master !== leaving && own * 2 < (this.agentsOf(one) ?? 0));
  }

  /**
   * Returns the candidate with the most agents, if it has more than this master (2.16). A standby behind the same cut counts its dead
   * streams for up to 30 s, so of two equals, the one whose probe was accepted last is better.
   */
  bestConnected(revision: number): KnownCandidate | undefined {
    const agents = (one: KnownCandidate): number => this.agentsOf(one) ?? 0;
    const hasProof = (one: KnownCandidate): number => Number(one.key === this.#lastProberKey);
    const better = this.#ready(revision).filter((one) => agents(one) > this.reach().agents);
    return better.toSorted((a, b) => agents(b) - agents(a) || hasProof(b) - hasProof(a))[0];
  }

  /** Whether the key was in a peer's view of the queue at its last heartbeat, which has a verdict on each other candidate. */
  listsCandidate(peer: KnownCandidate, key: string): boolean {
    return this.#peers.get(peer.record.master)?.verdicts.some(({ candidateKey }) => candidateKey === key) === true;
  }

  /** Whether no candidate has half as many agents as this master yet, but agents are still connecting to one (2.23). */
  areSuccessorsConnecting(revision: number): boolean {
    const isConnecting = this.#options.clock.now() - this.#peerGainedAgentsAt < CONNECTING_MS;
    return isConnecting && this.#ready(revision).every((one) => 2 * (this.agentsOf(one) ?? 0) < this.reach().agents);
  }

  #ready(revision: number): KnownCandidate[] {
    const { watchtower, options } = this.#options;
    return watchtower.candidates.filter((one) => {
      if (one.record.master === options.name) return false;
      const beat = this.#peers.get(one.record.master);
      return beat?.candidateKey === one.key && beat.foldedRevision >= revision && watchtower.verdictOn(one) === "alive";
    });
  }

  /** Whoever is not heard, and says in its row whom it reaches, may be all there is to hand over to (2.15, 2.20). */
  mayHaveSuccessor(revision: number): boolean {
    const { watchtower, options } = this.#options;
    const isUnheard = (one: KnownCandidate): boolean => one.record.reach !== undefined && watchtower.verdictOn(one) !== "alive";
    return this.hasSuccessor(revision) || watchtower.candidates.some((one) => one.record.master !== options.name && isUnheard(one));
  }

  /** Revision of a batch of the leader's; 0 while only one is known that may be that of its election. */
  get leaderWrote(): number {
    const { first, last } = this.#leader;
    return last > first ? last : 0;
  }

  /** Last revision that the leader says it wrote; undefined while no other master leads. */
  leaderRevision(): number | undefined {
    return this.#livePeers().find((beat) => beat.leading !== undefined)?.foldedRevision;
  }

  storeSize(size: StoreSize): void {
    this.#size = size;
  }

  /** Logs an alarm, once for as long as its cause lasts, and keeps it for `status`. */
  alarm(cause: string, message: string, log: Logger, traceparent?: string): void {
    const now = this.#options.clock.now();
    const isNews = now - (this.#alarms.get(cause)?.at ?? -Infinity) >= ALARM_SHOWN_MS;
    if (isNews) log.error(message, { alarm: cause, ...(traceparent && { traceparent }) });
    this.#alarms.delete(cause);
    this.#alarms.set(cause, { message, at: now });
    if (this.#alarms.size > MAX_ALARMS) this.#alarms.delete(this.#alarms.keys().next().value!);
  }

  /** @param obstacle why nobody is going to lead, if something is known to be in the way. */
  async answerStale(request: OperatorRequest, caller: Caller, obstacle?: string): Promise<OperatorResponse | undefined> {
    const { follower, options } = this.#options;
    const position = () => ({ epoch: follower.tables.head?.epoch, revision: follower.shownRevision });
    const before = position();
    const answer = await this.#fromTables(request, { policy: options.machine.policy, caller });
    if (answer === undefined) return undefined;
    // A search may find a row that has arrived meanwhile (I3). Any other answer has the rows of its beginning (I24).
    const { epoch, revision } = request.call?.$case === "getTask" || isSearch(request.call) ? position() : before;
    if (answer.$case === "status") {
      const outage = this.#outage(obstacle);
      answer.value.warnings.push(...outage);
      answer.value.faults?.warnings.push(...warningsOf("noLeader", outage));
    }
    return { epoch: epoch === undefined ? undefined : { ...epoch }, revision, stale: true, answer };
  }

  async #fromTables(request: OperatorRequest, asker: Asker): Promise<OperatorAnswer | undefined> {
    const { clock, follower } = this.#options;
    if (request.call?.$case === "getTask") {
      const found = await runInTurns(clock, TURN_MS, searchTask(follower.tables, request.call.value.id, asker));
      // The leader may know a task that this copy lacks.
      return "refused" in found ? undefined : found;
    }
    if (request.call?.$case === "listTasks" && request.call.value.query === undefined) {
      const page = await runInTurns(clock, TURN_MS, listTasks(follower.tables, request.call.value, asker));
      return "refused" in page ? undefined : page;
    }
    if (!isSearch(request.call)) return answerFromTables(follower.tables, undefined, request, asker);
    const outcome = await runInTurns(clock, TURN_MS, search(follower.tables, request.call, asker));
    if ("refused" in outcome) throw new MesarchError(outcome.refused === "invalid" ? "invalid" : "refused", outcome.message);
    return outcome;
  }

  complete(response: OperatorResponse, caller: Caller): OperatorResponse {
    const answer = response.answer;
    if (answer?.$case === "masters") return { ...response, answer: { $case: "masters", value: { masters: this.#masters() } } };
    if (answer?.$case !== "status") return response;
    const status = this.#completeStatus(answer.value);
    // A deploy token may ask for the status, but may not view hosts and their disks.
    const value = caller.project === undefined ? status : { ...status, faults: undefined, warnings: messagesOf(status.faults!.warnings) };
    return { ...response, answer: { $case: "status", value } };
  }

  /** The problems of the cluster. Empty unless this master leads. */
  problems(): Problem[] {
    const state = this.#options.leadership()?.machine.state;
    if (state === undefined) return [];
    const ledForMs = this.#options.clock.now() - state.startedAt;
    return clusterProblems(this.#completeStatus({ ...statusOf(state.tables, state, false), ledForMs }));
  }

  /** Undefined until it has been measured. */
  ownRoundTripMs(): number | undefined {
    return Math.ceil(this.#options.roundTripMs?.() ?? 0) || undefined;
  }

  /** Undefined while none is almost full. */
  ownDisks(): FillingDisks | undefined {
    const disks = fillingDisks(this.#options.options.disks?.() ?? []);
    return disks.length === 0 ? undefined : { disks };
  }

  /** Undefined while all take writes. */
  ownFailedDisks(): FailedDisks | undefined {
    const disks = this.#options.options.failedDisks?.() ?? [];
    return disks.length === 0 ? undefined : { disks };
  }

  /** Returns a master whose disks work, that could lead immediately, and that reaches enough agents to stay the leader (2.22). */
  soundSuccessor(revision: number): KnownCandidate | undefined {
    const isSound = ({ record }: KnownCandidate): boolean => this.#peers.get(record.master)?.failedDisks === undefined;
    return this.#ready(revision).find((one) => isSound(one) && 2 * (this.agentsOf(one) ?? 0) >= this.reach().agents);
  }

  /** Undefined while there are none. */
  ownClientWarnings(): ClientWarnings | undefined {
    const warnings = this.#options.options.clientWarnings?.() ?? [];
    return warnings.length === 0 ? undefined : { warnings };
  }

  /** Undefined while there are none. */
  ownFailingChores(): FailingChores | undefined {
    const chores = this.chores.list();
    return chores.length === 0 ? undefined : { chores };
  }

  #completeStatus(given: Status): Status {
    const status = { ...given };
    const masters = this.#masters();
    status.masters = masters.length;
    const versions = [...Map.groupBy(masters, ({ version }) => version)].map(([version, group]) => [version, group.length] as const);
    status.versions = { masters: Object.fromEntries(versions), agents: status.versions?.agents ?? {} };
    status.open = this.#options.options.open;
    status.storeUsedBytes = this.#size.usedBytes;
    status.storeQuotaBytes = this.#size.quotaBytes;
    status.uiUrl = this.#options.options.uiUrl;
    const backups = this.#backups();
    if (backups.length > 0) status.backups = { masters: backups };
    status.missingMasters = this.#missingMasters();
    const links = this.#options.failedLinks?.();
    const isConfirming = given.ledForMs < CONFIRMING_MS && this.reach().agents > 0;
    const ofMachine = given.faults!.warnings.filter(({ kind }) => kind !== "noAgents" || !isConfirming);
    status.faults = this.#completeFaults({ ...given.faults!, warnings: ofMachine, ...(links && { links }) }, status.missingMasters);
    const conditions = this.#conditions(status).map((each) => ({ ...each, commands: [...(each.commands ?? [])] }));
    if (conditions.length > 0) status.faults.reported = { conditions };
    const problems = faultConditions(status)
      .map(problemOf)
      .filter((problem) => fails(problem, "status"));
    const measured = problems.map((problem) => ({ message: problem.cause, remedy: nextStep(problem), kind: problem.kind }));
    const warnings = [...status.faults.warnings, ...measured];
    status.warnings = messagesOf(warnings);
    if (status.overview !== undefined) {
      warnings.push(...warningsOf("open", [status.open]), ...warningsOf("anyIssuer", [status.jwtWarning]));
      status.overview = { ...status.overview, warnings, etcd: this.#options.etcdMembers?.() ?? [] };
    }
    return status;
  }

  /** Add a new condition of the masters here. It needs no field of its own in the status. */
  #conditions({ ledForMs, faults }: Status): Condition[] {
    const state = this.#options.leadership()?.machine.state;
    return state === undefined
      ? []
      : agentConditions(state.tables, state, faults!, { now: this.#options.clock.now(), isNewLeader: ledForMs < CONFIRMING_MS });
  }

  #completeFaults(faults: Faults, missing: MissingMasters): Faults {
    const { options, etcdMembers } = this.#options;
    const absent = { ...missing, masters: absentMasters({ missingMasters: missing, faults }) };
    const all = [...faults.warnings, ...this.#warnings(), ...warningsOf("missingMaster", describeMissing(absent))];
    // The same may be known in several ways.
    const warnings = all.filter(({ message }, position) => all.findIndex((each) => each.message === message) === position);
    const stoppedMembers = etcdMembers?.().flatMap((member) => ((member.downMs ?? 0) >= MEMBER_DOWN_MS ? [this.#withHost(member)] : [])) ?? [];
    const reports = [{ master: options.name, fillingDisks: this.ownDisks() }, ...this.#livePeers()];
    const disks = reports.flatMap(({ master, fillingDisks: own }) => fillingDisks(own?.disks ?? []).map((disk) => ({ ...disk, host: master })));
    const failed = this.#failedDisks();
    const chores = [...this.chores.list(), ...this.#livePeers().flatMap((beat) => beat.failingChores?.chores ?? [])];
    const shrinkage =
      options.expectsSpareMaster === true ? this.#roll.shrinkage(options.memberCounts?.(), missing, this.#options.clock.now()) : undefined;
    const lostHosts = withExpiredCertificates(this.#options.follower.tables, faults.lostHosts, this.#options.expiredAgents?.() ?? []);
    const stalls = this.#options.leadership()?.recurringStalls;
    return withDisks(
      {
        ...faults,
        lostHosts,
        warnings,
        stoppedMembers,
        ...(shrinkage && { shrinkage }),
        ...(stalls && { stalls }),
        ...(chores.length > 0 && { chores: { chores } }),
        ...(failed.length > 0 && { masterDisks: { disks: failed } }),
      },
      disks,
    );
  }

  /** The report of a master that has stopped sending heartbeats is not current. */
  #failedDisks(): FailedDisk[] {
    const { options, watchtower } = this.#options;
    const current = this.#livePeers().filter(({ master }) => watchtower.lastHeardMs(master)! < MEMBER_DOWN_MS);
    const reports = [{ master: options.name, failedDisks: this.ownFailedDisks() }, ...current];
    return reports.flatMap(({ master, failedDisks }) => failedDisks?.disks.map((disk) => ({ ...disk, master })) ?? []);
  }

  /** `mesarch setup` and `join` name each master after its host. */
  #withHost(member: EtcdMember): EtcdMember {
    const { options, watchtower } = this.#options;
    if (options.hasMasterPerEtcdMember !== true) return member;
    const master = watchtower.candidates.find(({ record }) => hostOf(record.address) === hostOfEndpoint(member.endpoint));
    return master === undefined ? member : { ...member, host: master.record.master };
  }

  /** How old is what a standby knows while nobody leads. */
  #outage(obstacle: string | undefined): string[] {
    const { beganAt = -Infinity, ledMs = 0 } = this.lastLeader ?? {};
    const seconds = Math.floor((this.#options.clock.now() - beganAt - ledMs) / 1_000);
    const known = obstacle === undefined ? [] : [obstacle];
    if (seconds < OUTAGE_SECONDS) return known;
    return [...known, `no leader has been heard${Number.isFinite(seconds) ? ` for ${seconds} s` : ""}: this is the last known state`];
  }

  #warnings(): Warning[] {
    const { clock, leadership, follower, watchtower, options } = this.#options;
    const now = clock.now();
    const warnings = [
      ...warningsOf("oldMaster", watchtower.doubts),
      ...(this.#size.doubts ?? []).map((doubt) => warning(this.#size.expiries?.includes(doubt) === true ? "masterCertificate" : "etcdMember", doubt)),
      ...warningsOf("masterCertificate", options.doubts?.()),
      ...warningsOf("masterTelemetry", [this.#exportFailures()]),
      ...(options.clientWarnings?.() ?? []),
      ...this.#livePeers().flatMap((beat) => beat.clientWarnings?.warnings ?? []),
    ];
    const loop = leadership();
    if (loop?.readOnly === true) warnings.push(readOnlyWarning(`read-only: etcd is out of space: ${MAKE_ROOM}`));
    const stuck = loop?.committer.stuckMs(now) ?? 0;
    const isStalled = stuck > 1_000 && stuck >= loop!.stallAfterMs;
    if (isStalled) warnings.push(warning("stalled", `stalled: etcd has not answered for ${Math.round(stuck)} ms`));
    if (isStalled) warnings.push(...warningsOf("stalled", [this.#options.storeTrouble?.() || undefined]));
    const setBack = whySetBack(follower.tables);
    if (setBack !== "") warnings.push(warning("setBack", setBack));
    if (follower.foreignKeys.size > 0)
      warnings.push(warning("foreignKeys", `keys not written by mesarch: ${[...follower.foreignKeys].slice(0, 3).join("; ")}`));
    for (const backup of this.#backups()) if (backup.problem !== undefined) warnings.push(warning("backup", describeFailingBackups(backup)));
    for (const alarm of this.#alarms.values()) if (now - alarm.at < ALARM_SHOWN_MS) warnings.push(warning("other", alarm.message));
    return warnings;
  }

  #exportFailures(): string | undefined {
    const { options, exportFailure } = this.#options;
    const reports = [{ master: options.name, telemetryFailure: exportFailure?.() }, ...this.#livePeers()];
    const failing = reports.filter(({ telemetryFailure }) => telemetryFailure !== undefined);
    return failing[0] && describeExportFailure("master", failing[0].master, failing[0].telemetryFailure!, failing.length);
  }

  #missingMasters(): MissingMasters {
    const { options, watchtower, clock, etcdMembers } = this.#options;
    const queued = watchtower.candidates.map(({ record }) => ({ name: record.master, address: record.address }));
    const endpoints = options.hasMasterPerEtcdMember === true ? etcdMembers?.().map(({ endpoint }) => endpoint) : undefined;
    return this.#roll.missing(options, queued, endpoints, clock.now());
  }

  #backups(): BackupStatus[] {
    const all = [this.#options.options.backup?.(), ...this.#livePeers().map((beat) => beat.backup)];
    return all.filter((backup) => backup !== undefined).sort((a, b) => (a.master < b.master ? -1 : 1));
  }

  #masters(): MasterView[] {
    const { options, follower, leadership, watchtower } = this.#options;
    const loop = leadership();
    const head = follower.tables.head?.epoch;
    const own: MasterView = {
      name: options.name,
      address: options.address,
      role: loop !== undefined ? "leader" : follower.revision > 0 ? "standby" : "loading",
      version: options.version,
      epoch: loop === undefined ? head : { ...loop.epoch },
      foldedRevision: loop?.committer.revision ?? follower.revision,
      lastHeardMs: 0,
      agentsConnected: this.reach().agents,
      httpAddress: textOf(options.http),
      roundTripMs: this.ownRoundTripMs(),
    };
    const rows = new Map(watchtower.candidates.map(({ record }) => [record.master, record]));
    const peers = this.#livePeers().map((beat) => ({
      name: beat.master,
      address: beat.address,
      role: beat.leading !== undefined ? "leader" : beat.candidateKey !== "" ? "standby" : "loading",
      version: rows.get(beat.master)?.version ?? "",
      epoch: beat.leading,
      foldedRevision: beat.foldedRevision,
      lastHeardMs: Math.round(watchtower.lastHeardMs(beat.master) ?? 0),
      agentsConnected: beat.agentsConnected,
      httpAddress: textOf(rows.get(beat.master)?.http),
      roundTripMs: beat.roundTripMs,
      ...(loop && {
        lagRevisions: Math.max(0, loop.committer.revision - beat.foldedRevision),
        lagMs: this.#lag.lagMs(beat.foldedRevision, this.#options.clock.now()),
      }),
    }));
    return [own, ...peers].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Peers with a candidate key, or heard within a minute. */
  #livePeers(): PeerHeartbeat[] {
    const { watchtower, options } = this.#options;
    const queued = new Set(watchtower.candidates.map(({ record }) => record.master));
    return [...this.#peers.values()].filter(
      (beat) => beat.master !== options.name && queued.has(beat.master) && (watchtower.lastHeardMs(beat.master) ?? Infinity) < 60_000,
    );
  }
}

function warningsOf(kind: WarningKind, messages: readonly (string | undefined)[] = []): Warning[] {
  return messages.flatMap((message) => (message === undefined ? [] : [warning(kind, message)]));
}

function textOf(http: Address | undefined): string | undefined {
  return http && httpText(http);
}

/** For `Status.warnings`, which decides the exit code of `mesarch status` in every release. */
function messagesOf(warnings: readonly Warning[]): string[] {
  return warnings.filter((each) => fails(problemOf(warningCondition(each, "")), "status")).map(({ message }) => message);
}
