/**
 * Keeps the flags of V8's garbage collector in line with `heap-settings.ts`. V8 reads these flags at each collection, so they take
 * effect in a running process. They apply to the whole process, so only daemons set them.
 */
import { availableParallelism } from "node:os";
import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, type HeapSpaceInfo, setFlagsFromString } from "node:v8";
import { backgroundClock, type Clock } from "../async/clock.ts";
import { everyTick } from "../async/ticks.ts";
import { ActivityMeter } from "./activity.ts";
import { heapFlags, type HeapProfile, type HeapState } from "./heap-settings.ts";

/** An idle daemon may not collect for minutes. */
const REVISE_MS = 10_000;

/** Sets the flags now, and revises them after each collection. The revisions end when the result is disposed. */
export function tuneHeap(
  profile: HeapProfile,
  countTasks = (): number => 0,
  clock: Clock = backgroundClock,
  isLoading = (): boolean => false,
): Disposable {
  const nodeOptions = [...process.execArgv, ...(process.env["NODE_OPTIONS"] ?? "").split(/\s+/)];
  const flagsFor = heapFlags(profile, process.versions.v8, nodeOptions, availableParallelism());
  let current: readonly string[] = [];
  let survivedBytes = 0;
  let load: HeapState["load"];
  const meter = new ActivityMeter(clock.now());
  const revise = (collections: readonly PerformanceEntry[]): void => {
    const spaces = getHeapSpaceStatistics();
    const hasCollectedAll = collections.some(isFullCollection);
    if (hasCollectedAll) survivedBytes = oldGenerationBytes(spaces);
    if (isLoading()) load = "running";
    else if (load === "running") load = "ended";
    else if (hasCollectedAll) load = undefined;
    // Each minor collection has emptied a semi-space.
    const allocatedBytes = collections.filter(isMinorCollection).length * semiSpaceBytes(spaces);
    const activity = meter.record(allocatedBytes, hasCollectedAll, clock.now());
    const flags = flagsFor({ survivedBytes, tasks: countTasks(), semiSpaceBytes: semiSpaceBytes(spaces), activity, load });
    for (const flag of flags) if (!current.includes(flag)) setFlagsFromString(flag);
    current = flags;
  };
  revise([]);
  const observer = new PerformanceObserver((list) => revise(list.getEntries()));
  observer.observe({ type: "gc" });
  const revisions = new DisposableStack();
  revisions.defer(() => observer.disconnect());
  revisions.use(everyTick(clock, REVISE_MS, () => revise([])));
  return revisions;
}

type Collection = PerformanceEntry & { readonly detail?: { readonly kind?: number } };

function isMinorCollection({ detail }: Collection): boolean {
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MINOR;
}

function isFullCollection({ detail }: Collection): boolean {
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function oldGenerationBytes(spaces: readonly HeapSpaceInfo[]): number {
  return spaces.reduce((sum, { space_name: name, space_used_size: used }) => (name.startsWith("new_") ? sum : sum + used), 0);
}

function semiSpaceBytes(spaces: readonly HeapSpaceInfo[]): number {
  const young = spaces.find(({ space_name: name }) => name === "new_space");
  return young === undefined ? 0 : young.space_used_size + young.space_available_size;
}
