/** Decides the flags of V8's garbage collector for the daemons. `tune-heap.ts` applies them. */
import type { Activity } from "./activity.ts";

const MIB = 2 ** 20;

/** V8 does not keep its flags stable, and prints an error for an unknown one. These were measured with the V8 of Node 24 and 26. */
const MEASURED_V8_MAJORS: readonly number[] = [13, 14];

/** The live heap of a master without tasks, and what a small task adds to it. An instance of a service adds twice as much. */
const BASE_BYTES = 50 * MIB;
const TASK_BYTES = 1_200;

/** A small heap may grow to this size before a full collection. Collecting it earlier costs about 5 % of a busy leader's processor time. */
const SMALL_HEAP_BYTES = 200 * MIB;
const MIN_GROWTH_PERCENT = 50;
/** V8's own maximum, which it would also allow a large heap. */
const MAX_GROWTH_PERCENT = 300;

/** The young generation has two semi-spaces. V8 would grow each to 64 MiB, although a task's rows outlive even that. */
const SEMI_SPACE_BYTES = 16 * MIB;
/** Each minor collection visits the pages of the old generation, so a large heap may have a semi-space of this fraction of its size. */
const SEMI_SPACE_SHARE = 1 / 16;

/** The other daemons are idle most of the time, and V8 would keep tens of megabytes for a young generation that they hardly use. */
const QUIET_SEMI_SPACE_SHARE = 1 / 8;

/** The growth of an idle daemon's heap between two full collections. V8 allows a few megabytes in any case. */
const IDLE_GROWTH_PERCENT = 10;
/** A larger heap keeps its settings when idle, because compacting it would pause the daemon for too long. */
const MAX_IDLE_BYTES = 100 * MIB;

/** V8's default. */
const V8_REDUCER_COLLECTIONS = 2;

/** Node gives V8 this many background threads, however few cores the host has. */
const V8_THREADS = 4;

export interface HeapState {
  /** The size of the old generation after the last full collection, or 0 before the first. */
  readonly survivedBytes: number;
  /** V8 applies the growth to what survives the next collection. The number of tasks predicts that while the cluster grows. */
  readonly tasks: number;
  readonly semiSpaceBytes: number;
  readonly activity: Activity;
  /** A master's first load of the registry. It counts as `ended` until the next full collection. */
  readonly load?: "running" | "ended" | undefined;
}

interface Setting {
  readonly flag: (heap: HeapState) => string;
  /** If the operator gave Node one of these options, the flag is not set. */
  readonly overriddenBy: readonly string[];
}

/** V8 reads `--max-semi-space-size` only at startup. A growth factor of 1 has the same effect later. */
function limitSemiSpace(limitOf: (heap: HeapState) => number): Setting {
  return {
    flag: (heap) => `--semi-space-growth-factor=${!isSaving(heap) && 2 * heap.semiSpaceBytes <= limitOf(heap) ? 2 : 1}`,
    overriddenBy: ["max-semi-space-size", "min-semi-space-size", "semi-space-growth-factor"],
  };
}

/** An operator who has chosen the growth of the heap has also chosen to keep that memory. */
function savingSettings(busyGrowthPercent: (heap: HeapState) => number): Setting[] {
  const overriddenBy = ["heap-growing-percent"];
  return [
    { flag: (heap) => `--heap-growing-percent=${isSaving(heap) ? IDLE_GROWTH_PERCENT : busyGrowthPercent(heap)}`, overriddenBy },
    // A full collection then compacts the heap, shrinks the young generation, and returns the free pages to the system.
    { flag: (heap) => `--${isSaving(heap) ? "" : "no-"}memory-saver-mode`, overriddenBy: [...overriddenBy, "memory-saver-mode"] },
    {
      flag: (heap) => `--incremental-marking-soft-trigger=${earlyCollectionPercent(heap)}`,
      overriddenBy: [...overriddenBy, "incremental-marking-soft-trigger"],
    },
    // When a process becomes quiet, V8's memory reducer compacts its whole heap in one pause. For 450 MB that took over a second,
    // four times as long as any other collection. `--no-memory-reducer` would be read only at startup.
    {
      flag: (heap) => `--memory-reducer-gc-count=${liveBytes(heap) > MAX_IDLE_BYTES ? 0 : V8_REDUCER_COLLECTIONS}`,
      overriddenBy: ["memory-reducer", "memory-reducer-gc-count"],
    },
  ];
}

const MASTER_SETTINGS: readonly Setting[] = [
  // Nearly all that a load adds stays, so collections during it free little.
  ...savingSettings((heap) => (heap.load === "running" ? MAX_GROWTH_PERCENT : growthPercent(heap))),
  // A few full collections would discard the code that a standby has compiled for its takeover.
  { flag: () => "--no-flush-bytecode", overriddenBy: ["flush-bytecode"] },
  limitSemiSpace(semiSpaceLimit),
  // A load decodes the agents first, and keeps them. V8 would conclude that all decoded messages last, and allocate those of the tasks
  // in the old generation, where only full collections free them.
  { flag: ({ load }) => `--${load === "running" ? "no-" : ""}allocation-site-pretenuring`, overriddenBy: ["allocation-site-pretenuring"] },
  // By default every 64 MB of new buffers start a full collection, during which each further buffer runs a marking step.
  // With a large heap, that stalls the event loop for long enough to cost the leadership.
  { flag: () => "--external-memory-accounted-in-global-limit", overriddenBy: ["external-memory-accounted-in-global-limit"] },
];

/**
 * With fewer cores than threads, a collection leaves the main thread so little time that a leader seems to hang. The size of the
 * pool is fixed at startup, but with this flag each phase of a collection uses one thread.
 */
const ONE_COLLECTOR_THREAD: Setting = { flag: () => "--optimize-gc-for-battery", overriddenBy: ["v8-pool-size", "optimize-gc-for-battery"] };

/** With a growth of 0, V8 chooses it. */
const QUIET_SETTINGS: readonly Setting[] = [
  ...savingSettings(() => 0),
  limitSemiSpace(({ survivedBytes }) => survivedBytes * QUIET_SEMI_SPACE_SHARE),
];

const SETTINGS = { master: MASTER_SETTINGS, quiet: QUIET_SETTINGS };

export type HeapProfile = keyof typeof SETTINGS;

/** Returns the function that gives the flags for a state of the heap. `nodeOptions` are from the command line and `NODE_OPTIONS`. */
export function heapFlags(
  profile: HeapProfile,
  v8Version: string,
  nodeOptions: readonly string[],
  cores: number = Infinity,
): (heap: HeapState) => string[] {
  const given = new Set(nodeOptions.map(optionName));
  const isMeasured = MEASURED_V8_MAJORS.includes(Number.parseInt(v8Version, 10));
  const limitsThreads = profile === "master" && cores < V8_THREADS;
  const wanted = limitsThreads ? [...SETTINGS[profile], ONE_COLLECTOR_THREAD] : SETTINGS[profile];
  const settings = wanted.filter(({ overriddenBy }) => isMeasured && !overriddenBy.some((name) => given.has(name)));
  return (heap) => settings.map(({ flag }) => flag(heap));
}

/** The limit from a busy time or a load holds until the next full collection. An incremental one starts at this part of the way there, unless it is 0. */
function earlyCollectionPercent(heap: HeapState): number {
  if (isSaving(heap)) return heap.activity === "settling" ? 1 : 0;
  return heap.load === "ended" ? Math.floor((100 * growthPercent(heap)) / MAX_GROWTH_PERCENT) % 100 : 0;
}

function isSaving(heap: HeapState): boolean {
  return heap.activity !== "busy" && liveBytes(heap) <= MAX_IDLE_BYTES;
}

function liveBytes({ survivedBytes, tasks }: HeapState): number {
  return Math.max(survivedBytes, BASE_BYTES + tasks * TASK_BYTES);
}

/** The result is a multiple of 10, so that the flag rarely changes. */
function growthPercent(heap: HeapState): number {
  const percent = Math.round((SMALL_HEAP_BYTES / liveBytes(heap) - 1) * 10) * 10;
  return Math.min(Math.max(percent, MIN_GROWTH_PERCENT), MAX_GROWTH_PERCENT);
}

function semiSpaceLimit(heap: HeapState): number {
  return Math.max(SEMI_SPACE_BYTES, liveBytes(heap) * SEMI_SPACE_SHARE);
}

/** V8 treats `_` as `-`, and `--no-NAME` as a value of NAME. `NODE_OPTIONS` may quote an option. */
function optionName(option: string): string {
  return option
    .replaceAll("_", "-")
    .replace(/^"?--?(no-?)?/, "")
    .split(/[="]/, 1)[0]!;
}
