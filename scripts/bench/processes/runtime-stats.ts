/** Measures the JavaScript runtime of this process: its heap, and the pauses that could make a master look hung. */
import { PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export interface RuntimeStats {
  readonly heapMb: number;
  readonly heapLimitMb: number;
  /** The longest wait of a timer, in wall-clock time. Heartbeats wait as long. */
  readonly longestStallMs: number;
  /** The main thread's processor time during that stall. For the rest of it, the thread waited for a core, a disk or another thread. */
  readonly stallProcessorMs: number;
  /** The most processor time between two runs of the timer. Without other load, a stall would take about that long. */
  readonly longestBusyMs: number;
  /** The longest pause for garbage collection, in wall-clock time. */
  readonly longestCollectionMs: number;
}

const RESOLUTION_MS = 50;

const NO_PAUSES = { longestStallMs: 0, stallProcessorMs: 0, longestBusyMs: 0, longestCollectionMs: 0 };

let pauses = { ...NO_PAUSES };
let isMeasuring = false;

/** Runs a full garbage collection, which can take long enough to cost a leader its leadership. */
export function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
}

/** The maxima cover the time since the previous call. The first call starts the measurement. */
export function runtimeStats(): RuntimeStats {
  if (!isMeasuring) startMeasuring();
  const heap = getHeapStatistics();
  const stats = { heapMb: Math.round(heap.used_heap_size / 2 ** 20), heapLimitMb: Math.round(heap.heap_size_limit / 2 ** 20), ...pauses };
  pauses = { ...NO_PAUSES };
  return stats;
}

function startMeasuring(): void {
  isMeasuring = true;
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) pauses.longestCollectionMs = Math.max(pauses.longestCollectionMs, Math.round(duration));
  }).observe({ type: "gc" });
  let [ranAt, used] = [performance.now(), process.threadCpuUsage()];
  setInterval(() => {
    const { user, system } = process.threadCpuUsage(used);
    const [stallMs, busyMs] = [Math.round(performance.now() - ranAt - RESOLUTION_MS), Math.round((user + system) / 1_000)];
    [ranAt, used] = [performance.now(), process.threadCpuUsage()];
    if (stallMs > pauses.longestStallMs) Object.assign(pauses, { longestStallMs: stallMs, stallProcessorMs: busyMs });
    pauses.longestBusyMs = Math.max(pauses.longestBusyMs, busyMs);
  }, RESOLUTION_MS).unref();
}
