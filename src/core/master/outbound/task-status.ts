/** Builds the statuses that only a master says: without uuid, so nobody acknowledges them (Mesos 8.2). */
import { fromMilliseconds } from "../../model/duration.ts";
import { RECONCILED_LABELS } from "../../model/labels.ts";
import { limits } from "../../model/bounds/limits.ts";
import { stateFor } from "../../model/task-state.ts";
import type { TaskSummary } from "../../registry/task-summary.ts";
import {
  TaskState,
  type TaskStatus,
  type TaskStatus_Reason,
  TaskStatus_Reason as Reason,
  TaskStatus_Source as Source,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Event, Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type Subscription, type MasterState, wallClock } from "../state/state.ts";

/** What a master says about a task. */
export interface Verdict {
  readonly state: TaskState;
  readonly reason?: TaskStatus_Reason | undefined;
  readonly message: string;
  /** Wall clock, milliseconds since 1970. */
  readonly unreachableTimeMs?: number | undefined;
}

/** A status of a task there may be no row of. */
export function masterStatus(
  state: MasterState,
  now: number,
  task: { readonly taskId: string; readonly agentId?: string | undefined },
  verdict: Verdict,
): TaskStatus {
  return {
    taskId: { value: task.taskId },
    ...(task.agentId === undefined || task.agentId === "" ? {} : { agentId: { value: task.agentId } }),
    state: verdict.state,
    source: Source.SOURCE_MASTER,
    ...(verdict.reason === undefined ? {} : { reason: verdict.reason }),
    message: truncated(verdict.message),
    timestamp: wallClock(state, now) / 1000,
    ...(verdict.unreachableTimeMs === undefined ? {} : { unreachableTime: fromMilliseconds(Math.floor(verdict.unreachableTimeMs / 1000) * 1000) }),
  };
}

/** Keeps both ends: a message that quotes a long value gives its reason after the value. */
function truncated(message: string): string {
  const half = limits.statusMessageLength / 2;
  return message.length <= limits.statusMessageLength ? message : `${message.slice(0, half - 1)}…${message.slice(-half)}`.toWellFormed();
}

/**
 * The master's answer about a task it has a row of: its last status under the state shown, without uuid, data and
 * labels (Mesos 9). The labels that hold the results of the agent's checks stay.
 */
export function reconciledStatus(state: MasterState, now: number, task: TaskSummary, verdict: Verdict): TaskStatus {
  const last = task.lastStatus();
  const answer = masterStatus(state, now, task, { ...verdict, reason: Reason.REASON_RECONCILIATION });
  if (last === undefined) return answer;
  const labels = RECONCILED_LABELS.flatMap((key) => last.labels?.labels.find((label) => label.key === key) ?? []);
  return {
    ...answer,
    ...(last.timestamp === undefined ? {} : { timestamp: last.timestamp }),
    ...(last.executorId === undefined ? {} : { executorId: last.executorId }),
    ...(last.healthy === undefined ? {} : { healthy: last.healthy }),
    ...(last.checkStatus === undefined ? {} : { checkStatus: last.checkStatus }),
    ...(labels.length === 0 ? {} : { labels: { labels } }),
    ...(last.containerStatus === undefined ? {} : { containerStatus: last.containerStatus }),
  };
}

/** The UPDATE event as this framework understands it: without PARTITION_AWARE newer states, and their reason, are older ones. */
export function updateEvent(stream: Subscription, status: TaskStatus): Event {
  const state = status.state ?? TaskState.TASK_UNKNOWN;
  const shown = stateFor({ partitionAware: stream.capabilities.has("PARTITION_AWARE") }, state);
  if (shown === status.state) return { type: EventType.UPDATE, update: { status } };
  const reason = status.reason === Reason.REASON_AGENT_REMOVED_BY_OPERATOR ? Reason.REASON_AGENT_REMOVED : status.reason;
  return { type: EventType.UPDATE, update: { status: { ...status, state: shown, ...(reason !== undefined && { reason }) } } };
}
