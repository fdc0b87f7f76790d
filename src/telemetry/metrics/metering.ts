/** Registers this process's metrics with an OpenTelemetry meter. Loaded only when metrics are exported. */

import type { Attributes, Meter, ObservableResult } from "@opentelemetry/api";

import { type Metric, ObservedMetric, HistogramMetric } from "./metrics.ts";

export function exportMetrics(meter: Meter, metrics: readonly Metric[]): void {
  for (const metric of metrics) exportMetric(meter, metric);
}

function exportMetric(meter: Meter, metric: Metric): void {
  const { name, unit, description, kind, boundaries = [] } = metric.declaration;
  if (metric instanceof HistogramMetric) {
    const histogram = meter.createHistogram(name, { unit, description, advice: { explicitBucketBoundaries: [...boundaries] } });
    metric.listener = (value, attributes) => histogram.record(value, attributes);
  } else if (metric instanceof ObservedMetric) {
    const create = { total: "createObservableCounter", updowncounter: "createObservableUpDownCounter", gauge: "createObservableGauge" } as const;
    const observable = meter[create[kind as keyof typeof create]](name, { unit, description });
    observable.addCallback((result: ObservableResult) => metric.read((value: number, attributes?: Attributes) => result.observe(value, attributes)));
  } else {
    const observable = meter.createObservableCounter(name, { unit, description });
    observable.addCallback((result) => metric.points().forEach(({ value, attributes }) => result.observe(value, attributes)));
  }
}
