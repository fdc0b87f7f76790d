/**
 * Metrics as Prometheus scrapes them: its text format, version 0.0.4. The names are those that a collector of
 * OpenTelemetry gives to the same metrics, so that one query fits both ways.
 */
import type { Declaration } from "./instruments.ts";
import { type Distribution, type Metric, type Point, Reading, Spread } from "./metrics.ts";

type Labels = Readonly<Record<string, string>>;

/** `target`: what is known of the process itself. */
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
  if (metric instanceof Spread) return metric.distributions().flatMap((each) => distributionLines(name, metric.declaration.boundaries ?? [], each));
  const points = metric instanceof Reading ? await pointsOf(metric) : metric.points();
  return points.map(({ attributes, value }) => line(name, attributes, value));
}

async function pointsOf(reading: Reading): Promise<Point[]> {
  const points: Point[] = [];
  await reading.read((value, attributes = {}) => void points.push({ value, attributes }));
  return points;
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
  const pairs = Object.entries(labels).map(([key, text]) => `${plain(key)}="${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`);
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${value}\n`;
}

const UNITS: Readonly<Record<string, string>> = { s: "seconds", By: "bytes" };

/** Unit and kind end the name; units in braces only explain. */
export function prometheusName({ name, unit, kind }: Declaration): string {
  const ending = [UNITS[unit], isCounted(kind) ? "total" : kind === "gauge" && unit === "1" ? "ratio" : undefined];
  const words = plain(name)
    .split("_")
    .filter((word) => !ending.includes(word));
  return [...words, ...ending.filter((word) => word !== undefined)].join("_");
}

function typeOf({ kind }: Declaration): string {
  return isCounted(kind) ? "counter" : kind === "histogram" ? kind : "gauge";
}

function isCounted(kind: Declaration["kind"]): boolean {
  return kind === "counter" || kind === "total";
}

function plain(name: string): string {
  return name.replace(/[^a-zA-Z0-9]+/g, "_");
}
