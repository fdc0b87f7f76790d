import { UNFILTERED } from "../../../../src/core/views/view-filter.ts";
import test from "ava";
import { seededRandom } from "../../../../src/util/base/random.ts";
import { agentView } from "../../../../src/core/views/records.ts";
import { tasksPage } from "../../../../src/core/views/task-list.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import { AgentRecord, HistoryRecord, TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { operationsOf } from "../../../support/operations.ts";

/** Of live tasks and finished ones, on one of two agents each. */
function world() {
  const tables = new Tables();
  const random = seededRandom(1);
  const all: { readonly launchedAt: number; readonly agentId: string; readonly past: boolean }[] = [];
  for (let i = 0; i < 60; i++) {
    const [launchedAt, agentId, past] = [parseInt(random.hex(4), 16), `a${i % 2}`, i % 3 === 0];
    const record = TaskRecord.fromPartial({ launchId: random.hex(16), frameworkId: "f", agentId, launchedAt, state: 1, latestState: 1 });
    if (past) tables.apply({ table: "history", id: `f/${i}`, record: HistoryRecord.fromPartial({ task: record, number: i }) });
    else tables.apply({ table: "tasks", id: record.launchId, record });
    all.push({ launchedAt, agentId, past });
  }
  return { tables, all: all.sort((a, b) => b.launchedAt - a.launchedAt) };
}

for (const agentId of ["", "a1"]) {
  test(`live and finished tasks of ${agentId || "all agents"} are in one order, newest first`, (t) => {
    const { tables, all } = world();
    const wanted = all.filter((one) => agentId === "" || one.agentId === agentId);
    for (const finished of [true, false]) {
      const expected = wanted.filter(({ past }) => finished || !past).map(({ launchedAt }) => launchedAt);
      const { tasks, truncated } = tasksPage(tables, { frameworkId: "", agentId, finished, limit: 8 }, UNFILTERED);
      t.deepEqual(tasks.map(({ record }) => record!.launchedAt), expected.slice(0, 8));
      t.true(truncated);
      t.is(tasksPage(tables, { frameworkId: "", agentId, finished, limit: 0 }, UNFILTERED).tasks.length, expected.length);
    }
  });
}

test("an executor is none of the tasks of its agent, neither listed nor counted", (t) => {
  const tables = new Tables();
  const agent = AgentRecord.fromPartial({ info: { hostname: "h" } });
  tables.apply({ table: "agents", id: "a", record: agent });
  const executor = { executorId: { value: "e" }, resources: [] };
  for (const [launchId, info] of [["1".repeat(32), { executor }], ["2".repeat(32), { taskId: { value: "t" }, executor }]] as const) {
    const record = TaskRecord.fromPartial({ launchId, frameworkId: "f", agentId: "a", info, state: 1, latestState: 1 });
    tables.apply({ table: "tasks", id: launchId, record });
  }
  for (const agentId of ["", "a"]) {
    const { tasks } = tasksPage(tables, { frameworkId: "", agentId, finished: false, limit: 0 }, UNFILTERED);
    t.deepEqual(tasks.map(({ record }) => record!.info!.taskId?.value), ["t"], agentId);
  }
  t.is(agentView(tables, "a", agent).tasks, 1);
});

for (const owner of ["frameworkId", "agentId"] as const) {
  test(`13.9 a list by ${owner} costs nothing for the tasks of others`, (t) => {
    const tables = new Tables();
    const random = seededRandom(1);
    const launch = (name: string, i: number, past: boolean): void => {
      const of = { frameworkId: `f${i}`, agentId: `a${i}`, [owner]: name };
      const record = TaskRecord.fromPartial({ launchId: random.hex(16), ...of, state: 1, latestState: 1 });
      if (past) tables.apply({ table: "history", id: `${of.frameworkId}/${record.launchId}`, record: HistoryRecord.fromPartial({ task: record }) });
      else tables.apply({ table: "tasks", id: record.launchId, record });
    };
    for (let i = 0; i < 1_000; i++) launch("large", i % 10, i % 2 === 0);
    for (const past of [true, false]) launch("small", 1, past);
    let listed = 0;
    const asked = { frameworkId: "", agentId: "", [owner]: "small", finished: true, limit: 0 };
    const operations = operationsOf(() => (listed = tasksPage(tables, asked, UNFILTERED).tasks.length));
    t.is(listed, 2);
    t.true(operations < 100, `${operations}`);
  });
}
