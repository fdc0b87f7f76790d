/** Derives what the charts of a service show from its usage history. */
import type { VersionSummary } from "../../../frameworks/services/api/pages.ts";
import type { RolloutMark, UsageSeries, UsageView } from "../../../frameworks/services/features/usage/usage-view.ts";

const SERIES = ["cpus", "memoryBytes", "requestsPerSecond", "errorsPerSecond", "instances"] as const;
export type SeriesName = (typeof SERIES)[number];

export interface NumberedRollout extends RolloutMark {
  /** Counts from 1 over the whole history, so it is the same in every period. */
  readonly number: number;
}

/** The part of a history that is shown. */
export interface UsagePeriod extends Readonly<Record<SeriesName, UsageSeries>> {
  /** The start of each interval. */
  readonly timesMs: readonly number[];
  readonly stepMs: number;
  readonly rangeMs: readonly [number, number];
  readonly rollouts: readonly NumberedRollout[];
}

export interface SeriesSummary {
  readonly average: number;
  readonly peak: number;
  readonly peakIndex: number;
}

/** The time axis spans at least this many intervals, so that the first values do not stretch across the chart. */
const MIN_INTERVALS = 10;

/** Returns the last `spanMs` of a history, without the time before its first measurement. Undefined if it has no measurement. */
export function periodOf(view: UsageView, spanMs: number): UsagePeriod | undefined {
  const { from, stepMs } = view;
  const length = view.instances.length;
  const firstMeasured = view.instances.findIndex((_, index) => SERIES.some((name) => view[name][index] !== null));
  if (firstMeasured < 0) return undefined;
  const first = Math.max(firstMeasured, length - Math.ceil(spanMs / stepMs));
  const endMs = from + length * stepMs;
  // The rollout that created a service may precede its first measurement by an interval.
  const startMs = Math.max(endMs - spanMs, Math.min(from + (first - 1) * stepMs, endMs - MIN_INTERVALS * stepMs));
  return {
    ...(Object.fromEntries(SERIES.map((name) => [name, view[name].slice(first)])) as Record<SeriesName, (number | null)[]>),
    timesMs: Array.from({ length: length - first }, (_, index) => from + (first + index) * stepMs),
    stepMs,
    rangeMs: [startMs, Math.max(endMs, ...view.rollouts.map(({ at }) => at))],
    rollouts: view.rollouts
      .toSorted((a, b) => a.at - b.at)
      .map((rollout, index) => ({ ...rollout, number: index + 1 }))
      .filter(({ at }) => at >= startMs),
  };
}

/** Gaps do not count. Undefined if the series has only gaps. */
export function summarize(series: UsageSeries): SeriesSummary | undefined {
  const values = series.filter((value) => value !== null);
  if (values.length === 0) return undefined;
  const sum = values.reduce((total, value) => total + value, 0);
  const peak = Math.max(...values);
  return { average: sum / values.length, peak, peakIndex: series.indexOf(peak) };
}

/** Estimates the number of events from their rates per second. The last interval counts only until `nowMs`. */
export function countOf({ timesMs, stepMs }: UsagePeriod, rates: UsageSeries, nowMs: number): number {
  const lengthMs = (index: number): number => (index < rates.length - 1 ? stepMs : Math.min(stepMs, Math.max(0, nowMs - timesMs[index]!)));
  return Math.round(rates.reduce<number>((total, rate, index) => total + ((rate ?? 0) * lengthMs(index)) / 1_000, 0));
}

/**
 * Returns what all instances had reserved in each interval, in the unit of `field`. The amount for one instance is traced back from
 * `current` through the changes of `versions`, which are ordered from the newest. The result is null where that fails.
 */
export function reservedSeries(period: UsagePeriod, field: "cpus" | "mem", current: number, versions: readonly VersionSummary[]): UsageSeries {
  const amounts: { readonly since: number; readonly amount: number }[] = [];
  let amount = current;
  for (const { version, changes, omittedChanges } of versions) {
    amounts.push({ since: Date.parse(version), amount });
    const before = changes?.find((change) => change.field === field)?.from;
    if (typeof before === "number") amount = before;
    else if (omittedChanges > 0) break;
  }
  return period.instances.map((instances, index) => {
    const each = amounts.find(({ since }) => since < period.timesMs[index]! + period.stepMs)?.amount;
    return instances === null || each === undefined ? null : instances * each;
  });
}
