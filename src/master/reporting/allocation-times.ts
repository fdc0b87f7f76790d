/** How long the allocator's runs took, and waited for their turn, as Mesos tells it. */
import { DurationWindow } from "../../telemetry/metrics/duration-window.ts";

export class AllocationTimes {
  readonly #took = new DurationWindow();
  readonly #waited = new DurationWindow();

  /** In milliseconds. */
  add(took: number, waited: number): void {
    this.#took.add(took);
    this.#waited.add(waited);
  }

  *[Symbol.iterator](): Iterator<readonly [name: string, value: number]> {
    yield ["allocator/mesos/allocation_runs", this.#took.total];
    yield* this.#took.metrics("allocator/mesos/allocation_run_ms");
    yield* this.#waited.metrics("allocator/mesos/allocation_run_latency_ms");
  }
}
