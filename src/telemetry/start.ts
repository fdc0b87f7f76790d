import { checkHeaders } from "./key-value-list.ts";
import { cleanText } from "../util/base/clean-text.ts";
import { errorChain } from "../util/base/errors.ts";
import { trustHostAuthorities } from "../util/net/host-trust.ts";
import { endpointOf, type Exporter, isForeign, mayUseTls, NO_LIMIT_MS, readConfiguration, type TelemetryConfiguration } from "./configuration.ts";
import { ExportFailures, SIGNALS } from "./export-failures.ts";
import { type ProcessAttributes, Identity } from "./identity.ts";
import { agentMetrics, daemonMetrics, frameworkEventNames, frameworkMetrics, ingressMetrics, masterMetrics } from "./metrics/instruments.ts";
import type { Logger } from "./logs/logger.ts";
import { Metrics } from "./metrics/metrics.ts";
import { type Measured, telemetryOff } from "./off.ts";
import { prometheusPage } from "./metrics/prometheus.ts";
import { observeRuntime } from "./metrics/runtime.ts";
import type { SdkOptions } from "./sdk.ts";
import type { Telemetry } from "./telemetry.ts";

export interface TelemetryOptions extends Omit<ProcessAttributes, "service"> {
  readonly role: keyof typeof metricsOf;
  readonly log: Logger;
  /** Whether the port for Prometheus may be on this address. If not, it is on loopback. Default: on any. */
  readonly mayListenOn?: (host: string) => boolean;
}

const ofFrameworks = { ...frameworkMetrics, problems: masterMetrics.problems };
const metricsOf = { master: masterMetrics, agent: agentMetrics, services: ofFrameworks, cron: ofFrameworks, ingress: ingressMetrics };

/**
 * Measures, and exports what the process's OTEL_* variables ask for (see configuration.ts). Without any, OpenTelemetry
 * is not even loaded. Once per process: the exporters read the process's own environment, and report their errors globally.
 */
export async function startTelemetry({ role, log, mayListenOn = () => true, ...facts }: TelemetryOptions): Promise<Telemetry> {
  const identity = new Identity({ ...facts, service: `mesarch-${role}` }, role === "master" || role === "agent");
  const metrics = new Metrics([...Object.values(metricsOf[role]), ...Object.values(daemonMetrics)]);
  observeRuntime(metrics.instruments);
  if (role === "services" || role === "cron") for (const event of frameworkEventNames[role]) metrics.instruments.frameworkEvents.add(0, { event });
  const failures = new ExportFailures();
  const measured: Measured = {
    instruments: metrics.instruments,
    clusterIs: (id) => identity.setCluster(id),
    metricsPage: () => prometheusPage(metrics.all, identity.attributes),
    exportFailure: () => failures.describe(),
    openOutputSink: async () => (await import("./logs/task-output-sink.ts")).openOutputSink(failures, log),
  };
  tidy(process.env);
  await obeyFile(process.env, log, failures);
  normalizeForExporters(process.env);
  const configuration = withAllowedHost(readConfiguration(process.env), mayListenOn, log);
  removeInvalidHeaders(process.env);
  for (const [signal, cause] of configuration.failures) failures.set(signal, cause);
  const telemetry = await startExporters({ configuration, identity, metrics: metrics.all, measured, failures, log });
  for (const warning of configuration.warnings) log.warn(warning);
  return telemetry;
}

function withAllowedHost(configuration: TelemetryConfiguration, mayListenOn: (host: string) => boolean, log: Logger): TelemetryConfiguration {
  const { metrics, prometheus } = configuration;
  if (!metrics.includes("prometheus") || mayListenOn(prometheus.host)) return configuration;
  log.warn(
    `metrics are served on 127.0.0.1 instead of ${prometheus.host}, because this daemon has no certificate: use mesarch setup, or add --no-require-security`,
  );
  return { ...configuration, prometheus: { ...prometheus, host: "127.0.0.1" } };
}

/** Without the blanks, line ends and quotes that files of variables leave around values: the exporters would take them for a part. */
function tidy(env: NodeJS.ProcessEnv): void {
  for (const [name, value = ""] of Object.entries(env)) if (name.startsWith("OTEL_") && !isForeign(name)) env[name] = cleanText(value);
}

/** The exporters accept enumerations only in lower case, and no timeout of 0, which means no limit. Tasks inherit the protocol. */
function normalizeForExporters(env: NodeJS.ProcessEnv): void {
  for (const [name, value = ""] of Object.entries(env)) {
    if (/^OTEL_EXPORTER_OTLP_.*(PROTOCOL|COMPRESSION)$/.test(name)) env[name] = value.toLowerCase();
    if (/^OTEL_EXPORTER_OTLP_.*TIMEOUT$/.test(name) && value === "0") env[name] = String(NO_LIMIT_MS);
  }
}

/** Call it after the configuration is read, which warns about them. */
function removeInvalidHeaders(env: NodeJS.ProcessEnv): void {
  for (const [name, value = ""] of Object.entries(env)) if (/^OTEL_EXPORTER_OTLP_.*HEADERS$/.test(name)) env[name] = checkHeaders(value).valid;
}

/** With a file its word counts instead of the variables, which it may quote. Whoever reads those reads the file's from here on. */
async function obeyFile(env: NodeJS.ProcessEnv, log: Logger, failures: ExportFailures): Promise<void> {
  const path = env["OTEL_CONFIG_FILE"]?.trim();
  if (!path) return;
  let variables: Readonly<Record<string, string | undefined>> = { OTEL_SDK_DISABLED: "true" };
  try {
    const { readConfigurationFile } = await import("./configuration-file.ts");
    const translated = readConfigurationFile(path);
    variables = translated.variables;
    if (translated.ignored.length > 0) log.warn(`${path} has settings that are not supported: ${translated.ignored.join(", ")}`);
  } catch (error) {
    // After its first line, an error of the YAML parser quotes the file, which may have a header with a token.
    log.warn(
      `nothing is exported, as OTEL_CONFIG_FILE=${path} cannot be used: ${errorChain(error)
        .join(": ")
        .replace(/(at line \d+, column \d+).*/s, "$1")}`,
    );
    for (const signal of SIGNALS) failures.set(signal, `OTEL_CONFIG_FILE=${path} cannot be used (the log has the reason)`);
  }
  for (const name of Object.keys(env)) if (name.startsWith("OTEL_") && name !== "OTEL_CONFIG_FILE" && !isForeign(name)) delete env[name];
  Object.assign(env, variables);
}

/** What no variable asks for is not loaded. */
async function startExporters(options: SdkOptions): Promise<Telemetry> {
  const { configuration, measured, log } = options;
  const { traces, metrics, logs } = configuration;
  if (metrics.includes("prometheus")) {
    const { serveMetrics: servePage } = await import("./metrics/prometheus-server.ts");
    servePage(configuration.prometheus, measured.metricsPage, log);
  }
  if (![...traces, ...metrics, ...logs].some((exporter) => exporter !== "prometheus")) return telemetryOff(log, measured);
  log.info(`telemetry: ${["traces", "metrics", "logs"].map((signal) => target(signal, configuration[signal as "traces"])).join(", ")}`);
  if (mayUseTls(process.env)) trustHostAuthorities();
  const { startSdk } = await import("./sdk.ts");
  return startSdk(options);
}

function target(signal: string, exporters: readonly Exporter[]): string {
  const targets = exporters.map((name) =>
    name === "console" || name === "prometheus" ? `to ${name}` : `to ${endpointOf(process.env, signal)} over ${name}`,
  );
  return `${signal} ${targets.join(" and ") || "off"}`;
}
