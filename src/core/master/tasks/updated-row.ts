/** Builds the status that a framework gets for an agent's update, and the row that stores it. */
import type { TaskUpdate } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Source as Source } from "../../../wire/gen/mesos/v1/mesos.ts";
import { limits } from "../../model/bounds/limits.ts";
import { measure } from "../../model/bounds/message-size.ts";
import { isTerminal } from "../../model/task-state.ts";
import { pastStates } from "../../registry/past-states.ts";
import { isExecutor, taskIdOf } from "../../registry/tables.ts";
import type { Tx } from "../step/tx.ts";
import { withPreemptionReason } from "./preemption-reason.ts";

/** A row may be this much larger than a task at its launch, because it also has the last status. */
const STATUS_BYTES = 48 * 1024;
/** A status with at most this many characters and fields is certain to fit, so the whole row need not be encoded to check it. */
const SMALL_STATUS = 1_024;
const SHORTENED_MESSAGE_CHARACTERS = 4_096;

/** The ids come from the row, whatever the agent has sent, and an agent cannot pose as a master. A command task is its own executor. */
export function statusForFramework(row: TaskRecord, status: TaskStatus): TaskStatus {
  const taskId = isExecutor(row) ? undefined : { value: taskIdOf(row) };
  return withPreemptionReason(row, {
    ...status,
    taskId,
    agentId: { value: row.agentId },
    executorId: status.executorId ?? row.info?.executor?.executorId ?? taskId,
    ...(status.source === Source.SOURCE_MASTER ? { source: Source.SOURCE_AGENT } : {}),
  });
}

export function rowAfterNews(tx: Tx, row: TaskRecord, update: TaskUpdate, status: TaskStatus): TaskRecord {
  const next = status.state!;
  const isRunning = next === TaskState.TASK_RUNNING;
  const stored = status.data === undefined ? status : { ...status, data: undefined };
  const record: TaskRecord = {
    ...row,
    state: next,
    latestState: latestStateOf(row, update, next),
    seq: update.seq,
    uuid: status.uuid ?? new Uint8Array(),
    status: stored,
    past: pastStates(row, next),
    ...(isRunning && row.call !== undefined && { runningSince: row.runningSince ?? status.timestamp }),
    // The result of a check replaces the status that had the time of the start.
    ...(isRunning && row.status?.state === next && { runningSince: row.runningSince ?? row.status.timestamp }),
  };
  return fitsBatch(tx, record, stored) ? record : { ...record, status: shortened(stored) };
}

/** The first terminal state is final (7.4). */
function latestStateOf(row: TaskRecord, update: TaskUpdate, next: TaskState): number {
  if (isTerminal(row.latestState)) return row.latestState;
  return isTerminal(update.latestState) ? update.latestState : next;
}

/** Every size is checked before it is written (3.9). */
function fitsBatch(tx: Tx, record: TaskRecord, status: TaskStatus): boolean {
  const { bytes, elements } = measure(status);
  if (bytes + elements <= SMALL_STATUS) return true;
  return tx.sizeOf({ table: "tasks", id: record.launchId, record }) <= limits.taskInfoBytes + STATUS_BYTES;
}

function shortened({ taskId, agentId, state, source, reason, message = "", timestamp, uuid, healthy }: TaskStatus): TaskStatus {
  return { taskId, agentId, state, source, reason, message: `${message.slice(0, SHORTENED_MESSAGE_CHARACTERS)}…`, timestamp, uuid, healthy };
}
