import test from "ava";
import { Tables } from "../../../src/core/registry/tables.ts";
import { MasterReport } from "../../../src/master/reporting/master-report.ts";
import { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";

test("13.9 a standby lets other work run while it searches for a task", async (t) => {
  const tables = new Tables();
  for (let i = 0; i < 100; i++) {
    const launchId = String(i).padStart(32, "0");
    const record = TaskRecord.fromPartial({ launchId, frameworkId: "f1", agentId: "a1", role: "*", info: { taskId: { value: `web-${i}.x` } } });
    tables.apply({ table: "tasks", id: launchId, record });
  }
  let [now, pauses] = [0, 0];
  // Any work takes longer than a turn.
  const clock = { now: () => (now += 1_000), after: (_ms: number, next: () => void) => (pauses++, setImmediate(next), () => {}) };
  const report = new MasterReport({ clock, follower: { tables }, options: { machine: { policy: {} } } } as never);
  const find = (id: string) => report.answerStale(OperatorRequest.fromPartial({ call: { $case: "getTask", value: { id } } }), { principal: "" });
  t.is(await find("missing"), undefined);
  t.true(pauses >= 10);
  t.like(await find("web-99."), { stale: true, answer: { value: { tasks: [{ record: { info: { taskId: { value: "web-99.x" } } } }] } } });
});
