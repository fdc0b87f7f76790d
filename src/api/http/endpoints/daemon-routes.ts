/** Routes that masters and agents share. Each daemon reports on itself, so none of them needs the leader (Mesos 14.1). */
import type { DaemonFacts } from "../../daemon-calls.ts";
import { double, quote } from "../../../wire/json/index.ts";
import { PROMETHEUS_CONTENT_TYPE } from "../../../telemetry/metrics/prometheus-server.ts";
import type { Exchange } from "../exchange.ts";
import { fileRoutes } from "./files-api.ts";
import { sendJson, object } from "../legacy/json.ts";
import * as write from "../legacy/messages.ts";
import { HttpError } from "../http-error.ts";
import type { Route } from "../server.ts";

export interface DaemonRoute {
  readonly path: string;
  readonly isPublic?: boolean;
  readonly answer: (exchange: Exchange, facts: DaemonFacts) => void | Promise<void>;
}

/** Succeeds as soon as the daemon listens, so that a supervisor does not kill it during startup. */
export const healthRoute: Route = { path: "/health", isPublic: true, handle: (exchange) => exchange.answer(200) };

export const daemonRoutes: readonly DaemonRoute[] = [
  { path: "/version", isPublic: true, answer: (exchange, { version }) => sendJson(exchange, object(write.version(version))) },
  { path: "/flags", answer: (exchange, facts) => sendJson(exchange, object([["flags", flags(facts)]])) },
  { path: "/metrics", answer: metricsPage },
  { path: "/metrics/snapshot", answer: (exchange, facts) => sendJson(exchange, metrics(facts)) },
  { path: "/system/stats.json", answer: (exchange, facts) => sendJson(exchange, systemStatistics(facts)) },
  ...fileRoutes.map(({ path, answer }) => ({ path, answer: (exchange: Exchange, { files }: DaemonFacts) => answer(exchange, files) })),
];

export function flags({ flags: all }: DaemonFacts): string {
  return object(all.map(({ name = "", value = "" }) => [name, quote(value)]));
}

function metrics(facts: DaemonFacts): string {
  return object(facts.metrics().map(({ name = "", value = 0 }) => [name, double(value)]));
}

/** Serves the metrics in the Prometheus text format. */
async function metricsPage(exchange: Exchange, facts: DaemonFacts): Promise<void> {
  if (exchange.rest !== "") throw new HttpError(404, "Not found: use /metrics (Prometheus) or /metrics/snapshot");
  exchange.answer(200, await facts.metricsPage(), { "Content-Type": PROMETHEUS_CONTENT_TYPE });
}

/** The legacy names of the system metrics. */
const SYSTEM: readonly (readonly [name: string, metric: string])[] = [
  ["avg_load_15min", "system/load_15min"],
  ["avg_load_1min", "system/load_1min"],
  ["avg_load_5min", "system/load_5min"],
  ["cpus_total", "system/cpus_total"],
  ["mem_free_bytes", "system/mem_free_bytes"],
  ["mem_total_bytes", "system/mem_total_bytes"],
];

function systemStatistics(facts: DaemonFacts): string {
  const values = new Map(facts.metrics().map(({ name, value = 0 }) => [name, value]));
  return object(SYSTEM.map(([name, metric]) => [name, String(values.get(metric) ?? 0)]));
}
