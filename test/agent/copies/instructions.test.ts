import test from "ava";
import type { StoreCall } from "../../../chaos/sim/world/snapshot-store.ts";
import { ExecutorInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { LINEAGE } from "./copy-leader.ts";
import { copiedPair, HOUR, type MemoryHost, MemoryHosts } from "./memory-hosts.ts";

/** Both tasks have ended. The copy has the value "1", and the writer has "2". */
async function stoppedPair(world: MemoryHosts): Promise<{ a: MemoryHost; b: MemoryHost; first: string }> {
  const { a, b, writer, follower } = await copiedPair(world);
  await world.pass(1_000);
  a.files.set("value", "2");
  await a.finish(writer);
  await b.finish(follower);
  return { a, b, first: follower.report!.snapshot! };
}

function failOnce(host: MemoryHost, failing: StoreCall, after: number = 0): void {
  let count = 0;
  host.beforeCall = (call) => (call === failing && count++ === after ? Promise.reject(new Error("I/O error")) : undefined);
}

test("without Btrfs a writer runs on plain volumes and without a lease, and a follower fails (21.2)", async (t) => {
  await using world = new MemoryHosts();
  const [a, b] = [await world.add("a"), await world.add("b")];
  a.snapshots.obstacle = b.snapshots.obstacle = "no Btrfs";
  const problem = { code: "unsupported", message: "no Btrfs" };
  t.like(await a.run({ action: "write", leaseSeconds: 10 }), {
    state: "TASK_RUNNING",
    report: { state: undefined, leaseSeconds: undefined, problem },
  });
  t.like(await b.run({ action: "follow", source: a.set, everySeconds: 60 }), { state: "TASK_FAILED", report: { problem } });
});

test("a handover moves the last write, and leaves only one set on which a task starts (21.4)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await stoppedPair(world);
  const handover = await b.once({ action: "handover", source: a.set });
  t.is(handover.state, "TASK_FINISHED");
  t.is((await b.once({ action: "handover", source: a.set })).report!.snapshot, handover.report!.snapshot);
  for (const host of [a, b]) {
    t.like(await host.run({ action: "write" }), { state: "TASK_FAILED", report: { problem: { code: "outdated" } } });
    t.is((await host.run(undefined)).state, "TASK_FAILED");
  }
  const moved = await b.once({ action: "write", generation: 2, from: "latest" });
  t.like(moved.report, { state: { generation: 2, role: "writer" }, snapshot: handover.report!.snapshot, replaced: undefined });
  t.is(b.files.get("value"), "2");
  t.is((await b.once(undefined)).state, "TASK_FINISHED");
  await a.run({ action: "follow", generation: 2, source: b.set, everySeconds: 60 });
  t.is(b.answers.at(-1)!.parent, handover.report!.snapshot);
});

test("a handover is refused while a task has the writer's volumes (21.4)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await stoppedPair(world);
  await a.run(undefined);
  t.like(await b.run({ action: "handover", source: a.set }), { state: "TASK_FAILED", report: { problem: { code: "outdated" } } });
  t.is(a.record!.role, "writer");
});

for (const call of ["takeSnapshot", "saveState", "deleteLiveFiles", "send"] as const) {
  test(`after a handover that fails in ${call}, the old host continues with its last write (21.4)`, async (t) => {
    await using world = new MemoryHosts();
    const { a, b } = await stoppedPair(world);
    failOnce(a, call);
    t.is((await b.run({ action: "handover", source: a.set })).state, "TASK_FAILED");
    t.is((await a.run({ action: "write", generation: 2, from: "latest" })).state, "TASK_RUNNING");
    t.is(a.files.get("value"), "2");
  });
}

for (const action of ["handover", "write", "seal"] as const) {
  test(`the last snapshot for "${action}" is taken although the file system had turned read-only`, async (t) => {
    await using world = new MemoryHosts();
    const { a, b, first } = await stoppedPair(world);
    a.snapshots.isReadOnly = true;
    if (action === "handover") t.is((await b.once({ action, source: a.set })).state, "TASK_FINISHED");
    else t.is((await a.once(action === "seal" ? { action, generation: 2 } : { action, generation: 2, from: first })).state, "TASK_FINISHED");
    t.is(a.valueIn(a.stored.at(-1)), "2");
  });
}

test("going back keeps the replaced data after the rest of the history has aged out (21.5)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, first } = await stoppedPair(world);
  const last = (await b.once({ action: "handover", source: a.set })).report!.snapshot!;
  const writer = await b.run({ action: "write", generation: 2, from: first });
  t.like(writer.report, { snapshot: first, replaced: [last] });
  t.is(b.files.get("value"), "1");
  b.snapshots.freeBytes = 2 ** 40;
  await world.pass(25 * HOUR);
  t.deepEqual(b.stored, [last]);
  t.is(b.valueIn(last), "2");
});

test("a copy keeps its newest snapshot if a recovery began with an older one on another copy (21.5)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, first } = await stoppedPair(world);
  const c = await world.add("c");
  const follower = await c.run({ action: "follow", source: a.set, everySeconds: 60 });
  const newer = follower.report!.snapshot!;
  await c.finish(follower);

  await b.run({ action: "write", generation: 2, from: first });
  const returned = await c.run({ action: "follow", generation: 2, source: b.set, everySeconds: 3_600, keep: { hourly: 0, daily: 0 } });
  await world.pass(2 * HOUR);
  t.like(returned.report, { replaced: [newer], problem: undefined });
  t.deepEqual(
    c.stored.map((id) => c.valueIn(id)),
    ["2", "1"],
  );
});

for (const [call, after] of [
  ["restore", 0],
  ["saveState", 1],
] as const) {
  test(`a restore that stops at ${call} lets no task start on it, and loses no write (21.2)`, async (t) => {
    await using world = new MemoryHosts();
    const { a, first } = await stoppedPair(world);
    failOnce(a, call, after);
    t.is((await a.run({ action: "write", generation: 2, from: first })).state, "TASK_FAILED");
    t.is((await a.run({ action: "write" })).state, "TASK_FAILED");
    t.is((await a.run({ action: "write", generation: 3, from: "latest" })).state, "TASK_RUNNING");
    t.is(a.files.get("value"), "2");
  });
}

test("a sealed set keeps every snapshot, starts nothing, and can seed another lineage (21.5)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await stoppedPair(world);
  t.is((await a.once({ action: "seal" })).state, "TASK_FAILED");
  const seal = await a.once({ action: "seal", generation: 2 });
  t.like(seal, { state: "TASK_FINISHED", report: { state: { generation: 1, role: "sealed" } } });
  a.snapshots.freeBytes = 1;
  await a.stop();
  await a.start();
  await world.pass(100 * HOUR);
  t.is(a.stored.length, 2);
  for (const action of [undefined, { action: "write" }, { action: "follow", generation: 2, source: b.set, everySeconds: 1 }] as const) {
    t.is((await a.run(action)).state, "TASK_FAILED");
  }
  const c = await world.add("c");
  const write = { action: "write", lineage: "staging", seed: { source: a.set, lineage: LINEAGE, snapshot: seal.report!.snapshot! } } as const;
  failOnce(c, "saveState");
  t.like(await c.run(write), { state: "TASK_FAILED", report: { state: undefined } });
  t.is((await c.run({ ...write, seed: undefined })).state, "TASK_FAILED");
  t.like(await c.run(write), { state: "TASK_RUNNING", report: { state: { lineage: "staging", role: "writer" }, snapshots: [] } });
  t.is(c.files.get("value"), "2");
});

test("plain volumes that have files start with those, and not with a seed (21.2)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await stoppedPair(world);
  await a.once({ action: "write", dissolve: true });
  a.files.set("value", "later");
  const seed = { source: b.set, lineage: LINEAGE, snapshot: b.stored.at(-1) };
  t.like(await a.run({ action: "write", seed }), { state: "TASK_RUNNING", report: { state: { role: "writer" } } });
  t.is(a.files.get("value"), "later");
});

test("dissolving makes the volumes plain, with their files (21.2)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await stoppedPair(world);
  t.like(await a.once({ action: "write", dissolve: true }), { state: "TASK_FINISHED", report: { state: undefined, problem: undefined } });
  t.like(await a.once({ action: "write", dissolve: true }), { state: "TASK_FINISHED", report: { state: undefined } });
  t.is(a.files.get("value"), "2");
  t.is((await b.run({ action: "write", dissolve: true })).state, "TASK_FAILED");
  t.is(b.stored.length, 1);
});

test("a reader gets a read-only snapshot that survives rounds and a restart, and ends with it (21.8)", async (t) => {
  await using world = new MemoryHosts();
  const { a, follower } = await copiedPair(world);
  const reader = await a.run({ action: "read", volumeId: a.set.volumeId, paths: ["backup/data"] });
  const snapshot = reader.report!.snapshot!;
  t.like(a.runs.run(reader.launchId).spec!.container!.volumes, [
    { within: `/snapshots/a-data/${snapshot}/a-data`, target: "backup/data", isReadOnly: true },
  ]);
  a.files.set("value", "2");
  await a.stop();
  await a.start();
  await world.pass(HOUR / 10);
  t.is(a.valueIn(snapshot), "1");
  t.false(follower.report!.source!.snapshots.includes(snapshot));
  t.is((await a.finish(reader)).report!.snapshot, snapshot);
  t.false(a.stored.includes(snapshot));
});

test("a reader is killed when the application needs the space of its snapshot (21.8)", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  const reader = await a.run({ action: "read", volumeId: a.set.volumeId, paths: ["data"] });
  a.snapshots.freeBytes = 1;
  await world.pass(5_000);
  t.like(reader, { state: "TASK_KILLED", report: { problem: { code: "full" } } });
  t.deepEqual(a.stored, []);
});

test("a reader of another owner or framework principal learns nothing (21.8)", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  for (const other of [{ owner: "mallory" }, { owner: "" }, { principal: "another" }]) {
    const reader = await a.run({ action: "read", volumeId: a.set.volumeId, paths: ["data"] }, other);
    t.like(reader, { state: "TASK_FAILED", report: { state: undefined, problem: { code: "outdated" } } });
    t.deepEqual(reader.report!.snapshots, []);
  }
});

test("an invalid instruction, one without volumes, and one for an executor are refused without a report (21.9)", async (t) => {
  await using world = new MemoryHosts();
  const a = await world.add("a");
  const executor = ExecutorInfo.fromPartial({ executorId: { value: "e" }, command: { value: "true" } });
  const tasks = [
    await a.run({ action: "write", from: "../x" }),
    await a.run({ action: "seal" }, { task: { resources: [] } }),
    await a.run({ action: "write" }, { task: { executor } }),
  ];
  for (const task of tasks) t.like(task, { state: "TASK_ERROR", report: undefined });
  t.is(a.record, undefined);
});

test("21.15 a writer remembers its last reader, and refuses every task and round if it is behind the instruction", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world);
  const read = { action: "read", volumeId: a.set.volumeId, paths: ["data"] };
  const { lastRead, snapshot } = (await a.finish(await a.run(read))).report;
  t.is(lastRead, snapshot);
  await a.finish(writer);
  await b.finish(follower);
  const [reached, before] = [`${lastRead}0`, b.stored];
  const refused = [
    await a.run({ ...read, reached }),
    await a.run({ action: "write", reached }),
    await b.run({ action: "follow", source: a.set, everySeconds: 60, reached }),
  ];
  for (const { report } of refused) t.like(report.problem, { code: "outdated", isRolledBack: true });
  t.deepEqual(b.stored, before);
  t.is((await a.run({ action: "write", reached: lastRead })).state, "TASK_RUNNING");
});
