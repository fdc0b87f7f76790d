/** Rule 4.6 and the conversion to format 4 (13.1), from a leader's steps through the store to a standby and a load. */
import test from "ava";
import * as fc from "fast-check";
import { MemoryStoreServer } from "../../chaos/twins/memory-store-server.ts";
import { renderSnapshot } from "../../src/cli/snapshot/summary.ts";
import { adopt } from "../../src/core/master/agents/settlement/adopt.ts";
import { type Step, Tx } from "../../src/core/master/step/tx.ts";
import { retire } from "../../src/core/master/tasks/history.ts";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { Pipeline } from "../../src/core/pipeline.ts";
import { fold } from "../../src/core/registry/fold.ts";
import { NEWEST_FORMAT } from "../../src/core/registry/formats.ts";
import { effectOfWrite, type EncodedWrite, keyOfWrite } from "../../src/core/registry/row-encoder.ts";
import { announcement, historyId, stateKey, stateOf, withState } from "../../src/core/registry/state-rows.ts";
import { Tables } from "../../src/core/registry/tables.ts";
import { RegistryLoader } from "../../src/master/registry-loader.ts";
import { decodeRevision } from "../../src/master/registry-reader.ts";
import { RegistryWriter } from "../../src/master/registry-writer.ts";
import { HeldTask } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { HeadRecord, HistoryRecord, TaskRecord, TaskStateRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { task } from "../core/master/kit/framework-double.ts";
import { Scenario } from "../core/master/kit/scenario.ts";
import { runs } from "../support/property-runs.ts";

const EPOCH = { generation: 1, revision: 1 };
const CONVERT = { $case: "convertRegistry", value: {} } as const;
const COMMAND = "a-command-that-is-stored-once";

/** A store that receives a leader's steps in batches, and a standby that follows it. */
class Replica {
  readonly server = new MemoryStoreServer();
  readonly standby = new Tables();
  readonly heads: HeadRecord[] = [];
  readonly #pipeline: Pipeline<EncodedWrite, never>;
  readonly #position = { revision: 0, headModRevision: 0 };

  constructor(rows: number = limits.batchRows) {
    this.#pipeline = new Pipeline({ rows, bytes: limits.batchBytes }, keyOfWrite, effectOfWrite);
  }

  add(...steps: readonly Step[]): void {
    for (const { atoms } of steps) this.#pipeline.push(atoms, []);
  }

  commit(): void {
    for (let batch = this.#pipeline.next(); batch !== undefined; batch = this.#pipeline.next()) {
      const head = HeadRecord.fromPartial({ epoch: EPOCH, n: this.heads.length + 1, ...announcement(batch.writes) });
      this.heads.push(head);
      const revision = this.server.apply([{ key: "head", value: HeadRecord.encode(head).finish() }, ...batch.writes]);
      const decoded = decodeRevision(this.server.since(revision)[0]!.writes, this.standby);
      const result = fold(this.standby, this.#position, { revision, ...decoded });
      if (result.kind !== "folded" || decoded.foreign.length > 0) throw new Error(JSON.stringify([result, decoded.foreign]));
      this.#pipeline.complete();
    }
  }

  load(): { tables: Tables; foreign: string[] } {
    const tables = new Tables();
    const foreign: string[] = [];
    const loader = new RegistryLoader(tables, ({ key }) => foreign.push(key));
    for (const row of this.server.rows()) loader.add(row);
    loader.finish();
    return { tables, foreign };
  }
}

/** The tasks and the history in encoded form, and the index of task ids. */
function contents(tables: Tables): object {
  const hex = (writer: { finish(): Uint8Array }): string => Buffer.from(writer.finish()).toString("hex");
  return {
    tasks: Object.fromEntries(tables.tasks.values().map((record) => [record.launchId, hex(TaskRecord.encode(record))])),
    history: Object.fromEntries(tables.history.entries().map(([id, record]) => [id, hex(HistoryRecord.encode(record))])),
    live: Object.fromEntries([...tables.frameworksWithTasks].flatMap((id) => [...tables.frameworkIndex(id).live])),
  };
}

/** Launches a task and lets it run. Returns a function that finishes it. */
function launch(s: Scenario, id: string, more: Partial<TaskInfo> = {}): () => void {
  const agent = s.agent({ hostname: id });
  const framework = s.subscribe();
  const offer = [...framework.offers.values()].find(({ agentId }) => agentId!.value === agent.id)!;
  framework.accept([task(id, agent.id, { command: { value: COMMAND, uris: [], arguments: [] }, ...more })], [offer.id!.value!]);
  framework.acknowledge(agent.update(id, TaskState.TASK_RUNNING));
  return () => {
    framework.acknowledge(agent.update(id, TaskState.TASK_FINISHED));
    framework.disconnect();
  };
}

const taskWrites = (s: Scenario): EncodedWrite[] =>
  s.steps.flatMap(({ atoms }) => atoms.flatMap(({ writes }) => writes)).filter(({ key }) => /^[th]\//.test(key));
const shapeOf = ({ key, value }: EncodedWrite): string => `${value === undefined ? "delete" : "put"} ${key[0]}${key.endsWith("/s") ? "/s" : ""}`;

test("4.6 a task's specification is written once in its whole life", (t) => {
  const s = new Scenario();
  launch(s, "t1")();
  t.is(s.tables.history.size, 1);
  t.deepEqual(taskWrites(s).map(shapeOf), ["put t", "put t/s", "put t/s", "put t/s"]);
  t.is(taskWrites(s).filter(({ value }) => Buffer.from(value!).includes(COMMAND)).length, 1);
});

test("4.6, 13.16 a task with secrets is always written whole", (t) => {
  const s = new Scenario();
  const variables = [{ name: "KEY", type: 2, secret: { type: 2, value: { data: Buffer.from("secret") } } }];
  launch(s, "t1", { command: TaskInfo.fromPartial({ command: { value: "true", environment: { variables } } } as object).command })();
  const puts = taskWrites(s).filter(({ value }) => value !== undefined);
  t.deepEqual(puts.map(shapeOf), ["put t", "put t", "put t", "put h"]);
});

test("13.1 a leadership's first write converts an older registry, and the command then writes nothing", (t) => {
  const s = new Scenario();
  t.is(s.tables.meta!.format, 1);
  s.agent();
  const [first] = s.steps.flatMap(({ atoms }) => atoms);
  t.like(first!.changes, [{ table: "meta", record: { format: NEWEST_FORMAT } }]);
  t.regex(JSON.stringify(s.operator(CONVERT)), /has format 4/);
  t.deepEqual(s.steps.at(-1)!.atoms, []);
});

test("4.6 a task whose state row is damaged is ignored, so that it is not launched again", (t) => {
  const s = new Scenario();
  launch(s, "t1");
  const replica = new Replica();
  replica.add(...s.steps);
  replica.commit();
  const [launchId] = s.tables.tasks.keys();
  const orphan = stateKey("0".repeat(32));
  replica.server.apply([
    { key: stateKey(launchId!), value: Uint8Array.of(0xff) },
    { key: orphan, value: new Uint8Array() },
  ]);
  const { tables, foreign } = replica.load();
  t.is(tables.tasks.size, 0);
  t.deepEqual(foreign, [orphan, `t/${launchId}`, stateKey(launchId!)]);
});

for (const [name, suffix] of [
  ["row", ""],
  ["state row", "/s"],
]) {
  test(`4.6 adopting a task whose ${name} was damaged deletes its old state row`, (t) => {
    const s = new Scenario();
    launch(s, "t1");
    const replica = new Replica();
    replica.add(...s.steps);
    replica.commit();
    const { launchId, frameworkId, agentId, info } = [...s.tables.tasks.values()][0]!;
    replica.server.apply([{ key: `t/${launchId}${suffix}`, value: Uint8Array.of(0xff) }]);
    t.is(replica.load().tables.tasks.size, 0);
    for (const tables of [s.tables, replica.standby]) tables.apply({ table: "tasks", id: launchId, record: undefined });

    const framework = s.tables.frameworks.get(frameworkId)!.info;
    const held = HeldTask.fromPartial({ launchId, frameworkId, taskId: "t1", role: "*", state: TaskState.TASK_KILLING });
    const tx = new Tx(s.tables, s.now, new RegistryWriter());
    t.is(adopt(s.state, tx, { agentId, term: 1 }, { ...held, framework, info }), undefined);
    replica.add(tx.finish());
    replica.commit();
    const { tables, foreign } = replica.load();
    t.deepEqual([contents(tables), contents(replica.standby), foreign], [contents(s.tables), contents(s.tables), []]);
  });
}

test("4.6, 13.1 a state row keeps the fields of a newer version", (t) => {
  const record = TaskRecord.fromPartial({ info: { name: "t" } });
  const field = Uint8Array.of(0xf8, 0x06, 0x01);
  const row = TaskStateRecord.decode(Buffer.concat([TaskStateRecord.encode(stateOf(record)).finish(), field]));
  t.true(Buffer.from(TaskStateRecord.encode(stateOf(withState(record, row))).finish()).includes(Buffer.from(field)));
});

test("a snapshot's summary counts each task once, and finished ones as history", async (t) => {
  const s = new Scenario();
  launch(s, "t1")();
  launch(s, "t2");
  const replica = new Replica();
  replica.add(...s.steps);
  replica.commit();
  const rows = new Map(replica.server.rows().map(({ key, value }) => [key, value]));
  const snapshot = { bytes: 0, sha256: "", revision: 1, meta: s.tables.meta!, head: replica.heads[0]!, rows };
  const { tables } = JSON.parse(await renderSnapshot("file", snapshot, "json")) as { tables: { name: string; rows: number }[] };
  t.like(Object.fromEntries(tables.map(({ name, rows }) => [name, rows])), { tasks: 1, history: 1 });
});

/** Few launch ids, task ids and history slots, so that each is reused often, also within one batch. */
const actions = fc.record({
  kind: fc.constantFrom("adopt", "adopt", "adopt", "update", "update", "respecify", "retire", "retire", "retire", "wrap", "wrap", "delete", "prune"),
  launch: fc.nat(3),
  variant: fc.nat(7),
  then: fc.constantFrom("queue", "queue", "queue", "queue", "commit", "commit", "rollBack"),
});
type Action = typeof actions extends fc.Arbitrary<infer T> ? T : never;

function act({ state, tables }: Scenario, tx: Tx, { kind, launch, variant }: Action): void {
  const launchId = String(launch).repeat(32);
  const stored = tables.tasks.get(launchId);
  const put = (record: TaskRecord | undefined): void => tx.put({ table: "tasks", id: launchId, record });
  const entry = [...tables.history].at(variant % Math.max(1, tables.history.size));
  if (kind === "prune") return entry && tx.put({ table: "history", id: entry[0], record: undefined });
  if (kind === "wrap") {
    // The last slot of the ring is filled, so that the next entry reuses the first.
    const size = limits.historyPerFramework;
    const number = (Math.floor(tables.frameworkIndex("f").nextHistory / size) + 1) * size - 1;
    const filler = entry && { ...entry[1].task!, launchId: number.toString(16).padStart(32, "f") };
    return filler && tx.put({ table: "history", id: historyId("f", size - 1), record: { task: filler, at: 0, number } });
  }
  if (stored === undefined) {
    const taskId = `t${variant % 3}`;
    const namesake = tables.taskById("f", taskId);
    if (namesake !== undefined) retire(state, tx, namesake);
    const held = {
      launchId,
      frameworkId: "f",
      taskId,
      role: "*",
      state: TaskState.TASK_RUNNING,
      framework: { id: { value: "f" }, user: "u", name: "n" },
    };
    const info = task(taskId, "a", { name: `variant ${variant}` });
    const error = adopt(state, tx, { agentId: "a", term: 1 }, { ...HeldTask.fromPartial(held), info });
    if (error !== undefined) throw new Error(error);
  } else if (kind === "retire") retire(state, tx, { ...stored, settled: true, ...(variant === 0 && { role: "other" }) });
  else if (kind === "delete") put(undefined);
  else if (kind === "respecify") put({ ...stored, seq: stored.seq + 1, traceparent: `trace ${variant}` });
  else {
    const uuid = Uint8Array.of(variant);
    const [own, other] = [stored.info!.taskId, { value: "other" }];
    const status = {
      state: TaskState.TASK_RUNNING,
      taskId: own,
      agentId: variant & 1 ? { value: "a" } : other,
      executorId: variant & 2 ? own : undefined,
    };
    const kill = variant & 4 ? { graceMs: 1, at: 1 } : undefined;
    put({ ...stored, seq: stored.seq + 1, uuid, kill, status: { ...status, uuid: variant & 4 ? uuid : undefined } });
  }
}

test("4.6 property: a standby and a load both have the leader's tasks and history, and no row is orphaned", async (t) => {
  const property = fc.property(fc.integer({ min: 4, max: 30 }), fc.array(actions, { maxLength: 60, size: "max" }), (rows, script) => {
    const s = new Scenario();
    const replica = new Replica(rows);
    replica.add(...s.steps);
    const check = (): void => {
      replica.commit();
      const { tables, foreign } = replica.load();
      t.deepEqual([contents(replica.standby), contents(tables), foreign], [contents(s.tables), contents(s.tables), []]);
    };
    for (const action of script) {
      const tx = new Tx(s.tables, s.now, new RegistryWriter());
      act(s, tx, action);
      if (action.then === "rollBack") tx.rollBack();
      else replica.add(tx.finish());
      if (action.then === "commit") check();
    }
    check();
  });
  await fc.assert(property, runs(300));
});
