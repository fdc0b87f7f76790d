/** Connects this process's metrics to OpenTelemetry exporters. Loaded only when metrics are exported. */
import type { Meter } from "@opentelemetry/api";
import {
  AggregationTemporality,
  InstrumentType,
  MeterProvider,
  PeriodicExportingMetricReader,
  type PushMetricExporter,
} from "@opentelemetry/sdk-metrics";
import type { TelemetryConfiguration } from "../configuration.ts";
import { type CounterMetric, HistogramMetric, type Metric, ObservedMetric } from "./metrics.ts";
import { ObservedProducer, type ProducerOptions } from "./observed-producer.ts";

export interface MeteringOptions extends Pick<ProducerOptions, "resource" | "scope"> {
  readonly exporters: readonly PushMetricExporter[];
  readonly interval: TelemetryConfiguration["metricInterval"];
}

export function exportMetrics(metrics: readonly Metric[], { resource, scope, exporters, interval }: MeteringOptions): MeterProvider {
  const observed = metrics.filter((metric) => metric instanceof ObservedMetric);
  const readers = exporters.map((exporter) => {
    const temporality = exporter.selectAggregationTemporality?.(InstrumentType.OBSERVABLE_COUNTER) ?? AggregationTemporality.CUMULATIVE;
    const producer = new ObservedProducer({ resource, scope, metrics: observed, temporality });
    return new PeriodicExportingMetricReader({ exporter, ...interval, metricProducers: [producer] });
  });
  const provider = new MeterProvider({ resource, readers });
  const meter = provider.getMeter(scope.name, scope.version);
  for (const metric of metrics) if (!(metric instanceof ObservedMetric)) register(meter, metric);
  return provider;
}

/** The series of counters and histograms never end, so the SDK can keep them. */
function register(meter: Meter, metric: CounterMetric | HistogramMetric): void {
  const { name, unit, description, boundaries = [] } = metric.declaration;
  if (metric instanceof HistogramMetric) {
    const histogram = meter.createHistogram(name, { unit, description, advice: { explicitBucketBoundaries: [...boundaries] } });
    metric.listener = (value, attributes) => histogram.record(value, attributes);
  } else {
    const observable = meter.createObservableCounter(name, { unit, description });
    observable.addCallback((result) => metric.points().forEach(({ value, attributes }) => result.observe(value, attributes)));
  }
}
