/** Launch and kill orders, and verdicts on unstarted tasks (section 6). Each may be heard any number of times. */
import { millisecondsOf } from "../model/duration.ts";
import { taskGraceOf } from "../model/kill-grace.ts";
import type { Kill, Launch, Settle } from "../../wire/gen/mesarch/v1/agents.ts";
import type { KillOrdered, TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { type FrameworkInfo, ExecutorInfo_Type as ExecutorType, FrameworkInfo_Capability_Type as Capability, type TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { refusalOf } from "./admission.ts";
import { allowStart, addLaunch, shutDown } from "./executor/members.ts";
import { killMember } from "./executor/session.ts";
import { confirmOwnKill, killWithoutDisk } from "./failed-disk.ts";
import { acceptance, asBriefly } from "./fold.ts";
import { holderFor } from "./guests.ts";
import { mustWait } from "./operations.ts";
import { actOnKill, withdraw } from "./run-control.ts";
import { agentAddresses, type AgentSettings } from "./settings.ts";
import { type AgentState, type AgentTask, type FullLaunch, type Leader, idOf, isExecutor, isMember, phaseOf } from "./state.ts";
import { forget, makeUpdate, sayForgotten, sayHeadAfresh } from "./status-stream.ts";
import { HOLDER_ENDED, KILLING } from "./statuses.ts";
import type { Step } from "./step.ts";

/** 6.1. A known launch is answered with its record; a new one is journaled, then started or ended. */
export function launch(state: AgentState, step: Step, said: Launch, leader: Leader): void {
  const framework = frameworkOf(said, leader);
  // Not to be answered like this, and said in full in a new session.
  if (framework === undefined) {
    return step.output({ kind: "closeLink", link: leader.link, reason: `launch ${said.launchId} is of a framework that was not described` });
  }
  admit(state, step, { ...said, framework }, leader);
}

function admit(state: AgentState, step: Step, order: FullLaunch, leader: Leader): void {
  const { framework } = order;
  const known = state.tasks.get(order.launchId);
  if (known !== undefined) {
    // An order for a task the agent asked about is the answer to its question (6.3).
    if (phaseOf(known) === "unstarted") allowStart(state, step, known, killer(state, step));
    else sayHeadAfresh(state, step, known);
    return;
  }
  if (mustWait(state, leader, order)) return void leader.waitingLaunches.set(order.launchId, order);
  leader.waitingLaunches.delete(order.launchId);
  // Nothing can be promised now, not even to refuse; the leader says it again. Nor before its executor was taken (6.8).
  if (state.storage === "stalled" || (order.runId !== undefined && !state.runs.has(order.runId))) return;
  const refusal = refusalOf(state, order);
  const holder = refusal === undefined ? holderFor(state, order) : undefined;
  const accepted: TaskAccepted = {
    launchId: order.launchId,
    framework,
    task: refusal === undefined ? order.task : namesOf(order.task),
    bootId: state.settings.bootId,
    starts: state.settings.incarnation.starts,
    traceparent: order.traceparent,
    traceBaggage: order.traceBaggage,
    role: order.role,
    refused: refusal !== undefined,
    runId: order.runId,
    group: order.group,
    ...(holder && { holder: idOf(holder) }),
    ...(order.grant && { grant: order.grant }),
    ...(isOfCustom(order) && { agentTerm: order.agentTerm, generation: state.epoch.generation }),
    heard: [],
    agentAddresses: [],
    ...(order.task?.taskId === undefined && toldToExecutors(state.settings)),
  };
  const isAsBefore = state.frameworks.get(framework.id?.value ?? "")?.info === framework;
  step.journal(acceptance(isAsBefore ? asBriefly(accepted, framework) : accepted));
  const task = state.tasks.get(order.launchId)!;
  if (refusal !== undefined) makeUpdate(state, step, task, refusal);
  else addLaunch(state, step, task, killer(state, step));
}

/** Called after each input: one that journaled an operation, or its end, may let waiting launches proceed. */
export function resumeLaunches(state: AgentState, step: Step): void {
  const { leader } = state;
  if (leader?.confirmed !== true || leader.waitingLaunches.size === 0) return;
  const hasProgress = step.writes.some((write) => write.kind === "record" && ["operation", "operationFinished"].includes(write.record.record!.$case));
  if (hasProgress) for (const order of [...leader.waitingLaunches.values()]) admit(state, step, order, leader);
}

function toldToExecutors(settings: AgentSettings): Partial<TaskAccepted> {
  return { agentAddresses: agentAddresses(settings), ...(settings.givesTokens === true && { hasToken: true }) };
}

/** Part of an executor's run, which may take it much later. */
function isOfCustom({ runId, task }: Launch): boolean {
  return runId !== undefined && task?.executor?.type !== ExecutorType.DEFAULT;
}

/** 6.4. What is not held was never taken (6.1) or is forgotten: the leader, which waits for its end, is told so. */
export function kill(state: AgentState, step: Step, order: Kill): void {
  state.leader?.waitingLaunches.delete(order.launchId);
  const task = state.tasks.get(order.launchId);
  if (task === undefined) return sayForgotten(state, step, order.launchId);
  if (task.ended) return;
  orderKill(state, step, task, order);
  confirmOwnKill(state, step, task);
}

/** Without a grace it is the task's own. `reason`: of a kill that nobody asked for. */
type KillOrder = Partial<Pick<KillOrdered, "graceMs" | "ownGrace" | "reason" | "traceparent"> & { readonly takenPorts: readonly number[] }>;

/** Journals a kill, then acts on it. A repeated one may only shorten the grace. */
export function orderKill(state: AgentState, step: Step, task: AgentTask, order: KillOrder): void {
  const { graceMs = graceOf(state, task), ownGrace = order.graceMs === undefined, reason, traceparent, takenPorts = [] } = order;
  const first = task.killGraceMs === undefined;
  if (!first && graceMs >= task.killGraceMs!) return;
  step.journal({ $case: "kill", value: { launchId: idOf(task), graceMs, reason, takenPorts: [...takenPorts], traceparent, ownGrace } });
  killWithoutDisk(state, step, task);
  if (isMember(task)) return killMember(state, step, task);
  if (isExecutor(task)) return shutDown(state, step, task.run, killer(state, step));
  if (first && phaseOf(task) === "running" && wantsKilling(task)) makeUpdate(state, step, task, KILLING);
  killGuests(state, step, task);
  actOnKill(state, step, task.run);
}

/** 24.3. Does nothing while the holder continues. If its process has ended, its lease may have too, so its guests get no grace period. */
export function killGuests(state: AgentState, step: Step, { guests, run: { end }, killGraceMs, ownGrace }: AgentTask): void {
  if (guests === undefined || (end === undefined && killGraceMs === undefined)) return;
  const hasFailed = end !== undefined && !(end.kind === "lost" && end.byShutdown === true);
  const limitMs = hasFailed ? 0 : ownGrace === true ? Infinity : (killGraceMs ?? Infinity);
  for (const guest of [...guests]) orderKill(state, step, guest, { graceMs: Math.min(graceOf(state, guest), limitMs), reason: HOLDER_ENDED });
}

/** Ends a task for what happened to another. */
export function killer(state: AgentState, step: Step): (task: AgentTask) => void {
  return (task) => orderKill(state, step, task, {});
}

/** The leader's verdicts on a list (9.3). */
export function settle(state: AgentState, step: Step, verdicts: Settle): void {
  for (const task of tasksNamed(state, verdicts.start)) if (phaseOf(task) === "unstarted") allowStart(state, step, task, killer(state, step));
  for (const task of tasksNamed(state, verdicts.cancel)) {
    if (task.ended) forget(state, step, task);
    else if (phaseOf(task) === "unstarted") {
      task.withdrawn = true;
      withdraw(step, task.run);
    }
  }
  for (const task of tasksNamed(state, verdicts.forget)) {
    if (task.ended) forget(state, step, task);
    else step.alarm(`forget/${idOf(task)}`, `a master asked to forget launch ${idOf(task)}, which has not ended; it keeps running`, task.accepted.traceparent);
  }
}

/** Grace of a kill that names none. */
export function graceOf(state: AgentState, task: AgentTask): number {
  if (isExecutor(task)) return executorGraceOf(state.settings, task.accepted);
  return taskGraceOf(task.accepted.task) ?? state.settings.killGraceMs;
}

/** What an executor has to end, once it was asked to. */
export function executorGraceOf({ executorShutdownMs }: AgentSettings, { task }: TaskAccepted): number {
  return millisecondsOf(task?.executor?.shutdownGracePeriod) ?? executorShutdownMs;
}

/** Launches bring it once in a session (8.14). */
function frameworkOf({ framework, frameworkId }: Launch, { frameworks }: Leader): FrameworkInfo | undefined {
  if (framework === undefined) return frameworks.get(frameworkId ?? "");
  frameworks.put(framework.id?.value ?? "", framework);
  return framework;
}

function wantsKilling(task: AgentTask): boolean {
  return task.accepted.framework?.capabilities.some(({ type }) => type === Capability.TASK_KILLING_STATE) === true;
}

function tasksNamed(state: AgentState, launchIds: readonly string[]): AgentTask[] {
  return launchIds.flatMap((launchId) => state.tasks.get(launchId) ?? []);
}

/** What is kept of a refused task: it has to be named, and may be large. */
function namesOf(task: TaskInfo | undefined): TaskInfo | undefined {
  if (task === undefined) return undefined;
  const { name, taskId, agentId, executor } = task;
  return { name, taskId, agentId, resources: [], limits: {}, executor: executor && { executorId: executor.executorId, type: executor.type, resources: [] } };
}
