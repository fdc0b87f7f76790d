/** Measures the JavaScript runtime of this process: its heap, and the pauses that could make a master look hung. */
import { monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export interface RuntimeStats {
  readonly heapMb: number;
  readonly heapLimitMb: number;
  /** The longest wait of a timer, in wall-clock time. Heartbeats wait as long. */
  readonly longestStallMs: number;
  /** The longest pause for garbage collection, in wall-clock time. */
  readonly longestCollectionMs: number;
}

const RESOLUTION_MS = 50;

const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
let longestCollectionMs = 0;

/** Runs a full garbage collection, which can take long enough to cost a leader its leadership. */
export function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
}

/** The maxima cover the time since the previous call. The first call starts the measurement. */
export function runtimeStats(): RuntimeStats {
  if (delays.enable()) {
    new PerformanceObserver((list) => {
      for (const { duration } of list.getEntries()) longestCollectionMs = Math.max(longestCollectionMs, duration);
    }).observe({ type: "gc" });
  }
  const heap = getHeapStatistics();
  const stats = {
    heapMb: Math.round(heap.used_heap_size / 2 ** 20),
    heapLimitMb: Math.round(heap.heap_size_limit / 2 ** 20),
    longestStallMs: Math.max(0, Math.round(delays.max / 1e6 - RESOLUTION_MS)),
    longestCollectionMs: Math.round(longestCollectionMs),
  };
  delays.reset();
  longestCollectionMs = 0;
  return stats;
}
