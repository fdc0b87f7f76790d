import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, readlink, rm, symlink, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { type DiskLimiter, HostDiskLimits } from "../../../src/agent/containers/disk/host-disk-limits.ts";
import { checkFreeSpace, NoSpaceError } from "../../../src/agent/util/free-space.ts";
import { SandboxCollector } from "../../../src/agent/sandboxes/sandbox-collector.ts";
import { SandboxOwners } from "../../../src/agent/sandboxes/sandbox-owners.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";

const HOUR = 3600_000;
const launchId = (n: number): string => n.toString(16).padStart(32, "0");

async function world(freeNow: () => Promise<number>, { maxKept }: { maxKept?: number } = {}) {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-sandboxes-"));
  const clock = new ManualClock(0, 1_000_000_000);
  const held = new Set<string>();
  const newCollector = () =>
    new SandboxCollector({
      directory, clock, freeNow, isHeld: (id) => held.has(id), keepMs: HOUR, freeShare: 0.1, checkMs: HOUR * 1000,
      onProblem: () => {}, ...(maxKept !== undefined && { maxKept }),
    });
  let collector = newCollector();
  const collect = (): Promise<void> => collector.collect();
  /** Another process begins. */
  const restart = async (): Promise<void> => {
    await collector[Symbol.asyncDispose]();
    collector = newCollector();
  };
  const forgotten = async (n: number): Promise<void> => {
    await mkdir(join(directory, launchId(n)));
    await writeFile(join(directory, launchId(n), "stdout"), "x");
    await collector.forgotten(launchId(n));
  };
  const left = async (): Promise<number[]> => (await readdir(directory)).map((name) => parseInt(name, 16)).sort((a, b) => a - b);
  const close = async (): Promise<void> => {
    await collector[Symbol.asyncDispose]();
    await rm(directory, { recursive: true, force: true });
  };
  return { directory, clock, held, collector, collect, restart, forgotten, left, [Symbol.asyncDispose]: close };
}

test("sandboxes are counted while they wait for removal, and when they are removed", async (t) => {
  await using w = await world(async () => 1);
  await w.forgotten(1);
  w.clock.advance(HOUR);
  await w.forgotten(2);
  t.deepEqual(w.collector.removalCounts, { succeeded: 0, failed: 0, pending: 2 });
  await w.collect();
  t.deepEqual(w.collector.removalCounts, { succeeded: 1, failed: 0, pending: 1 });
});

test("whose a sandbox is stays known after its task, also to the next agent, and no longer than the sandbox", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-owners-"));
  t.teardown(() => rm(root, { recursive: true }));
  const owners = await SandboxOwners.open(join(root, "owners"));
  const options = { directory: join(root, "sandboxes"), isHeld: () => false, keepMs: HOUR, freeShare: 0, checkMs: HOUR, onProblem: () => {} };
  const clock = new ManualClock();
  await using collector = new SandboxCollector({ ...options, clock, owners });
  const owner = { owner: "ads", roles: ["ads"], user: "web" };
  await mkdir(collector.path(launchId(1)), { recursive: true });
  for (const n of [1, 2]) await collector.forgotten(launchId(n), owner);
  const next = await SandboxOwners.open(join(root, "owners"));
  t.deepEqual([await next.find(launchId(1)), await next.find(launchId(2)), await next.find("..")], [owner, undefined, undefined]);
  clock.advance(HOUR);
  await collector.collect();
  t.is(await next.find(launchId(1)), undefined);
});

test("a sandbox goes when its time is over, counted from when its task was forgotten", async (t) => {
  await using w = await world(async () => 1);
  await w.forgotten(1);
  w.clock.advance(HOUR / 2);
  await w.forgotten(2);
  w.clock.advance(HOUR / 2);
  await w.collector.collect();
  t.deepEqual(await w.left(), [2]);
});

test("that of a task in a group is seen in that of its executor, and goes by itself", async (t) => {
  await using w = await world(async () => 1);
  await w.forgotten(1);
  // Started again, by the next agent.
  for (const _start of [1, 2]) await w.collector.showTask(launchId(1), launchId(9), "web");
  t.is(await readFile(join(w.directory, launchId(9), "tasks", "web", "stdout"), "utf8"), "x");
  await w.collector.showTask(launchId(2), launchId(9), "web");
  t.is(await readlink(join(w.directory, launchId(9), "tasks", "web")), `../../${launchId(2)}`, "a task id may be used again");
  w.held.add(launchId(9));
  w.clock.advance(HOUR);
  await w.collector.collect();
  t.deepEqual(await w.left(), [9]);
});

test("11.2 a wall clock that jumps neither ends a stay nor makes it longer", async (t) => {
  for (const jump of [10_000 * HOUR, -10_000 * HOUR]) {
    await using w = await world(async () => 1);
    await w.forgotten(1);
    w.clock.setWall(w.clock.wall() + jump);
    await w.forgotten(2);
    w.clock.advance(HOUR - 1);
    await w.collect();
    t.deepEqual(await w.left(), [1, 2]);
    w.clock.advance(1);
    await w.collect();
    t.deepEqual(await w.left(), []);
  }
});

test("11.2 what an earlier process left waits from the start of this one, whatever its directory's time", async (t) => {
  await using w = await world(async () => 1);
  for (const n of [1, 2, 3]) await w.forgotten(n);
  await utimes(join(w.directory, launchId(1)), 1, 1);
  await utimes(join(w.directory, launchId(2)), 1e11, 1e11);
  w.clock.advance(HOUR - 1);
  await w.restart();
  await w.collect();
  w.clock.advance(HOUR - 1);
  await w.collect();
  t.deepEqual(await w.left(), [1, 2, 3]);
  w.clock.advance(1);
  await w.collect();
  t.deepEqual(await w.left(), []);
});

test("8.10 where there are too many, what earlier processes left goes before what this one did, the older first", async (t) => {
  await using w = await world(async () => 1, { maxKept: 2 });
  await w.forgotten(1);
  w.clock.advance(1_000);
  await w.forgotten(2);
  await w.restart();
  w.clock.setWall(0);
  w.clock.advance(1);
  await w.forgotten(3);
  await w.collect();
  t.deepEqual(await w.left(), [2, 3]);
  await w.forgotten(4);
  await w.collect();
  t.deepEqual(await w.left(), [3, 4]);
});

test("8.10 a sandbox seen before its task is said to be forgotten stays its whole time", async (t) => {
  await using w = await world(async () => 1);
  w.held.add(launchId(1));
  await mkdir(join(w.directory, launchId(1)));
  await utimes(join(w.directory, launchId(1)), 1, 1);
  await w.collect();
  w.clock.advance(2 * HOUR);
  await w.collect();
  w.held.clear();
  await w.collect();
  t.deepEqual(await w.left(), [1]);
});

test("a sandbox goes with all that is in it, and nothing that it only leads to", async (t) => {
  await using w = await world(async () => 1);
  await using elsewhere = await world(async () => 1);
  const kept = join(elsewhere.directory, "kept");
  await writeFile(kept, "x");
  const deep = join(w.directory, launchId(1), "-a", "b");
  await mkdir(deep, { recursive: true });
  await symlink(elsewhere.directory, join(deep, "link"));
  await symlink(elsewhere.directory, join(w.directory, launchId(2)));
  w.clock.advance(Date.now() + 2 * HOUR);
  await w.collector.collect();
  t.deepEqual(await w.left(), []);
  t.is(await readFile(kept, "utf8"), "x");
});

test("a task that needs room at once gets that of the oldest sandboxes that nobody holds, until it is enough", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-sandboxes-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const gone: number[] = [];
  const problems: string[] = [];
  let needed = 2;
  const limits = {
    limit: async (): Promise<void> => {
      if (gone.length < needed) throw new NoSpaceError("full", 100 * (needed - gone.length));
    },
    usedBytes: async (): Promise<number> => 100,
    remove: async (runId: string): Promise<void> => {
      if (runId === launchId(2)) throw new Error("busy");
      gone.push(parseInt(runId, 16));
      await rm(join(directory, runId), { recursive: true });
    },
    ended: async (): Promise<void> => {},
    empty: async (): Promise<void> => {},
  };
  const clock = new ManualClock();
  const isHeld = (runId: string): boolean => runId === launchId(1);
  const options = { directory, clock, isHeld, limits, keepMs: HOUR, freeShare: 0, checkMs: HOUR, onProblem: (id: string) => problems.push(id) };
  await using collector = new SandboxCollector(options);
  for (const n of [1, 2, 3, 4, 5]) {
    await mkdir(join(directory, launchId(n)));
    await collector.forgotten(launchId(n));
    clock.advance(1);
  }
  await collector.limit(launchId(9), 1);
  t.deepEqual([gone, problems], [[3, 4], [launchId(2)]]);
  needed = 9;
  await t.throwsAsync(collector.limit(launchId(9), 1), { code: "exhausted" });
  t.deepEqual(gone, [3, 4], "a request that cannot fit removes nothing");
});

test.skipIf(SmallDisk.missing)("sandboxes are removed only for a disk request that then fits", async (t) => {
  const MEBIBYTE = 1024 ** 2;
  await using disk = await SmallDisk.mount(8);
  const { directory } = disk;
  const sandbox = (runId: string): string => join(directory, runId);
  const limiter = { has: (_: string): boolean => false, limit: (_: string, bytes: number) => checkFreeSpace(directory, bytes) } as DiskLimiter;
  const limits = new HostDiskLimits({ sandbox, limiters: [], chosen: limiter, spareBytes: 0 });
  const clock = new ManualClock();
  const onProblem = (runId: string): void => t.fail(runId);
  await using collector = new SandboxCollector({ directory, clock, isHeld: () => false, limits, keepMs: HOUR, freeShare: 0, checkMs: HOUR, onProblem });
  for (const n of [1, 2, 3]) {
    await mkdir(sandbox(launchId(n)));
    await writeFile(join(sandbox(launchId(n)), "data"), Buffer.alloc(MEBIBYTE, 1));
    await collector.forgotten(launchId(n));
    clock.advance(1);
  }
  await writeFile(join(directory, "other"), Buffer.alloc(4 * MEBIBYTE, 1));
  const left = async (): Promise<string[]> => (await readdir(directory)).sort();
  for (const mebibytes of [1_000, 5]) await t.throwsAsync(collector.limit(launchId(9), mebibytes * MEBIBYTE), { code: "exhausted" });
  t.deepEqual(await left(), [launchId(1), launchId(2), launchId(3), "other"]);
  await collector.limit(launchId(9), 2.5 * MEBIBYTE);
  t.deepEqual(await left(), [launchId(3), "other"]);
});

test.skipIf(SmallDisk.missing)("13.10 a sandbox with a mount is kept whole and reported once, and goes when that is unmounted", async (t) => {
  const namespace = process.getuid?.() === 0 ? "-m" : "-Urm";
  const main = join(import.meta.dirname, "mounts-main.ts");
  const { stdout } = await promisify(execFile)("unshare", [namespace, process.execPath, main]);
  t.deepEqual(JSON.parse(stdout), {
    kept: true,
    unmounted: false,
    problems: [1, 2, 3].map((n) => {
      const sandbox = `/sandboxes/${launchId(n)}`;
      return `${n}: ${sandbox} was not removed, because ${sandbox}${["/a/b", "/a", ""][n - 1]} is mounted`;
    }),
    left: [],
    precious: true,
  });
});

test("8.10: that of a task still held stays, whatever else", async (t) => {
  await using w = await world(async () => 0);
  await w.forgotten(1);
  w.held.add(launchId(1));
  w.clock.advance(2 * HOUR);
  await w.collector.collect();
  t.deepEqual(await w.left(), [1]);
});

test("on a disk that fills up they go sooner, oldest first, until there is room", async (t) => {
  let count = 3;
  await using w = await world(async () => (count > 1 ? 0.05 : 0.5));
  for (const n of [1, 2, 3]) {
    await w.forgotten(n);
    w.clock.advance(1000);
  }
  const watch = w.left;
  count = (await watch()).length;
  const collected = w.collector.collect();
  const following = (async () => {
    while (count > 1) {
      count = (await watch()).length;
      await new Promise(setImmediate);
    }
  })();
  await Promise.all([collected, following]);
  const left = await w.left();
  t.true(left.length <= 1);
  t.false(left.includes(1));
});

test("8.10: so many are kept, the youngest, and those of tasks still held", async (t) => {
  await using w = await world(async () => 1, { maxKept: 2 });
  for (const n of [1, 2, 3, 4, 5]) {
    await w.forgotten(n);
    w.clock.advance(1000);
  }
  w.held.add(launchId(1));
  await w.collector.collect();
  t.deepEqual(await w.left(), [1, 4, 5]);
});

test("thousands are looked at few at a time, and a stop does not wait for the rest", async (t) => {
  await using w = await world(async () => 1);
  const names = Array.from({ length: 3000 }, (_, n) => launchId(n + 1));
  for (const name of names) await mkdir(join(w.directory, name));
  await Promise.all(names.map((name) => utimes(join(w.directory, name), 1, 1)));
  let most = 0;
  const collected = w.collector.collect();
  const watching = setInterval(() => {
    most = Math.max(most, process.getActiveResourcesInfo().filter((name) => name === "FSReqPromise").length);
  }, 0);
  while (most === 0) await new Promise(setImmediate);
  await w.collector[Symbol.asyncDispose]();
  await collected;
  clearInterval(watching);
  t.true(most <= 32, `${most} at a time`);
  t.true((await w.left()).length > 0);
});

test("expired sandboxes are removed eight at a time", async (t) => {
  await using w = await world(async () => 1);
  for (let n = 1; n <= 20; n += 1) await w.forgotten(n);
  let [active, peak] = [0, 0];
  const remove = async (runId) => {
    peak = Math.max(peak, (active += 1));
    await rm(join(w.directory, runId), { recursive: true });
    active -= 1;
  };
  const options = { directory: w.directory, clock: w.clock, isHeld: () => false, keepMs: 0, freeShare: 0, checkMs: HOUR, onProblem: () => {} };
  await using collector = new SandboxCollector({ ...options, limits: { remove } });
  await collector.collect();
  t.deepEqual({ peak, left: await w.left() }, { peak: 8, left: [] });
});
