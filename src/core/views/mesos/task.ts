/** A task as the Mesos master API reports it: its definition, its agent, and the states that it went through. */
import { taskResources } from "../../model/resources/task-resources.ts";
import type { HistoryRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Response_GetExecutors_Executor as Executor } from "../../../wire/gen/mesos/v1/master/master.ts";
import { type Resource, type Task, TaskState, type TaskStatus, TaskStatus_Source as Source } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type AgentRows, isSettled, shownState, type Standing } from "../../registry/task-view.ts";
import type { LiveFacts } from "../live-facts.ts";
import { timeInfo, wallOfClock } from "./times.ts";

/** The Mesos list that a task appears in: tasks that may be running, tasks on unreachable agents, or completed tasks. */
export type TaskList = "tasks" | "unreachableTasks" | "completedTasks";

/** Converts a task that still has a row. An ended task stays in `tasks` until its framework acknowledges the terminal update. */
export function liveTask(rows: AgentRows, record: TaskRecord, live: LiveFacts): { readonly list: TaskList; readonly task: Task } {
  const effective = shownState(rows, record);
  return { list: listOf(effective), task: message(record, effective, statusNow(rows, record, live)) };
}

export function listOf(effective: Standing): TaskList {
  return effective.state === TaskState.TASK_UNREACHABLE ? "unreachableTasks" : isSettled(effective) ? "completedTasks" : "tasks";
}

export function finishedTask({ task, at }: HistoryRecord, live: LiveFacts): Task {
  const record = task!;
  const effective: Standing = { state: record.latestState as TaskState, derived: record.settled };
  return message(record, effective, statusOf(record, effective, wallOfClock(live, at)));
}

/** Returns the task's latest status, or undefined before the first. If its agent is lost, the master derives the status from that. */
export function statusNow(rows: AgentRows, record: TaskRecord, live: LiveFacts): TaskStatus | undefined {
  const { standing: effective, unreachableTimeMs } = rows.agents.get(record.agentId) ?? {};
  const at = effective?.$case === "goneAt" ? wallOfClock(live, effective.value) : unreachableTimeMs;
  return statusOf(record, shownState(rows, record), at || live.leadership.electedAtMs);
}

/** @param ms the timestamp to use if the master derived the state. */
function statusOf({ status, info, agentId }: TaskRecord, effective: Standing, ms: number): TaskStatus | undefined {
  const { state, derived, reason, message: text = "", unreachableTimeMs } = effective;
  if (!derived || status?.state === state) return status;
  return {
    taskId: info?.taskId,
    state,
    agentId: { value: agentId },
    source: Source.SOURCE_MASTER,
    ...(reason !== undefined && { reason }),
    ...(text !== "" && { message: text }),
    timestamp: ms / 1000,
    executorId: status?.executorId,
    containerStatus: status?.containerStatus,
    unreachableTime: timeInfo(unreachableTimeMs),
  };
}

/** Converts the row of an executor. */
export function executorMessage(record: TaskRecord): Executor {
  return { executorInfo: { ...record.info!.executor!, resources: allocated(record) }, agentId: { value: record.agentId } };
}

/** Returns the task's resources with their allocation role. */
function allocated({ info, role }: TaskRecord): Resource[] {
  const resources = info === undefined ? undefined : taskResources(info);
  return resources?.ok === true ? resources.value.toMesos({ allocationRole: role, reservations: "refined" }) : [];
}

function message(record: TaskRecord, { state }: Standing, last: TaskStatus | undefined): Task {
  const { info, frameworkId, agentId, uuid } = record;
  return {
    name: info?.name ?? "",
    taskId: info?.taskId,
    frameworkId: { value: frameworkId },
    executorId: info?.executor?.executorId,
    agentId: { value: agentId },
    state,
    resources: allocated(record),
    statuses: statuses(record, last),
    statusUpdateState: record.state as TaskState,
    statusUpdateUuid: uuid.length === 0 ? undefined : uuid,
    labels: info?.labels,
    discovery: info?.discovery,
    container: info?.container,
    user: info?.command?.user ?? info?.executor?.command?.user,
    healthCheck: info?.healthCheck,
    killPolicy: info?.killPolicy,
    limits: info?.limits ?? {},
  };
}

/** Returns one status per state, oldest first. Each includes the container status, which clients use to find the sandbox and the addresses. */
function statuses({ status, past, info, agentId }: TaskRecord, last: TaskStatus | undefined): TaskStatus[] {
  const { containerStatus, executorId, source } = status ?? {};
  const all: TaskStatus[] = (past?.states ?? []).map(({ state, timestamp, healthy }) => ({
    taskId: info?.taskId,
    state: state as TaskState,
    agentId: { value: agentId },
    source,
    timestamp,
    executorId,
    healthy,
    containerStatus,
  }));
  for (const each of new Set([status, last])) if (each !== undefined) all.push(each);
  return all;
}
