import test from "ava";
import { AgentRecord, FrameworkRecord, HistoryRecord, TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { operationsOf } from "../../../support/operations.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent, running } from "../kit/scenes.ts";

/** Removed frameworks, each with one finished task. */
function removed(s: Scenario, count: number, id: (i: number) => string): void {
  for (let i = 0; i < count; i++) {
    const standing = { $case: "removedAt" as const, value: i };
    s.tables.apply({ table: "frameworks", id: id(i), record: FrameworkRecord.fromPartial({ standing }) });
    const task = { launchId: `${id(i)}-l`, frameworkId: id(i), info: { taskId: { value: "t" } } };
    s.tables.apply({ table: "history", id: `${id(i)}/0`, record: HistoryRecord.fromPartial({ task, number: 0, at: i }) });
  }
}

test("4.2 of removed frameworks the 50 newest are kept to look at; of the others only tombstones of foreign ids", (t) => {
  const s = new Scenario();
  removed(s, 60, (i) => `foreign-${i}`);
  s.advance(61_000);
  t.is(s.tables.frameworks.size, 60);
  t.is(s.tables.history.size, 50);
  t.false(s.tables.history.has("foreign-9/0"));
  t.true(s.tables.history.has("foreign-10/0"));
});

test("4.2, 1.4 ids of our own form need no tombstone", (t) => {
  const s = new Scenario();
  removed(s, 60, (i) => `1-2-ab-${String(i).padStart(4, "0")}`);
  s.advance(61_000);
  t.is(s.tables.frameworks.size, 50);
  t.is(s.tables.history.size, 50);
  t.false(s.tables.frameworks.has("1-2-ab-0009"));
});

test("4.2, 1.4 of the present leadership even those stay: after a restore of a backup from it, only rows tell what was removed", (t) => {
  const s = new Scenario();
  removed(s, 60, (i) => `1-100-ab-${String(i).padStart(4, "0")}`);
  s.advance(61_000);
  t.is(s.tables.frameworks.size, 60);
  t.is(s.tables.history.size, 50);
  s.failover();
  s.advance(61_000);
  t.is(s.tables.frameworks.size, 50);
});

test("4.2 very many tombstones are looked through in steps that stay short, and written in small batches", (t) => {
  const s = new Scenario();
  s.checking = false;
  removed(s, 5_000, (i) => `1-2-ab-${String(i).padStart(4, "0")}`);
  s.advance(60_000);
  let most = 0;
  for (let step = 0; step < 200; step++) {
    const before = s.tables.frameworks.size + s.tables.history.size;
    s.advance(100);
    most = Math.max(most, before - s.tables.frameworks.size - s.tables.history.size);
  }
  t.is(s.tables.frameworks.size, 50);
  t.true(most > 0 && most <= 200, `${most} rows in 100 ms`);
});

/** Rows of tasks on gone agents. */
function tasksOn(s: Scenario, agents: number, tasks: number, row: Partial<TaskRecord>): void {
  for (let agent = 0; agent < agents; agent++) {
    const agentId = `agent-${agent}`;
    s.tables.apply({ table: "agents", id: agentId, record: AgentRecord.fromPartial({ info: {}, standing: { $case: "goneAt", value: 1 } }) });
    for (let i = 0; i < tasks; i++) {
      const launchId = (agent * 100_000 + i).toString(16).padStart(32, "0");
      const info = TaskInfo.fromPartial({ taskId: { value: `t-${launchId}` } });
      const record = { ...TaskRecord.fromPartial({ launchId, agentId }), info, state: TaskState.TASK_RUNNING, latestState: TaskState.TASK_RUNNING, ...row };
      s.tables.apply({ table: "tasks", id: launchId, record });
    }
  }
}

/** Operations of the longest step of a look through everything. */
function longestStep(s: Scenario): number {
  s.now += 60_000;
  const end = s.now + 1_000;
  let most = 0;
  for (let due = s.machine.nextDeadline(); due !== undefined && due <= end; due = s.machine.nextDeadline()) {
    s.now = Math.max(s.now, due);
    most = Math.max(most, operationsOf(() => s.machine.step({ kind: "deadline" }, s.now)));
  }
  return most;
}

test("4.2, 13.8 the tasks of many gone agents that wait for their framework make no step long", (t) => {
  const s = new Scenario();
  s.checking = false;
  s.tables.apply({ table: "frameworks", id: "f", record: FrameworkRecord.fromPartial({ info: { failoverTimeout: 1e6 }, standing: { $case: "disconnectedAt", value: 1 } }) });
  tasksOn(s, 400, 50, { frameworkId: "f" });
  s.failover();
  const operations = longestStep(s);
  t.is(s.tables.tasks.size, 20_000);
  t.true(operations < 50_000, `${operations}`);
});

test("4.2, 13.8 what ended of a removed framework leaves in steps that cost what they write", (t) => {
  const costs = [300, 3_000].map((tasks) => {
    const s = new Scenario();
    s.checking = false;
    s.tables.apply({ table: "frameworks", id: "f", record: FrameworkRecord.fromPartial({ standing: { $case: "removedAt", value: 1 } }) });
    tasksOn(s, 1, tasks, { frameworkId: "f", settled: true });
    // Its agent is back.
    s.tables.apply({ table: "agents", id: "agent-0", record: AgentRecord.fromPartial({ info: {}, standing: { $case: "in", value: true } }) });
    s.failover();
    return longestStep(s);
  });
  t.true(costs[1]! < 1.25 * costs[0]!, costs.join(" "));
});

test("4.2, 9.3 of an agent that comes back while it is being forgotten all tasks run on, those in history and beyond it too", (t) => {
  const s = new Scenario({ settings: { unreachableRetentionSeconds: 100 } });
  const agent = confirmedAgent(s, "a", "cpus:1000;mem:1000000");
  const framework = s.subscribe(AWARE);
  const ids = Array.from({ length: 150 }, (_, i) => `t${i}`);
  framework.launch(agent, ...ids);
  for (const id of ids) agent.run(id);
  agent.disconnect();
  s.advance(76_000);
  while (s.tables.tasks.size === 150) s.advance(100);
  t.true(s.tables.tasks.size > 0);
  t.true(s.tables.agents.has(agent.id));
  // Others of the framework ended meanwhile: the ring is short.
  for (const key of [...s.tables.history.keys()].slice(0, 10)) s.tables.apply({ table: "history", id: key, record: undefined });
  agent.connect();
  agent.report();
  t.deepEqual(agent.received("listWanted"), [{ withInfos: true }]);
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.deepEqual(agent.received("kill"), []);
  t.deepEqual(s.alarms.filter((alarm) => alarm.includes("not in the registry")), []);
  t.is(s.tables.tasks.size, 150);
  for (const id of ids) t.deepEqual(framework.receivedStates(id), ["RUNNING", "UNREACHABLE", "RUNNING"]);
  s.advance(61_000);
  t.is(s.tables.tasks.size, 150);
});

test("4.2 an agent that comes back while its rows are being pruned keeps what is left", (t) => {
  const s = new Scenario({ settings: { unreachableRetentionSeconds: 100 } });
  const agent = confirmedAgent(s);
  agent.disconnect();
  s.advance(80_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
  s.state.pruning.found.push({ kind: "agent", id: agent.id, wholly: true });
  agent.connectAndReport();
  s.advance(61_000);
  t.true(s.tables.agents.has(agent.id));
  t.deepEqual(s.state.pruning.found, []);
});

test("4.2, 4.5 what ended by the master's word leaves with its removed framework, whichever leader comes to it", (t) => {
  const { s, agent, framework } = running();
  agent.held.clear();
  agent.restartAndList();
  t.true(s.taskRow("t1")!.settled);
  framework.teardown();
  s.failover();
  s.advance(61_000);
  t.is(s.taskRow("t1"), undefined);
  t.truthy(s.historyRow("t1"));
});
