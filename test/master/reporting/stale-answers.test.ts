import test from "ava";
import { Tables } from "../../../src/core/registry/tables.ts";
import { MasterReport } from "../../../src/master/reporting/master-report.ts";
import { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const RUNNING = { state: TaskState.TASK_RUNNING, latestState: TaskState.TASK_RUNNING };

/** A standby with 100 running tasks. It calls `meanwhile` with its follower whenever it lets other work run. */
function standby(meanwhile = (_follower) => {}) {
  const tables = new Tables();
  const follower = { tables, shownRevision: 7 };
  tables.apply({ table: "agents", id: "a1", record: AgentRecord.fromPartial({ standing: { $case: "in", value: {} } }) });
  for (let i = 0; i < 100; i++) {
    const launchId = String(i).padStart(32, "0");
    const record = TaskRecord.fromPartial({
      launchId,
      frameworkId: "f1",
      agentId: "a1",
      role: "*",
      ...RUNNING,
      info: { taskId: { value: `web-${i}.x` } },
    });
    tables.apply({ table: "tasks", id: launchId, record });
  }
  let [now, pauses] = [0, 0];
  // Any work takes longer than a turn.
  const clock = {
    now: () => (now += 1_000),
    after: (_ms: number, next: () => void) => (pauses++, meanwhile(follower), setImmediate(next), () => {}),
  };
  const report = new MasterReport({ clock, follower, options: { machine: { policy: {} } } } as never);
  return { ask: (call) => report.answerStale(OperatorRequest.fromPartial({ call }), { principal: "" }), pauses: () => pauses };
}

test("13.9 a standby lets other work run while it searches for a task", async (t) => {
  const { ask, pauses } = standby();
  const find = (id: string) => ask({ $case: "getTask", value: { id } });
  t.is(await find("missing"), undefined);
  t.true(pauses() >= 10);
  t.like(await find("web-99."), { stale: true, answer: { value: { tasks: [{ record: { info: { taskId: { value: "web-99.x" } } } }] } } });
});

test("I24 a standby lets other work run while it lists tasks, and shows them as they were at the revision that it names", async (t) => {
  const { ask, pauses } = standby((follower) => {
    for (const id of [...follower.tables.tasks.keys()]) follower.tables.apply({ table: "tasks", id, record: undefined });
    follower.tables.apply({ table: "agents", id: "a1", record: undefined });
    follower.shownRevision += 1;
  });
  const { answer, revision } = await ask({ $case: "listTasks", value: { limit: 80 } });
  t.true(pauses() >= 80);
  t.deepEqual([revision, answer.value.truncated], [7, true]);
  t.deepEqual(
    answer.value.tasks.map(({ shownState }) => shownState),
    Array(80).fill(TaskState.TASK_RUNNING),
  );
});

test("I3 a standby's search names a revision that has the task which it has found", async (t) => {
  const launchId = "f".repeat(32);
  const record = TaskRecord.fromPartial({ launchId, frameworkId: "f1", agentId: "a1", role: "*", ...RUNNING, info: { taskId: { value: "new.x" } } });
  const changed = { ...record, launchId: "99".padStart(32, "0") };
  const searches = [
    [record, { $case: "getTask", value: { id: "new." } }],
    [changed, { $case: "listTasks", value: { query: { search: "new" } } }],
  ];
  for (const [row, call] of searches) {
    const { ask } = standby((follower) => {
      follower.tables.apply({ table: "tasks", id: row.launchId, record: row });
      follower.shownRevision = 8;
    });
    t.like(await ask(call), { revision: 8, answer: { value: { tasks: [{ record: { info: { taskId: { value: "new.x" } } } }] } } }, call.$case);
  }
});
