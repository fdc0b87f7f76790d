/** Wires the OpenTelemetry SDK. Imported by start.ts only when something is exported, exporters only when used. */

import { DiagLogLevel, diag, type MeterProvider } from "@opentelemetry/api";
import { diagLogLevelFromString, setGlobalErrorHandler } from "@opentelemetry/core";
import type { Resource } from "@opentelemetry/resources";

import { errorChain, MesarchError } from "../util/base/errors.ts";
import type { TelemetryConfiguration } from "./configuration.ts";
import { createExporters, logExporters, metricExporters, spanExporters } from "./exporters.ts";
import type { Identity } from "./identity.ts";
import type { Logger } from "./logs/logger.ts";
import type { Metric } from "./metrics/metrics.ts";
import { type Measured, telemetryOff } from "./off.ts";
import { createResource } from "./resource.ts";
import type { SpanName } from "./traces/spans.ts";
import { runInSpan, type Span, type SpanOptions, type Telemetry } from "./telemetry.ts";
import { startTimeout, scaled } from "../util/async/timeout.ts";

/** The longest a shutdown waits for the collector, in milliseconds. */
const SHUTDOWN_MS = 2000;

/** At most one complaint about a failing export in this many milliseconds. */
const COMPLAINT_INTERVAL_MS = 60_000;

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
  readonly log: Logger;
}

/** What all signals need. */
interface Common {
  readonly resource: Resource;
  readonly version: string;
  readonly configuration: TelemetryConfiguration;
  readonly log: Logger;
}

export async function startSdk({ configuration, identity, metrics, measured, log }: SdkOptions): Promise<Telemetry> {
  const isSetUp = reportTrouble(log);
  const stopping = new AbortController();
  const common = { resource: createResource(identity, stopping.signal), version: identity.attributes["service.version"]!, configuration, log };
  const metering = await startMetrics(common, metrics);
  const observed = metering && { selfObsMeterProvider: metering.value };
  const tracing = await startTracing(common, observed);
  const logging = await startLogs(common, observed);
  isSetUp();
  const untraced = telemetryOff(log);
  const shutdown = async (): Promise<void> => {
    stopping.abort();
    await Promise.all([tracing?.shutdown(), logging?.shutdown()]);
    // Last, as it tells of the others.
    await metering?.shutdown();
  };
  return createTelemetry(log, {
    ...measured,
    enabled: tracing !== undefined,
    keepsFailovers: tracing?.value.keepsFailovers ?? false,
    startSpan: tracing?.value.startSpan ?? untraced.startSpan,
    received: tracing?.value.received ?? untraced.received,
    stop: once(() => withinShutdownTime(shutdown(), log)),
  });
}

interface Parts extends Measured {
  readonly enabled: boolean;
  readonly keepsFailovers: boolean;
  readonly startSpan: (name: SpanName, options?: SpanOptions) => Span;
  readonly received: () => Promise<void>;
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
  { resource, version, configuration, log }: Common,
  observed: Observed | undefined,
): Promise<Pipeline<Tracing> | undefined> {
  const exporters = await createExporters(spanExporters, configuration.traces, { ...observed }, complainer("traces", log));
  if (exporters.length === 0) return undefined;
  const [{ BatchSpanProcessor, ConsoleSpanExporter }, { createSampler }, { createTracer }, { Receipts }] = await Promise.all([
    import("@opentelemetry/sdk-trace"),
    import("./traces/sampler.ts"),
    import("./traces/tracing.ts"),
    import("./traces/receipts.ts"),
  ]);
  // What is printed has reached no collector.
  const collector = exporters.find((exporter) => !(exporter instanceof ConsoleSpanExporter));
  const receipts = collector && new Receipts(collector);
  const processors = exporters.map((each) => {
    const exporter = each === collector ? receipts! : each;
    return new BatchSpanProcessor({ exporter, ...configuration.spanBatch, ...observed });
  });
  const sampler = createSampler(configuration.sampler);
  const startSpan = createTracer({
    resource,
    scope: { name: "mesarch", version },
    sampler,
    limits: configuration.spanLimits,
    onEnd(span) {
      receipts?.ended(span);
      for (const processor of processors) processor.onEnd(span);
    },
  });
  return {
    value: {
      startSpan,
      keepsFailovers: sampler({ name: "mesarch.failover", traceId: "", parent: undefined, isShared: true }),
      received: receipts && (() => receipts.received()),
    },
    shutdown: async () => void (await Promise.all(processors.map((processor) => processor.shutdown()))),
  };
}

async function startMetrics(
  { resource, version, configuration, log }: Common,
  metrics: readonly Metric[],
): Promise<Pipeline<MeterProvider> | undefined> {
  const exporters = await createExporters(metricExporters, configuration.metrics, {}, complainer("metrics", log));
  if (exporters.length === 0) return undefined;
  const [sdk, { exportMetrics }] = await Promise.all([import("@opentelemetry/sdk-metrics"), import("./metrics/metering.ts")]);
  for (const exporter of exporters) {
    // With cumulative temporality, the SDK keeps exporting a gauge's series after it has ended, such as a service's earlier state.
    const select = exporter.selectAggregationTemporality?.bind(exporter) ?? (() => sdk.AggregationTemporality.CUMULATIVE);
    exporter.selectAggregationTemporality = (type) => (type === sdk.InstrumentType.OBSERVABLE_GAUGE ? sdk.AggregationTemporality.DELTA : select(type));
  }
  const readers = exporters.map((exporter) => new sdk.PeriodicExportingMetricReader({ exporter, ...configuration.metricInterval }));
  const provider = new sdk.MeterProvider({ resource, readers });
  exportMetrics(provider.getMeter("mesarch", version), metrics);
  return { value: provider, shutdown: () => provider.shutdown() };
}

async function startLogs(
  { resource, version, configuration, log }: Common,
  observed: Observed | undefined,
): Promise<Pipeline<void> | undefined> {
  const exporters = await createExporters(logExporters, configuration.logs, { ...observed }, complainer("logs", log));
  if (exporters.length === 0) return undefined;
  const [{ BatchLogRecordProcessor, LoggerProvider }, { exportLine }] = await Promise.all([import("@opentelemetry/sdk-logs"), import("./logs/log-export.ts")]);
  const processors = exporters.map((exporter) => new BatchLogRecordProcessor({ exporter, ...configuration.logBatch, ...observed }));
  const provider = new LoggerProvider({ resource, logRecordLimits: configuration.logLimits, processors });
  const logger = provider.getLogger("mesarch", version);
  log.forward((line) => exportLine(logger, line));
  return { value: undefined, shutdown: () => provider.shutdown() };
}

/** Says what is wrong with an exporter's variables, but for what it quotes: headers may be secret. */
function complainer(signal: string, log: Logger): (exporter: string, error: unknown) => void {
  return (exporter, error) => {
    const why = errorChain(error).join(": ").replace(/".*"/gs, "…");
    log.warn(`${signal} are not exported over ${exporter}: correct the endpoint or the headers in OTEL_EXPORTER_OTLP_… (${why})`);
  };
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
  const tell = (message: string): void => log.info(`OpenTelemetry: ${message}`);
  diag.setLogger(
    { error: complain, warn: complain, info: tell, debug: tell, verbose: tell },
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
