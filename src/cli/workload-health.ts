/** Reads the health of the caller's services and jobs from their frameworks, and shows it. */
import type { HealthReadings } from "../core/model/problems/list.ts";
import { fails, isAboutVolumes, type Problem, type Workload } from "../core/model/problems/problem.ts";
import { type HealthReading, workloadProblems } from "../core/model/problems/workloads.ts";
import type { ProtectionReport } from "../core/model/volumes/volume-protection.ts";
import { byUrgency, HEALTH_STATES, type HealthReport, isUnhealthy, unhealthyCount, type WorkloadHealth } from "../core/model/workload-health.ts";
import { toMesarchError } from "../util/base/errors.ts";
import { printable } from "../util/base/printable.ts";
import type { Client } from "./client.ts";
import { frameworkApi } from "./framework-api.ts";
import type { Colors } from "./output/color.ts";
import { type Line, problemLines } from "./output/problems.ts";
import { describeVolumes, summarizeProtection } from "./output/protection.ts";
import { counted } from "./output/render.ts";
import { lastOutput, outputLines } from "./task/last-output.ts";

export interface Workloads extends HealthReadings {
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

async function read(client: Client, name: "services" | "cron", all: boolean): Promise<HealthReading | undefined> {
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
    if (!exists && code === "not_found") return undefined;
    return { error: message };
  }
}

export async function withOutput({ operator }: Client, workloads: Workloads): Promise<Workloads> {
  const listed = [workloads.services, workloads.jobs].flatMap((reading) => (reading === undefined || "error" in reading ? [] : reading.workloads));
  const taskIds = listed.flatMap(({ failedTaskId }) => failedTaskId ?? []).slice(0, MAX_OUTPUTS);
  const excerpts = await Promise.all(taskIds.map((taskId) => lastOutput(operator, taskId, OUTPUT_LINES)));
  return { ...workloads, output: new Map(taskIds.map((taskId, index) => [taskId, outputLines(excerpts[index]!)])) };
}

export function frameworkWarnings({ services, jobs }: Workloads): readonly string[] {
  const reports = [services, jobs].flatMap((reading) => (reading === undefined || "error" in reading ? [] : [reading]));
  return reports.flatMap(({ warnings = [], telemetryFailure = [] }) => warnings.concat(telemetryFailure));
}

export function protectionIn({ services }: Workloads): ProtectionReport | undefined {
  return services === undefined || "error" in services ? undefined : services.volumes;
}

/** The exit code of `status --workloads` also covers the workloads and volumes that the bounded list of problems omits. */
export function needsAttention({ services, jobs }: Workloads): boolean {
  const problems = [...workloadProblems("service", services).problems, ...workloadProblems("job", jobs).problems];
  if (problems.some((problem) => fails(problem, "workloads")) || (protectionIn({ services })?.withWarnings ?? 0) > 0) return true;
  return [services, jobs].some((reading) => reading !== undefined && ("error" in reading || unhealthyCount(reading) > 0));
}

export function workloadLines({ services, jobs, output }: Workloads, colors: Colors): Line[] {
  const linesOf = (problems: readonly Problem[]): Line[] => problems.flatMap((each) => problemLines(each, colors, output?.get(each.failedTaskId)));
  const section = (label: string, type: Workload["type"], reading: HealthReading | undefined): Line[] => {
    if (reading === undefined) return [];
    const { problems, omitted } = workloadProblems(type, reading);
    if ("error" in reading) return [[label, colors.yellow(`health unknown: ${printable(reading.error)}`)], ...linesOf(problems).slice(1)];
    const placeOf = (problem: Problem): "shared" | "volumes" | "own" =>
      problem.workload === undefined ? "shared" : isAboutVolumes(problem) ? "volumes" : "own";
    const { shared = [], volumes = [], own = [] } = Object.groupBy(problems, placeOf);
    const summary = HEALTH_STATES.filter((state) => (reading.counts[state] ?? 0) > 0).map((state) => `${reading.counts[state]} ${state}`);
    const more: Line[] = omitted > 0 ? [["", `and ${counted(omitted, "more problem")}`]] : [];
    return [
      ...linesOf(shared),
      [label, summary.join(", ") || "none"],
      ...linesOf(own),
      ...volumeLines(reading.volumes),
      ...linesOf(volumes),
      ...more,
    ];
  };
  return [...section("Services", "service", services), ...section("Jobs", "job", jobs)];
}

function volumeLines(report: ProtectionReport | undefined): Line[] {
  if (report === undefined || report.total === 0) return [];
  const lines = report.listed.map((volumes): Line => ["", printable(describeVolumes(volumes, Date.now()))]);
  const omitted = report.watched - report.listed.length;
  if (omitted > 0) lines.push(["", `and ${omitted} more`]);
  return [["Volumes", summarizeProtection(report)], ...lines];
}

/** Follows a table with the reasons of its unhealthy rows, which are too long for a column. An earlier release sends no health. */
export function noteReasons({ config, note }: Client, workloads: readonly WorkloadHealth[]): void {
  if (config.output !== "table" && config.output !== "wide") return;
  const unhealthy = workloads.filter(({ health }) => health !== undefined && isUnhealthy(health.state)).sort(byUrgency);
  for (const { name, health } of unhealthy.slice(0, MAX_REASONS)) note(printable(`${name} is ${health.state}: ${health.reason}`));
}
