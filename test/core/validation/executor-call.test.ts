import test from "ava";
import { executorCallError } from "../../../src/core/validation/executor-call.ts";
import { Call_Type as CallType } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import { CheckInfo_Type as CheckType, TaskState, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("Mesos 11.1: a check status must have a type and the field for that type", (t) => {
  const errorOf = (checkStatus) => {
    const status = { taskId: { value: "t" }, uuid: new Uint8Array(16), source: Source.SOURCE_EXECUTOR, state: TaskState.TASK_RUNNING, checkStatus };
    return executorCallError({ type: CallType.UPDATE, executorId: { value: "e" }, frameworkId: { value: "f" }, update: { status } });
  };
  for (const valid of [
    undefined,
    { type: CheckType.COMMAND, command: {} },
    { type: CheckType.HTTP, http: { statusCode: 200 } },
    { type: CheckType.TCP, tcp: {} },
  ]) {
    t.is(errorOf(valid), undefined);
  }
  for (const invalid of [
    {},
    { http: {} },
    { type: CheckType.UNKNOWN },
    { type: CheckType.HTTP, tcp: {} },
    { type: CheckType.COMMAND },
    { type: CheckType.TCP },
  ]) {
    t.regex(errorOf(invalid), /^Failed to validate executor::Call: Expecting 'check_status\.\w+' to be present$/);
  }
});
