import test from "ava";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { copiedPair, HOUR, MemoryHosts } from "./memory-hosts.ts";

const MINUTE = 60_000;

test("the first round is immediate, and later ones send the difference to the newest common snapshot (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world);
  const first = follower.report!.snapshot;
  t.is(b.valueIn(first), "1");
  a.files.set("value", "2");
  await world.pass(MINUTE);
  const second = follower.report!.snapshot!;
  t.is(b.valueIn(second), "2");
  t.deepEqual(a.stored, [first, second]);
  await world.pass(MINUTE);
  t.deepEqual(a.stored, [second, follower.report!.snapshot]);
  t.deepEqual(
    a.answers.map(({ parent }) => parent),
    [undefined, first, second],
  );
  t.like(follower.report, { state: { role: "copy" }, source: { ...a.set, state: { role: "writer", generation: 1 } } });
  t.deepEqual(writer.states, ["TASK_RUNNING"]);
});

test("a copy keeps one snapshot of each recent hour and day, and its newest (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const start = world.clock.wall();
  const { follower } = await copiedPair(world, { everySeconds: 1_800 });
  await world.pass(3.5 * HOUR);
  t.deepEqual(
    follower.report!.snapshots,
    [0, 2, 3, 3.5].map((hours) => `1-${start + hours * HOUR}`),
  );
});

test("rounds continue without masters, which then get one old report and the latest (21.9)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  const before = follower.statuses.length;
  b.receiver = "nobody";
  await world.pass(29.5 * MINUTE);
  a.files.set("value", "2");
  await world.pass(MINUTE);
  t.is(b.agent!.state.tasks.get(follower.launchId)!.updates.length, 1);
  b.resume();
  await world.pass(0);
  t.is(follower.statuses.length, before + 2);
  t.is(b.valueIn(follower.report!.snapshot), "2");
});

test("a follower resumes after a restart of its agent, and remembers its source (21.9)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  const { snapshot, source } = follower.report!;
  a.network = "refusing";
  await b.stop();
  await b.start();
  t.like(follower, { state: "TASK_RUNNING", report: { snapshot, source, problem: { code: "unreachable" } } });
  a.files.set("value", "2");
  a.network = "up";
  await world.pass(1_000);
  t.is(follower.report!.problem, undefined);
  t.is(b.valueIn(follower.report!.snapshot), "2");
});

test("the last status of a follower waits for its round, and lists what that has stored (21.9)", async (t) => {
  await using world = new MemoryHosts();
  const { b, follower } = await copiedPair(world);
  const stuck = Promise.withResolvers<void>();
  b.beforeCall = (call) => (call === "receive" ? stuck.promise : undefined);
  await world.pass(MINUTE);
  b.kill(follower);
  await world.pass(1_000);
  t.false(b.isRunning(follower));
  t.is(follower.state, "TASK_RUNNING");
  stuck.resolve();
  await world.pass(5 * MINUTE);
  t.like(follower, { state: "TASK_KILLED", report: { snapshots: b.stored } });
  t.is(b.stored.length, 1);
});

test("a source that is silent before or during a transfer is given up, and the next round succeeds (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  a.network = "silent";
  await world.pass(2 * MINUTE);
  t.regex(follower.report!.problem!.message, /a:1: the transfer made no progress for 60 s/);
  a.network = "up";
  a.beforeCall = (call) => (call === "send" ? new Promise(() => {}) : undefined);
  await world.pass(11 * MINUTE);
  t.regex(follower.report!.problem!.message, /its disk has delivered no data for 10 minutes/);
  t.is(b.stored.length, 1);
  a.beforeCall = () => {};
  await world.pass(11 * MINUTE);
  t.like(follower.report, { problem: undefined, snapshot: a.stored.at(-1) });
});

test("a slow transfer reports its progress, which ends with it (21.9)", async (t) => {
  await using world = new MemoryHosts();
  const { a, follower } = await copiedPair(world);
  a.beforeCall = (call) => (call === "send" ? new Promise((resolve) => world.clock.after(10_000, resolve)) : undefined);
  await world.pass(MINUTE + 15_000);
  t.true(follower.report!.progress!.bytes > 0);
  await world.pass(20_000);
  t.like(follower.report, { progress: undefined, snapshot: a.stored.at(-1) });
});

test("after a difference that cannot be applied, the copy asks for everything (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  b.beforeCall = (call) => (call === "receive" && a.answers.at(-1)!.parent !== undefined ? Promise.reject(new Error("no parent")) : undefined);
  await world.pass(MINUTE);
  t.is(follower.report!.problem!.code, "failed");
  await world.pass(1_000);
  t.like(follower.report, { problem: undefined, snapshot: a.stored.at(-1) });
});

test("a writer that is nearly full drops its snapshots although no copy calls, and later sends everything (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world);
  const kept = b.stored;
  a.network = "refusing";
  a.snapshots.freeBytes = 1;
  await world.pass(5_000);
  t.deepEqual(a.stored, []);
  t.like(writer, { state: "TASK_RUNNING", report: { problem: { code: "full" } } });
  a.network = "up";
  await world.pass(MINUTE);
  t.like(follower.report, { snapshots: kept, problem: { code: "full" } });
  a.snapshots.freeBytes = 2 ** 29;
  await world.pass(MINUTE);
  t.deepEqual([writer.report!.problem, follower.report!.problem], [undefined, undefined]);
  t.is(a.answers.findLast(({ snapshot }) => snapshot === a.stored[0])!.parent, undefined);
});

test("a writer that is nearly full ends the transfer that holds its snapshot (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  a.beforeCall = (call) => (call === "send" ? new Promise(() => {}) : undefined);
  await world.pass(MINUTE);
  t.is(a.stored.length, 2);
  a.snapshots.freeBytes = 1;
  await world.pass(5_000);
  t.deepEqual(a.stored, []);
});

test("a copy without room drops its history, but never its newest snapshot (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { b, follower } = await copiedPair(world, { everySeconds: 1_800 });
  await world.pass(2.5 * HOUR);
  t.is(b.stored.length, 4);
  const newest = follower.report!.snapshot;
  b.beforeCall = (call) => (call === "receive" ? Promise.reject(new MesarchError("exhausted", "no room")) : undefined);
  await world.pass(30 * MINUTE);
  t.like(follower.report, { snapshots: [newest], problem: { code: "full" } });
  t.deepEqual(b.stored, [newest]);
});

for (const shortage of ["before", "during"]) {
  test(`a copy that runs short ${shortage} a round keeps its history while the kernel frees deleted snapshots (21.3)`, async (t) => {
    await using world = new MemoryHosts();
    const { b, follower } = await copiedPair(world);
    for (let hour = 0; hour < 2; hour++) {
      world.clock.setWall(world.clock.wall() + HOUR);
      await world.pass(2 * MINUTE);
    }
    const before = b.stored;
    t.is(before.length, 4);
    if (shortage === "before") b.snapshots.freeBytes = 1;
    b.beforeCall = (call) => {
      if (call === "deleteSnapshot") b.isFreeing = true;
      if (call !== "receive") return;
      b.snapshots.freeBytes = 1;
      throw new MesarchError("exhausted", "no room");
    };
    await world.pass(2 * MINUTE);
    t.deepEqual(b.stored, before.slice(shortage === "before" ? 1 : 2));
    t.like(follower.report, { problem: { code: "full" } });
    [b.isFreeing, b.snapshots.freeBytes, b.beforeCall] = [false, 2 ** 29, () => {}];
    await world.pass(MINUTE);
    t.is(follower.report!.problem, undefined);
    t.not(b.stored.at(-1), before.at(-1));
  });
}

test("a writer whose clock is set back still sends snapshots that count as newer (21.3)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  world.clock.setWall(world.clock.wall() - 5 * HOUR);
  a.files.set("value", "2");
  await world.pass(MINUTE);
  t.is(b.valueIn(follower.report!.snapshots.at(-1)), "2");
});

test("a copy keeps getting hourly snapshots after the writer's clock is set back (11.3)", async (t) => {
  await using world = new MemoryHosts();
  const [a, b] = [await world.add("a"), await world.add("b")];
  await a.run({ action: "write" });
  const follower = await b.run({ action: "follow", source: a.set, everySeconds: 3_600, keep: { hourly: 24, daily: 0 } });
  world.clock.setWall(world.clock.wall() - 100 * HOUR);
  await world.pass(3 * HOUR + MINUTE);
  t.is(follower.report!.snapshots.length, 4);
});

test("a recovered writer keeps its inherited snapshots when its clock jumps ahead, until their time has passed (11.3)", async (t) => {
  await using world = new MemoryHosts();
  const [a, b] = [await world.add("a"), await world.add("b")];
  const keep = { hourly: 4, daily: 0 };
  await a.run({ action: "write" });
  const follower = await b.run({ action: "follow", source: a.set, everySeconds: 3_600, keep });
  await world.pass(2 * HOUR + MINUTE);
  b.kill(follower);
  await world.pass(MINUTE);
  const writer = await b.run({ action: "write", generation: 2, from: "latest", keep });
  t.like(writer.report, { problem: undefined, state: { role: "writer" } });
  world.clock.setWall(world.clock.wall() + 100 * HOUR);
  await world.pass(5 * MINUTE);
  t.is(b.stored.length, 3);
  await world.pass(4 * HOUR);
  t.is(b.stored.length, 1);
});

test("a follower learns nothing about the set of another owner (21.1)", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  const c = await world.add("c", "mallory");
  const follower = await c.run({ action: "follow", source: a.set, everySeconds: 60 }, { owner: "mallory" });
  t.like(follower.report, { source: undefined, problem: { code: "outdated" } });
  t.deepEqual(c.stored, []);
  t.like(a.answers.at(-1), { set: undefined, snapshot: undefined });
});

test("a follower of an older generation gets no snapshot, but reports the newer writer (21.7)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world);
  await a.finish(writer);
  await a.run({ action: "write", generation: 5 });
  await world.pass(MINUTE);
  t.like(follower.report, { state: { generation: 1 }, source: { state: { generation: 5, role: "writer" } }, problem: { code: "outdated" } });
  t.is(b.stored.length, 1);
});
