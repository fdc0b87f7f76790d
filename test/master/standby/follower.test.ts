/** What the follower takes into its tables, and what not. */
import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Follower } from "../../../src/master/standby/follower.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { HeadRecord, HistoryRecord, MetaRecord, TaskRecord, WeightRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import type { RegistryPort, RevisionChanges, Row } from "../../../src/core/interfaces/registry.ts";
import { never } from "../../contracts/store-world.ts";
import { MemoryStore } from "../../../chaos/twins/memory-store.ts";
import { MemoryStoreServer } from "../../../chaos/twins/memory-store-server.ts";

const LAUNCH = "0123456789abcdef0123456789abcdef";

function taskRow(launchId: string, more: object = {}): TaskRecord {
  const info = { name: "t", taskId: { value: "t1" }, agentId: { value: "a1" }, resources: [{ name: "cpus", type: 0, scalar: { value: 1 } }] };
  return TaskRecord.fromPartial({ launchId, frameworkId: "f1", agentId: "a1", info, ...more } as object);
}

/** A task whose resources nobody can have launched. */
const impossible = (launchId: string): TaskRecord => {
  const record = taskRow(launchId);
  return { ...record, info: { ...record.info!, resources: [{ name: "cpus", type: 0, scalar: { value: -1 }, reservations: [] }] } as never };
};

async function loaded(rows: readonly { readonly key: string; readonly value: Uint8Array }[]): Promise<Follower> {
  const server = new MemoryStoreServer();
  const meta = MetaRecord.encode(MetaRecord.fromPartial({ clusterId: "c", generation: 1, format: 1 })).finish();
  server.apply([{ key: "meta", value: meta }, { key: "head", value: HeadRecord.encode(HeadRecord.fromPartial({})).finish() }, ...rows]);
  const follower = new Follower(new MemoryStore(server), systemClock, new TelemetryRecorder());
  await follower.load(never());
  return follower;
}

for (const [what, record] of [
  ["its id is no launch id", taskRow("by-hand")],
  ["its id is not in the form of one", taskRow(LAUNCH.toUpperCase())],
  ["its resources do not parse", impossible(LAUNCH)],
] as const) {
  test(`3.10 a foreign task row leaves nothing in the tables: ${what}`, async (t) => {
    const { tables, foreignKeys } = await loaded([{ key: `t/${record.launchId}`, value: TaskRecord.encode(record).finish() }]);
    t.is(tables.tasks.size, 0);
    t.deepEqual([...tables.agentIndex("a1").launches], [], "what is in there is launched");
    t.is(tables.frameworkIndex("f1").live.size, 0);
    t.is(foreignKeys.size, 1);
  });

  test(`3.10 a foreign history row leaves nothing in the tables: ${what}`, async (t) => {
    const value = HistoryRecord.encode({ task: record, at: 1, number: 0 }).finish();
    const { tables, foreignKeys } = await loaded([{ key: "h/f1/0", value }]);
    t.is(tables.history.size, 0);
    t.is(foreignKeys.size, 1);
  });
}

test("3.10 rows that a leader wrote are taken", async (t) => {
  const task = taskRow(LAUNCH);
  const { tables, foreignKeys } = await loaded([
    { key: `t/${LAUNCH}`, value: TaskRecord.encode(task).finish() },
    { key: "h/f1/0", value: HistoryRecord.encode({ task, at: 1, number: 0 }).finish() },
  ]);
  t.deepEqual([...tables.agentIndex("a1").launches], [LAUNCH]);
  t.is(tables.history.size, 1);
  t.deepEqual([...foreignKeys], []);
});

test("10.7 while the registry is loaded again, the tables show what they did, and of that revision", async (t) => {
  const loading = Promise.withResolvers<void>();
  let loads = 0;
  const registry = {
    load: async () => {
      loads += 1;
      if (loads === 1) return { revision: 7, headModRevision: 5 };
      loading.resolve();
      return new Promise(() => {});
    },
    watch: async () => ({ kind: "compacted", compactRevision: 9 }),
  } as unknown as RegistryPort;
  const follower = new Follower(registry, systemClock, new TelemetryRecorder());
  void follower.follow(never(), () => {});
  await loading.promise;
  t.is(follower.revision, 0);
  t.is(follower.shownRevision, 7);
});

const EPOCH = { generation: 1, revision: 2 };

/** Batch `n` of a leader that sets a weight, as the watch brings it. */
function weightBatch(n: number, rows = 1): RevisionChanges {
  const head = HeadRecord.fromPartial({ epoch: EPOCH, master: "m1", n, ops: rows, clusterClock: 1 });
  const writes = Array.from({ length: rows }, (_, i) => ({ key: `w/r${i}`, value: WeightRecord.encode({ role: `r${i}`, weight: n }).finish() }));
  return { revision: 10 + n, writes: [{ key: "head", value: HeadRecord.encode(head).finish() }, ...writes] };
}

/** A registry at revision 10 of which each watch brings what a test says. */
function watched(clock: Clock) {
  const meta = MetaRecord.encode(MetaRecord.fromPartial({ clusterId: "c", generation: 1, format: 1 })).finish();
  const log = { loads: 0, watchesFrom: [] as number[] };
  let bring: (changes: readonly RevisionChanges[]) => void | Promise<void> = () => {};
  const registry = {
    load: async (onChunk: (rows: readonly Row[]) => void | Promise<void>) => {
      log.loads += 1;
      await onChunk([{ key: "meta", value: meta }]);
      return { revision: log.loads * 10, headModRevision: 5 };
    },
    watch: (from: number, onChanges: typeof bring, signal: AbortSignal) => {
      log.watchesFrom.push(from);
      bring = onChanges;
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve({ kind: "aborted" })));
    },
  } as unknown as RegistryPort;
  const telemetry = new TelemetryRecorder();
  const follower = new Follower(registry, clock, telemetry);
  const ending = new AbortController();
  const following = follower.follow(ending.signal, () => {});
  const stop = async (): Promise<void> => {
    ending.abort();
    await following;
  };
  return { follower, telemetry, log, bring: (changes: readonly RevisionChanges[]) => bring(changes), [Symbol.asyncDispose]: stop };
}

test("3.14 however much the watch brings at once, it is folded in short turns, and the watch waits", async (t) => {
  // Looking at it takes a millisecond: so each batch counts as one.
  let now = 0;
  let turns = 0;
  const clock: Clock = {
    now: () => (now += 1),
    wall: () => 0,
    after: (_, callback) => {
      turns += 1;
      setImmediate(callback);
      return () => {};
    },
  };
  await using world = watched(clock);
  await turn();
  const taken = world.bring(Array.from({ length: 1_000 }, (_, i) => weightBatch(i + 1, 100)));
  t.true(world.follower.revision < 10 + 30, "the rest comes later");
  await taken;
  t.is(world.follower.revision, 1_010);
  t.true(turns >= 1_000 / 25, `${turns} turns`);
});

test("3.15 a watch that brings nothing of what is there is opened anew; after what a load takes the registry is loaded", async (t) => {
  const clock = new ManualClock(1_000);
  await using world = watched(clock);
  await turn();
  const expect = async (revision: number, ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      world.follower.expect(revision, 2_000);
      clock.advance(100);
      await turn();
    }
  };
  await expect(10, 10_000);
  await expect(13, 2_000);
  t.deepEqual(world.log, { loads: 1, watchesFrom: [11] });
  await expect(13, 100);
  t.deepEqual(world.log, { loads: 1, watchesFrom: [11, 11] });
  await world.bring([weightBatch(1), weightBatch(2), weightBatch(3)]);
  await expect(13, 10_000);
  t.deepEqual(world.log, { loads: 1, watchesFrom: [11, 11] }, "it is there");
  await expect(14, 4_300);
  t.deepEqual(world.log, { loads: 2, watchesFrom: [11, 11, 14, 21] }, "nothing came of the second one either");
});

test("3.10 a batch that cannot be folded to its end is not left half folded: the registry is loaded", async (t) => {
  await using world = watched(systemClock);
  await turn();
  const batch = weightBatch(1, 2);
  const { apply } = world.follower.tables;
  let applied = 0;
  world.follower.tables.apply = function (change) {
    if (++applied === 2) throw new Error("no such change");
    return apply.call(this, change);
  };
  await world.bring([batch, weightBatch(2)]);
  await turn();
  t.deepEqual(world.log, { loads: 2, watchesFrom: [11, 21] });
  t.is(world.follower.tables.weights.size, 0);
  t.true(world.telemetry.lines.some(({ message }) => message.includes("could not be applied")));
});
