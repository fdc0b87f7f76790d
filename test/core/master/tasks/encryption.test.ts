/** The tasks of a framework with a store are encrypted in their rows (13.16). */
import test from "ava";
import { refusalOf } from "../../../../src/core/agent/admission.ts";
import { adopt } from "../../../../src/core/master/agents/settlement/adopt.ts";
import { Tx } from "../../../../src/core/master/step/tx.ts";
import { NEWEST_FORMAT } from "../../../../src/core/registry/formats.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import { RegistryLoader } from "../../../../src/master/registry-loader.ts";
import { RegistryWriter } from "../../../../src/master/registry-writer.ts";
import { KeyFileSeal } from "../../../../src/security/key-file-seal.ts";
import { HeldTask } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { StoreEntryRecord, TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { task } from "../kit/framework-double.ts";
import { InstanceDouble } from "../kit/instance-double.ts";
import { Scenario } from "../kit/scenario.ts";

const PASSWORD = "hunter2";
const seal = await KeyFileSeal.of("key");
const { command, container, healthCheck, check, labels, discovery, data } = TaskInfo.fromPartial({
  command: {
    value: PASSWORD,
    arguments: [PASSWORD],
    uris: [{ value: `https://example.test/${PASSWORD}` }],
    environment: { variables: [{ name: "PLAIN", value: PASSWORD }] },
  },
  container: { type: 1, docker: { image: PASSWORD, parameters: [{ key: "env", value: `A=${PASSWORD}` }] } },
  healthCheck: { type: 1, command: { value: PASSWORD } },
  check: { type: 1, command: { command: { value: PASSWORD } } },
  labels: { labels: [{ key: "auth", value: PASSWORD }] },
  discovery: { visibility: 0, name: PASSWORD },
  data: Buffer.from(PASSWORD),
});
const DEFINITION = { command, container, healthCheck, check, labels, discovery, data };

function setSupport(s: Scenario, canSeal: boolean): void {
  s.step({ kind: "compatibility", compatibility: { format: NEWEST_FORMAT, canSeal } });
}

/** One task keeps running, and another fails with a message that quotes its definition. */
function scenario({ isSupported = true, hasStore = true } = {}): Scenario {
  const s = new Scenario({ seal });
  setSupport(s, isSupported);
  const agent = s.agent();
  const framework = hasStore ? new InstanceDouble(s, "a") : s.subscribe();
  framework.accept(["runs", "fails"].map((id) => task(id, agent.id, DEFINITION)));
  framework.acknowledge(agent.update("runs", TaskState.TASK_RUNNING));
  framework.acknowledge(agent.update("fails", TaskState.TASK_FAILED, { message: `cannot fetch ${PASSWORD}` }));
  return s;
}

const writesOf = (s: Scenario) => s.steps.flatMap(({ atoms }) => atoms.flatMap(({ writes }) => writes)).filter(({ key }) => /^[th]\//.test(key));
const rowsOf = (s: Scenario) => [...new Map(writesOf(s).map((write) => [write.key, write])).values()].filter(({ value }) => value !== undefined);
const countClear = (rows): number => rows.filter(({ value }) => Buffer.from(value ?? []).includes(PASSWORD)).length;
const contents = ({ tasks, history }: Tables) =>
  [...tasks.values(), ...history.values().map((entry) => entry.task)].map((record) => Buffer.from(TaskRecord.encode(record).finish()));

function load(s: Scenario, key: KeyFileSeal): Tables {
  const tables = new Tables();
  const loader = new RegistryLoader(tables, () => {}, key);
  for (const row of rowsOf(s).sort((a, b) => (a.key < b.key ? -1 : 1))) loader.add(row);
  loader.finish();
  return tables;
}

test("13.16 no write contains a confidential task's definition or message, and the next master reads both", (t) => {
  const s = scenario();
  t.deepEqual([s.tables.tasks.size, s.tables.history.size, countClear(writesOf(s))], [1, 1, 0]);
  t.deepEqual(contents(load(s, seal)), contents(s.tables));
});

test("13.16 tasks and history stay readable for a master without the key, and are encrypted once after it has left", (t) => {
  const s = scenario({ isSupported: false });
  s.advance(10_000);
  t.deepEqual(contents(load(s, undefined)), contents(s.tables));
  setSupport(s, true);
  s.advance(10_000);
  t.is(countClear(rowsOf(s)), 0);
  t.deepEqual(contents(load(s, seal)), contents(s.tables));
  const written = writesOf(s).length;
  s.failover();
  setSupport(s, true);
  s.advance(10_000);
  t.is(writesOf(s).length, written);
});

test("13.16 the tasks of a framework without a store are not confidential", (t) => {
  const s = scenario({ hasStore: false });
  s.advance(10_000);
  t.deepEqual(contents(load(s, undefined)), contents(s.tables));
});

test("13.16 a task that is adopted after a restore is encrypted", (t) => {
  const s = scenario();
  const [{ frameworkId, agentId }] = s.tables.tasks.values();
  const held = HeldTask.fromPartial({ launchId: "a".repeat(32), frameworkId, taskId: "late", role: "*", state: TaskState.TASK_RUNNING });
  const tx = new Tx(s.tables, s.now, new RegistryWriter(seal));
  const framework = s.tables.frameworks.get(frameworkId).info;
  t.is(adopt(s.state, tx, { agentId, term: 1 }, { ...held, framework, info: task("late", agentId, DEFINITION) }), undefined);
  t.is(countClear(tx.finish().atoms.flatMap(({ writes }) => writes)), 0);
});

test("13.16 tasks and history that the previous key decrypted are rewritten with the new key", async (t) => {
  const s = scenario();
  const expected = contents(s.tables);
  s.seal = await KeyFileSeal.of("new key", "key");
  const loaded = load(s, s.seal);
  for (const table of ["tasks", "history"]) for (const [id, record] of loaded[table]) s.tables.apply({ table, id, record });
  s.failover();
  setSupport(s, true);
  s.advance(10_000);
  t.deepEqual(contents(load(s, await KeyFileSeal.of("new key"))), expected);
});

test("13.16 no task needs the previous key once the stores report no unencrypted value", async (t) => {
  const s = scenario();
  const expected = contents(s.tables);
  s.seal = await KeyFileSeal.of("new key", "key");
  const loaded = load(s, s.seal);
  for (const table of ["tasks", "history"]) for (const [id, record] of loaded[table]) s.tables.apply({ table, id, record });
  const [[storeId]] = s.tables.stores;
  s.tables.apply({ table: "storeEntries", id: `${storeId}/key`, record: StoreEntryRecord.fromPartial({ secret: true, needsEncryption: true }) });
  s.failover();
  setSupport(s, true);
  for (let ms = 0; ms < 10_000 && s.tables.storeEntries.toEncrypt.size > 0; ms += 10) s.advance(10);
  t.is(s.tables.storeEntries.toEncrypt.size, 0);
  t.deepEqual(contents(load(s, await KeyFileSeal.of("new key"))), expected);
});

test("13.16 a master with another key knows a task's user and owner, preserves its definition, and cannot start it", async (t) => {
  const other = await KeyFileSeal.of("another key");
  const owner = { key: "mesarch.owner", value: "bob" };
  const info = task("web", "a", { command: { ...command, user: "daemon" }, labels: { labels: [...labels.labels, owner] } });
  const unread = other.opened(seal.sealed({ info, confidential: true, status: { message: "first" } }));
  t.like(unread.info, { command: { user: "daemon" }, labels: { labels: [owner] } });
  t.regex(refusalOf({ settings: { info: {} } }, { task: unread.info }).message, /stored with an authority key that its masters do not have/);
  const rewritten = other.sealed({ ...unread, status: { message: "second" } });
  t.like(seal.opened(rewritten), { info: { command: { value: PASSWORD } }, status: { message: "second" } });
});
