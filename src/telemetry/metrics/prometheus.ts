/**
 * Renders metrics in the Prometheus text format, version 0.0.4. The names equal those that an OpenTelemetry collector
 * gives the same metrics, so that one query works for both.
 */
import type { Declaration } from "./instruments.ts";
import { type Distribution, type Metric, HistogramMetric } from "./metrics.ts";

type Labels = Readonly<Record<string, string>>;

/** `target`: the labels of `target_info`, which describe the process. */
export async function prometheusPage(metrics: readonly Metric[], target: Labels): Promise<string> {
  const parts = [family("target_info", "gauge", "What this process is", [line("target_info", target, 1)])];
  for (const metric of metrics) {
    const lines = await linesOf(metric);
    const { declaration } = metric;
    if (lines.length > 0) parts.push(family(prometheusName(declaration), typeOf(declaration), declaration.description, lines));
  }
  return parts.join("");
}

async function linesOf(metric: Metric): Promise<string[]> {
  const name = prometheusName(metric.declaration);
  if (metric instanceof HistogramMetric)
    return metric.distributions().flatMap((each) => distributionLines(name, metric.declaration.boundaries ?? [], each));
  const points = await metric.points();
  return points.map(({ attributes, value }) => line(name, attributes, value));
}

/** Each bucket includes those before it. */
function distributionLines(name: string, boundaries: readonly number[], { attributes, counts, sum }: Distribution): string[] {
  let total = 0;
  const buckets = counts.map((count, at) => line(`${name}_bucket`, { ...attributes, le: String(boundaries[at] ?? "+Inf") }, (total += count)));
  return [...buckets, line(`${name}_sum`, attributes, sum), line(`${name}_count`, attributes, total)];
}

function family(name: string, type: string, help: string, lines: readonly string[]): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join("")}`;
}

function line(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([key, text]) => `${sanitize(key)}="${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`);
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${value}\n`;
}

const UNITS: Readonly<Record<string, string>> = { s: "seconds", By: "bytes" };

/** Appends the suffixes for the unit and the kind. Units in braces are annotations and add no suffix. */
export function prometheusName({ name, unit, kind }: Declaration): string {
  const suffixes = [UNITS[unit], isCounted(kind) ? "total" : kind === "gauge" && unit === "1" ? "ratio" : undefined];
  const parts = sanitize(name)
    .split("_")
    .filter((part) => !suffixes.includes(part));
  return [...parts, ...suffixes.filter((part) => part !== undefined)].join("_");
}

function typeOf({ kind }: Declaration): string {
  return isCounted(kind) ? "counter" : kind === "histogram" ? kind : "gauge";
}

function isCounted(kind: Declaration["kind"]): boolean {
  return kind === "counter" || kind === "total";
}

function sanitize(name: string): string {
  return name.replace(/[^a-zA-Z0-9]+/g, "_");
}
