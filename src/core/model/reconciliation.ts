/** Recognizes a master's answers to RECONCILE (10.4). */
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";

/** These texts are part of Mesos' protocol, which has no field for the difference. They must never change. */
export const LATEST_STATE = "Reconciliation: Latest task state";
export const UNKNOWN_TO_AGENT = "Reconciliation: Task is unknown to the agent";

/** The answer repeats the stored state of a task, without the message and the reason of the update that reported it. */
export function repeatsStoredState({ reason, message }: TaskStatus): boolean {
  return reason === Reason.REASON_RECONCILIATION && message === LATEST_STATE;
}

/** The task's agent is registered, but the task has neither a row nor a history entry. */
export function showsNoRecord({ state, message }: TaskStatus): boolean {
  return state === TaskState.TASK_GONE && message === UNKNOWN_TO_AGENT;
}

export function isFromMaster({ source }: TaskStatus): boolean {
  return source === Source.SOURCE_MASTER;
}
