/** The durations and queueing delays of allocation runs, reported as Mesos metrics. */
import { DurationWindow } from "../../telemetry/metrics/duration-window.ts";

export class AllocationTimes {
  readonly #durations = new DurationWindow();
  readonly #latencies = new DurationWindow();

  /** Both values are in milliseconds. */
  add(duration: number, latency: number): void {
    this.#durations.add(duration);
    this.#latencies.add(latency);
  }

  *[Symbol.iterator](): Iterator<readonly [name: string, value: number]> {
    yield ["allocator/mesos/allocation_runs", this.#durations.total];
    yield* this.#durations.metrics("allocator/mesos/allocation_run_ms");
    yield* this.#latencies.metrics("allocator/mesos/allocation_run_latency_ms");
  }
}
