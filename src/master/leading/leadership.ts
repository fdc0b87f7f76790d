/**
 * One leadership as a lifetime: its loop, its record, its housekeeping and its handover begin and end together.
 */
import { onAbort } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { AgentSessions } from "../../api/master/agent-sessions.ts";
import type { LeadershipAccess, Numbers } from "../../api/master/leadership.ts";
import type { LeaderViews } from "../../api/master/leader-views.ts";
import type { MesosOperator } from "../../api/master/mesos-operator.ts";
import type { OperatorCalls } from "../../api/master/operator-calls.ts";
import type { SchedulerSessions } from "../../api/master/scheduler-sessions.ts";
import { epochText } from "../../util/base/epoch.ts";
import { memoized } from "../../util/base/memoized.ts";
import type { Random } from "../../util/base/random.ts";
import { waitOverDistance } from "../../core/model/network/distance.ts";
import { type Gap, StallTracker } from "../../core/election/stall-tracker.ts";
import { ITSELF } from "../../core/model/access/caller.ts";
import { clusterStoreLimits } from "../../core/model/bounds/store-limits.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Compatibility } from "../../core/master/step/settings.ts";
import { NEWEST_FORMAT } from "../../core/registry/formats.ts";
import type { Fence, Store } from "../../core/interfaces/registry.ts";
import type { Sealer, TaskSeal } from "../../core/interfaces/task-seal.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { OperatorRequest } from "../../wire/gen/mesarch/v1/operator.ts";
import type { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { agentDirectory } from "./agent-directory.ts";
import { BatchMarks } from "./batch-marks.ts";
import type { Victory } from "../election/campaign.ts";
import { StallRecord } from "../reporting/stall-record.ts";
import { drillIn, FailoverRecord, TOLD_AFTER_MS, traceparentOfLeadership } from "../reporting/failover-record.ts";
import type { Follower } from "../standby/follower.ts";
import { Handover } from "./handover.ts";
import { Housekeeping } from "./housekeeping.ts";
import type { LeadershipEnd } from "./leader-contract.ts";
import { LeaderLoop } from "./leader-loop.ts";
import type { LeaseKeeper } from "../election/lease-keeper.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { MasterOptions } from "../options.ts";
import type { OwnCandidate } from "../election/own-candidate.ts";
import { isOutreached, REACH_LOOK_MS } from "../election/reach.ts";
import { UpdateTraces } from "../reporting/task-traces.ts";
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
  readonly own: OwnCandidate;
  readonly report: MasterReport;
  readonly doors: Doors;
  readonly numbers: Numbers;
  readonly seal: TaskSeal | undefined;
  readonly hostProbes: HostProbes | undefined;
}

/** The record of a failover is written when all agents are confirmed, or after this. */
const RECORD_AFTER_MS = 500;
/** A gap of this length is recorded in the first batch, so that it is not lost with this leader (5.6). */
const LONG_GAP_MS = 1_000;

export class Leadership {
  readonly loop: LeaderLoop;
  readonly handover: Handover;
  readonly stalls: StallTracker;
  readonly #stallRecord = new StallRecord();
  readonly #followsLongGap: boolean;
  /** Over a distance, the first launch would wait for the transactions that record its failover (3.23). */
  readonly #recordNotBefore: number;
  readonly #previous: KnownCandidate | undefined;
  readonly #deps: LeadershipDeps;
  readonly #marks: BatchMarks;
  readonly #failover: FailoverRecord;
  readonly #updates: UpdateTraces | undefined;
  /** Where the head stood at the last two looks: who has folded up to the older one follows closely. */
  #heads: readonly [number, number];

  constructor(deps: LeadershipDeps, victory: Victory, fence: Fence) {
    const { options, follower, clock, store, random, lease } = deps;
    const meta = follower.tables.meta!;
    const epoch = epochText({ generation: meta.generation, revision: fence.createRevision });
    const log = deps.telemetry.log.child({ epoch });
    // What belongs to no other trace is told with that of the failover.
    const beginning = { traceparent: traceparentOfLeadership(epoch, meta.clusterId) };
    const telemetry = deps.telemetry.withLog(deps.telemetry.keepsFailovers ? log.child(() => beginning) : log);
    this.#deps = { ...deps, telemetry };
    this.#previous = victory.previous;
    this.#marks = new BatchMarks(follower.tables);
    this.#updates = telemetry.enabled ? new UpdateTraces(telemetry, follower.tables, () => clock.wall(), epoch) : undefined;
    const ofQueue = memoized((candidates: readonly KnownCandidate[]) => compatibilityOf(candidates, deps.seal));
    const compatibility = (): Compatibility => ofQueue(deps.watchtower.candidates);
    const beganAt = clock.now();
    const { earliestAt, latestAt } = victory.gapStart;
    this.#followsLongGap = beganAt - earliestAt >= LONG_GAP_MS;
    this.#recordNotBefore = beganAt + waitOverDistance("record", 0, store.roundTripMs());
    this.stalls = new StallTracker({
      beganAt,
      stallAfterMs: options.stallAfterMs,
      waitLimitMs: () => this.loop.stallAfterMs,
      failover: this.#followsLongGap ? { fromMs: earliestAt - beganAt, uncertainMs: latestAt - earliestAt } : undefined,
      onStall: (stall) => this.#writeStall(stall),
      onRecovered: () => this.#exportStalls(),
    });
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
      stalls: this.stalls,
      stallAfterMs: options.stallAfterMs,
      expireAfterMs: options.leaseTtlSeconds * 1000,
      canaryMs: options.canaryMs,
      fullRetryMs: options.fullRetryMs,
      batchLimit: options.batchLimit,
      pacing: options.pacing,
      onProof: (sentAt) => lease.proved(sentAt),
    });
    this.#heads = [this.loop.committer.headModRevision, this.loop.committer.headModRevision];
    this.handover = new Handover({ ...this.#deps, loop: this.loop, fence, recentHead: () => this.#heads[0] });
    const { tables } = follower;
    const wasHandedOver = (): boolean => victory.previous !== undefined && deps.watchtower.hasHandedOver(victory.previous);
    this.#failover = new FailoverRecord({ clock, telemetry, victory, epoch: this.loop.epoch, master: options.name, tables, wasHandedOver });
  }

  /** Serves until the leadership is over. Aborting ends it where it stands. */
  async serve(signal: AbortSignal): Promise<LeadershipEnd> {
    const { options, clock, telemetry, store, report, follower, watchtower, doors } = this.#deps;
    const { loop } = this;
    const ended = loop.run();
    this.#deps.hostProbes?.cancel();
    if (this.#followsLongGap) this.#writeFailover();
    // The takeover path (5.1): agents hear `lead`, clients hear where to go, held calls are served. Nothing else here.
    const access = this.#access();
    doors.agents.begin(access);
    this.#wantAgentOfPreviousLeader();
    doors.schedulers.begin(access);
    doors.operators.begin(access);
    doors.mesosOperator.begin(access);
    doors.views.leaderIs({ master: options.name, address: options.address, http: options.http, epoch: loop.epoch });
    watchtower.beat();
    const { record } = this.#failover;
    telemetry.log.info("leading", { cause: record.cause, tasks: follower.tables.taskCount });
    const housekeeping = new Housekeeping({ options, store, clock, log: telemetry.log, loop, report, tables: follower.tables });
    const cancels = [
      clock.after(Math.max(RECORD_AFTER_MS, this.#recordNotBefore - clock.now()), () => this.#writeFailover()),
      clock.after(TOLD_AFTER_MS, () => this.#endOfFailover()),
      new TraceRelay({ telemetry, clock, tables: follower.tables, loop }).start(),
      this.#watchReach(),
    ];
    const stopListening = onAbort(signal, () => loop.end({ kind: "handedOver" }));
    this.#setInitialWeights();
    try {
      let end = await ended;
      // Its successor was quicker than its own word of it, and that is no deposal (2.12).
      if (end.kind === "deposed" && this.handover.hasStarted) end = { kind: "handedOver" };
      logEnd(telemetry, end);
      return end;
    } finally {
      stopListening();
      for (const cancel of cancels) cancel();
      housekeeping.stop();
      this.#deps.hostProbes?.cancel();
      this.#failover.close();
      this.#exportStalls();
      this.#updates?.close();
      doors.agents.end();
      doors.schedulers.end();
      doors.operators.end();
      doors.mesosOperator.end();
      doors.views.leaderIs(undefined);
    }
  }

  /** Hands over because the process stops. Without a standby, only a last batch can show the next leader when this one ended (5.6). */
  resign(): Promise<void> {
    if (this.#deps.watchtower.candidates.length === 1) this.#writeFailover();
    return this.handover.run("stop");
  }

  /** The previous leader's host may have lost power. An unanswered `lead` to an agent there starts the check of that host (5.8). */
  #wantAgentOfPreviousLeader(): void {
    const { doors, follower } = this.#deps;
    const agentIds = this.#previous && follower.tables.agents.byHost.get(hostOf(this.#previous.record.address));
    for (const agentId of agentIds?.values().take(clusterStoreLimits.agentsPerHost) ?? []) doors.agents.want(agentId);
  }

  #access(): LeadershipAccess {
    const { loop } = this;
    return {
      epoch: loop.epoch,
      clusterId: this.#deps.follower.tables.meta!.clusterId,
      // The tables may have an entry of the lineage that is undone later. A mark with it would look like proof of a rollback.
      mark: () => (loop.committer.isUnlisted ? undefined : this.#marks.newest()),
      serviceDns: () => loop.machine.state.instances.serviceDns,
      servicesInstances: () => loop.machine.state.instances.servicesInstances,
      hostAccess: () => loop.machine.state.tables.agents.accessList.current(loop.machine.state.tables.meta).access,
      settledRevision: () => loop.settledRevision,
      agents: agentDirectory(this.#deps.follower.tables, this.#deps.options.machine.policy),
      queuedHandshakes: () => loop.queuedHandshakes,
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
      case "wantAgent":
        return doors.agents.want(output.agentId);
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
      case "offersUnanswered":
        return telemetry.log.warn("rescinding a framework's unanswered offers, because another waits", {
          frameworkId: output.frameworkId,
          name: output.name,
        });
      case "changes":
        return this.#deps.options.onChanges?.(output.entries);
      case "authorities":
        return doors.metaIs(output.meta);
      case "alarm":
        return report.alarm(output.cause, output.message, telemetry.log, output.traceparent);
      case "setBack":
        report.alarm("set-back", output.reason, telemetry.log);
        return this.loop.end({ kind: "setBack" });
      case "milestone":
        if (output.name === "writable") return this.#roomAgain();
        if (this.#failover.reached(output.name) && this.#deps.clock.now() >= this.#recordNotBefore) this.#writeFailover();
    }
  }

  async #probeHost({ agentId, address, timeoutMs }: Extract<Output, { kind: "probeHost" }>): Promise<void> {
    const outcome = await this.#deps.hostProbes!.probe(agentId, address, timeoutMs);
    this.loop.deliver({ kind: "hostProbed", agentId, outcome });
  }

  /** Writes the record once more, because its cause may have been corrected. */
  #endOfFailover(): void {
    this.#failover.close();
    this.#writeFailover();
  }

  #writeFailover(): void {
    this.loop.deliver({ kind: "leaderRecord", record: { ...this.#failover.described(), stalls: this.#stallRecord.stalls } });
  }

  #writeStall(stall: Gap): void {
    const { clock, follower } = this.#deps;
    const ageMs = this.stalls.ledMs(clock.now()) - stall.fromMs;
    this.#stallRecord.add(stall, Math.round(clock.wall() - ageMs), drillIn(follower.tables));
    this.#writeFailover();
  }

  /** Call it only while the tables have no uncommitted stall. One that is never stored becomes part of the next leader's failover. */
  #exportStalls(): void {
    const { follower, telemetry, options } = this.#deps;
    const row = follower.tables.newestLeader;
    const epoch = epochText(this.loop.epoch);
    if (row?.epoch !== undefined && epochText(row.epoch) === epoch) this.#stallRecord.export(row.stalls, telemetry, options.name, epoch);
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
        void this.handover.runFor(report.bestConnected(this.#heads[0]), "reach");
        return;
      }
      const sound = report.ownFailedDisks() && report.soundSuccessor(this.#heads[0]);
      if (sound !== undefined && report.mayHandOver()) {
        telemetry.log.warn("handing over leadership: a disk of this master has failed");
        void this.handover.runFor(sound, "disk");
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
