import test from "ava";
import { HISTORY_KEY_PREFIX, historyLimits, newEntry } from "../../../../src/core/model/change-history.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import { decodeRow, encodeChange } from "../../../../src/master/registry-codec.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { actionsOf, ADMIN, ask, pageOf, person } from "../kit/history.ts";
import { InstanceDouble, put, remove } from "../kit/instance-double.ts";
import { Scenario } from "../kit/scenario.ts";

const policy = { trustedFrameworks: new Map([["services", "services"]]) };
let serial = 0;

function start() {
  const s = new Scenario({ settings: { policy } });
  const services = new InstanceDouble(s, "a", {
    info: { name: "services", principal: "services" },
    caller: { principal: "services", kind: "framework" },
  });
  return { s, services };
}

const entry = (team: string, subject: string, more: object = {}) => ({ holder: team, team, owner: team, action: "service.update", subject, ...more });
const row = (...entries: object[]) => put(`${HISTORY_KEY_PREFIX}k${++serial}`, JSON.stringify(entries));
/** About 55 KiB. */
const largeRow = (team: string, more: object = {}) =>
  row(...Array.from({ length: 16 }, () => entry(team, `/${team}/web`, { fields: Array(32).fill("f".repeat(100)), ...more })));

test("31.3 a framework's entry is in the atom of its write, and a write that is refused has none", (t) => {
  const { s, services } = start();
  t.is(services.write([put("x", "1", { ifVersion: 7 }), row(entry("shop", "/shop/refused"))]).code, 409);
  const { store } = services.write([put("x"), row(entry("shop", "/shop/web"))]);
  t.deepEqual(
    s.steps.at(-1).atoms.map(({ changes }) => changes.map(({ table }) => table)),
    [["stores", "storeEntries", "storeEntries"]],
  );
  t.is(store.usage.keys, 1);
  t.deepEqual(actionsOf(s), ["service.update /shop/web"]);
});

test("31.3 entries that are written again, as by a journal, are stored and exported once", (t) => {
  const { s, services } = start();
  const change = row(entry("shop", "/shop/a"), entry("shop", "/shop/b"));
  for (let i = 0; i < 2; i++) t.is(services.write([put("x"), change]).code, 200);
  t.deepEqual(actionsOf(s), ["service.update /shop/a", "service.update /shop/b"]);
  t.is(s.said("changes").length, 1);
});

test("31.3 only a trusted framework adds entries, and only valid ones", (t) => {
  const { s, services } = start();
  const tenant = new InstanceDouble(s, "b", { info: { principal: "ads" }, caller: { principal: "ads", kind: "framework" } });
  const forged = row(entry("shop", "/shop/web"));
  t.is(tenant.write([forged]).code, 200);
  t.is(tenant.get(forged.key), Buffer.from(forged.value).toString());
  for (const invalid of [put(forged.key, "{"), put(forged.key, "[]"), put(forged.key, "[null]"), row(entry("shop", "a"), entry("ads", "b"))]) {
    t.is(services.write([invalid]).code, 400);
  }
  t.deepEqual(actionsOf(s), []);
});

test("31.3 a command's entry is in the atom of its change, and a repetition under the next leader adds none", (t) => {
  const s = new Scenario();
  const { id: agentId } = s.agent();
  const commands = [
    ["drainAgent", { agentId, deadlineMs: 60_000, markGone: false }],
    ["setWeight", { role: "shop", weight: 2 }],
    ["setRolePriority", { role: "shop", priority: "batch" }],
    [
      "updateMaintenanceSchedule",
      { schedule: { windows: [{ machineIds: [{ hostname: "h9" }], unavailability: { start: { nanoseconds: 1n } } }] }, merge: true, remove: [] },
    ],
    ["revoke", { target: { $case: "holder", value: "bob" }, keepCertificates: false, force: false }],
    ["revoke", { target: { $case: "tokenId", value: "0123456789abcdef" }, keepCertificates: false, force: true }],
  ];
  for (const [name, value] of commands) {
    const from = s.steps.length;
    t.is(ask(s, name, value).kind, undefined, name);
    const withEntry = s.steps.slice(from).flatMap(({ atoms }) => atoms.filter(({ changes }) => changes.some(({ id }) => id.startsWith("changes/"))));
    t.deepEqual(
      withEntry.map(({ changes }) => changes.length),
      [2],
      name,
    );
    s.failover();
    s.advance(1_000);
    ask(s, name, value);
  }
  const { entries } = pageOf(s);
  t.deepEqual(entries.map(({ action }) => action).reverse(), [
    "host.drain",
    "role.weight",
    "role.priority",
    "maintenance.schedule",
    "credential.revoke-person",
    "credential.revoke",
  ]);
  t.like(entries[1], { holder: "ann", team: "platform", credential: "id-of-ann", address: "192.0.2.7", subject: "bob" });
});

test("31.1 a command that is refused has no entry", (t) => {
  const s = new Scenario();
  t.like(ask(s, "setWeight", { role: "shop", weight: 2 }, person("bob", "shop")), { code: "refused" });
  t.like(ask(s, "setWeight", { role: "shop", weight: -1 }), { code: "invalid" });
  t.deepEqual(actionsOf(s), []);
});

test("31.4 the history takes no room from a store, and blocks no removal, revocation or handover while etcd is full", (t) => {
  const { s, services } = start();
  const { maxBytes } = services.write([put("x")]).store.usage;
  t.is(services.write([largeRow("shop")]).store.usage.maxBytes, maxBytes);
  s.step({ kind: "nearlyFull", reason: "etcd is nearly full" });
  t.is(services.write([remove("x"), row(entry("ads", "/ads/web", { action: "service.remove" }))]).code, 200);
  ask(s, "revoke", { target: { $case: "principal", value: "ads" } });
  t.deepEqual(actionsOf(s, { team: "ads" }), ["service.remove /ads/web", "credential.revoke-team ads"]);
  s.step({ kind: "readOnly", on: true, reason: "" });
  t.like(ask(s, "stepDown", {}), { kind: "handOver" });
  t.deepEqual(s.steps.at(-1).atoms, []);
});

test("31.4 a team, or its deploy token, pushes out only its own entries, and the history reports how many", (t) => {
  const { s, services } = start();
  services.write([row(entry("ads", "/ads/web")), row(entry("shop", "/shop/first")), row(entry("platform", "/shop/db", { owner: "shop" }))]);
  const flood = (more: object) => {
    for (let i = 0; i < 45; i++) services.write([largeRow("shop", more)]);
  };
  flood({ project: "/shop" });
  t.is(actionsOf(s, { subject: "shop/first" }).length, 1);
  flood({});
  t.deepEqual(
    ["ads", "shop/db", "shop/first"].map((subject) => actionsOf(s, { subject }).length),
    [1, 1, 0],
  );
  const logs = [...s.tables.changeLogs.byId.values()];
  t.true(logs.every(({ bytes }) => bytes <= historyLimits.logBytes));
  const kept = logs.find(({ team, category }) => team === "shop" && category === "changes").rows.length * 16;
  const { dropped } = pageOf(s, { limit: 1 }, person("bob", "shop"));
  t.like(
    dropped.find(({ category }) => category === "changes"),
    { owner: "shop", team: "shop", count: 45 * 16 + 1 - kept },
  );
  t.deepEqual(pageOf(s, {}, person("eve", "ads")).dropped, []);
});

test("31.4 when all logs together are too large, the largest shrinks", (t) => {
  const { s, services } = start();
  s.step({ kind: "etcdQuota", bytes: 32 * 200_000 });
  services.write([row(entry("ads", "/ads/web"))]);
  for (const team of ["a", "a", "a", "b", "c", "b"]) services.write([largeRow(team)]);
  t.true(s.tables.changeLogs.bytesWith("changes") <= 200_000);
  t.deepEqual(
    [...s.tables.changeLogs.byId.values()].map(({ team, rows }) => [team, rows.length]),
    [
      ["ads", 1],
      ["a", 1],
      ["b", 1],
      ["c", 1],
    ],
  );
});

test("31.2 the rows are ordinary entries of a store, and a load in key order rebuilds the index", (t) => {
  const { s, services } = start();
  for (let i = 0; i < 40; i++) services.write([largeRow("shop"), row(entry("ads", "/ads/web"))]);
  const loaded = new Tables();
  for (const [id, record] of s.tables.storeEntries) {
    const write = encodeChange({ table: "storeEntries", id, record });
    t.regex(write.key, /^k\/changes\//);
    loaded.apply(decodeRow(write).change);
  }
  const summary = ({ changeLogs }: Tables) => [changeLogs.lastId, [...changeLogs.byId.values()].sort((a, b) => a.id - b.id)];
  t.deepEqual(summary(loaded), summary(s.tables));
});

test("31.5 a team and its readers see what it has changed and what was done to it, and only admins see all", (t) => {
  const { s, services } = start();
  services.write([row(entry("shop", "/shop/web")), row(entry("ads", "/ads/web")), row(entry("ops", "/shop/db", { owner: "shop" }))]);
  const subjects = (caller, query = {}) => pageOf(s, query, caller).entries.map(({ subject }) => subject);
  for (const kind of ["framework", "reader"]) t.deepEqual(subjects(person("bob", "shop", kind)), ["/shop/db", "/shop/web"]);
  t.deepEqual(subjects(person("bob", "shop"), { team: "ads" }), []);
  t.deepEqual(subjects(person("otto", "ops", "operator")), ["/shop/db"]);
  t.is(subjects(ADMIN).length, 3);
  for (const kind of ["agent", "deployer", "anybody"]) t.like(pageOf(s, {}, person("x", "shop", kind)), { code: "refused" });
});

test("31.5 filters select by person, subject and time, and pages neither skip nor repeat an entry", (t) => {
  const { s, services } = start();
  services.write([row(...["/shop/web", "/shop/web2", "/shop/web/task", "shop/password", "/shopping"].map((subject) => entry("shop", subject)))]);
  s.now += 1_000;
  services.write([row(entry("shop", "/shop/db", { holder: "bob" }))]);
  const subjects = (query) => pageOf(s, query).entries.map(({ subject }) => subject);
  t.deepEqual(subjects({ subject: "shop/web" }), ["/shop/web/task", "/shop/web"]);
  t.is(subjects({ subject: "/shop/" }).length, 5);
  t.deepEqual(subjects({ holder: "bob" }), ["/shop/db"]);
  const { timeMs } = pageOf(s).entries[0];
  t.deepEqual([subjects({ sinceMs: timeMs }).length, subjects({ untilMs: timeMs - 1 }).length], [1, 5]);
  const pages = [pageOf(s, { limit: 2 })];
  while (pages.at(-1).next !== undefined) pages.push(pageOf(s, { limit: 2, before: pages.at(-1).next }));
  t.deepEqual(
    pages.map(({ entries }) => entries.map(({ id }) => id)),
    [
      [6, 5],
      [4, 3],
      [2, 1],
    ],
  );
});

test("31.6 an agent reports only on its own tasks, whose owner the leader knows, and a repeated report is stored once", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const info = { name: "web", taskId: { value: "web.1" }, resources: [], labels: { labels: [{ key: "mesarch.owner", value: "shop" }] } };
  const launchId = "0".repeat(32);
  s.tables.history.ofLaunch = () => ({ task: { launchId, agentId: agent.id, frameworkId: "f", info } });
  s.tables.apply({ table: "agents", id: agent.id, record: { ...s.agentRow(agent), principal: "a1" } });
  const report = (caller, action = "task.exec") =>
    ask(s, "recordChange", { key: "k", entry: newEntry({ holder: "bob", team: "shop", owner: "ads", action }), launchId, ageMs: 0 }, caller);
  t.like(report({ principal: "a2", kind: "agent" }), { code: "refused" });
  t.like(report(ADMIN), { code: "refused" });
  t.like(report({ principal: "a1", kind: "agent" }, "service.remove"), { code: "invalid" });
  for (let i = 0; i < 2; i++) t.deepEqual(report({ principal: "a1", kind: "agent" }), { message: "recorded" });
  t.deepEqual(
    pageOf(s).entries.map(({ subject, owner }) => [subject, owner]),
    [["web/web.1", "shop"]],
  );
});

test("31.1 launches and status updates write nothing to the history", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  s.subscribe({}, { caller: { principal: "", actor: ADMIN.actor } }).launch(agent, "t1");
  agent.run("t1");
  t.is(s.taskRow("t1").latestState, TaskState.TASK_RUNNING);
  t.is(s.tables.storeEntries.size, 0);
});
