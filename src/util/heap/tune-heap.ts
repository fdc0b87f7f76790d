/**
 * Keeps the flags of V8's garbage collector in line with `heap-settings.ts`. V8 reads these flags at each collection, so they take
 * effect in a running process. They apply to the whole process, so only daemons set them.
 */
import { availableParallelism } from "node:os";
import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, type HeapSpaceInfo, setFlagsFromString } from "node:v8";
import { heapFlags, type HeapProfile } from "./heap-settings.ts";

/** Sets the flags now, and revises them after each collection. The revisions end when the result is disposed. */
export function tuneHeap(profile: HeapProfile, countTasks = (): number => 0): Disposable {
  const nodeOptions = [...process.execArgv, ...(process.env["NODE_OPTIONS"] ?? "").split(/\s+/)];
  const flagsFor = heapFlags(profile, process.versions.v8, nodeOptions, availableParallelism());
  let current: readonly string[] = [];
  let survivedBytes = 0;
  const revise = (collections: readonly PerformanceEntry[]): void => {
    const spaces = getHeapSpaceStatistics();
    if (collections.some(isFullCollection)) survivedBytes = oldGenerationBytes(spaces);
    const flags = flagsFor({ survivedBytes, tasks: countTasks(), semiSpaceBytes: semiSpaceBytes(spaces) });
    for (const flag of flags) if (!current.includes(flag)) setFlagsFromString(flag);
    current = flags;
  };
  revise([]);
  const observer = new PerformanceObserver((list) => revise(list.getEntries()));
  observer.observe({ type: "gc" });
  return { [Symbol.dispose]: () => observer.disconnect() };
}

function isFullCollection({ detail }: PerformanceEntry & { readonly detail?: { readonly kind?: number } }): boolean {
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function oldGenerationBytes(spaces: readonly HeapSpaceInfo[]): number {
  return spaces.reduce((sum, { space_name: name, space_used_size: used }) => (name.startsWith("new_") ? sum : sum + used), 0);
}

function semiSpaceBytes(spaces: readonly HeapSpaceInfo[]): number {
  const young = spaces.find(({ space_name: name }) => name === "new_space");
  return young === undefined ? 0 : young.space_used_size + young.space_available_size;
}
