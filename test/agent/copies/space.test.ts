/** How an agent uses the room of its sets (21.11). */
import test from "ava";
import { LINEAGE } from "./copy-leader.ts";
import { copiedPair, HOUR, MemoryHosts } from "./memory-hosts.ts";

const MINUTE = 60_000;

test("a writer may grow if its instruction allows that, also after a restart of its agent (21.11)", async (t) => {
  await using world = new MemoryHosts();
  const a = await world.add("a");
  let calls = 0;
  a.growth.allowGrowth = async () => void (calls += 1);
  await a.once({ action: "write", grows: false });
  await a.once({ action: "write" });
  t.is(calls, 0);
  await a.run({ action: "write", grows: true });
  t.is(calls, 1);
  await a.stop();
  await a.start();
  t.is(calls, 2);
});

test("a writer that release 0.4.0 launched may grow if it has a volume of the default size (21.11)", async (t) => {
  await using world = new MemoryHosts();
  const a = await world.add("a", undefined, "volume-db", 1_024);
  const allowed: string[] = [];
  a.growth.allowGrowth = async ({ id }) => void allowed.push(id);
  await a.run({ action: "write" });
  t.deepEqual(allowed, ["a-volume-db"]);
});

test("a copy learns before each transfer whether its source grows (21.11)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b } = await copiedPair(world);
  const matched: (number | undefined)[] = [];
  b.growth.matchSource = async (_, bytes) => void matched.push(bytes);
  await world.pass(MINUTE);
  a.growth.growingBytes = () => 5_000;
  await world.pass(MINUTE);
  t.deepEqual(matched, [undefined, 5_000]);
});

test("beyond their budget, sets give up their history, but rounds still send differences (21.11)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world, { everySeconds: 3_600 });
  await world.pass(HOUR);
  const [oldest] = b.stored;
  a.budgetBytes = b.budgetBytes = 1;
  const previous = follower.report!.snapshot;
  await world.pass(HOUR);
  t.not(oldest, previous);
  t.deepEqual(b.stored, [previous, follower.report!.snapshot]);
  t.deepEqual([a.answers.at(-1)!.parent, writer.report!.problem, follower.report!.problem], [previous, undefined, undefined]);
});

test("a writer without snapshots is killed once its read-only image can be mounted again (21.11)", async (t) => {
  await using world = new MemoryHosts();
  const a = await world.add("a");
  const writer = await a.run({ action: "write" });
  await world.pass(2 * MINUTE);
  t.true(a.isRunning(writer));
  a.growth.needsRemount = async () => true;
  await world.pass(MINUTE);
  t.false(a.isRunning(writer));
  t.regex(writer.report!.problem!.message, /became read-only/);
});

test("a writer that drops its last round for space while it sends an older snapshot is not taken for restored (21.15)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  const [c, snapshot, sending] = [await world.add("c"), follower.report!.snapshot!, Promise.withResolvers<void>()];
  a.beforeCall = (call) => (call === "send" ? sending.promise : undefined);
  await c.run({ action: "write", lineage: "staging", seed: { source: a.set, lineage: LINEAGE, snapshot } });
  a.beforeCall = () => {};
  await world.pass(2 * MINUTE);
  const { freeBytes } = a.snapshots;
  Object.defineProperty(a.snapshots, "freeBytes", { get: () => (a.stored.length > 1 ? 0 : freeBytes) });
  await world.pass(MINUTE - 1);
  t.deepEqual(a.stored, [snapshot]);
  Object.defineProperty(a.snapshots, "freeBytes", { value: freeBytes });
  sending.resolve();
  a.files.set("value", "2");
  await world.pass(MINUTE);
  t.deepEqual([follower.report!.problem, b.valueIn(follower.report!.snapshot)], [undefined, "2"]);
});

test("a writer beyond its budget is not taken for restored if a crash has lost the record of its last round (21.15)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  const { record } = a;
  await world.pass(MINUTE);
  await a.stop();
  a.snapshots.sets[0]!.state = record!;
  a.budgetBytes = 1;
  await a.start();
  a.files.set("value", "2");
  await world.pass(MINUTE);
  t.deepEqual([follower.report!.problem, b.valueIn(follower.report!.snapshot)], [undefined, "2"]);
});
