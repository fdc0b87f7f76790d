import test from "ava";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { copiedPair, MemoryHosts } from "./memory-hosts.ts";

const SECONDS = 30;
const LEASE = SECONDS * 1000;

test("a leased writer starts only after a round trip (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const a = await world.add("a");
  a.receiver = "nobody";
  const writer = await a.run({ action: "write", leaseSeconds: SECONDS });
  await world.pass(3 * LEASE);
  t.false(a.runs.runs.has(writer.launchId));
  a.resume();
  await world.pass(0);
  t.deepEqual(writer.states, ["TASK_STARTING", "TASK_STARTING", "TASK_RUNNING"], "the answer to the old update is too late to count");
  t.is(writer.report!.leaseSeconds, SECONDS);
});

test("the copy alone keeps the lease, also during a transfer and with full disks, and costs no updates (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  const before = writer.statuses.length;
  a.beforeCall = (call) => (call === "send" ? new Promise(() => {}) : undefined);
  await world.pass(10 * LEASE);
  t.is(writer.statuses.length, before);
  a.receiver = b.receiver = "nobody";
  a.beforeCall = b.beforeCall = () => Promise.reject(new MesarchError("exhausted", "no room"));
  await world.pass(10 * LEASE);
  t.true(a.isRunning(writer));
});

test("the framework alone keeps the lease, until the copy is back (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  a.network = "silent";
  await world.pass(10 * LEASE);
  t.true(a.isRunning(writer));
  t.true(writer.statuses.length < 40);
  a.network = "up";
  await world.pass(LEASE);
  const before = writer.statuses.length;
  await world.pass(10 * LEASE);
  t.is(writer.statuses.length, before);
});

test("a writer whose volumes have failed keeps its lease only through its copy, although its journal works (21.6, 8.17)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world, { leaseSeconds: SECONDS });
  a.checkDisk = (directory) => (directory === "/work" ? undefined : new Promise(() => {}));
  await world.pass(3 * LEASE);
  t.true(a.isRunning(writer));
  await b.finish(follower);
  await world.pass(LEASE);
  t.false(a.isRunning(writer));
});

for (const receiver of ["nobody", "master"] as const) {
  test(`the writer is dead one lease after its follower has ended, if ${receiver} acknowledges (21.6)`, async (t) => {
    await using world = new MemoryHosts();
    const { a, b, writer, follower } = await copiedPair(world, { leaseSeconds: SECONDS });
    await world.pass(LEASE);
    a.receiver = receiver;
    await b.finish(follower);
    await world.pass(0.7 * LEASE);
    t.true(a.isRunning(writer));
    await world.pass(0.3 * LEASE);
    t.false(a.isRunning(writer));
  });
}

test("a lease that expires while the agent is down is reported afterwards (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  await a.stop();
  await world.pass(LEASE);
  await a.start();
  t.like(writer, { state: "TASK_FAILED", report: { state: { role: "writer" }, problem: { code: "expired" } } });
});

test("a writer that has exited by itself is not reported as expired (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  await a.stop();
  await a.finish(writer);
  await world.pass(2 * LEASE);
  await a.start();
  t.like(writer, { state: "TASK_FINISHED", report: { problem: undefined } });
});

test("a restarted agent keeps renewing without any master (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  a.receiver = "nobody";
  await a.stop();
  await world.pass(LEASE / 2);
  await a.start();
  await world.pass(5 * LEASE);
  t.true(a.isRunning(writer));
});

test("once a newer copy has fetched a snapshot, the older one never renews, even after a restart (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer, follower } = await copiedPair(world, { leaseSeconds: SECONDS });
  const c = await world.add("c");
  const newer = await c.run({ action: "follow", source: a.set, everySeconds: 60, leaseSerial: 2 });
  t.truthy(newer.report!.snapshot);
  a.receiver = "nobody";
  await c.finish(newer);
  await a.stop();
  await a.start();
  await world.pass(LEASE);
  t.false(a.isRunning(writer));
  await world.pass(LEASE);
  t.is(follower.report!.problem!.code, "outdated");
});

test("a paused follower renews the lease, and fetches nothing (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world, { leaseSeconds: SECONDS });
  await b.finish(follower);
  const paused = await b.run({ action: "follow", source: a.set, everySeconds: 1, leaseSerial: 2, isPaused: true });
  a.receiver = "nobody";
  await world.pass(5 * LEASE);
  t.true(a.isRunning(writer));
  t.deepEqual([paused.report!.snapshot, paused.report!.snapshots], [undefined, follower.report!.snapshots]);
});

test("the lease of a task that is being killed is not renewed (21.6)", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world, { leaseSeconds: SECONDS });
  a.runs.obeysTerm = () => false;
  a.kill(writer, 100 * LEASE);
  await world.pass(LEASE);
  t.false(a.isRunning(writer));
  t.is(writer.state, "TASK_KILLED");
});
