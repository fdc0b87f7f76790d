/** Reads the health of the caller's services and jobs from their frameworks, and shows it. */
import type { ProtectionReport } from "../core/model/volume-protection.ts";
import { byUrgency, HEALTH_STATES, type HealthReport, isUnhealthy, unhealthyCount, type WorkloadHealth } from "../core/model/workload-health.ts";
import { toMesarchError } from "../util/base/errors.ts";
import { printable } from "../util/base/printable.ts";
import type { Client } from "./client.ts";
import { frameworkApi } from "./framework-api.ts";
import type { Colors } from "./output/color.ts";
import { describeSaves, subjectOf, summarizeProtection } from "./output/protection.ts";
import { lastOutput, outputLines } from "./task/last-output.ts";

type Reading = HealthReport | { readonly error: string };
type Line = [label: string, text: string];

/** A framework that the cluster does not have is undefined. */
export interface Workloads {
  readonly services?: Reading | undefined;
  readonly jobs?: Reading | undefined;
  /** The last lines of failed tasks, by task id. */
  readonly output?: ReadonlyMap<string | undefined, readonly string[]>;
}

/** A framework that does not respond must not hold up the status of the cluster for long. */
const TIMEOUT_MS = 5_000;
const MAX_REASONS = 20;
const MAX_OUTPUTS = 10;
const OUTPUT_LINES = 3;

/** Without `all`, the reports list only the most urgent unhealthy workloads. */
export async function readWorkloads(client: Client, all: boolean = false): Promise<Workloads> {
  const [services, jobs] = await Promise.all([read(client, "services", all), read(client, "cron", all)]);
  return { services, jobs };
}

async function read(client: Client, name: "services" | "cron", all: boolean): Promise<Reading | undefined> {
  const timeout = Math.min(client.config.timeout, TIMEOUT_MS);
  let exists = false;
  try {
    const { isConnected } = await client.operator.findFramework(name, { allowStale: true, timeoutMs: timeout });
    if (!isConnected) return { error: `the framework ${name} is not connected` };
    exists = true;
    const api = frameworkApi({ ...client, config: { ...client.config, timeout } }, name);
    return (await api.call({ path: `/mesarch/v1/health?all=${all}` })).body as HealthReport;
  } catch (error) {
    const { code, message } = toMesarchError(error);
    // Masters from before the built-in frameworks reject the lookup as invalid.
    if (!exists && (code === "not_found" || code === "invalid")) return undefined;
    return { error: code === "not_found" ? `the framework ${name} is of an earlier release` : message };
  }
}

export async function withOutput({ operator }: Client, workloads: Workloads): Promise<Workloads> {
  const listed = [workloads.services, workloads.jobs].flatMap((reading) => (reading === undefined || "error" in reading ? [] : reading.workloads));
  const taskIds = listed.flatMap(({ failedTaskId }) => failedTaskId ?? []).slice(0, MAX_OUTPUTS);
  const excerpts = await Promise.all(taskIds.map((taskId) => lastOutput(operator, taskId, OUTPUT_LINES)));
  return { ...workloads, output: new Map(taskIds.map((taskId, index) => [taskId, outputLines(excerpts[index]!)])) };
}

export const RESTORE_REMEDY = "Apply the definitions again. To give up the rest, run mesarch service accept-restore.";

export function leftByRestore({ services }: Workloads): string | undefined {
  return services === undefined || "error" in services ? undefined : services.leftByRestore;
}

export function frameworkWarnings({ services }: Workloads): readonly string[] {
  return services === undefined || "error" in services ? [] : (services.warnings ?? []);
}

export function protectionIn({ services }: Workloads): ProtectionReport | undefined {
  return services === undefined || "error" in services ? undefined : services.volumes;
}

export function needsAttention({ services, jobs }: Workloads): boolean {
  if (leftByRestore({ services }) !== undefined || (protectionIn({ services })?.withWarnings ?? 0) > 0) return true;
  return [services, jobs].some((reading) => reading !== undefined && ("error" in reading || unhealthyCount(reading) > 0));
}

export function workloadLines({ services, jobs, output }: Workloads, colors: Colors): Line[] {
  const left = leftByRestore({ services });
  const restore: Line[] = left === undefined ? [] : [["Restore", colors.yellow(`${printable(left)}. ${RESTORE_REMEDY}`)]];
  return [
    ...restore,
    ...linesOf("Services", services, colors, "`mesarch service status ID`", output),
    ...volumeLines(protectionIn({ services }), colors),
    ...linesOf("Jobs", jobs, colors, "`mesarch cron history NAME`", output),
  ];
}

function volumeLines(report: ProtectionReport | undefined, colors: Colors): Line[] {
  if (report === undefined || report.total === 0) return [];
  const lines = report.listed.flatMap((volumes): Line[] => [
    ["", printable(`${subjectOf(volumes)}: ${describeSaves(volumes, Date.now())}`)],
    ...volumes.warnings.map(({ message }): Line => ["  warning", colors.yellow(printable(message))]),
  ]);
  const omitted = report.watched - report.listed.length;
  if (omitted > 0) lines.push(["", `and ${omitted} more; \`mesarch service copies ID\` has the details`]);
  return [["Volumes", summarizeProtection(report)], ...lines];
}

function linesOf(label: string, reading: Reading | undefined, colors: Colors, command: string, output: Workloads["output"]): Line[] {
  if (reading === undefined) return [];
  if ("error" in reading) return [[label, colors.yellow(`health unknown: ${printable(reading.error)}`)]];
  const { counts, workloads } = reading;
  const summary = HEALTH_STATES.filter((state) => (counts[state] ?? 0) > 0).map((state) => `${counts[state]} ${state}`);
  if (workloads.length === 0) return [[label, summary.join(", ") || "none"]];
  const lines = workloads.flatMap(({ name, health: { state, reason }, failedTaskId }): Line[] => {
    const color = state === "down" || state === "failing" ? colors.red : colors.yellow;
    const last = output?.get(failedTaskId)?.map((line): Line => ["", line]) ?? [];
    return [[`  ${printable(state)}`, `${color(printable(name))}: ${printable(reason)}`], ...last];
  });
  const omitted = unhealthyCount(reading) - workloads.length;
  if (omitted > 0) lines.push(["", `and ${omitted} more`]);
  return [[label, `${summary.join(", ")}; ${command} has the details`], ...lines];
}

/** Follows a table with the reasons of its unhealthy rows, which are too long for a column. An earlier release sends no health. */
export function noteReasons({ config, note }: Client, workloads: readonly WorkloadHealth[]): void {
  if (config.output !== "table" && config.output !== "wide") return;
  const unhealthy = workloads.filter(({ health }) => health !== undefined && isUnhealthy(health.state)).sort(byUrgency);
  for (const { name, health } of unhealthy.slice(0, MAX_REASONS)) note(printable(`${name} is ${health.state}: ${health.reason}`));
}
