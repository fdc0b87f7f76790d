/** Recognizes a master's answers to RECONCILE (10.4). Only their messages distinguish them, and all releases send the same ones. */
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";

/** The answer repeats the stored state of a task, without the message and the reason of the update that reported it. */
export function repeatsStoredState({ reason, message }: TaskStatus): boolean {
  return reason === Reason.REASON_RECONCILIATION && message === "Reconciliation: Latest task state";
}

/** The task's agent is registered, but the task has neither a row nor a history entry. */
export function showsNoRecord({ state, message }: TaskStatus): boolean {
  return state === TaskState.TASK_GONE && message === "Reconciliation: Task is unknown to the agent";
}

export function isFromMaster({ source }: TaskStatus): boolean {
  return source === Source.SOURCE_MASTER;
}
