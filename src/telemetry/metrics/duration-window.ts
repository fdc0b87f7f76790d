/** The most recent durations of an operation, reported like a timer metric of Mesos. */

const WINDOW = 1_000;
const PERCENTILES = { p50: 0.5, p90: 0.9, p95: 0.95, p99: 0.99, p999: 0.999, p9999: 0.9999 };

export class DurationWindow {
  readonly #durations: number[] = [];
  #total = 0;

  /** How many durations were ever added. */
  get total(): number {
    return this.#total;
  }

  add(durationMs: number): void {
    this.#durations[this.#total++ % WINDOW] = durationMs;
  }

  /** The latest duration under `name`, and the statistics below it. Exporters need all of them, so an empty window reports zeros. */
  *metrics(name: string): Iterable<readonly [name: string, value: number]> {
    const sorted = Float64Array.from(this.#durations).sort();
    yield [name, this.#durations[(this.#total + WINDOW - 1) % WINDOW] ?? 0];
    yield [`${name}/count`, sorted.length];
    yield [`${name}/min`, sorted[0] ?? 0];
    yield [`${name}/max`, sorted.at(-1) ?? 0];
    for (const [label, share] of Object.entries(PERCENTILES)) yield [`${name}/${label}`, sorted[Math.ceil(share * sorted.length) - 1] ?? 0];
  }
}
