/** Applies the status updates of tasks to their runs. */
import { isFromMaster, repeatsStoredState } from "../../../core/model/reconciliation.ts";
import { wasDroppedByAgent } from "../../../core/model/task-state.ts";
import { exitStatus, type TaskChange, TaskState, type TaskStatus, TaskStatus_Reason as Reason, taskStateName } from "../../../sdk/index.ts";
import { CLOCK_TOLERANCE_MS } from "./due-times.ts";
import { parseTaskId } from "./launches.ts";
import { addRun, type AttemptResult, endAttempt, relaunch, reviewRun } from "./runs.ts";
import type { ActiveRun, State } from "./state.ts";

type Ended = Extract<TaskChange, { type: "ended" }>;

const MAX_CAUSE_LENGTH = 1_000;

/** Returns whether to pass the status to the tracker. If it is held back, the tracker reconciles the task again later. */
export function screenUpdate(state: State, status: TaskStatus): boolean {
  const active = state.runsByTaskId.get(status.taskId?.value ?? "");
  if (active === undefined) return true;
  const hasFailed = status.state === TaskState.TASK_FAILED || status.state === TaskState.TASK_KILLED;
  const spansRestore = active.run.launch?.generation !== state.term.generation && isDatedAfterRestore(state, status);
  const needsProof = status.state === TaskState.TASK_FINISHED && spansRestore;
  // The agent's own update follows, with the exit status and the reason that this answer lacks. See also `hasEndedAfterRestore`.
  if ((hasFailed || needsProof) && repeatsStoredState(status)) {
    active.awaitsDetailsUntil ??= state.now.monotonic + state.settings.reconcileWaitMs;
    if (state.now.monotonic < active.awaitsDetailsUntil) return false;
  }
  active.confirmedIn = state.subscription.number;
  return true;
}

export function applyChange(state: State, change: TaskChange): void {
  if (change.type === "orphan") return onOrphan(state, change.status);
  const active = state.runs.get(change.task.key);
  if (active === undefined) return;
  if (change.type === "ended") return onEnded(state, active, change);
  if (change.type === "launched") {
    const { taskId, agentId, hostname: host, origin } = change.task;
    const { generation, frameworkId } = state.term;
    active.run.launch = { taskId, agentId, host, at: state.now.wall, generation, frameworkId, offerId: origin?.offerId };
    active.confirmedIn = state.subscription.number;
    state.runsByTaskId.set(taskId, active);
    active.lookup = undefined;
    state.queue.delete(active.key);
    state.events.push("launched");
    state.save(active.job);
  } else if (change.type === "updated") {
    const launch = active.run.launch!;
    active.unreachableSince = change.status.state === TaskState.TASK_UNREACHABLE ? (active.unreachableSince ?? state.now.monotonic) : undefined;
    if (change.task.hasStarted && launch.startedAt === undefined) {
      launch.startedAt = timeOf(change.status) ?? state.now.wall;
      launch.offerId = active.launchFailure = undefined;
      state.save(active.job);
    }
  }
  reviewRun(state, active);
}

function onEnded(state: State, active: ActiveRun, change: Ended): void {
  const { run, job } = active;
  const { outcome, status } = change;
  const result = { ...resultOf(change, run.stopReason), endedAt: timeOf(status) };
  if (run.launch === undefined) return endAttempt(state, active, result);
  // A task from before a restore may have ended long ago, and what follows its end may have happened already.
  const isUncertain = outcome === "never_started" || outcome === "unknown";
  if (run.launch.generation !== state.term.generation && (isUncertain || !hasEndedAfterRestore(state, status))) {
    const message = "the cluster was restored since its launch; retries and dependent jobs may have run, and are not repeated";
    const mayHaveRetried = outcome !== "finished" || undefined;
    return endAttempt(state, active, { ...result, outcome: isUncertain ? "unknown" : result.outcome, message, mayHaveRetried }, "none");
  }
  if (outcome === "never_started" && status?.state === TaskState.TASK_DROPPED) {
    if (wasDroppedByAgent(status)) active.launchFailure = `its launch failed on ${run.launch.host}: ${status.message?.slice(0, MAX_CAUSE_LENGTH)}`;
    if (run.stopReason === undefined) return relaunch(state, active);
    return endAttempt(state, active, { outcome: "skipped", message: run.stopReason });
  }
  const wasEvicted = status?.reason === Reason.REASON_AGENT_DRAINING || status?.reason === Reason.REASON_CONTAINER_PREEMPTED;
  const isFailure = outcome === "failed" || outcome === "never_started" || wasEvicted;
  const retries = outcome === "unknown" ? job.definition.spec.retryUnknown : isFailure;
  endAttempt(state, active, result, retries ? "retry" : "final");
}

/**
 * The time alone is no proof: the agent's clock may be ahead, and a master dates its own statuses when it creates them. But an agent
 * sends its update only until cron has acknowledged it, so an end that only a master reports may have been handled before the restore.
 */
function hasEndedAfterRestore(state: State, status: TaskStatus | undefined): boolean {
  return status !== undefined && !isFromMaster(status) && isDatedAfterRestore(state, status);
}

/** A time in the future comes from a wrong clock, and shows nothing. */
function isDatedAfterRestore({ generationSince, now }: State, status: TaskStatus): boolean {
  const time = timeOf(status) ?? 0;
  return generationSince < time && time <= now.wall + CLOCK_TOLERANCE_MS;
}

function resultOf({ outcome, status, error }: Ended, stopReason: string | undefined): AttemptResult {
  if (status === undefined) return { outcome: "failed", message: `the task could not be built: ${(error as Error | undefined)?.message}` };
  if (outcome === "finished") return { outcome: "succeeded", exitStatus: 0 };
  const details = { exitStatus: exitStatus(status), message: status.message ?? taskStateName(status.state) };
  if (status.reason === Reason.REASON_MAX_COMPLETION_TIME_REACHED) return { ...details, outcome: "timed_out" };
  if (outcome === "killed") return { ...details, outcome, message: stopReason ?? details.message };
  return { ...details, outcome: outcome === "unknown" ? outcome : "failed" };
}

/**
 * A task without a run belongs to a job that was removed or a run that was given up, and is killed. If it is older than a restore,
 * its records were lost instead: it continues, and its job waits for it like for any other run.
 */
function onOrphan(state: State, status: TaskStatus): void {
  const [taskId, agentId] = [status.taskId?.value ?? "", status.agentId?.value ?? ""];
  const origin = parseTaskId(taskId);
  if (origin === undefined || state.runsByTaskId.has(taskId) || state.tracker.get(taskId) !== undefined) return;
  const { name, uid, dueAt, attempt, generation } = origin;
  if (generation === state.term.generation) {
    state.tracker.adopt(taskId, { taskId, agentId });
    return state.tracker.kill(taskId);
  }
  const job = state.jobs.get(name);
  if (job?.definition.uid !== uid) return;
  const launch = { taskId, agentId, host: "", at: state.now.wall, generation, frameworkId: state.term.frameworkId };
  state.tracker.adopt(addRun(state, job, { trigger: "recovered", dueAt, attempt, launch }).key, launch);
}

/** By the clock of the agent or master that created the status. */
function timeOf(status: TaskStatus | undefined): number | undefined {
  return status?.timestamp ? Math.round(status.timestamp * 1_000) : undefined;
}
