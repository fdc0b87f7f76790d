/** Agents do not know why a task is killed, so the leader adds the reason to the statuses of preempted tasks (20.4). */
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isTerminal } from "../../model/task-state.ts";

/** A task whose executor is shut down may end in any state. One that has finished its work in time keeps that result. */
export function withPreemptionReason<S extends Pick<TaskStatus, "state" | "reason" | "message">>({ kill }: TaskRecord, status: S): S {
  if (kill?.preemption === undefined || status.state === TaskState.TASK_FINISHED) return status;
  if (status.state !== TaskState.TASK_KILLING && !isTerminal(status.state)) return status;
  return { ...status, reason: Reason.REASON_CONTAINER_PREEMPTED, message: kill.preemption };
}
