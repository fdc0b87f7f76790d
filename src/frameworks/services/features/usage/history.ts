/**
 * One service's usage, in a fixed number of intervals. When they are full, they are merged into longer ones, until they cover a day:
 *
 *     age of the history    up to 48 min    2.4 h    4.8 h    more
 *     interval              10 s            30 s     1 min    5 min, and the oldest is dropped
 */
import type { UsageSeries, UsageView } from "./usage-view.ts";

export const SERIES = ["cpus", "memoryBytes", "requestsPerSecond", "errorsPerSecond", "instances"] as const;
export const SAMPLE_MS = 5_000;
export const INTERVALS = 288;
/** Each is a multiple of the one before. */
export const STEPS_MS: readonly number[] = [10_000, 30_000, 60_000, 300_000];
export const MAX_ROLLOUTS = 100;

export type Sample = Readonly<Record<(typeof SERIES)[number], number | undefined>>;

export interface Intervals {
  /** A multiple of `stepMs`. */
  readonly from: number;
  readonly stepMs: number;
  /** One value of each series for the first interval, then for the second, and so on. NaN where nothing was measured. */
  readonly values: Float32Array;
}

/** The times of a version and of its run version. A version is its time in ISO format. */
export type Rollout = readonly [at: number, runVersionAt: number];

const WIDTH = SERIES.length;
/** The further digits of a 32-bit float are noise. */
const DIGITS = 6;

export class History {
  /** Distinguishes the services that have had the same id. */
  readonly key: string;
  /** Oldest first. */
  rollouts: readonly Rollout[] = [];
  #intervals: Intervals;

  constructor(key: string, startsAt: number) {
    const stepMs = STEPS_MS[0]!;
    this.key = key;
    this.#intervals = { from: floorTo(startsAt, stepMs), stepMs, values: new Float32Array(INTERVALS * WIDTH).fill(NaN) };
  }

  /** Updates the mean of the interval of `now`. Call it every `SAMPLE_MS`. */
  add(sample: Sample, now: number): void {
    const { from, stepMs, values } = this.#cover(now, now, 0);
    const offset = Math.floor((now - from) / stepMs) * WIDTH;
    // The count follows from the time, so that a new active instance continues the mean.
    const count = Math.floor((now % stepMs) / SAMPLE_MS) + 1;
    for (const [column, name] of SERIES.entries()) {
      const [mean, value] = [values[offset + column]!, sample[name]];
      if (value !== undefined) values[offset + column] = Number.isNaN(mean) ? value : mean + (value - mean) / count;
    }
  }

  addRollouts(added: readonly Rollout[]): void {
    const unknown = added.filter(([at]) => !this.rollouts.some(([known]) => known === at));
    if (unknown.length > 0) this.rollouts = [...this.rollouts, ...unknown].sort(([a], [b]) => a - b).slice(-MAX_ROLLOUTS);
  }

  /** Takes the measured values of another copy. Unless that copy is newer, they only fill gaps. */
  merge(other: Intervals, now: number, { isNewer }: { readonly isNewer: boolean }): void {
    const { from, stepMs, values } = this.#cover(other.from, now, other.stepMs);
    const added = resample(other, floorTo(other.from, stepMs), stepMs, other.values.length / WIDTH);
    const offset = ((added.from - from) / stepMs) * WIDTH;
    const end = Math.min(values.length, offset + added.values.length);
    for (let at = Math.max(0, offset); at < end; at += 1) {
      const value = added.values[at - offset]!;
      if (!Number.isNaN(value) && (isNewer || Number.isNaN(values[at]))) values[at] = value;
    }
  }

  /** Returns the intervals from the one of `since` to the one of `now`. They share their memory with the history. */
  between(since: number, now: number): Intervals {
    const { from, stepMs, values } = this.#intervals;
    const first = Math.max(0, Math.floor((since - from) / stepMs));
    const end = Math.max(first, Math.floor((now - from) / stepMs) + 1);
    return { from: from + first * stepMs, stepMs, values: values.subarray(first * WIDTH, end * WIDTH) };
  }

  view(now: number): UsageView {
    const { from, stepMs, values } = this.between(0, now);
    const series = (name: keyof Sample): UsageSeries =>
      Array.from({ length: values.length / WIDTH }, (_, index) => {
        const value = values[index * WIDTH + SERIES.indexOf(name)]!;
        return Number.isNaN(value) ? null : Number(value.toPrecision(DIGITS));
      });
    return {
      from,
      stepMs,
      cpus: series("cpus"),
      memoryBytes: series("memoryBytes").map((bytes) => bytes && Math.round(bytes)),
      requestsPerSecond: series("requestsPerSecond"),
      errorsPerSecond: series("errorsPerSecond"),
      instances: series("instances"),
      rollouts: this.rollouts.filter(([at]) => at >= from).map(([at]) => ({ at, version: new Date(at).toISOString() })),
    };
  }

  /** Moves or lengthens the intervals so that they include `now`, and as much of the time from `since` as fits into a day. */
  #cover(since: number, now: number, minStepMs: number): Intervals {
    const current = this.#intervals;
    const start = Math.min(current.from, since, now);
    const earliestWith = (stepMs: number): number => floorTo(now, stepMs) - (INTERVALS - 1) * stepMs;
    const stepMs = STEPS_MS.find((each) => each >= Math.max(current.stepMs, minStepMs) && earliestWith(each) <= start) ?? STEPS_MS.at(-1)!;
    const from = Math.max(floorTo(start, stepMs), earliestWith(stepMs));
    if (from !== current.from || stepMs !== current.stepMs) this.#intervals = resample(current, from, stepMs, INTERVALS);
    return this.#intervals;
  }
}

/** Each new interval has the mean of the measured ones that it includes. `stepMs` must be a multiple of the source's. */
function resample(source: Intervals, from: number, stepMs: number, count: number): Intervals {
  const values = new Float32Array(count * WIDTH);
  const stride = (stepMs / source.stepMs) * WIDTH;
  const offset = ((from - source.from) / source.stepMs) * WIDTH;
  for (let target = 0; target < values.length; target += 1) {
    const first = offset + Math.floor(target / WIDTH) * stride + (target % WIDTH);
    let sum = 0;
    let measured = 0;
    for (let at = first; at < first + stride && at < source.values.length; at += WIDTH) {
      if (at < 0 || Number.isNaN(source.values[at])) continue;
      sum += source.values[at]!;
      measured += 1;
    }
    values[target] = sum / measured;
  }
  return { from, stepMs, values };
}

function floorTo(time: number, stepMs: number): number {
  return Math.floor(time / stepMs) * stepMs;
}
