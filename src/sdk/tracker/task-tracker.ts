/** The state machine that every framework needs: desired tasks and events in, changes and calls out. It does no I/O and reads no clock. */
import { MesarchError } from "../../util/base/errors.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, numberOf, objectOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import { isLaunchOrigin } from "../scheduler/calls.ts";
import type { SchedulerEvent } from "../scheduler/events.ts";
import { launchedBy } from "../scheduler/launching.ts";
import { demandOf } from "./demand.ts";
import { useOffer } from "./launches.ts";
import { acknowledge, applyUpdate, enqueue, killTask } from "./lifecycle.ts";
import { NO_LAUNCH } from "./task-table.ts";
import { TrackerState } from "./tracker-state.ts";
import type { DesiredTask, RejectedOffer, StoredLaunch, TaskTrackerOptions, TrackedTask, TrackerCall, TrackerOutput, WaitReason } from "./types.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

/** The deadline for repeating failed calls. Those of tasks are keyed by a serial number. */
const FAILED_CALLS = "calls";

/**
 * Launches each added task once, and follows it until it ends. Run it with a `TrackerDriver`, or pass it every event of a session
 * and carry out what `take` returns.
 *
 *     const tracker = new TaskTracker();
 *     tracker.add(commandTask({ command: "date" }));
 *     await new TrackerDriver(session, tracker, { onChange: console.log }).run({ until: () => tracker.size === 0 });
 */
export class TaskTracker {
  /** Called when `take` may have something new to return. A driver sets it. */
  onOutput: () => void = () => {};
  readonly #state: TrackerState;
  #failedCalls: TrackerCall[] = [];
  #isConnected: boolean = true;

  constructor(options: TaskTrackerOptions = {}) {
    checkOptions("TaskTracker", options, keys.TRACKER);
    const { refuseSeconds = 5, suppress = true, orphans = "ignore", retainEnded = false, retryMs = 15_000 } = objectOf("options", options);
    if (!["ignore", "report", "kill"].includes(orphans)) throw invalidArgument("orphans", "ignore, report or kill", orphans);
    const durations = { refuseSeconds: numberOf("refuseSeconds", refuseSeconds), retryMs: Math.max(1, numberOf("retryMs", retryMs)) };
    const { claims = true, avoidedPorts = () => [] } = options;
    this.#state = new TrackerState({ claims, avoidedPorts, suppress, orphans, retainEnded, ...durations });
  }

  /** The number of tasks that were added or adopted, and have not ended or are retained. */
  get size(): number {
    return this.#state.table.byKey.size;
  }

  /** The number of tasks that wait for an offer. */
  get waiting(): number {
    return this.#state.waiting.size;
  }

  get(key: string): TrackedTask | undefined {
    return this.#state.table.byKey.get(key)?.task;
  }

  *tasks(): IterableIterator<TrackedTask> {
    for (const { task } of this.#state.table.byKey.values()) yield task;
  }

  /**
   * Adds a task to launch, and returns its key. The key of a `TaskInfo` is its task id. Throws "conflict" if the key is in use.
   *
   * @param options.revive false: do not ask for the offers that were declined before.
   */
  add(task: DesiredTask | DeepPartial<TaskInfo>, options: { readonly revive?: boolean } = {}): string {
    checkOptions("TaskTracker.add", options, keys.TRACKER_ADD);
    const demand = demandOf(task);
    this.#state.table.register({ key: demand.desired.key, phase: "waiting", attempt: 0, ...NO_LAUNCH }, demand);
    this.#state.waiting.add(demand);
    if (options.revive !== false || this.#state.offerFlow.isSuppressed) this.revive();
    return demand.desired.key;
  }

  /**
   * Follows a task that an earlier process launched, and reconciles it. Adopt all stored tasks before you pass the first event.
   * With only a key, the task is never launched again.
   */
  adopt(task: DesiredTask | string, launch: StoredLaunch): void {
    const demand = typeof task === "string" ? undefined : demandOf(task);
    const { agentId = "", hostname = "", zone, ports = [], attempt = 1, hasStarted = false } = objectOf("launch", launch);
    const taskId = idOf("task", launch.taskId);
    const known = this.#state.table.byTaskId.get(taskId);
    if (known !== undefined && known.isUnwanted !== true) throw new MesarchError("conflict", `task ${taskId} is already tracked`);
    const key = demand?.desired.key ?? (task as string);
    const phase = known?.task.phase ?? "launched";
    const origin = isLaunchOrigin(launch.origin) ? launch.origin : undefined;
    const entry = this.#state.table.register(
      { key, phase, attempt, taskId, agentId, hostname, ports, hasStarted, origin, status: undefined, ...(zone !== undefined && { zone }) },
      demand,
    );
    if (known !== undefined) {
      this.#state.followUps.cancelChecks(known);
      this.#state.table.forget(known);
    }
    this.#state.table.byTaskId.set(taskId, entry);
    this.#state.unconfirmed.add(taskId);
    this.#state.followUps.check(entry);
    this.onOutput();
  }

  /** Kills a task, and repeats the kill until the task has ended. A waiting task ends immediately. An unknown key is ignored. */
  kill(key: string, options: { readonly graceMs?: number | undefined } = {}): void {
    checkOptions("TaskTracker.kill", options, keys.TRACKER_KILL);
    const entry = this.#state.table.byKey.get(key);
    if (entry !== undefined) killTask(this.#state, entry, options.graceMs === undefined ? undefined : numberOf("graceMs", options.graceMs));
    this.onOutput();
  }

  /** Kills a task if it is live, and reports nothing more about it. Its key can be used again immediately. */
  remove(key: string): void {
    const entry = this.#state.table.byKey.get(key);
    if (entry === undefined) return;
    this.#state.table.byKey.delete(key);
    entry.isUnwanted = true;
    if (entry.unacknowledged !== undefined) acknowledge(this.#state, entry.unacknowledged);
    if (entry.task.phase === "ended") this.#state.table.forget(entry);
    else killTask(this.#state, entry, entry.graceMs);
    this.onOutput();
  }

  /** Asks for declined offers again. Call it when a placement function would now accept an agent that it rejected. */
  revive(): void {
    this.#state.offerFlow.requestOffers();
    this.#state.claims.invalidate();
    this.onOutput();
  }

  /** The last offers that did not fit a waiting task: one for each of up to 20 agents. Offers for other roles are left out. */
  rejectedOffers(key: string): RejectedOffer[] {
    const entry = this.#state.table.byKey.get(key);
    return entry?.task.phase === "waiting" ? this.#state.waiting.rejectedOffers(entry.demand!) : [];
  }

  /** Returns undefined if the task is not waiting. */
  whyWaiting(key: string): WaitReason | undefined {
    const entry = this.#state.table.byKey.get(key);
    if (entry?.task.phase !== "waiting") return undefined;
    const reason = this.#state.waiting.reason(entry.demand!);
    if (!this.#isConnected) return { ...reason, code: "disconnected", message: "the framework is not connected to a leader" };
    if (entry.isBackingOff !== true) return reason;
    return { ...reason, code: "backoff", message: `${entry.task.attempt} launches did not start; the next one is delayed` };
  }

  handle(event: SchedulerEvent): void {
    if (event.type === "offers") for (const offer of event.offers) useOffer(this.#state, offer);
    else if (event.type === "update") applyUpdate(this.#state, event.status);
    else if (event.type === "subscribed") this.#subscribed(event);
    else if (event.type === "disconnected") this.#isConnected = false;
    else return;
    this.onOutput();
  }

  /** Reports that a call was rejected or timed out. */
  callFailed(call: TrackerCall, error: unknown): void {
    if (call.type === "accept") {
      // An earlier transmission may have taken effect, so only reconciliation can tell what became of the tasks.
      for (const taskId of launchedBy({ accept: { offerIds: [], operations: [...call.operations] } })) {
        const entry = this.#state.table.byTaskId.get(taskId);
        if (entry === undefined || entry.task.status !== undefined) continue;
        entry.launchError = error;
        this.#state.followUps.check(entry);
      }
      this.#state.outbox.calls.push({ type: "decline", offerId: call.offerId, refuseSeconds: this.#state.options.refuseSeconds });
    } else if (call.type === "decline" || call.type === "revive" || (call.type === "reconcile" && call.tasks.length === 0)) {
      // Kills and explicit reconciliations have their own deadlines, and unacknowledged updates are redelivered.
      if (this.#failedCalls.push(call) === 1) this.#state.followUps.delay(FAILED_CALLS, this.#state.options.retryMs);
    }
    this.onOutput();
  }

  /**
   * Returns the changes and calls since the last `take`.
   *
   * @param now monotonic milliseconds.
   */
  take(now: number): TrackerOutput {
    const { followUps, offerFlow, outbox, spreading, waiting } = this.#state;
    const followUpAt = this.#isConnected ? followUps.advance(now, (key) => this.#due(key)) : undefined;
    if (spreading.advance(now)) offerFlow.requestOffers();
    const call = offerFlow.nextCall(waiting.size > 0);
    if (call !== undefined) outbox.calls.push(call);
    if (call?.type === "revive") spreading.agents.noteRevive();
    const spreadAt = waiting.size > 0 ? spreading.wakeAt : undefined;
    const earliest = Math.min(spreadAt ?? Infinity, followUpAt ?? Infinity, this.#advanceClaims(now) ?? Infinity);
    const wakeAt = earliest === Infinity ? undefined : earliest;
    return { changes: outbox.changes.splice(0), calls: outbox.calls.splice(0), wakeAt };
  }

  /** Returns when the claims are due again. */
  #advanceClaims(now: number): number | undefined {
    const { claims, options, outbox } = this.#state;
    if (!options.claims) return undefined;
    const changed = claims.advance(now, this.#isConnected);
    // A claim is withdrawn before its task takes an offer. In between, the master would see a full cluster, and preempt for it.
    if (changed !== undefined) outbox.calls.unshift({ type: "claim", claims: changed });
    return this.#isConnected ? claims.wakeAt : undefined;
  }

  #subscribed({ leader }: Extract<SchedulerEvent, { type: "subscribed" }>): void {
    this.#state.unconfirmed.subscribed(leader?.epoch?.generation ?? -1);
    this.#isConnected = true;
    this.#state.claims.repeat();
    this.#state.spreading.agents.noteSubscription();
    // The offers of the previous subscription are gone.
    this.#failedCalls = this.#failedCalls.filter(({ type }) => type === "revive");
    this.#repeatFailedCalls();
    const { followUps, options, table } = this.#state;
    if (options.orphans !== "ignore") followUps.reconcileAll();
    for (const entry of table.byTaskId.values()) followUps.restartChecks(entry);
  }

  #due(key: string): void {
    const entry = this.#state.table.bySerial.get(key);
    if (entry === undefined) return this.#repeatFailedCalls();
    if (entry.task.phase === "waiting") return enqueue(this.#state, entry);
    entry.retries += 1;
    this.#state.followUps.check(entry);
  }

  #repeatFailedCalls(): void {
    for (const call of this.#failedCalls.splice(0)) {
      if (call.type !== "revive") this.#state.outbox.calls.push(call);
      else this.#state.offerFlow.repeatRevive();
    }
  }
}
