/** A load keeps the stored bytes of live tasks, and decrypts each at its first use (4.7). */
import test from "ava";
import type { Row } from "../../src/core/interfaces/registry.ts";
import type { TaskSeal } from "../../src/core/interfaces/task-seal.ts";
import { begin, continueResponse } from "../../src/core/master/operator/query-responses.ts";
import { encryptLaunch } from "../../src/core/master/tasks/encryption.ts";
import { INSTANCE_LABEL } from "../../src/core/model/labels.ts";
import { copyLabel } from "../../src/core/model/volumes/copy-labels.ts";
import type { Change } from "../../src/core/registry/change.ts";
import { stateKey, stateOf } from "../../src/core/registry/state-rows.ts";
import { Tables } from "../../src/core/registry/tables.ts";
import { dumpPage } from "../../src/core/views/registry-dump.ts";
import { encodeChange } from "../../src/master/registry-codec.ts";
import { RegistryLoader } from "../../src/master/registry-loader.ts";
import { decodeRevision } from "../../src/master/registry-reader.ts";
import { KeyFileSeal } from "../../src/security/key-file-seal.ts";
import { encoded } from "../../src/wire/encoded.ts";
import { StoreEntryRecord, StoreRecord, TaskRecord, TaskStateRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState, Value_Type, Volume_Mode } from "../../src/wire/gen/mesos/v1/mesos.ts";

const { TASK_STAGING, TASK_RUNNING, TASK_FAILED } = TaskState;
const ID = "1".repeat(32);
const DIGEST = `sha256:${"2".repeat(64)}`;
const IMAGE = `uploads.mesarch/app@${DIGEST}`;
const seal = await KeyFileSeal.of("key");

function instance(state: TaskState = TASK_RUNNING, info: object = {}): TaskRecord {
  const taskId = { value: "web.1" };
  return TaskRecord.fromPartial({
    ...{ launchId: ID, frameworkId: "F", agentId: "A", role: "web", state, latestState: state, confidential: true },
    info: {
      taskId,
      resources: [{ name: "cpus", type: Value_Type.SCALAR, scalar: { value: 0.5 } }],
      command: { value: "serve", user: "shop" },
      container: { docker: { image: IMAGE } },
      labels: { labels: [{ key: INSTANCE_LABEL, value: "/web #0" }] },
      discovery: { name: "web" },
      ...info,
    },
    status: { taskId, executorId: taskId, state, healthy: true, message: "Healthy" },
  });
}

const changeOf = (record: TaskRecord): Change => ({ table: "tasks", id: record.launchId, record });
const rowOf = (record: TaskRecord): Row => encodeChange(changeOf(record), seal) as Row;
const stateRowOf = (record: TaskRecord): Row => ({ key: stateKey(ID), value: encoded(TaskStateRecord, stateOf(record)) });
const bytesOf = (record: TaskRecord | undefined): Uint8Array => encoded(TaskRecord, record!);

function load(rows: readonly Row[], key: TaskSeal = seal): { tables: Tables; foreign: string[]; opened: string[] } {
  const [tables, foreign, opened] = [new Tables(), [] as string[], [] as string[]];
  const counting = { hasPreviousKey: key.hasPreviousKey, opened: (record: TaskRecord) => (opened.push(record.launchId), key.opened(record)) };
  const loader = new RegistryLoader(tables, (row) => foreign.push(row.key), counting as TaskSeal);
  for (const row of rows) loader.add(row);
  loader.finish();
  return { tables, foreign, opened };
}

/** Returns the rows that a leader's scan for unencrypted tasks writes. */
function scan(tables: Tables): Change[] {
  const written: Change[] = [];
  tables.apply({ table: "stores", id: "S", record: StoreRecord.fromPartial({ frameworkId: "F", name: "services", term: 1 }) });
  encryptLaunch({ tables, compatibility: { canSeal: true } } as never, { put: (change: Change) => written.push(change) } as never, ID);
  return written;
}

test("4.7: a running task is indexed, reconciled and scanned while it is encrypted, and only its first use decrypts it", (t) => {
  const { tables, opened } = load([rowOf(instance())]);
  const summary = tables.summaryById("F", "web.1")!;
  t.is(tables.frameworkIndex("F").used.get("cpus"), 500);
  t.is(summary.user, "shop");
  t.like(summary.lastStatus(), { healthy: true, executorId: { value: "web.1" } });
  t.deepEqual([scan(tables), opened], [[], []]);
  t.deepEqual([summary.record(), summary.record()].map(bytesOf), [instance(), instance()].map(bytesOf));
  t.is(summary.instance, "/web #0");
  t.deepEqual(opened, [ID]);
});

test("4.7: the decryption for a search counts as work of its step", (t) => {
  const { tables } = load([rowOf(instance())]);
  t.is(tables.tasks.summary(ID)!.instance, "/web #0");
  t.true(tables.tasks.decodedBytes > 0);
});

test("4.7, 13.9: a part of a response decrypts few tasks, even if all are hidden from its caller", (t) => {
  const { tables, opened } = load(Array.from({ length: 400 }, (_, i) => rowOf({ ...instance(), launchId: String(i).padStart(32, "0") })));
  const state = { tables, policy: {}, answers: new Map(), leadership: { electedAtMs: 1 } };
  const parts: { rows: number; decrypted: number }[] = [];
  const tx = { send: ({ rows }) => parts.push({ rows: rows.length, decrypted: opened.splice(0).length }) };
  begin(state as never, tx as never, { token: 1, caller: { kind: "framework", principal: "other" }, question: { about: "tasks" } } as never);
  while (state.answers.size > 0) continueResponse(state as never, tx as never, { token: 1, isEnough: false } as never);
  t.deepEqual(
    parts,
    [128, 128, 128, 16].map((decrypted) => ({ rows: 0, decrypted })),
  );
});

test("4.7, 13.9: a page of the dump decrypts few tasks, and the pages have each task once", (t) => {
  const ids = Array.from({ length: 400 }, (_, i) => String(i).padStart(32, "0"));
  const { tables, opened } = load(ids.map((launchId) => rowOf({ ...instance(), launchId })));
  const keys: string[] = [];
  let after = "";
  do {
    const { rows, next } = dumpPage(tables, { kinds: [], after, limit: 0 }, true);
    t.true(opened.splice(0).length <= 128);
    keys.push(...rows.map(({ key }) => key.slice("t/".length)));
    after = next;
  } while (after !== "");
  t.deepEqual(keys, ids);
});

test("4.7, 4.6: a loaded task has the state of its state row, with the ids that this row omits", (t) => {
  const running = instance();
  running.status!.message = undefined;
  const { tables, opened } = load([rowOf(instance(TASK_STAGING)), stateRowOf(running)]);
  t.like(tables.tasks.summary(ID)!.lastStatus(), { healthy: true, executorId: { value: "web.1" } });
  t.deepEqual(opened, []);
  t.deepEqual(bytesOf(tables.tasks.get(ID)), bytesOf(running));
});

test("4.7: a standby applies a state row to a task that is still encrypted, and the change can be undone", (t) => {
  const { tables } = load([rowOf(instance())]);
  const [change] = decodeRevision([stateRowOf(instance(TASK_FAILED))], tables, seal).changes;
  const undo = tables.apply(change!);
  t.deepEqual([...tables.agentIndex("A").endedInstances], [ID]);
  tables.apply(undo);
  t.deepEqual([bytesOf(tables.tasks.get(ID)), tables.frameworkIndex("F").used.get("cpus")], [bytesOf(instance()), 500]);
});

test("4.7, 23.6: a load indexes the definitions of encrypted tasks that start, follow a copy or have ended", (t) => {
  const fetchers = (record: TaskRecord): string[] => [...load([rowOf(record)]).tables.tasks.uploads.launchesOf(DIGEST, new Set(["A"]))];
  const source = { agentId: "B", address: "b:1", volumeId: "live" };
  const images = [{ reference: IMAGE, isCached: true }];
  const label = copyLabel({ action: "follow", lineage: "l", generation: 1, source, everySeconds: 60, keep: { hourly: 0, daily: 0 }, images });
  const disk = { persistence: { id: "copy" }, volume: { containerPath: "data", mode: Volume_Mode.RW } };
  const resources = [{ name: "disk", type: Value_Type.SCALAR, scalar: { value: 64 }, role: "web", disk }];
  t.deepEqual(fetchers(instance(TASK_STAGING)), [ID]);
  t.deepEqual(fetchers(instance(TASK_RUNNING, { labels: { labels: [label] }, resources })), [ID]);
  t.deepEqual([...load([rowOf(instance(TASK_FAILED))]).tables.agentIndex("A").endedInstances], [ID]);
});

test("4.7, 13.16: the leader's scan rewrites a loaded task if the previous key has encrypted it", async (t) => {
  const written = (key: TaskSeal): number => scan(load([rowOf(instance())], key).tables).length;
  t.is(written(await KeyFileSeal.of("new key", "key")), 1);
  t.is(written(await KeyFileSeal.of("key", "old key")), 0);
});

test("4.7, 13.16: a task whose ciphertext has other content is reported at its first use, and stays encrypted", (t) => {
  const { sealedValue } = seal.sealedEntry(StoreEntryRecord.fromPartial({ secret: true, value: Uint8Array.of(0x1a, 0x7f) }));
  const stored = { ...seal.sealed(instance()), sealedDefinition: sealedValue };
  const { tables, foreign } = load([rowOf(stored)]);
  t.deepEqual(bytesOf(tables.tasks.get(ID)), bytesOf(stored));
  t.deepEqual(foreign, [`t/${ID}`]);
});

test("4.7, 3.10: whichever byte of its row is damaged, a load rejects or reads a task as a standby's watch does", (t) => {
  const { key, value } = rowOf(instance());
  const outcomes = new Set<string>();
  for (const [at, byte] of value.entries()) {
    for (const mask of [0x01, 0x08, 0x80, byte]) {
      const row = { key, value: value.with(at, byte ^ mask) };
      const watched = decodeRevision([row], new Tables(), seal).changes[0]?.record as TaskRecord | undefined;
      const { tables, foreign } = load([row]);
      const summary = tables.tasks.summary(ID);
      t.deepEqual(foreign, watched === undefined ? [key] : []);
      t.notThrows(() => summary?.lastStatus());
      t.deepEqual(summary && bytesOf(summary.record()), watched && bytesOf(watched));
      outcomes.add(watched === undefined ? "rejected" : watched.sealedDefinition === undefined ? "decrypted" : "encrypted");
    }
  }
  t.is(outcomes.size, 3);
});
