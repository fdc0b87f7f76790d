import test from "ava";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { findTask } from "../../../src/core/registry/lookup.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { TablesSnapshot } from "../../../src/core/registry/tables-snapshot.ts";
import { taskSource } from "../../../src/core/views/lists/sources.ts";
import { UNFILTERED } from "../../../src/core/views/view-filter.ts";
import { MAX_PACKED_BYTES, packTask } from "../../../src/master/packed-task.ts";
import { encodeChange } from "../../../src/master/registry-codec.ts";
import { RegistryLoader } from "../../../src/master/registry-loader.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";
import { ListTasks } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState, Value_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const idOf = (serial) => serial.toString(16).padStart(32, "0");
const bytesOf = (record) => TaskRecord.encode(record).finish();
const changeOf = (record) => ({ table: "tasks", id: record.launchId, record });
const packedIds = (tables) => [...tables.tasks.summaries().filter(({ packedBytes }) => packedBytes > 0)].map(({ launchId }) => launchId);

function row(serial, command = "serve --greeting 'grüß Gott'") {
  const taskId = { value: `web.${serial}` };
  const info = {
    name: "web",
    taskId,
    resources: [{ name: "cpus", type: Value_Type.SCALAR, scalar: { value: 0.5 } }],
    command: { value: command, user: "shop" },
    data: Uint8Array.of(0, 128, 255, serial),
  };
  const state = TaskState.TASK_RUNNING;
  const status = { taskId, state, healthy: true, uuid: new Uint8Array(16).fill(serial) };
  const record = TaskRecord.fromPartial({
    launchId: idOf(serial),
    frameworkId: "F",
    agentId: "A",
    role: "*",
    info,
    state,
    latestState: state,
    status,
  });
  // Field 900 is one of a newer version.
  return TaskRecord.decode(Uint8Array.of(...bytesOf(record), 0xa0, 0x38, 7));
}

function tablesWith(records, recentTasks = 0) {
  const tables = new Tables(recentTasks);
  for (const record of records) tables.apply(changeOf(record));
  tables.tasks.packOldest(packTask);
  return tables;
}

function load(rows, seal) {
  const [tables, foreign] = [new Tables(), []];
  const loader = new RegistryLoader(tables, ({ key }) => foreign.push(key), seal);
  for (const each of rows) loader.add(each);
  loader.finish();
  return { tables, foreign };
}

test("4.7: a packed task is read as it was written, and reading another task does not change it", (t) => {
  const tables = tablesWith([row(1), row(2)]);
  const [first, second] = [tables.tasks.get(idOf(1)), tables.tasks.get(idOf(2))];
  t.deepEqual([first, second].map(bytesOf), [row(1), row(2)].map(bytesOf));
  t.deepEqual(tables.tasks.summary(idOf(1)).lastStatus(), row(1).status);
  t.deepEqual(packedIds(tables), [idOf(1), idOf(2)]);
});

test("4.7: the tasks that changed last, and large tasks, are not packed", (t) => {
  const tables = tablesWith([row(1, "x".repeat(MAX_PACKED_BYTES)), row(2), row(3), row(4)], 2);
  t.deepEqual(packedIds(tables), [idOf(2)]);
  tables.apply(changeOf({ ...tables.tasks.get(idOf(2)), seq: 2 }));
  tables.tasks.packOldest(packTask);
  t.deepEqual(packedIds(tables), [idOf(3)]);
  t.is(tables.tasks.get(idOf(2)).seq, 2);
});

test("4.7: the first step after a load does not encode the large tasks again", (t) => {
  const tables = new Tables(0);
  for (const serial of [1, 2, 3]) tables.loadTask(row(serial, "x".repeat(MAX_PACKED_BYTES)), undefined);
  tables.apply(changeOf(row(4)));
  const encoded = [];
  tables.tasks.packOldest((record) => (encoded.push(record.launchId), packTask(record)));
  t.deepEqual(encoded, [idOf(4)]);
  t.is(tables.tasks.size, 4);
});

test("4.7: one step encodes at most about a batch of large tasks, and later steps pack the tasks behind them", (t) => {
  const tables = new Tables(0);
  const command = { value: "x".repeat(limits.batchBytes / 2), uris: [], arguments: [] };
  for (const serial of [1, 2, 3]) tables.apply(changeOf({ ...row(serial), info: { ...row(serial).info, command } }));
  tables.apply(changeOf(row(4)));
  const encoded = [];
  tables.tasks.packOldest((record) => (encoded.push(record.launchId), packTask(record)));
  t.deepEqual(encoded, [idOf(1), idOf(2)]);
  tables.tasks.packOldest(packTask);
  t.deepEqual(packedIds(tables), [idOf(4)]);
});

test("4.7: the change of a packed task keeps its position in the indexes, and can be undone", (t) => {
  const tables = tablesWith([row(1), row(2)]);
  const undo = tables.apply(changeOf({ ...row(1), latestState: TaskState.TASK_FINISHED }));
  tables.tasks.packOldest(packTask);
  t.is(tables.frameworkIndex("F").used.get("cpus"), 500);
  tables.apply(undo);
  t.is(tables.frameworkIndex("F").used.get("cpus"), 1_000);
  t.deepEqual(bytesOf(tables.tasks.get(idOf(1))), bytesOf(row(1)));
  t.deepEqual([...tables.agentIndex("A").launches], [idOf(1), idOf(2)]);
});

test("4.7: a snapshot keeps the packed tasks that are changed or deleted after it", (t) => {
  const tables = tablesWith([row(1), row(2)]);
  const snapshot = new TablesSnapshot(tables);
  tables.apply(changeOf({ ...row(1), seq: 9 }));
  tables.apply({ table: "tasks", id: idOf(2), record: undefined });
  t.deepEqual(
    Array.from(snapshot.launches, (summary) => bytesOf(summary.record())),
    [row(1), row(2)].map(bytesOf),
  );
});

test("4.7: searching and sorting tasks decodes none of those that do not match", (t) => {
  const tables = new Tables(0);
  const decoded = [];
  for (const serial of [1, 2, 30]) tables.apply(changeOf(row(serial)));
  tables.tasks.packOldest((record) => ({ bytes: 1, record: () => (decoded.push(record.launchId), record), status: () => t.fail() }));
  const source = taskSource(tables, ListTasks.fromPartial({}), UNFILTERED);
  for (const id of source.ids()) {
    t.regex(source.text(source.row(id), id), /web\.\d/);
    for (const sort of Object.values(source.sorts)) sort(source.row(id), id);
  }
  t.is(findTask(tables, idOf(30).slice(0, -1)).record.launchId, idOf(30));
  t.deepEqual(decoded, [idOf(30)]);
});

test("4.7, 3.10: a load packs its tasks, and still rejects one whose command does not parse", (t) => {
  const damaged = encodeChange(changeOf(row(2)));
  // The byte before the user's name is its length.
  damaged.value[Buffer.from(damaged.value).indexOf("shop") - 1] = 0x7f;
  const { tables, foreign } = load([encodeChange(changeOf(row(1))), damaged]);
  t.deepEqual(packedIds(tables), [idOf(1)]);
  t.deepEqual(foreign, [damaged.key]);
  t.is(tables.taskById("F", "web.1").launchId, idOf(1));
  t.is(tables.frameworkIndex("F").used.get("cpus"), 500);
});

test("4.7, 13.16: a confidential task is packed with its decrypted definition, and remembers that the previous key decrypted it", async (t) => {
  const stored = encodeChange(changeOf({ ...row(1), confidential: true }), await KeyFileSeal.of("old"));
  const { tables } = load([stored], await KeyFileSeal.of("new", "old"));
  t.deepEqual(packedIds(tables), [idOf(1)]);
  t.like(tables.tasks.get(idOf(1)), { needsEncryption: true, info: { command: { value: row(1).info.command.value } } });
});

test("4.7, 13.16: a load gives each confidential task its own definition, and the following plain task none of it", async (t) => {
  const seal = await KeyFileSeal.of("key");
  const records = [{ ...row(1, "first"), confidential: true }, { ...row(2, "second"), confidential: true }, row(3, "third")];
  const rows = records.map((record) => encodeChange(changeOf(record), seal));
  const { tables } = load(rows, seal);
  t.deepEqual(packedIds(tables), [1, 2, 3].map(idOf));
  t.deepEqual([...tables.tasks.values()].map(bytesOf), records.map(bytesOf));
});
