/**
 * Exports the observed metrics with exactly the series that `/metrics` shows. The SDK's observable instruments cannot do that: they
 * repeat a sum's last value forever, and ended series count toward their limit of 2,000.
 *
 * A collector keeps the last value of a series for minutes, and the exporters cannot mark it as stale. So a series of an
 * updowncounter ends with one 0, which keeps sums over processes right. For example, the running tasks of a master:
 *
 *     collection   1: standby   2: leader   3: standby   4: standby
 *     exported     0            3           0            nothing
 *
 * So does a problem, so that a rule can ignore a brief one. Other gauges do not: rules that test only for a series would fire sooner.
 *
 * The first collection also ends the declared series, because an earlier process with the same identity may have crashed as the leader.
 */
import { type HrTime, ValueType } from "@opentelemetry/api";
import { callWithTimeout, type InstrumentationScope, millisToHrTime } from "@opentelemetry/core";
import type { Resource } from "@opentelemetry/resources";
import {
  AggregationTemporality,
  type CollectionResult,
  type DataPoint,
  DataPointType,
  type MetricData,
  type MetricProducer,
} from "@opentelemetry/sdk-metrics";
import { masterMetrics } from "./instruments.ts";
import { combinations, type ObservedMetric, type Point } from "./metrics.ts";

export interface ProducerOptions<M = ObservedMetric> {
  readonly resource: Resource;
  readonly scope: InstrumentationScope;
  readonly metrics: readonly M[];
  /** The temporality that the exporter wants for totals or histograms. Gauges and updowncounters always have their current value. */
  readonly temporality: AggregationTemporality;
}

/** By the JSON of their attributes. */
type Series = ReadonlyMap<string, DataPoint<number>>;

const DEFAULT_TIMEOUT_MS = 30_000;

/** It remembers its last collection, so each reader needs its own. */
export class ObservedProducer implements MetricProducer {
  readonly #options: ProducerOptions;
  readonly #isEarly: () => boolean;
  readonly #previous = new Map<ObservedMetric, Series>();
  #collectedAt = millisToHrTime(Date.now());

  /** `isEarly` returns whether the current collection comes before the end of the interval. */
  constructor(options: ProducerOptions, isEarly: () => boolean = () => false) {
    this.#isEarly = isEarly;
    this.#options = options;
    const [startTime, endTime] = [this.#collectedAt, this.#collectedAt];
    for (const metric of options.metrics) {
      const declared = metric.declaration.kind === "updowncounter" ? combinations(Object.entries(metric.declaration.keys)) : [];
      this.#previous.set(metric, new Map(declared.map((attributes) => [keyOf(attributes), { attributes, value: 0, startTime, endTime }])));
    }
  }

  async collect({ timeoutMillis = DEFAULT_TIMEOUT_MS }: { timeoutMillis?: number } = {}): Promise<CollectionResult> {
    const { resource, scope, metrics } = this.#options;
    const readings = await Promise.allSettled(metrics.map((metric) => callWithTimeout(metric.points(), timeoutMillis)));
    const now = millisToHrTime(Date.now());
    const data = readings.flatMap((reading, at) => (reading.status === "fulfilled" ? [this.#dataOf(metrics[at]!, reading.value, now)] : []));
    this.#collectedAt = now;
    return {
      resourceMetrics: { resource, scopeMetrics: [{ scope, metrics: data.filter(({ dataPoints }) => dataPoints.length > 0) }] },
      errors: readings.flatMap((reading) => (reading.status === "rejected" ? [reading.reason as unknown] : [])),
    };
  }

  #dataOf(metric: ObservedMetric, points: readonly Point[], endTime: HrTime): MetricData {
    const { name, unit, description, kind } = metric.declaration;
    const isProblem = metric.declaration === masterMetrics.problems;
    const isDelta = kind === "total" && this.#options.temporality === AggregationTemporality.DELTA;
    const previous = this.#previous.get(metric)!;
    const current = new Map<string, DataPoint<number>>();
    const exported = new Map<string, DataPoint<number>>();
    for (const { attributes, value } of points) {
      const key = keyOf(attributes);
      const last = previous.get(key);
      // Early exports coincide with failovers, whose brief problems a collector would show for minutes. Only a host's alert is urgent.
      if (isProblem && last === undefined && attributes["kind"] !== "host" && this.#isEarly()) continue;
      const wasReset = kind === "total" && last !== undefined && value < last.value;
      const before = wasReset ? undefined : last;
      const point = { attributes, value, startTime: before?.startTime ?? this.#collectedAt, endTime };
      current.set(key, point);
      exported.set(key, isDelta ? { ...point, value: value - (before?.value ?? 0), startTime: before?.endTime ?? point.startTime } : point);
    }
    if (kind === "updowncounter" || isProblem) {
      for (const [key, point] of previous) if (!current.has(key)) exported.set(key, { ...point, value: 0, endTime });
    }
    this.#previous.set(metric, current);
    const common = {
      descriptor: { name, unit, description, valueType: ValueType.DOUBLE },
      aggregationTemporality: isDelta ? AggregationTemporality.DELTA : AggregationTemporality.CUMULATIVE,
      dataPoints: [...exported.values()],
    };
    if (kind === "gauge") return { ...common, dataPointType: DataPointType.GAUGE };
    return { ...common, dataPointType: DataPointType.SUM, isMonotonic: kind === "total" };
  }
}

function keyOf(attributes: Point["attributes"]): string {
  return JSON.stringify(Object.entries(attributes).sort(([a], [b]) => (a < b ? -1 : 1)));
}
