/**
 * Traces outlive the leaders that write them (5.7). What a leader has told of launches, ends and leaderships is sent seconds later,
 * and dies with it. So the head says until when everything was received; the next leader writes again what came after
 * that, from the registry, as the same spans, and moves the mark on as its own are received.
 */
import { abortable, delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { compareEpochs, NO_EPOCH } from "../../util/base/epoch.ts";
import { clusterClock } from "../../core/master/state/state.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { traceFailover } from "../../telemetry/traces/failover.ts";
import { isTerminal } from "../../core/model/task-state.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { timesOf, TOLD_AFTER_MS } from "./failover-record.ts";
import type { LeaderLoop } from "../leading/leader-loop.ts";
import { traceEnd } from "./task-traces.ts";
import { retraceCall } from "./traced-step.ts";

export interface TraceRelayOptions {
  readonly telemetry: Telemetry;
  readonly clock: Clock;
  readonly tables: Tables;
  readonly loop: LeaderLoop;
}

/** Agents and frameworks come first. */
const BEGIN_MS = 1_000;
const TURN_MS = 5;
/** Cluster clock: what is older is not told again, received or not. */
const MOST_SECONDS = 600;
/** Calls, and ends of tasks, told again at most, and so many at a time: an exporter's queue is short. */
const MOST_CALLS = 20_000;
const TOLD_AT_ONCE = 200;
const PAUSE_MS = 200;
/** How often the mark moves, at most. */
const LOOK_MS = 1_000;

export class TraceRelay {
  readonly #options: TraceRelayOptions;
  /** Cluster clock: what began before is received. */
  readonly #from: number;
  /** Cluster clock at promotion: what began later is this leadership's own. */
  readonly #until: number;
  /** By the clocks of agents, seconds: what ended before and waits for its framework since is not told by each leader again. */
  readonly #endedSince: number;
  readonly #over = new AbortController();

  constructor(options: TraceRelayOptions) {
    this.#options = options;
    const { clusterClock: until = 0, tracedUntil = 0, wallMs = 0 } = options.tables.head ?? {};
    this.#until = until;
    this.#from = Math.max(tracedUntil, until - MOST_SECONDS);
    this.#endedSince = wallMs / 1000 - MOST_SECONDS;
  }

  /** Returns what ends it. */
  start(): () => void {
    // What is aborted is the next leader's.
    if (this.#options.telemetry.enabled) void this.#relay(this.#over.signal).catch(() => {});
    return () => this.#over.abort();
  }

  async #relay(signal: AbortSignal): Promise<void> {
    const { clock, loop, telemetry } = this.#options;
    await delay(BEGIN_MS, signal, clock);
    this.#tellLeaderships();
    await this.#tellTasks(signal);
    while (!signal.aborted) {
      const now = clusterClock(loop.machine.state, clock.now());
      // No longer than the leadership lasts: without a collector it may never come to that.
      await abortable(telemetry.received(), signal);
      loop.committer.tracedUntil = now;
      await delay(LOOK_MS, signal, clock);
    }
  }

  #tellLeaderships(): void {
    const { telemetry, tables, loop } = this.#options;
    for (const record of tables.leaders.values()) {
      if (record.clusterClock === undefined || record.clusterClock + TOLD_AFTER_MS / 1000 + 1 < this.#from) continue;
      if (compareEpochs(record.epoch ?? NO_EPOCH, loop.epoch) !== 0) traceFailover(telemetry, timesOf(tables, record));
    }
  }

  async #tellTasks(signal: AbortSignal): Promise<void> {
    const { clock, telemetry, tables, loop } = this.#options;
    /** By traceparent: a call may launch many tasks. */
    const calls = new Map<string, TaskRecord>();
    const ended: TaskRecord[] = [];
    const look = (task: TaskRecord | undefined): void => {
      if (task?.call === undefined || task.launchedAt < this.#from || task.launchedAt > this.#until || calls.size >= MOST_CALLS) return;
      if (compareEpochs(task.call.epoch ?? NO_EPOCH, loop.epoch) !== 0) calls.set(task.traceparent, task);
    };
    const lookAtEnd = (task: TaskRecord | undefined): void => {
      if (task?.call !== undefined && isTerminal(task.state) && ended.length < MOST_CALLS) ended.push(task);
    };
    await inTurns(clock, TURN_MS, tables.tasks.summaries(), (summary) => {
      if (!isTerminal(summary.state) && (summary.launchedAt < this.#from || summary.launchedAt > this.#until)) return;
      const task = summary.record();
      look(task);
      if ((task.status?.timestamp ?? 0) >= this.#endedSince) lookAtEnd(task);
    });
    await inTurns(clock, TURN_MS, tables.history.values(), ({ task, at }) => {
      look(task);
      if (at >= this.#from && at <= this.#until) lookAtEnd(task);
    });
    const tellings = [
      ...[...calls.values()].map((task) => () => retraceCall(telemetry, task)),
      ...ended.map((task) => () => traceEnd(telemetry, task)),
    ];
    for (const [index, tell] of tellings.entries()) {
      tell();
      if ((index + 1) % TOLD_AT_ONCE === 0) await delay(PAUSE_MS, signal, clock);
    }
  }
}
