/** Applies the status updates of tasks to their runs. */
import {
  exitStatus,
  Offer_Operation_Type,
  type TaskChange,
  type TaskInfo,
  TaskState,
  type TaskStatus,
  TaskStatus_Reason as Reason,
  taskStateName,
} from "../../../sdk/index.ts";
import { parseTaskId } from "./launches.ts";
import type { LaunchRecord } from "./records.ts";
import { addRun, type AttemptResult, endAttempt, relaunch, reviewRun } from "./runs.ts";
import type { ActiveRun, State } from "./state.ts";

type Ended = Extract<TaskChange, { type: "ended" }>;

/** The masters remember a framework's last 1,000 ended tasks. They keep a task that they have ended for a minute before that. */
const SAFELY_REMEMBERED_TASKS = 500;
const SAFELY_REMEMBERED_MS = 30_000;

/**
 * Returns the status to pass to the tracker, or undefined to hold it back. The tracker then reconciles the task again later.
 *
 * Reconciliation answers TASK_GONE both for a task that was lost and for one that the master never received, as when an instance
 * dies between storing and sending a launch. Launching the id on an offer that does not exist distinguishes them (10.3): the answer
 * is TASK_DROPPED if the master has never seen the id, and TASK_ERROR if it has.
 */
export function screenUpdate(state: State, status: TaskStatus): TaskStatus | undefined {
  const active = state.runsByTaskId.get(status.taskId?.value ?? "");
  if (active === undefined) return status;
  const { withheld } = active;
  if (status.state === TaskState.TASK_ERROR && withheld !== undefined) return withheld;
  if (status.reason === Reason.REASON_RECONCILIATION) {
    const needsProbe = status.state === TaskState.TASK_GONE && wouldBeRemembered(state, active.run.launch!);
    // The agent's own update follows, with the exit status and the reason that this answer lacks.
    const lacksDetails = (status.state === TaskState.TASK_FAILED || status.state === TaskState.TASK_KILLED) && withheld === undefined;
    if (needsProbe) probe(state, active.run.launch!);
    if (needsProbe || lacksDetails) return void (active.withheld = status);
  }
  active.confirmedIn = state.subscription.number;
  return status;
}

export function applyChange(state: State, change: TaskChange): void {
  if (change.type === "orphan") return onOrphan(state, change.status);
  const active = state.runs.get(change.task.key);
  if (active === undefined) return;
  if (change.type === "ended") return onEnded(state, active, change);
  if (change.type === "launched") {
    const { taskId, agentId, hostname: host } = change.task;
    const { generation, frameworkId } = state.term;
    active.run.launch = { taskId, agentId, host, at: state.now.wall, generation, frameworkId };
    active.confirmedIn = state.subscription.number;
    state.runsByTaskId.set(taskId, active);
    state.queue.delete(active.key);
    state.events.push("launched");
    state.save(active.job);
  } else if (change.type === "updated") {
    const launch = active.run.launch!;
    active.unreachableSince = change.status.state === TaskState.TASK_UNREACHABLE ? (active.unreachableSince ?? state.now.monotonic) : undefined;
    if (change.task.hasStarted && launch.startedAt === undefined) {
      launch.startedAt = timeOf(change.status) ?? state.now.wall;
      state.save(active.job);
    }
  }
  reviewRun(state, active);
}

/** Whether the master would still know the task if it had ever received it. */
function wouldBeRemembered(state: State, launch: LaunchRecord): boolean {
  const isRecent = Math.abs(state.now.wall - launch.at) < SAFELY_REMEMBERED_MS;
  return isOfThisRegistry(state, launch) && launch.startedAt === undefined && (state.adoptedCount < SAFELY_REMEMBERED_TASKS || isRecent);
}

function isOfThisRegistry({ term }: State, { generation, frameworkId }: LaunchRecord): boolean {
  return generation === term.generation && frameworkId === term.frameworkId;
}

function probe(state: State, { taskId, agentId }: LaunchRecord): void {
  const task: TaskInfo = { name: "probe", taskId: { value: taskId }, agentId: { value: agentId }, resources: [], limits: {} };
  const operations = [{ type: Offer_Operation_Type.LAUNCH, launch: { taskInfos: [task] } }];
  state.calls.push({ type: "accept", offerId: `no-offer-${state.uniqueId()}`, operations, refuseSeconds: 0 });
}

function onEnded(state: State, active: ActiveRun, change: Ended): void {
  const { run, job } = active;
  const { outcome, status } = change;
  const result = { ...resultOf(change, run.stopReason), endedAt: timeOf(status) };
  if (run.launch === undefined) return endAttempt(state, active, result);
  // A task from before a restore may have ended long ago, and what follows its end may have happened already.
  const isUncertain = outcome === "never_started" || outcome === "unknown";
  if (run.launch.generation !== state.term.generation && (isUncertain || (result.endedAt ?? 0) <= state.generationSince)) {
    const message = "the cluster was restored since its launch; retries and dependent jobs may have run, and are not repeated";
    const mayHaveRetried = outcome !== "finished" || undefined;
    return endAttempt(state, active, { ...result, outcome: isUncertain ? "unknown" : result.outcome, message, mayHaveRetried }, "none");
  }
  if (outcome === "never_started" && status?.state === TaskState.TASK_DROPPED) {
    if (run.stopReason === undefined) return relaunch(state, active);
    return endAttempt(state, active, { outcome: "skipped", message: run.stopReason });
  }
  const isFailure = outcome === "failed" || outcome === "never_started" || status?.reason === Reason.REASON_AGENT_DRAINING;
  const retries = outcome === "unknown" ? job.definition.spec.retryUnknown : isFailure;
  endAttempt(state, active, result, retries ? "retry" : "final");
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
