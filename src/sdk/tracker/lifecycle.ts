/** The life of a tracked task after its launch: status updates, kills, relaunches and its end. */
import { backoffMs } from "../../util/base/backoff.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { isFinal, isStale, needsAcknowledgement, outcomeOf, showsStart } from "./outcomes.ts";
import { type Entry, NO_LAUNCH } from "./task-table.ts";
import type { TrackerState } from "./tracker-state.ts";
import type { TaskOutcome, TrackedTask } from "./types.ts";

/** A failover drops a launch once or twice. More drops suggest a broken agent, so they are followed by exponential backoff. */
const IMMEDIATE_RELAUNCHES = 3;
const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 30_000;

export function applyUpdate(state: TrackerState, status: TaskStatus): void {
  const taskId = status.taskId?.value ?? "";
  const entry = state.table.byTaskId.get(taskId);
  if (entry === undefined) {
    if (!isFinal(status) && !state.table.hasEnded(taskId)) handleOrphan(state, taskId, status);
  } else if (entry.task.phase !== "ended") {
    state.followUps.noteUpdate(entry);
    if (isFinal(status)) applyFinalUpdate(state, entry, state.unconfirmed.interpret(entry.task, status));
    else applyLiveUpdate(state, entry, withOwnBytes(status));
  }
  const isRetained = entry?.task.phase === "ended" && state.table.byTaskId.has(taskId);
  if (isRetained && isFinal(status) && needsAcknowledgement(status)) entry.unacknowledged = status;
  else acknowledge(state, status);
}

/** Decoded bytes are views of a network buffer of 64 KiB, which the status of a long-running task would keep in memory. */
function withOwnBytes(status: TaskStatus): TaskStatus {
  let own = status;
  for (const field of ["uuid", "data"] as const) {
    const bytes = status[field];
    // The slice of a Buffer is another view.
    if (bytes !== undefined && bytes.length < bytes.buffer.byteLength) own = { ...own, [field]: Uint8Array.prototype.slice.call(bytes) };
  }
  return own;
}

function applyLiveUpdate(state: TrackerState, entry: Entry, status: TaskStatus): void {
  entry.launchError = undefined;
  if (status.state !== TaskState.TASK_UNREACHABLE) state.unconfirmed.remove(entry.task.taskId);
  if (entry.task.phase !== "killing") {
    state.followUps.cancelChecks(entry);
    // If the launch never reached the master, no update follows when the agent returns.
    if (status.state === TaskState.TASK_UNREACHABLE) state.followUps.scheduleCheck(entry);
    else entry.retries = 0;
  }
  if (isStale(entry.task.status, status)) return;
  entry.task = withStatus(entry.task, status);
  state.outbox.report(entry, { type: "updated", task: entry.task, status });
}

function applyFinalUpdate(state: TrackerState, entry: Entry, status: TaskStatus): void {
  entry.task = withStatus(entry.task, status);
  state.unconfirmed.remove(entry.task.taskId);
  const outcome = outcomeOf(entry.task, status);
  const { demand, task } = entry;
  const policy = demand === undefined || task.phase === "killing" ? "never" : (demand.desired.relaunch ?? "never_started");
  const isDropped = outcome === "never_started" && status.state === TaskState.TASK_DROPPED;
  const isUnconfirmed = outcome === "unknown" && !task.hasStarted;
  // The next launch would probably be rejected for the same reason, so the task ends with the call's error.
  const wasRejected = entry.launchError !== undefined && status.reason === TaskStatus_Reason.REASON_RECONCILIATION;
  const relaunches = { never: false, never_started: isDropped && !wasRejected, unconfirmed: isDropped || isUnconfirmed };
  if (!relaunches[policy]) return endTask(state, entry, outcome, status);
  state.outbox.report(entry, { type: "relaunching", task, status });
  state.followUps.cancelChecks(entry);
  state.table.forgetLaunch(entry);
  entry.task = { ...task, phase: "waiting", ...NO_LAUNCH, ...(task.zone !== undefined && { zone: undefined }) };
  entry.launchError = undefined;
  entry.retries = 0;
  if (task.attempt <= IMMEDIATE_RELAUNCHES) return enqueue(state, entry);
  entry.isBackingOff = true;
  state.followUps.delay(entry.serial, backoffMs(task.attempt - IMMEDIATE_RELAUNCHES - 1, FIRST_BACKOFF_MS, MAX_BACKOFF_MS));
}

export function enqueue(state: TrackerState, entry: Entry): void {
  entry.isBackingOff = false;
  state.waiting.add(entry.demand!);
  state.offerFlow.requestOffers();
}

function handleOrphan(state: TrackerState, taskId: string, status: TaskStatus): void {
  const { orphans } = state.options;
  if (orphans !== "ignore") state.outbox.changes.push({ type: "orphan", status });
  if (orphans !== "kill") return;
  const entry = state.table.newEntry(withStatus({ key: "", phase: "launched", attempt: 1, ...NO_LAUNCH, taskId }, status), undefined);
  entry.isUnwanted = true;
  state.table.byTaskId.set(taskId, entry);
  killTask(state, entry, undefined);
}

export function killTask(state: TrackerState, entry: Entry, graceMs: number | undefined): void {
  const { phase } = entry.task;
  if (phase === "ended" || (phase === "killing" && (graceMs === undefined || graceMs === entry.graceMs))) return;
  if (phase === "waiting") {
    state.waiting.delete(entry.demand!);
    return endTask(state, entry, "never_started", undefined);
  }
  entry.graceMs = graceMs;
  entry.retries = 0;
  entry.task = { ...entry.task, phase: "killing" };
  if (phase === "launched") state.outbox.report(entry, { type: "killing", task: entry.task });
  state.followUps.check(entry);
}

export function endTask(state: TrackerState, entry: Entry, outcome: TaskOutcome, status: TaskStatus | undefined): void {
  entry.task = { ...entry.task, phase: "ended" };
  state.outbox.report(entry, { type: "ended", task: entry.task, outcome, status, error: entry.launchError });
  state.followUps.cancelChecks(entry);
  if (!state.options.retainEnded || entry.isUnwanted === true) state.table.forget(entry);
}

export function acknowledge(state: TrackerState, status: TaskStatus): void {
  if (needsAcknowledgement(status)) state.outbox.calls.push({ type: "acknowledge", status });
}

function withStatus(task: TrackedTask, status: TaskStatus): TrackedTask {
  return { ...task, status, agentId: task.agentId || (status.agentId?.value ?? ""), hasStarted: task.hasStarted || showsStart(status) };
}
