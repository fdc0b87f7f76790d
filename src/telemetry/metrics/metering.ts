/** Connects this process's metrics to OpenTelemetry exporters. Loaded only when metrics are exported. */
import type { Meter } from "@opentelemetry/api";
import { AggregationTemporality, InstrumentType, MeterProvider, type PushMetricExporter } from "@opentelemetry/sdk-metrics";
import type { TelemetryConfiguration } from "../configuration.ts";
import { HistogramProducer } from "./histogram-producer.ts";
import { daemonMetrics, masterMetrics, watchedMetrics } from "./instruments.ts";
import { DaemonMetricReader, type ReaderOptions } from "./metric-reader.ts";
import { CounterMetric, HistogramMetric, type Metric, ObservedMetric } from "./metrics.ts";
import { ObservedProducer, type ProducerOptions } from "./observed-producer.ts";

export interface MeteringOptions extends Pick<ProducerOptions, "resource" | "scope">, Omit<ReaderOptions, "watched" | "heartbeat"> {
  readonly exporters: readonly PushMetricExporter[];
  readonly interval: TelemetryConfiguration["metricInterval"];
}

export function exportMetrics(metrics: readonly Metric[], { resource, scope, exporters, interval, ...timing }: MeteringOptions): MeterProvider {
  const counters = metrics.filter((metric) => metric instanceof CounterMetric);
  const observed = metrics.filter((metric) => metric instanceof ObservedMetric);
  const histograms = metrics.filter((metric) => metric instanceof HistogramMetric);
  const isMaster = metrics.some(({ declaration }) => declaration === masterMetrics.leaderStatus);
  const watched = isMaster ? metrics.filter(({ declaration }) => watchedMetrics.has(declaration)) : [];
  const uptime = observed.filter(({ declaration }) => declaration === daemonMetrics.processUptime);
  const readers = exporters.map((exporter) => {
    const temporalityOf = (type: InstrumentType): AggregationTemporality =>
      exporter.selectAggregationTemporality?.(type) ?? AggregationTemporality.CUMULATIVE;
    const metricProducers = [
      new ObservedProducer(
        { resource, scope, metrics: observed, temporality: temporalityOf(InstrumentType.OBSERVABLE_COUNTER) },
        () => reader.isEarly,
      ),
      new HistogramProducer({ resource, scope, metrics: histograms, temporality: temporalityOf(InstrumentType.HISTOGRAM) }),
    ];
    const heartbeat = new ObservedProducer({ resource, scope, metrics: uptime, temporality: AggregationTemporality.CUMULATIVE });
    const reader: DaemonMetricReader = new DaemonMetricReader({ exporter, ...interval, ...timing, watched, heartbeat, metricProducers });
    return reader;
  });
  const provider = new MeterProvider({ resource, readers });
  const meter = provider.getMeter(scope.name, scope.version);
  for (const counter of counters) register(meter, counter);
  return provider;
}

/** The series of a counter never end, so the SDK can keep them. */
function register(meter: Meter, counter: CounterMetric): void {
  const { name, unit, description } = counter.declaration;
  const observable = meter.createObservableCounter(name, { unit, description });
  observable.addCallback((result) => counter.points().forEach(({ value, attributes }) => result.observe(value, attributes)));
}
