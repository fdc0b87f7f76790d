/**
 * Exports the histograms, with every declared series from the first collection on. The SDK's own histograms appear only with their
 * first value, so Prometheus would see no increase for that value.
 */
import { type HrTime, ValueType } from "@opentelemetry/api";
import { millisToHrTime } from "@opentelemetry/core";
import { AggregationTemporality, type CollectionResult, DataPointType, type MetricData, type MetricProducer } from "@opentelemetry/sdk-metrics";
import type { HistogramMetric } from "./metrics.ts";
import type { ProducerOptions } from "./observed-producer.ts";

/** With delta temporality a collection resets its values, so each reader needs its own producer. */
export class HistogramProducer implements MetricProducer {
  readonly #options: ProducerOptions<HistogramMetric>;
  readonly #histograms: readonly HistogramMetric[];
  #startTime: HrTime = millisToHrTime(Date.now());

  constructor(options: ProducerOptions<HistogramMetric>) {
    this.#options = options;
    this.#histograms = options.temporality === AggregationTemporality.DELTA ? options.metrics.map((metric) => metric.fork()) : options.metrics;
  }

  async collect(): Promise<CollectionResult> {
    const { resource, scope, temporality } = this.#options;
    const now = millisToHrTime(Date.now());
    const metrics = this.#histograms.map((histogram) => this.#dataOf(histogram, now));
    if (temporality === AggregationTemporality.DELTA) {
      for (const histogram of this.#histograms) histogram.reset();
      this.#startTime = now;
    }
    return { resourceMetrics: { resource, scopeMetrics: [{ scope, metrics }] }, errors: [] };
  }

  #dataOf(histogram: HistogramMetric, endTime: HrTime): MetricData {
    const { name, unit, description, boundaries = [] } = histogram.declaration;
    return {
      descriptor: { name, unit, description, valueType: ValueType.DOUBLE },
      aggregationTemporality: this.#options.temporality,
      dataPointType: DataPointType.HISTOGRAM,
      dataPoints: histogram.distributions().map(({ attributes, counts, sum, min, max }) => {
        const count = counts.reduce((total, each) => total + each, 0);
        const buckets = { boundaries: [...boundaries], counts: [...counts] };
        return { attributes, startTime: this.#startTime, endTime, value: { buckets, count, sum, ...(count > 0 && { min, max }) } };
      }),
    };
  }
}
