/** The OpenTelemetry exporters, each loaded on demand. They read their connection settings from the environment themselves. */
import type { MeterProvider } from "@opentelemetry/api";
import type { LogRecordExporter } from "@opentelemetry/sdk-logs";
import type { PushMetricExporter } from "@opentelemetry/sdk-metrics";
import type { SpanExporter } from "@opentelemetry/sdk-trace";
import type { Exporter } from "./configuration.ts";

type Pushed = Exclude<Exporter, "prometheus">;

/** `selfObsMeterProvider` receives the exporter's metrics about itself. */
interface Options {
  readonly selfObsMeterProvider?: MeterProvider;
}

type Exporters<T> = { readonly [E in Pushed]: (options: Options) => Promise<T> };

export const spanExporters: Exporters<SpanExporter> = {
  grpc: async (options) => new (await import("@opentelemetry/exporter-trace-otlp-grpc")).OTLPTraceExporter(options),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-trace-otlp-proto")).OTLPTraceExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-trace-otlp-http")).OTLPTraceExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-trace")).ConsoleSpanExporter(),
};

export const metricExporters: Exporters<PushMetricExporter> = {
  grpc: async (options) => new (await import("@opentelemetry/exporter-metrics-otlp-grpc")).OTLPMetricExporter(options),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-metrics-otlp-proto")).OTLPMetricExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-metrics-otlp-http")).OTLPMetricExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-metrics")).ConsoleMetricExporter(),
};

export const logExporters: Exporters<LogRecordExporter> = {
  grpc: async (options) => new (await import("@opentelemetry/exporter-logs-otlp-grpc")).OTLPLogExporter(options),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-logs-otlp-proto")).OTLPLogExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-logs-otlp-http")).OTLPLogExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-logs")).ConsoleLogRecordExporter(),
};

/** An exporter that rejects its settings is reported to `onProblem` and skipped, because telemetry must not stop a process. */
export async function createExporters<T>(
  all: Exporters<T>,
  names: readonly Exporter[],
  options: Options,
  onProblem: (name: Exporter, error: unknown) => void,
): Promise<T[]> {
  const create = (name: Pushed): Promise<T | undefined> => all[name](options).catch((error: unknown) => void onProblem(name, error));
  const created = await Promise.all(names.filter((name) => name !== "prometheus").map(create));
  return created.filter((exporter) => exporter !== undefined);
}
