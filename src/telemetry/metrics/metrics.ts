/**
 * The metrics of a process, recorded from its start whether or not they are collected. The Prometheus page and the exporters
 * therefore report the same values, and an unmonitored process pays only for a few additions.
 */
import { buildInstruments, type Counter, type Declaration, type Gauge, type Histogram, type Instruments, type Report } from "./instruments.ts";

type Attributes = Readonly<Record<string, string>>;

export interface Point {
  readonly attributes: Attributes;
  readonly value: number;
}

/** Non-cumulative bucket counts. Each boundary is an inclusive upper bound, and the last bucket counts values above all boundaries. */
export interface Distribution {
  readonly attributes: Attributes;
  readonly counts: readonly number[];
  readonly sum: number;
  /** Both are infinite until the first value. */
  readonly min: number;
  readonly max: number;
}

export type Metric = CounterMetric | ObservedMetric | HistogramMetric;

export class Metrics {
  readonly instruments: Instruments;
  readonly all: readonly Metric[];

  /** `own`: the metrics of this kind of process. The other instruments exist, but are never reported. */
  constructor(own: readonly Declaration[]) {
    const all: Metric[] = [];
    this.all = all;
    this.instruments = buildInstruments((declaration) => {
      const metric = create(declaration);
      if (own.includes(declaration)) all.push(metric);
      return metric;
    });
  }
}

function create(declaration: Declaration): Metric {
  switch (declaration.kind) {
    case "counter":
      return new CounterMetric(declaration);
    case "histogram":
      return new HistogramMetric(declaration);
    default:
      return new ObservedMetric(declaration);
  }
}

/** The time series of one metric, by attribute values. */
class Series<T extends { readonly attributes: Attributes }> {
  readonly #keys: readonly string[];
  readonly #create: (attributes: Attributes) => T;
  readonly #byValues = new Map<string, T>();

  constructor({ keys }: Declaration, create: (attributes: Attributes) => T) {
    this.#keys = Object.keys(keys);
    this.#create = create;
    // Create the known series at zero, so that the first event shows as an increase.
    for (const attributes of combinations(Object.entries(keys))) this.of(attributes);
  }

  of(attributes: Attributes = {}): T {
    const [key] = this.#keys;
    const values = key === undefined ? "" : this.#keys.length === 1 ? attributes[key]! : this.#keys.map((each) => attributes[each]).join("\n");
    let found = this.#byValues.get(values);
    if (found === undefined) this.#byValues.set(values, (found = this.#create(attributes)));
    return found;
  }

  get all(): T[] {
    return [...this.#byValues.values()];
  }
}

export function combinations([first, ...rest]: [key: string, values: readonly string[]][]): Attributes[] {
  if (first === undefined) return [{}];
  const [key, values] = first;
  return combinations(rest).flatMap((others) => values.map((value) => ({ [key]: value, ...others })));
}

export class CounterMetric implements Counter<string> {
  readonly declaration: Declaration;
  readonly #series: Series<{ readonly attributes: Attributes; value: number }>;

  constructor(declaration: Declaration) {
    this.declaration = declaration;
    this.#series = new Series(declaration, (attributes) => ({ attributes, value: 0 }));
  }

  add(count: number, attributes?: Attributes): void {
    this.#series.of(attributes).value += count;
  }

  points(): readonly Point[] {
    return this.#series.all;
  }
}

interface Tally {
  counts: number[];
  sum: number;
  min: number;
  max: number;
}

function emptyTally(boundaries: readonly number[]): Tally {
  return { counts: Array<number>(boundaries.length + 1).fill(0), sum: 0, min: Infinity, max: -Infinity };
}

export class HistogramMetric implements Histogram<string> {
  readonly declaration: Declaration;
  readonly #boundaries: readonly number[];
  readonly #series: Series<{ readonly attributes: Attributes } & Tally>;
  readonly #forks: HistogramMetric[] = [];

  constructor(declaration: Declaration) {
    this.declaration = declaration;
    this.#boundaries = declaration.boundaries ?? [];
    this.#series = new Series(declaration, (attributes) => ({ attributes, ...emptyTally(this.#boundaries) }));
  }

  record(value: number, attributes?: Attributes): void {
    const series = this.#series.of(attributes);
    const bucket = this.#boundaries.findIndex((boundary) => value <= boundary);
    series.counts[bucket < 0 ? this.#boundaries.length : bucket]! += 1;
    series.sum += value;
    series.min = Math.min(series.min, value);
    series.max = Math.max(series.max, value);
    for (const fork of this.#forks) fork.record(value, attributes);
  }

  /** Returns an empty histogram that also receives every later value, and can be reset independently. */
  fork(): HistogramMetric {
    const fork = new HistogramMetric(this.declaration);
    this.#forks.push(fork);
    return fork;
  }

  reset(): void {
    for (const series of this.#series.all) Object.assign(series, emptyTally(this.#boundaries));
  }

  distributions(): readonly Distribution[] {
    return this.#series.all;
  }
}

type Read = Parameters<Gauge<string>["observe"]>[0];

export class ObservedMetric implements Gauge<string> {
  readonly declaration: Declaration;
  readonly #reads = new Set<Read>();

  constructor(declaration: Declaration) {
    this.declaration = declaration;
  }

  observe(read: Read): () => void {
    this.#reads.add(read);
    return () => void this.#reads.delete(read);
  }

  /** Resolves once all callbacks have finished. Callbacks that fail are ignored. */
  async points(): Promise<Point[]> {
    const points: Point[] = [];
    const report: Report = (value, attributes = {}) => void points.push({ value, attributes });
    await Promise.allSettled([...this.#reads].map(async (read) => read(report)));
    return points;
  }
}
