/** Validates the shape of executor calls (Mesos 11.1). A malformed call is rejected with 400 before the executor is looked up. */
import { elementsError, measure } from "../model/bounds/message-size.ts";
import { isTerminal } from "../model/task-state.ts";
import { type Call, Call_Type as CallType } from "../../wire/gen/mesos/v1/executor/executor.ts";
import { type TaskStatus, TaskState, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";
import { checkStatusError } from "./checks.ts";

const UUID_BYTES = 16;
/** The non-terminal states that an executor may report. */
const ACTIVE_STATES: readonly (TaskState | undefined)[] = [TaskState.TASK_STARTING, TaskState.TASK_RUNNING, TaskState.TASK_KILLING];

export function executorCallError(call: Call): string | undefined {
  const error = whyMalformed(call);
  return error === undefined ? undefined : `Failed to validate executor::Call: ${error}`;
}

/**
 * Returns the valid statuses among those that a SUBSCRIBE repeats. An executor may keep an update that was rejected, and rejecting its
 * SUBSCRIBE for that would keep it from reconnecting to a restarted agent. The source is not checked, because the sender is known.
 */
export function validRepeatedStatuses(statuses: readonly TaskStatus[], executorId: string | undefined): TaskStatus[] {
  return statuses.filter((status) => statusError({ ...status, source: Source.SOURCE_EXECUTOR }, executorId) === undefined);
}

function whyMalformed({ type, executorId, frameworkId, subscribe, update, message }: Call): string | undefined {
  const missing = (name: string): string => `Expecting '${name}' to be present`;
  if (type === undefined || !Object.values(CallType).includes(type)) return missing("type");
  if (executorId === undefined) return missing("executor_id");
  if (frameworkId === undefined) return missing("framework_id");
  switch (type) {
    case CallType.SUBSCRIBE:
      return subscribe === undefined ? missing("subscribe") : undefined;
    case CallType.UPDATE:
      return update === undefined ? missing("update") : statusError(update.status, executorId.value);
    case CallType.MESSAGE:
      return message === undefined ? missing("message") : undefined;
    default:
      return undefined;
  }
}

function statusError(status: TaskStatus | undefined, executorId: string | undefined): string | undefined {
  if (status?.taskId === undefined) return "Expecting 'status.task_id' to be present";
  if (status.uuid === undefined) return "Expecting 'uuid' to be present";
  if (status.uuid.length !== UUID_BYTES) return "Not a valid UUID";
  if (status.source !== Source.SOURCE_EXECUTOR) return "Received Call from executor with invalid source; expecting 'SOURCE_EXECUTOR'";
  if (status.executorId !== undefined && status.executorId.value !== executorId) return "ExecutorID in Call does not match ExecutorID in TaskStatus";
  if (!isTerminal(status.state) && !ACTIVE_STATES.includes(status.state)) return "Received a task state that an executor is not allowed to report";
  return elementsError("The status", measure(status)) ?? (status.checkStatus && checkStatusError(status.checkStatus));
}
