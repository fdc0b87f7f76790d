/** Wires the OpenTelemetry SDK. Imported by start.ts only when something is exported, exporters only when used. */

import { DiagLogLevel, diag, type MeterProvider, SeverityNumber } from "@opentelemetry/api";
import { diagLogLevelFromString, setGlobalErrorHandler } from "@opentelemetry/core";
import type { LogRecordExporter } from "@opentelemetry/sdk-logs";
import type { PushMetricExporter, ResourceMetrics } from "@opentelemetry/sdk-metrics";

import { MesarchError } from "../util/base/errors.ts";
import type { CollectorConnection } from "./collector-connection.ts";
import type { TelemetryConfiguration } from "./configuration.ts";
import type { ExportFailures } from "./export-failures.ts";
import { createExporters, logExporters, metricExporters, spanExporters } from "./exporters.ts";
import type { Identity } from "./identity.ts";
import type { Logger } from "./logs/logger.ts";
import type { Metric } from "./metrics/metrics.ts";
import { type Measured, telemetryOff } from "./off.ts";
import { createResource, type ProcessResource } from "./resource.ts";
import type { SpanName } from "./traces/spans.ts";
import { runInSpan, type Span, type SpanOptions, type Telemetry } from "./telemetry.ts";
import { startTimeout, scaled } from "../util/async/timeout.ts";

/** The longest a shutdown waits for the collector, in milliseconds. */
const SHUTDOWN_MS = 2000;

/** At most one complaint about a failing export in this many milliseconds. */
const COMPLAINT_INTERVAL_MS = 60_000;
/** The tracer's warnings that a span has reached a configured limit. The span is still exported, with a count of what was dropped. */
const SPAN_LIMIT_WARNING = /^(Dropping extra attributes|No events allowed|Dropped \d+ (events|links) because)/;

/** What a signal contributes, and how to end it. */
interface Pipeline<T> {
  readonly value: T;
  shutdown(): Promise<void>;
}

export interface SdkOptions {
  readonly configuration: TelemetryConfiguration;
  readonly identity: Identity;
  readonly metrics: readonly Metric[];
  readonly measured: Measured;
  readonly failures: ExportFailures;
  readonly log: Logger;
}

/** What all signals need. */
interface Common extends ProcessResource {
  readonly version: string;
  readonly configuration: TelemetryConfiguration;
  readonly failures: ExportFailures;
  readonly log: Logger;
}

export async function startSdk({ configuration, identity, metrics, measured, failures, log }: SdkOptions): Promise<Telemetry> {
  const isSetUp = reportTrouble(log);
  const stopping = new AbortController();
  const common = { ...createResource(identity, stopping.signal), version: identity.attributes["service.version"]!, configuration, failures, log };
  const metering = await startMetrics(common, metrics);
  const observed = metering && { selfObsMeterProvider: metering.value };
  const tracing = await startTracing(common, observed);
  const logging = await startLogs(common, observed);
  isSetUp();
  const untraced = telemetryOff(log);
  const shutdown = async (): Promise<void> => {
    stopping.abort();
    await Promise.all([tracing?.shutdown(), logging?.shutdown()]).catch((error: unknown) => stopAfterFailure(metering, error));
    // Last, as it tells of the others.
    await metering?.shutdown();
  };
  return createTelemetry(log, {
    ...measured,
    enabled: tracing !== undefined,
    keepsFailovers: tracing?.value.keepsFailovers ?? false,
    startSpan: tracing?.value.startSpan ?? untraced.startSpan,
    received: tracing?.value.received ?? untraced.received,
    exportRecord: logging?.value,
    stop: once(() => withinShutdownTime(shutdown(), log)),
  });
}

interface Parts extends Measured {
  readonly enabled: boolean;
  readonly keepsFailovers: boolean;
  readonly startSpan: (name: SpanName, options?: SpanOptions) => Span;
  readonly received: () => Promise<void>;
  readonly exportRecord: Telemetry["exportRecord"];
  readonly stop: () => Promise<void>;
}

function createTelemetry(log: Logger, parts: Parts): Telemetry {
  const { stop, ...shared } = parts;
  return {
    ...shared,
    log,
    span: (name, options, fn) => runInSpan(parts.startSpan(name, options), fn),
    withLog: (other) => createTelemetry(other, parts),
    [Symbol.asyncDispose]: stop,
  };
}

interface Observed {
  readonly selfObsMeterProvider: MeterProvider;
}

interface Tracing extends Pick<Parts, "startSpan" | "keepsFailovers"> {
  /** Undefined: there is no collector. */
  readonly received: Parts["received"] | undefined;
}

async function startTracing(
  { resource, version, configuration, ...reporting }: Common,
  observed: Observed | undefined,
): Promise<Pipeline<Tracing> | undefined> {
  const { collector, console } = await createExporters(spanExporters, {
    ...reporting,
    signal: "traces",
    names: configuration.traces,
    options: { ...observed },
  });
  if (collector === undefined && console === undefined) return undefined;
  const [{ BatchSpanProcessor }, { createSampler }, { createTracer }, { Receipts }, { Redelivery }] = await Promise.all([
    import("@opentelemetry/sdk-trace"),
    import("./traces/sampler.ts"),
    import("./traces/tracing.ts"),
    import("./traces/receipts.ts"),
    import("./traces/redelivery.ts"),
  ]);
  // What is printed has reached no collector.
  const redelivery = collector && new Redelivery(collector);
  const receipts = redelivery && new Receipts(redelivery);
  const exporters = [receipts, console].filter((each) => each !== undefined);
  const processors = exporters.map((exporter) => new BatchSpanProcessor({ exporter, ...configuration.spanBatch, ...observed }));
  const sampler = createSampler(configuration.sampler);
  const tracerOptions = { resource, scope: { name: "mesarch", version }, limits: configuration.spanLimits };
  if (collector !== undefined) {
    const startProbe = createTracer({ ...tracerOptions, sampler: () => true, onEnd: (span) => collector.export([span], () => {}) });
    collector.sendProbe = () => startProbe("mesarch.export.probe").end();
  }
  const startSpan = createTracer({
    ...tracerOptions,
    sampler,
    onEnd(span) {
      receipts?.ended(span);
      redelivery?.ended(span);
      for (const processor of processors) processor.onEnd(span);
    },
  });
  return {
    value: {
      startSpan,
      keepsFailovers: sampler({ name: "mesarch.failover", traceId: "", parent: undefined, isShared: true }),
      received: receipts && (() => receipts.received()),
    },
    shutdown: async () =>
      void (await Promise.all(processors.map((processor) => processor.shutdown())).catch((error: unknown) => stopAfterFailure(receipts, error))),
  };
}

/** A failed flush ends a shutdown early, and the remaining part would keep exporting. Its collector may be away, so it is not awaited. */
function stopAfterFailure(remaining: Pick<Pipeline<unknown>, "shutdown"> | undefined, error: unknown): never {
  remaining?.shutdown().catch(() => {});
  throw error;
}

async function startMetrics(
  { resource, identified, version, configuration, ...reporting }: Common,
  metrics: readonly Metric[],
): Promise<Pipeline<MeterProvider> | undefined> {
  const { collector, console } = await createExporters(metricExporters, {
    ...reporting,
    signal: "metrics",
    names: configuration.metrics,
    options: {},
    // The next cumulative export replaces a lost one.
    retriesWhenBusy: /^(delta|lowmemory)$/i.test(process.env["OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE"] ?? ""),
    refusalIntervalMs: configuration.metricInterval.exportIntervalMillis,
  });
  if (collector === undefined && console === undefined) return undefined;
  const { exportMetrics } = await import("./metrics/metering.ts");
  const exporters = [collector && withTemporality(collector), console as PushMetricExporter | undefined].filter((each) => each !== undefined);
  const timing = {
    interval: configuration.metricInterval,
    identified,
    connectionState: () => collector?.state ?? "accepted",
  };
  const provider = exportMetrics(metrics, { resource, scope: { name: "mesarch", version }, exporters, ...timing });
  return { value: provider, shutdown: () => provider.shutdown() };
}

/** A reader asks its exporter for the temporality, which OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE sets. */
function withTemporality(collector: CollectorConnection<ResourceMetrics>): PushMetricExporter {
  const exporter = collector.exporter as Required<PushMetricExporter>;
  return Object.assign(collector, { selectAggregationTemporality: exporter.selectAggregationTemporality.bind(exporter) });
}

async function startLogs(
  { resource, version, configuration, ...reporting }: Common,
  observed: Observed | undefined,
): Promise<Pipeline<Telemetry["exportRecord"]> | undefined> {
  const created = await createExporters(logExporters, { ...reporting, signal: "logs", names: configuration.logs, options: { ...observed } });
  const exporters = [created.collector, created.console as LogRecordExporter | undefined].filter((each) => each !== undefined);
  if (exporters.length === 0) return undefined;
  const [{ BatchLogRecordProcessor, LoggerProvider }, { exportLine, exportRecord }] = await Promise.all([
    import("@opentelemetry/sdk-logs"),
    import("./logs/log-export.ts"),
  ]);
  const processors = exporters.map((exporter) => new BatchLogRecordProcessor({ exporter, ...configuration.logBatch, ...observed }));
  const provider = new LoggerProvider({ resource, logRecordLimits: configuration.logLimits, processors });
  const logger = provider.getLogger("mesarch", version);
  if (created.collector !== undefined) {
    created.collector.sendProbe = () => logger.emit({ severityNumber: SeverityNumber.DEBUG, severityText: "debug", body: "export probe" });
  }
  reporting.log.forward((line) => exportLine(logger, line));
  return { value: (...record) => exportRecord(logger, ...record), shutdown: () => provider.shutdown() };
}

/**
 * Losing telemetry must be seen, and must not flood the log when a collector is away. Returns what to call once all is set up:
 * before that, what the packages say is about variables, and is said in full.
 */
function reportTrouble(log: Logger): () => void {
  let isSetUp = false;
  let quietUntil = 0;
  let suppressed = 0;
  const complain = (error: unknown): void => {
    if (!isSetUp) return log.warn(`OpenTelemetry: ${String(error)}`);
    suppressed++;
    if (performance.now() < quietUntil) return;
    quietUntil = performance.now() + COMPLAINT_INTERVAL_MS;
    log.warn("telemetry could not be exported", { error, count: suppressed });
    suppressed = 0;
  };
  setGlobalErrorHandler(complain);
  const warn = (message: string): void => {
    if (!SPAN_LIMIT_WARNING.test(message)) complain(message);
  };
  const tell = (message: string): void => log.info(`OpenTelemetry: ${message}`);
  diag.setLogger(
    { error: complain, warn, info: tell, debug: tell, verbose: tell },
    { logLevel: diagLogLevelFromString(process.env["OTEL_LOG_LEVEL"]?.trim() || "warn") ?? DiagLogLevel.WARN, suppressOverrideMessage: true },
  );
  return () => void (isSetUp = true);
}

async function withinShutdownTime(ending: Promise<void>, log: Logger): Promise<void> {
  const limitMs = scaled(SHUTDOWN_MS);
  const { promise: limit, reject } = Promise.withResolvers<never>();
  const cancel = startTimeout(limitMs, () => reject(new MesarchError("timed_out", `the collector did not take the rest within ${limitMs} ms`)));
  try {
    await Promise.race([ending, limit]);
  } catch (error) {
    log.warn("telemetry could not be flushed", { error });
  } finally {
    ending.catch(() => {});
    cancel();
  }
}

function once(fn: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | undefined;
  return () => (running ??= fn());
}
