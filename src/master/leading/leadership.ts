/**
 * One leadership as a lifetime: its loop, its record, its housekeeping and its handover begin and end together.
 */
import { anySignal, delay, onAbort, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { AgentSessions } from "../../api/agent-sessions.ts";
import type { LeadershipAccess, Numbers } from "../../api/leadership.ts";
import type { LeaderViews } from "../../api/leader-views.ts";
import type { MesosOperator } from "../../api/mesos-operator.ts";
import type { OperatorCalls } from "../../api/operator-calls.ts";
import type { SchedulerSessions } from "../../api/scheduler-sessions.ts";
import { epochText } from "../../util/base/epoch.ts";
import { memoized } from "../../util/base/memoized.ts";
import type { Random } from "../../util/base/random.ts";
import { ITSELF } from "../../core/model/caller.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Compatibility } from "../../core/master/step/settings.ts";
import { NEWEST_FORMAT } from "../../core/registry/formats.ts";
import type { Fence, Store } from "../../core/interfaces/registry.ts";
import type { Sealer, TaskSeal } from "../../core/interfaces/task-seal.ts";
import type { HandoverOrder } from "../../telemetry/traces/handover.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { OperatorRequest } from "../../wire/gen/mesarch/v1/operator.ts";
import type { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { BatchMarks } from "./batch-marks.ts";
import type { Victory } from "../election/campaign.ts";
import { FailoverRecord, TOLD_AFTER_MS, traceparentOfLeadership } from "../reporting/failover-record.ts";
import type { Follower } from "../standby/follower.ts";
import { HandoverRecord } from "../reporting/handover-record.ts";
import { Housekeeping } from "./housekeeping.ts";
import type { LeadershipEnd } from "./leader-contract.ts";
import { LeaderLoop } from "./leader-loop.ts";
import type { LeaseKeeper } from "../election/lease-keeper.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { MasterOptions } from "../options.ts";
import { isOutreached, REACH_LOOK_MS } from "../election/reach.ts";
import { UpdateTraces } from "../reporting/task-traces.ts";
import { startWatchdog } from "./watchdog.ts";
import { TraceRelay } from "../reporting/trace-relay.ts";
import type { KnownCandidate, Watchtower } from "../election/watchtower.ts";
import { reportVerdict } from "../reporting/agent-verdicts.ts";
import type { HostProbes } from "./host-probes.ts";

/** What clients of every kind come through; they outlive leaderships. */
export interface Doors {
  readonly schedulers: SchedulerSessions;
  readonly agents: AgentSessions;
  readonly operators: OperatorCalls;
  readonly mesosOperator: MesosOperator;
  readonly views: LeaderViews;
  /** As the registry has them. */
  metaIs(meta: MetaRecord | undefined): void;
}

export interface LeadershipDeps {
  readonly options: MasterOptions;
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  readonly follower: Follower;
  readonly watchtower: Watchtower;
  readonly lease: LeaseKeeper;
  readonly report: MasterReport;
  readonly doors: Doors;
  readonly numbers: Numbers;
  readonly seal: TaskSeal | undefined;
  readonly hostProbes: HostProbes | undefined;
}

/** The record of a failover is written when all agents are confirmed, or after this. */
const RECORD_AFTER_MS = 500;
/** How long a handover leaves its key to the successor. */
const SUCCESSION_MS = 100;
/** How long a master that has handed over stays idle. A takeover in a small cluster is complete by then. */
const YIELD_MS = 300;
/** How often it is looked whether the store still answers who hands over. */
const LOOK_MS = 50;

export class Leadership {
  readonly loop: LeaderLoop;
  readonly #deps: LeadershipDeps;
  readonly #fence: Fence;
  readonly #marks: BatchMarks;
  readonly #failover: FailoverRecord;
  readonly #updates: UpdateTraces | undefined;
  #handingOver = false;
  /** Where the head stood at the last two looks: who has folded up to the older one follows closely. */
  #heads: readonly [number, number];
  /** From here on only streams end, which its successor need not know. */
  #drained = false;
  #isReleased = false;

  constructor(deps: LeadershipDeps, victory: Victory, fence: Fence) {
    this.#fence = fence;
    const { options, follower, clock, store, random, lease } = deps;
    const meta = follower.tables.meta!;
    const epoch = epochText({ generation: meta.generation, revision: fence.createRevision });
    const log = deps.telemetry.log.child({ epoch });
    // What belongs to no other trace is told with that of the failover.
    const beginning = { traceparent: traceparentOfLeadership(epoch, meta.clusterId) };
    const telemetry = deps.telemetry.withLog(deps.telemetry.keepsFailovers ? log.child(() => beginning) : log);
    this.#deps = { ...deps, telemetry };
    this.#marks = new BatchMarks(follower.tables);
    this.#updates = telemetry.enabled ? new UpdateTraces(telemetry, follower.tables, () => clock.wall(), epoch) : undefined;
    const ofQueue = memoized((candidates: readonly KnownCandidate[]) => compatibilityOf(candidates, deps.seal));
    const compatibility = (): Compatibility => ofQueue(deps.watchtower.candidates);
    this.loop = new LeaderLoop({
      machine: {
        leadership: {
          generation: meta.generation,
          revision: fence.createRevision,
          clusterId: meta.clusterId,
          master: options.name,
          address: options.address,
          http: options.http,
          since: victory.revision,
          electedAtMs: clock.wall(),
        },
        settings:
          deps.hostProbes === undefined && options.machine.hostCheckIntervalMs > 0 ? { ...options.machine, hostCheckIntervalMs: 0 } : options.machine,
        random,
        encoder: new RegistryWriter(deps.seal && onlyConfidentialTasks(deps.seal)),
        sealingEncoder: new RegistryWriter(deps.seal),
        watched: false,
        reign: random.hex(8),
        proves: (mark) => this.#marks.proves(mark),
      },
      compatibility,
      fence,
      follower,
      registry: store,
      sender: { send: (output, revision) => this.#send(output, revision), restart: () => this.#restartStreams() },
      clock,
      telemetry,
      updates: this.#updates,
      stallAfterMs: options.stallAfterMs,
      expireAfterMs: options.leaseTtlSeconds * 1000,
      canaryMs: options.canaryMs,
      fullRetryMs: options.fullRetryMs,
      batchLimit: options.batchLimit,
      pacing: options.pacing,
      onProof: (sentAt) => lease.proved(sentAt),
    });
    this.#heads = [this.loop.committer.headModRevision, this.loop.committer.headModRevision];
    const { tables } = follower;
    const wasHandedOver = (): boolean => victory.previous !== undefined && deps.watchtower.hasHandedOver(victory.previous);
    this.#failover = new FailoverRecord({ clock, telemetry, victory, epoch: this.loop.epoch, master: options.name, tables, wasHandedOver });
  }

  /** On purpose passing on: peers may replace this master without further proof. */
  get handingOver(): boolean {
    return this.#handingOver;
  }

  /** Serves until the leadership is over. Aborting ends it where it stands. */
  async serve(signal: AbortSignal): Promise<LeadershipEnd> {
    const { options, clock, telemetry, store, report, follower, watchtower, doors } = this.#deps;
    const { loop } = this;
    const ended = loop.run();
    this.#deps.hostProbes?.cancel();
    // The takeover path (5.1): agents hear `lead`, clients hear where to go, held calls are served. Nothing else here.
    const access = this.#access();
    doors.agents.begin(access);
    doors.schedulers.begin(access);
    doors.operators.begin(access);
    doors.mesosOperator.begin(access);
    doors.views.leaderIs({ master: options.name, address: options.address, http: options.http, epoch: loop.epoch });
    watchtower.beat();
    const { record } = this.#failover;
    telemetry.log.info("leading", { cause: record.cause, tasks: follower.tables.taskCount });
    const housekeeping = new Housekeeping({ options, store, clock, log: telemetry.log, loop, report, tables: follower.tables });
    const cancels = [
      clock.after(RECORD_AFTER_MS, () => this.#writeFailover()),
      clock.after(TOLD_AFTER_MS, () => this.#endOfFailover()),
      new TraceRelay({ telemetry, clock, tables: follower.tables, loop }).start(),
      this.#watchReach(),
    ];
    const stopListening = onAbort(signal, () => loop.end({ kind: "handedOver" }));
    this.#setInitialWeights();
    try {
      let end = await ended;
      // Its successor was quicker than its own word of it, and that is no deposal (2.12).
      if (end.kind === "deposed" && this.#handingOver) end = { kind: "handedOver" };
      logEnd(telemetry, end);
      return end;
    } finally {
      stopListening();
      for (const cancel of cancels) cancel();
      housekeeping.stop();
      this.#deps.hostProbes?.cancel();
      this.#failover.close();
      this.#updates?.close();
      doors.agents.end();
      doors.schedulers.end();
      doors.operators.end();
      doors.mesosOperator.end();
      doors.views.leaderIs(undefined);
    }
  }

  /**
   * Passes leadership on: admits nothing new, says all that is durable, lets the next in line go first (2.15). `traceparent`:
   * of the call that orders it.
   */
  async handOver(order: HandoverOrder, traceparent?: string): Promise<void> {
    const { loop } = this;
    if (this.#handingOver) {
      await loop.ended;
      return;
    }
    const { clock, telemetry, options, watchtower, store } = this.#deps;
    this.#handingOver = true;
    const record = new HandoverRecord({ clock, telemetry, order, parent: traceparent, epoch: loop.epoch, master: options.name });
    await this.#successor();
    record.reached("successor");
    try {
      await this.#drain();
      this.#drained = true;
      record.reached("drained");
    } catch {
      telemetry.log.warn("handing over leadership before all calls were answered: etcd is slow");
    }
    this.#isReleased = true;
    watchtower.beat();
    if (this.#drained) await this.#succession();
    if (this.#queued()) await removeKey(store, this.#fence, clock, telemetry);
    record.reached("key_removed");
    loop.end({ kind: "handedOver" });
    record.close();
  }

  /**
   * Call it after a handover, before queueing again or exiting. Both would give etcd, the other masters and the agents more work
   * during the takeover. It waits only while the same successor is first in the queue and has a standby (2.15).
   */
  async yieldToSuccessor(): Promise<void> {
    if (!this.#drained || this.#queued()) return;
    const { clock, watchtower } = this.#deps;
    const until = clock.now() + YIELD_MS;
    const successor = watchtower.candidates[0]?.key;
    while (watchtower.candidates.length > 1 && watchtower.candidates[0]!.key === successor && clock.now() < until)
      await delay(LOOK_MS, undefined, clock);
  }

  /** What was admitted is waited for as long as the store answers, within the grace; a second without an answer ends that. */
  async #drain(): Promise<void> {
    const { clock, options } = this.#deps;
    const orderedAt = clock.now();
    using bounded = withDeadline(undefined, options.stopGraceMs, clock);
    const silence = new AbortController();
    using either = anySignal([bounded.signal, silence.signal]);
    const look = (now: number): void => {
      if (Math.min(this.loop.committer.stuckMs(now), now - orderedAt) >= options.stallAfterMs * 2) silence.abort();
    };
    const stopLooking = startWatchdog(clock, LOOK_MS, look, () => silence.abort());
    try {
      await this.loop.drain(either.signal);
    } finally {
      stopLooking();
    }
  }

  /** True once peers should take over: a handover has drained the admitted calls, or has given up on them. */
  get isReleased(): boolean {
    return this.#isReleased;
  }

  #access(): LeadershipAccess {
    const { loop } = this;
    return {
      epoch: loop.epoch,
      clusterId: this.#deps.follower.tables.meta!.clusterId,
      mark: () => this.#marks.newest(),
      serviceDns: () => loop.machine.state.instances.serviceDns,
      servicesInstances: () => loop.machine.state.instances.servicesInstances,
      hostAccess: () => loop.machine.state.tables.agents.accessList.current(loop.machine.state.tables.meta).access,
      settledRevision: () => loop.settledRevision,
      submit: (input, bytes) => loop.submit(input, bytes),
      room: (share, of) => loop.room(share, of),
      deliver: (input) => loop.deliver(input),
    };
  }

  #send(output: Output, revision: number): void {
    const { doors, report, telemetry } = this.#deps;
    this.#updates?.said(output);
    switch (output.kind) {
      case "event":
      case "closeScheduler":
      case "operationAudit":
      case "instanceStatus":
      case "reply":
        return doors.schedulers.say(output, revision);
      case "agent":
      case "closeAgent":
      case "whenRead":
        return doors.agents.say(output);
      case "operatorReply":
      case "operatorRefusal":
      case "notice":
      case "snapshot":
      case "handOver":
        if (output.kind === "operatorReply") doors.agents.refreshHostAccess();
        return doors.operators.say(output, this.loop.epoch, revision);
      case "mesosAnswer":
      case "mesosEvent":
      case "rows":
        return doors.mesosOperator.say(output);
      case "probeHost":
        return void this.#probeHost(output);
      case "agentVerdict":
        return reportVerdict(telemetry, output, this.#deps.clock.now());
      case "authorities":
        return doors.metaIs(output.meta);
      case "alarm":
        return report.alarm(output.cause, output.message, telemetry.log, output.traceparent);
      case "setBack":
        report.alarm("set-back", output.reason, telemetry.log);
        return this.loop.end({ kind: "setBack" });
      case "milestone":
        if (output.name === "writable") return this.#roomAgain();
        if (this.#failover.reached(output.name)) this.#writeFailover();
    }
  }

  async #probeHost({ agentId, address, timeoutMs }: Extract<Output, { kind: "probeHost" }>): Promise<void> {
    const outcome = await this.#deps.hostProbes!.probe(agentId, address, timeoutMs);
    this.loop.deliver({ kind: "hostProbed", agentId, outcome });
  }

  /** Its record is written once more: that makes the cluster clock durable, and tells until when this leader lived (5.6, 13.3). */
  #endOfFailover(): void {
    this.#failover.close();
    this.#writeFailover();
  }

  #writeFailover(): void {
    this.loop.deliver({ kind: "leaderRecord", record: this.#failover.described() });
  }

  /** What a leadership writes at its beginning may have found no room then. */
  #roomAgain(): void {
    this.loop.leaveReadOnly();
    this.#writeFailover();
    this.#setInitialWeights();
  }

  #restartStreams(): void {
    const { doors } = this.#deps;
    doors.schedulers.cut();
    doors.operators.cut();
    doors.mesosOperator.cut();
    doors.agents.restart();
  }

  /** Waits, within the grace, for somebody who could lead at once; alone in the queue there is nobody to wait for. */
  async #successor(): Promise<void> {
    const { clock, options, watchtower, report } = this.#deps;
    const until = clock.now() + options.stopGraceMs;
    const [closely] = this.#heads;
    while (!report.mayHaveSuccessor(closely) && watchtower.candidates.length > 1 && clock.now() < until) await delay(20, undefined, clock);
  }

  /**
   * The next in line deletes this key in the very transaction by which it leads. Deleting it here as well would only make
   * that one wait, so it is left to it for a while.
   */
  async #succession(): Promise<void> {
    const { clock, watchtower } = this.#deps;
    const until = clock.now() + SUCCESSION_MS;
    while (this.#queued() && watchtower.candidates.length > 1 && clock.now() < until) await delay(10, undefined, clock);
  }

  #queued(): boolean {
    return this.#deps.watchtower.candidates.some(({ createRevision }) => createRevision === this.#fence.createRevision);
  }

  /** Hands over once others have reached far more for a while (2.16, 2.20), or a disk has failed (2.22). */
  #watchReach(): () => void {
    const { clock, telemetry, report, options } = this.#deps;
    let since: number | undefined;
    let cancel: () => void = () => {};
    const look = (): void => {
      this.#heads = [this.#heads[1], this.loop.committer.headModRevision];
      const [own, others] = [report.reach(), report.reachOfOthers()];
      const on = isOutreached(own, others, this.loop.machine.state.hosts.longCutOff.size > 0);
      if (on !== this.loop.machine.state.isOutreached) this.loop.deliver({ kind: "outreached", on });
      if (!on) since = undefined;
      else since ??= clock.now();
      if (since !== undefined && clock.now() - since >= options.cutOffMs && report.mayHandOver()) {
        telemetry.log.warn("handing over leadership: another master reaches more agents or, without agents, reaches clients", {
          own,
          ...others,
        });
        void this.handOver("reach");
        return;
      }
      if (report.ownFailedDisks() !== undefined && report.hasSoundSuccessor(this.#heads[0]) && report.mayHandOver()) {
        telemetry.log.warn("handing over leadership: a disk of this master has failed");
        void this.handOver("disk");
        return;
      }
      cancel = clock.after(REACH_LOOK_MS, look);
    };
    look();
    return () => cancel();
  }

  #setInitialWeights(): void {
    const { options, follower, numbers } = this.#deps;
    for (const [role, weight] of options.weights) {
      if (follower.tables.weights.has(role)) continue;
      const request: OperatorRequest = { allowStale: false, call: { $case: "setWeight", value: { role, weight } } };
      this.loop.deliver({ kind: "operator", token: numbers.take(), caller: ITSELF, request });
    }
  }
}

function compatibilityOf(candidates: readonly KnownCandidate[], seal: TaskSeal | undefined): Compatibility {
  return {
    format: Math.min(NEWEST_FORMAT, ...candidates.map(({ record }) => Math.max(0, ...record.formats))),
    // A successor that cannot open them would deliver tasks without their secrets.
    canSeal: seal !== undefined && candidates.every(({ record }) => record.seal === seal.id),
    canSealDefinitions: seal !== undefined && candidates.every(({ record }) => record.seal === seal.id && record.opensDefinitions === true),
    mastersWithoutProtection: candidates.filter(({ record }) => record.protectsNetwork !== true).map(({ record }) => record.master),
  };
}

/** While the masters' keys differ, a task that is already confidential stays encrypted. */
function onlyConfidentialTasks(seal: TaskSeal): Sealer {
  return { sealed: (task) => (task.confidential === true ? seal.sealed(task) : task), sealedEntry: (entry) => entry };
}

function logEnd({ log }: Telemetry, end: LeadershipEnd): void {
  log.info("leadership ended", { end: end.kind });
  if (end.kind === "failed") log.error("an internal error ended this leadership", { error: end.error });
  if (end.kind === "intruder") log.error("another program writes to the registry", { detail: end.detail });
}

/** Deletes a candidate key for good; where the store does not answer in time, it is a leftover, or the lease ends it. */
export async function removeKey(store: Store, fence: Fence, clock: Clock, telemetry: Telemetry): Promise<void> {
  using bounded = withDeadline(undefined, 2_000, clock);
  await store.remove(fence.candidateKey, fence.createRevision, bounded.signal).catch((error: unknown) => {
    telemetry.log.warn("the candidate key could not be deleted; it expires with its lease", { error });
  });
}
