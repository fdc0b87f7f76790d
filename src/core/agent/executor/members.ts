/** Executors and their tasks: when each may begin, and what the end of one means for the others (6.8, 6.9). */
import { type TaskInfo, TaskState, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { actOnKill, start } from "../run-control.ts";
import { type AgentState, type AgentTask, hasProcess, isExecutor, isMember, latestUpdate, livingIn, phaseOf, type Run } from "../state.ts";
import { makeUpdate } from "../status-stream.ts";
import { dropped, HOST_RESTARTED, RUNNING, type Verdict } from "../statuses.ts";
import type { Step } from "../step.ts";
import { awaitExecutor, give, groupOf, isMissed, isNew, isUnused } from "./session.ts";

/** No timer is as late as this on a host that only has much to do. */
const STOOD_STILL_MS = 5_000;

/** A launch was taken. */
export function join(state: AgentState, step: Step, task: AgentTask, killTask: (task: AgentTask) => void): void {
  const { accepted, host, run } = task;
  if (accepted.runId !== undefined && !isOpen(host)) return makeUpdate(state, step, task, whyNot(host));
  if (host !== undefined && (host.connection !== undefined || !hasProcess(host))) state.deadlines.clear(`executor/${host.id}`);
  if (isMember(task)) {
    // Of this process: nobody else can have it.
    task.given = false;
    resize(step, run);
    return give(state, step, run, [task]);
  }
  if (isExecutor(task) && !hasProcess(run)) {
    makeUpdate(state, step, task, RUNNING(undefined));
    awaitExecutor(state, step, run);
  }
  clear(state, step, task, killTask);
}

/** The leader says that it may start: it does, once the others of its group may, too. What executors are given is no matter of this. */
export function clear(state: AgentState, step: Step, task: AgentTask, killTask: (task: AgentTask) => void): void {
  task.cleared = true;
  const { run, accepted } = task;
  if (isMember(task)) return;
  const all = groupOf(task);
  // Before this one was taken, or before the agent was restarted.
  if (all.some(hasFailed)) return killTask(task);
  if (all.length < (accepted.group?.size ?? 1) || all.some((each) => !each.cleared && phaseOf(each) === "unstarted")) return;
  if (all.length === 1) return run.phase === "unstarted" ? start(step, run) : undefined;
  for (const each of all) if (phaseOf(each) === "unstarted") start(step, each.run);
}

/** Kills all tasks of the default executor, which is over with the last of them; another one is asked, then made, to end. */
export function shutDown(state: AgentState, step: Step, run: Run, killTask: (task: AgentTask) => void): void {
  if (hasProcess(run)) return actOnKill(state, step, run);
  const living = [...run.livingMembers];
  for (const task of living) killTask(task);
  if (living.length === 0) makeUpdate(state, step, run.executor!, OVER);
}

/** What follows from the ends of this step, and from those that these bring about. */
export function endOthers(state: AgentState, step: Step, killTask: (task: AgentTask) => void): void {
  for (const { task, state: how } of step.ended) {
    const { host } = task;
    const executor = host?.executor;
    if (host === undefined || executor === undefined || executor.ended) continue;
    // A group whose task fails or is killed ends as one. What its executor makes of those that it was given is its own matter.
    const others = how === TaskState.TASK_FINISHED ? [] : groupOf(task);
    for (const other of others) if (!other.ended && (!isMember(task) || other.given === false)) killTask(other);
    if (isMember(task) && host.phase === "running") resize(step, host);
    const isUseless = hasProcess(host) ? host.phase !== "running" && host.connection === undefined : true;
    if (!isUseless || host.livingMembers.size > 0) continue;
    if (hasProcess(host)) killTask(executor);
    else makeUpdate(state, step, executor, OVER);
  }
}

/** An executor and its tasks share what they take. A run is resized once in a step, however many of its tasks start or end. */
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

/** The default executor after a restart of the agent. */
export function recoverDefault(state: AgentState, step: Step, run: Run): void {
  const executor = run.executor!;
  if (executor.ended || run.livingMembers.size > 0) return;
  if (executor.accepted.bootId !== state.settings.bootId) makeUpdate(state, step, executor, HOST_RESTARTED);
  else if (run.members.size > 0) makeUpdate(state, step, executor, OVER);
  else awaitExecutor(state, step, run);
}

/** The deadline `executor/<run id>`: it does not listen, or never got a task. */
export function executorDue(state: AgentState, step: Step, runId: string, killTask: (task: AgentTask) => void): void {
  const run = state.runs.get(runId);
  const executor = run?.executor;
  if (run === undefined || executor === undefined || executor.ended || executor.killGraceMs !== undefined) return;
  // This process stood still, or its host: whoever wanted to be heard meanwhile waits at the door.
  const { until, isSecondHalf } = run.awaited;
  if (step.now > until + STOOD_STILL_MS) return awaitExecutor(state, step, run);
  if (!isSecondHalf) return awaitExecutor(state, step, run, true);
  if (!hasProcess(run) || !isMissed(state, run)) {
    if (isUnused(run)) killTask(executor);
    return;
  }
  run.failure = isNew(state, run) ? NOT_REGISTERED : NOT_REREGISTERED;
  step.output({ kind: "kill", runId, graceMs: 0 });
}

/** Of a task whose executor takes none: why, where that was refused itself. */
function whyNot(host: Run | undefined): Verdict {
  const { executor } = host ?? {};
  const refusal = executor?.accepted.refused === true ? latestUpdate(executor)?.status : undefined;
  if (refusal === undefined) return dropped(Reason.REASON_EXECUTOR_TERMINATED, "Its executor has ended, or is about to");
  return { state: refusal.state!, message: refusal.message ?? "", ...(refusal.reason !== undefined && { reason: refusal.reason }) };
}

const NOT_REGISTERED: Verdict = {
  state: TaskState.TASK_FAILED,
  reason: Reason.REASON_EXECUTOR_REGISTRATION_TIMEOUT,
  message: "The executor did not subscribe in time",
};
const NOT_REREGISTERED: Verdict = {
  state: TaskState.TASK_GONE,
  reason: Reason.REASON_EXECUTOR_REREGISTRATION_TIMEOUT,
  message: "The executor did not subscribe again in time",
};
const OVER = { state: TaskState.TASK_FINISHED, message: "All tasks of this executor have ended" } as const;

function isOpen(host: Run | undefined): boolean {
  const executor = host?.executor;
  return executor !== undefined && !executor.ended && executor.killGraceMs === undefined && host!.phase !== "over";
}

function hasFailed(task: AgentTask): boolean {
  return task.ended && latestUpdate(task)?.status?.state !== TaskState.TASK_FINISHED;
}
