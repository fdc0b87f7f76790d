import test from "ava";
import { MAX_GRACE_MS, taskGraceOf } from "../../../src/core/model/kill-grace.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

function graceWith(value: string, more: Partial<TaskInfo> = {}): number | undefined {
  return taskGraceOf(TaskInfo.fromPartial({ container: { docker: { parameters: [{ key: "stop-timeout", value }] } }, ...more }));
}

test("stop-timeout is the grace period of a task without a kill policy", (t) => {
  t.deepEqual(
    ["20", "0", "-1", "999999999"].map((value) => graceWith(value)),
    [20_000, 0, MAX_GRACE_MS, MAX_GRACE_MS],
  );
  t.is(graceWith("20", { killPolicy: { gracePeriod: { nanoseconds: 5_000_000_000n } } }), 5_000);
  t.is(taskGraceOf(TaskInfo.fromPartial({})), undefined);
});
