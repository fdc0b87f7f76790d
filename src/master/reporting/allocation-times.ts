/** How long the allocator's runs took, and waited for their turn, as Mesos tells it. */

type Metrics = Iterable<readonly [name: string, value: number]>;

/** Of these runs statistics are made. */
const KEPT = 1_000;
const PERCENTILES = { p50: 0.5, p90: 0.9, p95: 0.95, p99: 0.99, p999: 0.999, p9999: 0.9999 };

export class AllocationTimes {
  readonly #took: number[] = [];
  readonly #waited: number[] = [];
  #runs = 0;

  /** In milliseconds. */
  add(took: number, waited: number): void {
    this.#took[this.#runs % KEPT] = took;
    this.#waited[this.#runs % KEPT] = waited;
    this.#runs += 1;
  }

  /** Exporters read them together, so they are there before the first run, too. */
  *[Symbol.iterator](): Iterator<readonly [name: string, value: number]> {
    const last = (this.#runs + KEPT - 1) % KEPT;
    yield ["allocator/mesos/allocation_runs", this.#runs];
    yield* statistics("allocator/mesos/allocation_run_ms", this.#took, last);
    yield* statistics("allocator/mesos/allocation_run_latency_ms", this.#waited, last);
  }
}

function* statistics(name: string, times: readonly number[], last: number): Metrics {
  const sorted = times.toSorted((a, b) => a - b);
  yield [name, times[last] ?? 0];
  yield [`${name}/count`, sorted.length];
  yield [`${name}/min`, sorted[0] ?? 0];
  yield [`${name}/max`, sorted.at(-1) ?? 0];
  for (const [label, share] of Object.entries(PERCENTILES)) yield [`${name}/${label}`, sorted[Math.ceil(share * sorted.length) - 1] ?? 0];
}
