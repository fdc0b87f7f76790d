/** The OpenTelemetry exporters, each loaded on demand. They read their connection settings from the environment themselves. */
import type { MeterProvider } from "@opentelemetry/api";
import type { LogRecordExporter } from "@opentelemetry/sdk-logs";
import type { PushMetricExporter } from "@opentelemetry/sdk-metrics";
import type { SpanExporter } from "@opentelemetry/sdk-trace";
import { errorChain } from "../util/base/errors.ts";
import { CollectorConnection, type ConnectionOptions } from "./collector-connection.ts";
import type { Exporter } from "./configuration.ts";
import type { Signal } from "./export-failures.ts";
import { type BatchExporter, withTransport } from "./exporter-internals.ts";
import type { Logger } from "./logs/logger.ts";

type Pushed = Exclude<Exporter, "prometheus">;

/** `selfObsMeterProvider` receives the exporter's metrics about itself. */
interface Options {
  readonly selfObsMeterProvider?: MeterProvider;
}

type Exporters<T> = { readonly [E in Pushed]: (options: Options) => Promise<T> };

export const spanExporters: Exporters<SpanExporter> = {
  grpc: async (options) => overGrpc("traces", new (await import("@opentelemetry/exporter-trace-otlp-grpc")).OTLPTraceExporter(options)),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-trace-otlp-proto")).OTLPTraceExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-trace-otlp-http")).OTLPTraceExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-trace")).ConsoleSpanExporter(),
};

export const metricExporters: Exporters<PushMetricExporter> = {
  grpc: async (options) => overGrpc("metrics", new (await import("@opentelemetry/exporter-metrics-otlp-grpc")).OTLPMetricExporter(options)),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-metrics-otlp-proto")).OTLPMetricExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-metrics-otlp-http")).OTLPMetricExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-metrics")).ConsoleMetricExporter(),
};

export const logExporters: Exporters<LogRecordExporter> = {
  grpc: async (options) => overGrpc("logs", new (await import("@opentelemetry/exporter-logs-otlp-grpc")).OTLPLogExporter(options)),
  "http/protobuf": async (options) => new (await import("@opentelemetry/exporter-logs-otlp-proto")).OTLPLogExporter(options),
  "http/json": async (options) => new (await import("@opentelemetry/exporter-logs-otlp-http")).OTLPLogExporter(options),
  console: async () => new (await import("@opentelemetry/sdk-logs")).ConsoleLogRecordExporter(),
};

async function overGrpc<T extends object>(signal: Signal, exporter: T): Promise<T> {
  const { GrpcTransport } = await import("./grpc-transport.ts");
  return withTransport(exporter, new GrpcTransport(signal));
}

export interface SignalOptions<Batch> extends Omit<ConnectionOptions<Batch>, "protocol" | "create"> {
  readonly names: readonly Exporter[];
  readonly options: Options;
  readonly log: Logger;
}

export interface SignalExporters<Batch> {
  readonly collector: CollectorConnection<Batch> | undefined;
  readonly console: BatchExporter<Batch> | undefined;
}

/** An exporter that rejects its settings is reported and skipped, because telemetry must not stop a process. */
export async function createExporters<Batch>(all: Exporters<BatchExporter<Batch>>, given: SignalOptions<Batch>): Promise<SignalExporters<Batch>> {
  const { names, options, signal, subject = signal, failures, log } = given;
  const protocol = names.find((name) => name !== "console" && name !== "prometheus");
  const report = (error: unknown): undefined => {
    const cause = "correct the endpoint or the headers in OTEL_EXPORTER_OTLP_…";
    // The error may quote a secret header.
    log.warn(`${signal} are not exported over ${protocol}: ${cause} (${errorChain(error).join(": ").replace(/".*"/gs, "…")})`);
    failures.set(subject, cause);
    return undefined;
  };
  return {
    collector: protocol && (await CollectorConnection.open({ ...given, protocol, create: () => all[protocol](options) }).catch(report)),
    console: names.includes("console") ? await all.console(options) : undefined,
  };
}
