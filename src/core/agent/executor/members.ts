/** Executors and their tasks: when each may start, and how the end of one affects the others (6.8, 6.9). */
import { type TaskInfo, TaskState, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { actOnKill, start } from "../run-control.ts";
import { type AgentState, type AgentTask, hasProcess, isExecutor, isMember, latestUpdate, livingIn, phaseOf, type Run } from "../state.ts";
import { makeUpdate } from "../status-stream.ts";
import { dropped, HOST_RESTARTED, notProvided, RUNNING, type Verdict } from "../statuses.ts";
import type { Step } from "../step.ts";
import { awaitExecutor, deliverTasks, groupOf, mustSubscribe, isNew, isUnused } from "./session.ts";

/** A timer that fires this late indicates that the process or the host was paused, not merely busy. */
const PAUSE_THRESHOLD_MS = 5_000;

/** Adds an accepted launch to its executor, if it has one, and starts or delivers it when it is ready. */
export function addLaunch(state: AgentState, step: Step, task: AgentTask, killTask: (task: AgentTask) => void): void {
  const { accepted, host, run } = task;
  if (accepted.runId !== undefined && !acceptsTasks(host)) return makeUpdate(state, step, task, rejectionStatus(host));
  if (host !== undefined && (host.connection !== undefined || !hasProcess(host))) state.deadlines.clear(`executor/${host.id}`);
  if (isMember(task)) {
    // This agent process accepted the task, so the executor cannot have it yet.
    task.given = false;
    resize(step, run);
    return deliverTasks(state, step, run, [task]);
  }
  if (isExecutor(task) && !hasProcess(run)) {
    makeUpdate(state, step, task, RUNNING(undefined));
    awaitExecutor(state, step, run);
  }
  allowStart(state, step, task, killTask);
}

/** Records the leader's permission to start a task, and starts its group once all members have it. Ignores tasks of custom executors. */
export function allowStart(state: AgentState, step: Step, task: AgentTask, killTask: (task: AgentTask) => void): void {
  task.cleared = true;
  const { run, accepted } = task;
  if (isMember(task)) return;
  // Preparing a guest can write to volumes that its holder is about to give up.
  if (task.holder !== undefined && task.killGraceMs !== undefined) return;
  const all = groupOf(task);
  // A member failed before this task was accepted, or before the agent restarted.
  if (all.some(hasFailed)) return killTask(task);
  if (all.length < (accepted.group?.size ?? 1) || all.some((each) => !each.cleared && phaseOf(each) === "unstarted")) return;
  if (all.length === 1) return run.phase === "unstarted" ? start(step, run) : undefined;
  for (const each of all) if (phaseOf(each) === "unstarted") start(step, each.run);
}

/** Fails a task that its custom executor never received. The executor and its other tasks continue. */
export function attachFailed(state: AgentState, step: Step, launchId: string, reason: string): void {
  const task = state.tasks.get(launchId);
  if (task?.ended === false) makeUpdate(state, step, task, notProvided(reason));
}

/** The default executor's tasks are killed, and it ends with the last one. A custom executor is asked to shut down, and is then killed. */
export function shutDown(state: AgentState, step: Step, run: Run, killTask: (task: AgentTask) => void): void {
  if (hasProcess(run)) return actOnKill(state, step, run);
  const living = [...run.livingMembers];
  for (const task of living) killTask(task);
  if (living.length === 0) makeUpdate(state, step, run.executor!, OVER);
}

/** Propagates the terminations of this step to groups and executors, including the terminations that this causes in turn. */
export function propagateTerminations(state: AgentState, step: Step, killTask: (task: AgentTask) => void): void {
  for (const { task, state: finalState } of step.ended) {
    const { host } = task;
    const executor = host?.executor;
    if (host === undefined || executor === undefined || executor.ended) continue;
    // If a task fails or is killed, its whole group is killed. A custom executor is responsible for the tasks that it has received.
    const others = finalState === TaskState.TASK_FINISHED ? [] : groupOf(task);
    for (const other of others) if (!other.ended && (!isMember(task) || other.given === false)) killTask(other);
    if (isMember(task) && host.phase === "running") resize(step, host);
    const isUseless = hasProcess(host) ? host.phase !== "running" && host.connection === undefined : true;
    if (!isUseless || host.livingMembers.size > 0) continue;
    if (hasProcess(host)) killTask(executor);
    else makeUpdate(state, step, executor, OVER);
  }
}

/** An executor and its tasks share their resources. A run is resized once per step, however many of its tasks start or end. */
function resize(step: Step, run: Run): void {
  if (step.resizes.has(run)) return;
  const launches: TaskInfo[] = [];
  step.resizes.set(run, launches);
  step.output({ kind: "resize", runId: run.id, launches });
}

/** Called last in each step. */
export function completeResizes({ resizes }: Step): void {
  for (const [run, launches] of resizes) for (const { accepted } of livingIn(run)) if (accepted.task !== undefined) launches.push(accepted.task);
}

/** Recovers the default executor after an agent restart. */
export function recoverDefault(state: AgentState, step: Step, run: Run): void {
  const executor = run.executor!;
  if (executor.ended || run.livingMembers.size > 0) return;
  if (executor.accepted.bootId !== state.settings.bootId) makeUpdate(state, step, executor, HOST_RESTARTED);
  else if (run.members.size > 0) makeUpdate(state, step, executor, OVER);
  else awaitExecutor(state, step, run);
}

/** Handles the deadline `executor/<run id>`: the executor is not subscribed, or has never received a task. */
export function executorDue(state: AgentState, step: Step, runId: string, killTask: (task: AgentTask) => void): void {
  const run = state.runs.get(runId);
  const executor = run?.executor;
  if (run === undefined || executor === undefined || executor.ended || executor.killGraceMs !== undefined) return;
  // The process or the host was paused, so the executor's SUBSCRIBE may be waiting to be read.
  const { until, isSecondHalf } = run.awaited;
  if (step.now > until + PAUSE_THRESHOLD_MS) return awaitExecutor(state, step, run);
  if (!isSecondHalf) return awaitExecutor(state, step, run, true);
  if (!hasProcess(run) || !mustSubscribe(state, run)) {
    if (isUnused(run)) killTask(executor);
    return;
  }
  run.failure = isNew(state, run) ? NOT_REGISTERED : NOT_REREGISTERED;
  step.output({ kind: "kill", runId, graceMs: 0 });
}

/** The status for a task whose executor accepts no tasks. If the executor itself was rejected, the task gets the same reason. */
function rejectionStatus(host: Run | undefined): Verdict {
  const { executor } = host ?? {};
  const refusal = executor?.accepted.refused === true ? latestUpdate(executor)?.status : undefined;
  if (refusal === undefined) return dropped(Reason.REASON_EXECUTOR_TERMINATED, "Its executor has ended, or is about to");
  return { state: refusal.state!, message: refusal.message ?? "", ...(refusal.reason !== undefined && { reason: refusal.reason }) };
}

const NOT_REGISTERED: Verdict = {
  state: TaskState.TASK_FAILED,
  reason: Reason.REASON_EXECUTOR_REGISTRATION_TIMEOUT,
  message: "The executor did not subscribe in time. If it uses libmesos, it needs the Java driver",
};
const NOT_REREGISTERED: Verdict = {
  state: TaskState.TASK_GONE,
  reason: Reason.REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
  message: "The executor did not subscribe again in time",
};
const OVER = { state: TaskState.TASK_FINISHED, message: "All tasks of this executor have ended" } as const;

function acceptsTasks(host: Run | undefined): boolean {
  const executor = host?.executor;
  return executor !== undefined && !executor.ended && executor.killGraceMs === undefined && host!.phase !== "over";
}

function hasFailed(task: AgentTask): boolean {
  return task.ended && latestUpdate(task)?.status?.state !== TaskState.TASK_FINISHED;
}
