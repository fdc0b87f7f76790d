/** Metrics of the process's resource usage and event loop. Measurement starts at the first collection. */
import { constants, monitorEventLoopDelay, performance, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import type { Instruments } from "./instruments.ts";

export function observeRuntime(instruments: Instruments): void {
  instruments.processCpu.observe((report) => {
    const { user, system } = process.cpuUsage();
    report(user / 1e6, { "cpu.mode": "user" });
    report(system / 1e6, { "cpu.mode": "system" });
  });
  instruments.processMemory.observe((report) => report(process.memoryUsage.rss()));
  instruments.processUptime.observe((report) => report(process.uptime()));
  instruments.heapLimit.observe((report) => report(getHeapStatistics().heap_size_limit));
  instruments.heapUsed.observe((report) => {
    for (const { space_name, space_used_size } of getHeapSpaceStatistics()) report(space_used_size, { "v8js.heap.space.name": space_name });
  });
  observeEventLoop(instruments);
}

/** Milliseconds between samples of the event loop's delay. Each wakes the process, and a stall may be seen this much shorter than it was. */
const RESOLUTION_MS = 100;
/** The minimum window of each report, so that one collector cannot reset measurements before another has seen them. */
const WINDOW_MS = 15_000;

interface Delays {
  readonly median: number;
  readonly high: number;
  readonly longest: number;
  readonly utilization: number;
}

const NO_DELAYS: Delays = { median: 0, high: 0, longest: 0, utilization: 0 };

function observeEventLoop(instruments: Instruments): void {
  let loop: EventLoop | undefined;
  const current = (): Delays => {
    if (loop === undefined) observePauses(instruments);
    return (loop ??= new EventLoop()).read();
  };
  instruments.eventLoopDelayMedian.observe((report) => report(current().median));
  instruments.eventLoopDelayHigh.observe((report) => report(current().high));
  instruments.eventLoopDelayMax.observe((report) => report(current().longest));
  instruments.eventLoopUtilization.observe((report) => report(current().utilization));
}

class EventLoop {
  readonly #delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  #previous = NO_DELAYS;
  #begunAt = performance.now();
  #utilization = performance.eventLoopUtilization();

  constructor() {
    this.#delay.enable();
  }

  /** Returns the maximum of the current window and the previous one. */
  read(): Delays {
    const present = this.#present();
    const worst = (of: keyof Delays): number => Math.max(present[of], this.#previous[of]);
    const delays = { median: worst("median"), high: worst("high"), longest: worst("longest"), utilization: worst("utilization") };
    if (performance.now() - this.#begunAt >= WINDOW_MS) {
      this.#previous = present;
      this.#begunAt = performance.now();
      this.#utilization = performance.eventLoopUtilization();
      this.#delay.reset();
    }
    return delays;
  }

  #present(): Delays {
    const { utilization } = performance.eventLoopUtilization(this.#utilization);
    if (this.#delay.count === 0) return { ...NO_DELAYS, utilization };
    // Node measures the whole interval between samples; what exceeds the resolution is the delay.
    const seconds = (nanoseconds: number): number => Math.max(0, nanoseconds / 1e9 - RESOLUTION_MS / 1000);
    return { median: seconds(this.#delay.percentile(50)), high: seconds(this.#delay.percentile(99)), longest: seconds(this.#delay.max), utilization };
  }
}

const PAUSES = new Map([
  [constants.NODE_PERFORMANCE_GC_MINOR, "minor"],
  [constants.NODE_PERFORMANCE_GC_MAJOR, "major"],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, "incremental"],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, "weakcb"],
]);

function observePauses({ collections }: Instruments): void {
  new PerformanceObserver((list) => {
    for (const { duration, detail } of list.getEntries() as (PerformanceEntry & { readonly detail?: { readonly kind?: number } })[]) {
      const type = PAUSES.get(detail?.kind ?? 0);
      if (type !== undefined) collections.record(duration / 1000, { "v8js.gc.type": type });
    }
  }).observe({ entryTypes: ["gc"] });
}
