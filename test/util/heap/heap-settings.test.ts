import test from "ava";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { heapFlags } from "../../../src/util/heap/heap-settings.ts";

const MIB = 2 ** 20;
const V8 = "14.6.202.34-node.59";
const EMPTY = { survivedBytes: 0, tasks: 0, semiSpaceBytes: MIB, activity: "busy" };
const [GROWTH, SEMI_SPACE, EXTERNAL] = ["--heap-growing-percent", "--semi-space-growth-factor", "--external-memory-accounted-in-global-limit"];

function flags(heap, nodeOptions = []) {
  return Object.fromEntries(heapFlags("master", V8, nodeOptions)({ ...EMPTY, ...heap }).map((flag) => flag.split("=")));
}

test("a small heap may grow as much as V8 allows, and a large one by half", (t) => {
  t.deepEqual(
    [0, 25_000, 100_000, 500_000].map((tasks) => flags({ tasks })[GROWTH]),
    ["300", "150", "50", "50"],
  );
});

test("a heap that is large for its number of tasks grows by half", (t) => {
  t.is(flags({ tasks: 10, survivedBytes: 400 * MIB })[GROWTH], "50");
});

test("a load collects rarely and pretenures nothing, and the usual limit applies from its end", (t) => {
  const [large, early] = [{ survivedBytes: 400 * MIB }, "--incremental-marking-soft-trigger"];
  t.like(flags({ ...large, load: "running" }), { [GROWTH]: "300", [early]: "0" });
  t.true("--no-allocation-site-pretenuring" in flags({ load: "running" }));
  t.deepEqual(flags({ ...large, load: "ended" }), { ...flags(large), [early]: "16" });
  t.deepEqual(flags({ load: "ended" }), flags({}));
});

test("a semi-space does not grow beyond 16 MiB, unless the heap is large", (t) => {
  t.is(flags({ semiSpaceBytes: 8 * MIB })[SEMI_SPACE], "2");
  t.is(flags({ semiSpaceBytes: 9 * MIB, tasks: 100_000 })[SEMI_SPACE], "1");
  t.is(flags({ semiSpaceBytes: 16 * MIB, tasks: 500_000 })[SEMI_SPACE], "2");
});

test("the semi-space of another daemon grows only with its heap", (t) => {
  const flagsOf = (survivedBytes) => heapFlags("quiet", V8, [])({ ...EMPTY, survivedBytes, semiSpaceBytes: 2 * MIB }).at(-1);
  t.deepEqual([0, 30 * MIB, 40 * MIB].map(flagsOf), [`${SEMI_SPACE}=1`, `${SEMI_SPACE}=1`, `${SEMI_SPACE}=2`]);
});

test("an idle master saves memory, unless its heap is large", (t) => {
  t.like(flags({ activity: "idle" }), { [GROWTH]: "10", [SEMI_SPACE]: "1" });
  t.deepEqual(flags({ activity: "settling", tasks: 100_000 }), flags({ tasks: 100_000 }));
});

test("V8 does not compact a large heap when its daemon becomes quiet", (t) => {
  const reducer = "--memory-reducer-gc-count";
  t.deepEqual([flags({})[reducer], flags({ tasks: 50_000 })[reducer], flags({ survivedBytes: 400 * MIB })[reducer]], ["2", "0", "0"]);
});

test("an option that the operator gave to Node is not overridden, in any spelling", (t) => {
  const omitted = (option) => Object.keys(flags({})).filter((name) => !(name in flags({}, [option])));
  t.deepEqual(omitted("--max-old-space-size=8192"), []);
  t.deepEqual(omitted("--heap_growing_percent=200"), [GROWTH, "--no-memory-saver-mode", "--incremental-marking-soft-trigger"]);
  t.deepEqual(omitted('"--max-semi-space-size=64"'), [SEMI_SPACE]);
  t.deepEqual(omitted("--no-external-memory-accounted-in-global-limit"), [EXTERNAL]);
});

test("a master with fewer than four cores collects in one thread, unless the operator has sized the pool", (t) => {
  const hasOneThread = (cores, options = []) => heapFlags("master", V8, options, cores)(EMPTY).includes("--optimize-gc-for-battery");
  t.deepEqual([hasOneThread(3), hasOneThread(4), hasOneThread(2, ["--v8-pool-size=2"])], [true, false, false]);
});

test("another major version of V8 keeps its defaults", (t) => {
  t.deepEqual(heapFlags("master", "15.1.146.11-node.13", [])(EMPTY), []);
});

/**
 * Allocates 100 MB that survive, a little in each turn of the event loop, and prints the largest semi-space in MiB that a collection left.
 * On a busy machine, V8 adds pages beyond that size until the next collection.
 */
const ALLOCATE = `
  import { getHeapSpaceStatistics } from "node:v8";
  import { tuneHeap } from "${new URL("../../../src/util/heap/tune-heap.ts", import.meta.url).href}";
  tuneHeap("master");
  const live = [];
  let [largest, used] = [0, 0];
  for (let turn = 0; turn < 400; turn += 1) {
    for (let i = 0; i < 256; i += 1) live.push(new Array(128).fill(i));
    await new Promise(setImmediate);
    const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
    if (young.space_used_size < used) largest = Math.max(largest, young.space_used_size + young.space_available_size);
    used = young.space_used_size;
  }
  process.stdout.write(String(Math.round(largest / 2 ** 20)));
`;

test("V8 accepts the flags at run time, and keeps its semi-space within the limit", async (t) => {
  // With pretenuring, the arrays would bypass the semi-space, which would then stay small without any tuning.
  const args = ["--no-warnings", "--no-allocation-site-pretenuring", "--input-type=module", "--eval", ALLOCATE];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_OPTIONS: "" } });
  t.is(stderr, "");
  const isTuned = heapFlags("master", process.versions.v8, [])(EMPTY).length > 0;
  t.true(Number(stdout) >= 1 && (!isTuned || Number(stdout) <= 16), stdout);
});

/** Leaves 80 MB of garbage, rests with a trickle of allocations, and prints the heap's size in MiB before and after. */
const REST = `
  import { getHeapStatistics } from "node:v8";
  import { ManualClock } from "${new URL("../../support/time/manual-clock.ts", import.meta.url).href}";
  import { tuneHeap } from "${new URL("../../../src/util/heap/tune-heap.ts", import.meta.url).href}";
  const clock = new ManualClock();
  tuneHeap("master", () => 0, clock);
  const size = () => Math.round(getHeapStatistics().total_physical_size / 2 ** 20);
  const live = [];
  const allocate = async () => {
    for (let i = 0; i < 256; i += 1) live.push(new Array(128).fill(i));
    await new Promise((resolve) => setTimeout(resolve));
  };
  for (let turn = 0; turn < 320; turn += 1) await allocate();
  const before = size();
  for (let turn = 0; turn < 200 && size() > before / 3; turn += 1) {
    clock.advance(1_000);
    live.splice(0, live.length - 4_000);
    await allocate();
  }
  process.stdout.write(JSON.stringify([before, size()]));
`;

test("a master that has become idle returns the memory of its busy time", async (t) => {
  const args = ["--no-warnings", "--no-memory-reducer", "--input-type=module", "--eval", REST];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_OPTIONS: "" } });
  t.is(stderr, "");
  const [before, after] = JSON.parse(stdout);
  const isTuned = heapFlags("master", process.versions.v8, [])(EMPTY).length > 0;
  t.true(before > 80 && (!isTuned || after <= before / 3), stdout);
});
