/** Search, filters, sorting and paging of tasks, agents and frameworks. */
import test from "ava";
import * as fc from "fast-check";
import { Tables } from "../../../src/core/registry/tables.ts";
import { MAX_EXAMINED } from "../../../src/core/views/lists/scan.ts";
import { search } from "../../../src/core/views/lists/search.ts";
import { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { AgentRecord, FrameworkRecord, HistoryRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { runs } from "../../support/property-runs.ts";

const scalar = (name: string, value: number, more = {}) => ({ name, type: 0, scalar: { value }, ...more });

/** Launch ids are 32 hexadecimal digits. The tests use short names for them. */
const launch = (name: string): string => Buffer.from(name.padEnd(16)).toString("hex");
const nameOf = (launchId: string): string => Buffer.from(launchId, "hex").toString().trim();

function addAgent(tables: Tables, id: string, info: object = {}, more: object = {}): void {
  const record = { info: { hostname: id, resources: [scalar("cpus", 8)], ...info }, standing: { $case: "in", value: true }, ...more };
  tables.apply({ table: "agents", id, record: AgentRecord.fromPartial(record as never) });
}

function addFramework(tables: Tables, id: string, name: string, standing: object = { $case: "subscribed", value: {} }): void {
  tables.apply({ table: "frameworks", id, record: FrameworkRecord.fromPartial({ info: { name, role: name }, principal: name, standing } as never) });
}

function taskRecord(id: string, { name = id, cpus = 0, state = TaskState.TASK_RUNNING, ...more }: any = {}): TaskRecord {
  const info = { name, taskId: { value: id }, resources: cpus === 0 ? [] : [scalar("cpus", cpus)] };
  return TaskRecord.fromPartial({ launchId: launch(id), frameworkId: "f1", agentId: "a1", role: "*", info, state, latestState: state, ...more });
}

function addTask(tables: Tables, id: string, more: object = {}): void {
  tables.apply({ table: "tasks", id: launch(id), record: taskRecord(id, more) });
}

/** `between` runs after each examined row. */
function list(tables: Tables, $case: string, query: object, { caller = { principal: "" }, between = () => {}, ...more }: any = {}): any {
  const { call } = OperatorRequest.fromPartial({ call: { $case, value: { query, ...more } } as never });
  const work = search(tables, call as never, { policy: {}, caller });
  for (let examined = 0; ; examined++) {
    const { done, value }: any = work.next();
    if (!done) between(examined);
    else if ("refused" in value) return value;
    else return { ...value.value, examined, ids: value.value[value.$case].map((row) => row.id ?? nameOf(row.record.launchId)) };
  }
}

function small(): Tables {
  const tables = new Tables();
  const volume = { role: "db", disk: { persistence: { id: "v" }, volume: { containerPath: "data", mode: 1 } } };
  const reservations = { version: 1, resources: [scalar("disk", 10, { ...volume, role: undefined, reservations: [{ type: 1, role: "db" }] })] };
  addAgent(tables, "a1", { hostname: "node-10", attributes: [{ name: "Zone", type: 3, text: { value: "west" } }] });
  addAgent(tables, "a2", { hostname: "Node-2", resources: [scalar("cpus", 2), scalar("disk", 100, { role: "db" })] }, { reservations });
  addAgent(tables, "a3", { hostname: "old" }, { standing: { $case: "unreachableAt", value: 1 } });
  addAgent(tables, "a4", { hostname: "spare" }, { drain: { drained: true }, deactivated: true });
  addFramework(tables, "f1", "shop");
  addFramework(tables, "f2", "ads", { $case: "disconnectedAt", value: 1 });
  addFramework(tables, "f3", "batch", { $case: "removedAt", value: 1 });
  addTask(tables, "t1", { name: "web-10", launchedAt: 3, cpus: 2 });
  addTask(tables, "t2", { name: "web-9", launchedAt: 1, cpus: 1, agentId: "a2", frameworkId: "f2", role: "ads" });
  addTask(tables, "t3", { name: "db", launchedAt: 2, agentId: "a3" });
  const task = taskRecord("t4", { name: "job", launchedAt: 4, state: TaskState.TASK_FAILED });
  tables.apply({ table: "history", id: "f1/0", record: HistoryRecord.fromPartial({ task, number: 0 }) });
  return tables;
}

test("tasks are searched, filtered by their effective state, and sorted", (t) => {
  const tables = small();
  const ids = (query: object, more = {}) => list(tables, "listTasks", query, more).ids.join(" ");
  t.is(ids({}), "t2 t3 t1");
  t.is(ids({ descending: true }, { finished: true }), "t4 t1 t3 t2");
  t.is(ids({ descending: true }, { finished: true, agentId: "a1" }), "t4 t1");
  t.is(ids({}, { frameworkId: "f1" }), "t3 t1");
  t.is(ids({ sort: "name" }), "t3 t2 t1");
  t.is(ids({ sort: "host" }), "t2 t1 t3");
  t.is(ids({ states: ["TASK_UNREACHABLE", "TASK_FAILED"] }, { finished: true }), "t3 t4");
  t.is(ids({ search: " WEB  shop " }), "t1");
  t.is(ids({ search: "node-2" }), "t2");
  t.is(ids({ search: ".*" }), "");
  t.is(ids({ role: "ads" }), "t2");
  t.is(ids({ id: launch("t4") }, { finished: true }), "t4");
});

test("agents are searched, filtered and sorted", (t) => {
  const tables = small();
  const ids = (query: object) => list(tables, "listAgents", query).ids.join(" ");
  t.is(ids({ descending: true }), "a4 a3 a2 a1");
  t.is(ids({ sort: "hostname" }), "a2 a1 a3 a4");
  t.is(ids({ sort: "cpus", descending: true, limit: 2 }), "a2 a1");
  t.is(ids({ search: "zone:west" }), "a1");
  t.is(ids({ states: ["active"] }), "a1 a2");
  t.is(ids({ states: ["drained", "unreachable"] }), "a3 a4");
  for (const query of [{ states: ["reserved"] }, { states: ["volumes"] }, { role: "db" }, { id: "a2" }]) t.is(ids(query), "a2");
});

test("frameworks are searched, filtered and sorted", (t) => {
  const tables = small();
  const ids = (query: object) => list(tables, "listFrameworks", query).ids.join(" ");
  t.is(ids({ sort: "name" }), "f2 f3 f1");
  t.is(ids({ sort: "cpus", descending: true }), "f1 f2 f3");
  t.is(ids({ states: ["disconnected", "removed"] }), "f2 f3");
  t.is(ids({ search: "SHO" }), "f1");
  t.is(ids({ role: "ads" }), "f2");
});

test("neither rows nor counts nor filters reveal what the caller may not see", (t) => {
  const tables = small();
  const caller = { kind: "framework", principal: "ads" };
  const own = list(tables, "listTasks", { sort: "name" }, { caller });
  t.deepEqual([own.ids, own.scan.matched], [["t2"], 1]);
  t.deepEqual(list(tables, "listTasks", { id: launch("t1") }, { caller }).ids, []);
  t.deepEqual(list(tables, "listFrameworks", {}, { caller }).ids, ["f2"]);
  for (const query of [{ states: ["reserved", "volumes"] }, { role: "db" }]) t.deepEqual(list(tables, "listAgents", query, { caller }).ids, []);
  t.notRegex(JSON.stringify(list(tables, "listAgents", { id: "a2" }, { caller })), /"db"/);
  t.like(list(tables, "listAgents", {}, { caller: { kind: "agent", principal: "a" } }), { refused: "refused" });
});

test("an unknown sort, state or cursor is refused", (t) => {
  for (const query of [{ sort: "constructor" }, { states: ["RUNNING"] }, { after: "t1" }, { after: "null" }, { search: "a b c d e f g h i" }]) {
    t.like(list(small(), "listTasks", query), { refused: "invalid" });
  }
});

test("pages list each task once and in order, while other tasks come and go", async (t) => {
  const rows = fc.array(fc.record({ name: fc.constantFrom("a", "b", "c"), launchedAt: fc.nat(3) }), { maxLength: 40 });
  const queries = fc.record({ sort: fc.constantFrom("launched", "name"), descending: fc.boolean(), limit: fc.integer({ min: 1, max: 7 }) });
  const property = fc.property(rows, queries, (tasks, query) => {
    const tables = new Tables();
    const all = tasks.map((task, i) => ({ id: `t${100 + i}`, value: query.sort === "name" ? task.name : task.launchedAt, task }));
    for (const { id, task } of all) addTask(tables, id, task);
    const between = (n: number) =>
      n % 2 === 0 ? addTask(tables, "x", { name: "b" }) : tables.apply({ table: "tasks", id: launch("x"), record: undefined });
    const listed: string[] = [];
    for (let page: any = { next: undefined }, isFirst = true; isFirst || page.next !== undefined; isFirst = false) {
      page = list(tables, "listTasks", { ...query, after: page.next }, { between });
      listed.push(...page.ids.filter((id) => id !== "x"));
    }
    const sorted = all.toSorted((a, b) => (a.value < b.value ? -1 : Number(a.value > b.value))).map(({ id }) => id);
    t.deepEqual(listed, query.descending ? sorted.toReversed() : sorted);
  });
  await fc.assert(property, runs(200));
});

test("13.9 a call examines no more rows in a larger cluster, and a search continues where it stopped", (t) => {
  const tables = new Tables();
  let size = 0;
  const examined = [MAX_EXAMINED + 10, 2 * MAX_EXAMINED].map((next) => {
    for (; size < next; size++) addTask(tables, `t${size}`, { launchedAt: size, name: size === 0 ? "needle" : "hay" });
    return [{}, { search: "needle" }, { sort: "name" }].map((query) => list(tables, "listTasks", { ...query, descending: true }).examined);
  });
  t.deepEqual(examined[0], [51, MAX_EXAMINED, MAX_EXAMINED]);
  t.deepEqual(examined[1], examined[0]);
  t.deepEqual(list(tables, "listTasks", { sort: "name" }).scan, { partial: true, matched: undefined });
  const first = list(tables, "listTasks", { search: "needle", descending: true });
  const second = list(tables, "listTasks", { search: "needle", descending: true, after: first.next });
  t.deepEqual([first.ids, second.ids, second.next], [[], ["t0"], undefined]);
});
