/** A service's charts. Each has a summary in words, and shows the value under the shared cursor. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ServiceReport, VersionSummary } from "../../../frameworks/services/api/pages.ts";
import type { UsageSeries } from "../../../frameworks/services/features/usage/usage-view.ts";
import { TimeChart } from "../../components/time-chart.tsx";
import type { ChartOptions } from "../../components/usage-chart.ts";
import { formatClock, formatCount, formatSignificant, formatSize } from "../../format.ts";
import {
  countOf,
  reservedSeries,
  type SeriesName,
  summarize,
  type UsagePeriod,
} from "./usage-series.ts";

interface Metric extends Omit<ChartOptions, "onCursor"> {
  readonly name: SeriesName;
  readonly title: string;
  /** The total reservation of the instances. */
  readonly reserved?: UsageSeries;
  /** Begins the summary. */
  readonly total?: string;
}

interface UsageChartsProps {
  readonly service: ServiceReport;
  readonly period: UsagePeriod;
  readonly versions: readonly VersionSummary[];
}

/** A reservation that exceeds the peak by more than this factor is not drawn, because it would flatten the curve. */
const MAX_RESERVED_FACTOR = 5;

export function UsageCharts({ service, period, versions }: UsageChartsProps): JSX.Element {
  const { cpus, mem } = service.app;
  const [cursor, setCursor] = useState<number | undefined>(undefined);
  const metrics = useMemo(
    () => metricsOf(period, cpus, mem, versions),
    [period, cpus, mem, versions],
  );
  const requests = summarize(period.requestsPerSecond);
  const hasRoutes = (service.app.routes ?? []).some(({ host }) => host !== undefined);
  // A service whose routes were removed still shows the requests that it had.
  const hasRequests = requests !== undefined && (hasRoutes || requests.peak > 0);
  return (
    <>
      {metrics
        .filter(
          ({ name }) => hasRequests || (name !== "requestsPerSecond" && name !== "errorsPerSecond"),
        )
        .map((metric) => (
          <MetricChart
            key={metric.name}
            metric={metric}
            period={period}
            cursor={cursor}
            onCursor={setCursor}
          />
        ))}
      {hasRoutes && !hasRequests && (
        <p class="muted">No ingress has reported requests or errors for this period.</p>
      )}
    </>
  );
}

function metricsOf(
  period: UsagePeriod,
  cpus: number,
  mem: number,
  versions: readonly VersionSummary[],
): Metric[] {
  const requests = countOf(period, period.requestsPerSecond, Date.now());
  const errors = countOf(period, period.errorsPerSecond, Date.now());
  const estimate = (count: number, noun: string): string =>
    count === 0 ? `no ${noun}s` : `about ${formatCount(Number(count.toPrecision(3)), noun)}`;
  const share =
    errors > 0 && requests > 0
      ? ` (${formatSignificant(Number(((100 * errors) / requests).toPrecision(2)))}% of requests)`
      : "";
  const rate = (value: number): string => `${formatSignificant(value)}/s`;
  const memory = reservedSeries(period, "mem", mem, versions).map(
    (mebibytes) => mebibytes && mebibytes * 2 ** 20,
  );
  return [
    {
      name: "cpus",
      title: "CPU",
      format: formatSignificant,
      reserved: reservedSeries(period, "cpus", cpus, versions),
    },
    { name: "memoryBytes", title: "Memory", format: formatSize, unit: "bytes", reserved: memory },
    {
      name: "requestsPerSecond",
      title: "Requests",
      format: rate,
      total: estimate(requests, "request"),
    },
    {
      name: "errorsPerSecond",
      title: "Errors",
      format: rate,
      total: estimate(errors, "error") + share,
    },
    { name: "instances", title: "Instances", format: formatSignificant, unit: "count" },
  ];
}

interface MetricChartProps {
  readonly metric: Metric;
  readonly period: UsagePeriod;
  /** The index of the interval under the pointer. */
  readonly cursor: number | undefined;
  readonly onCursor: (index: number | undefined) => void;
}

function MetricChart({ metric, period, cursor, onCursor }: MetricChartProps): JSX.Element {
  const { name, title, format, unit, reserved, total } = metric;
  const { timesMs, rangeMs, rollouts, [name]: used } = period;
  const { summary, data } = useMemo(() => {
    const figures = summarize(used);
    const fits = reserved?.every(
      (amount) => (amount ?? 0) <= (figures?.peak ?? 0) * MAX_RESERVED_FACTOR,
    );
    const bound = fits ? reserved! : used.map(() => null);
    // At the start of its interval, a value could seem to precede the rollout that caused it.
    const middlesMs = timesMs.map((ms) => ms + period.stepMs / 2);
    return {
      summary: figures,
      data: { timesMs: middlesMs, rangeMs, used, bound, marks: rollouts },
    };
  }, [metric, period]);
  if (summary === undefined)
    return <p class="muted">{title}: nothing was measured in this period.</p>;

  const clock = (index: number): string =>
    formatClock(timesMs[index]!).slice(0, period.stepMs < 60_000 ? 8 : 5);
  const index =
    cursor !== undefined && cursor < used.length
      ? cursor
      : used.findLastIndex((value) => value !== null);
  const [value, limit] = [used[index] ?? null, reserved?.[index] ?? null];
  const peak = `peak ${format(summary.peak)} at ${clock(summary.peakIndex)}`;
  const figures = summary.peak === 0 ? [] : [`average ${format(summary.average)}`, peak];
  return (
    <div class={`metric metric-${name}`} role="group" aria-label={title}>
      <div class="metric-header">
        <h3>{title}</h3>
        <span class="metric-value">
          <strong>{value === null ? "Not measured" : format(value)}</strong>
          <span class="muted">
            {limit !== null && (
              <>
                {" of "}
                <span class={data.bound === reserved ? "metric-bound" : undefined}>
                  {format(limit)} reserved
                </span>
              </>
            )}
            {` at ${clock(index)}`}
          </span>
        </span>
        <small>{[total ?? [], figures].flat().join(" · ")}</small>
      </div>
      <TimeChart
        label={`${title} over time`}
        data={data}
        format={format}
        unit={unit}
        onCursor={onCursor}
      />
    </div>
  );
}
