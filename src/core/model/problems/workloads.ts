/** The problems that follow from the health report of the services framework or cron. */
import type { ProtectionWarning, VolumeProtection } from "../volumes/volume-protection.ts";
import { type HealthReport, isUnhealthy, unhealthyCount, type WorkloadHealth } from "../workload-health.ts";
import { byImportance, command, type Problem, type ProblemKind, type Workload } from "./problem.ts";
import { telemetryProblem } from "./telemetry.ts";

export type HealthReading = HealthReport | { readonly error: string };

export interface ProblemList {
  readonly problems: readonly Problem[];
  /** The number of further, less important ones. */
  readonly omitted: number;
}

const VOLUME_RULES: Readonly<Record<ProtectionWarning["code"], readonly [kind: ProblemKind, title: (id: string) => string]>> = {
  copy_missing: ["copy", (id) => `The copy of ${id} is overdue`],
  copy_old: ["copy", (id) => `The copy of ${id} is overdue`],
  copy_unreachable: ["copy", (id) => `The copy of ${id} is out of reach`],
  backup_failed: ["backup", (id) => `The backup of ${id} has failed`],
  backup_old: ["backup", (id) => `The backup of ${id} is overdue`],
  diverged: ["diverged", (id) => `Replaced data of ${id} is still kept`],
};
const VOLUME_REMEDIES: Readonly<Partial<Record<ProblemKind, string>>> = {
  copy: "Until that is corrected, losing the instance's host loses the writes since its last copy.",
  backup: "Until that is corrected, a restore lacks the writes since the last good backup.",
  diverged: "Decide whether you need these writes.",
};

/** `reading` is undefined if the cluster does not have that framework. */
export function workloadProblems(type: Workload["type"], reading: HealthReading | undefined): ProblemList {
  if (reading === undefined) return { problems: [], omitted: 0 };
  if ("error" in reading) return { problems: [frameworkProblem(type, reading.error)], omitted: 0 };
  const { problems, omittedProblems = 0, leftByRestore, warnings = [] } = reading;
  const own = problems === undefined ? derivedProblems(type, reading) : { problems, omitted: omittedProblems };
  const all = [...own.problems, ...warnings.map(channelProblem), ...(leftByRestore === undefined ? [] : [restoreProblem(leftByRestore)])];
  if (reading.telemetryFailure !== undefined) all.push(telemetryProblem(type === "service" ? "services" : "cron", reading.telemetryFailure));
  return { problems: all.sort(byImportance), omitted: own.omitted };
}

/** For cron, and for the services framework of releases up to 0.4.0. */
function derivedProblems(type: Workload["type"], report: HealthReport): ProblemList {
  const unhealthy = report.workloads.filter(({ health }) => isUnhealthy(health.state));
  const problems = [...unhealthy.map((each) => healthProblem(type, each)), ...(report.volumes?.listed ?? []).flatMap(protectionProblems)];
  return { problems, omitted: unhealthyCount(report) - unhealthy.length };
}

/** The workload must be unhealthy. */
export function healthProblem(type: Workload["type"], { name, health: { state, reason }, failedTaskId }: WorkloadHealth): Problem {
  const isBroken = state === "down" || state === "failing";
  return {
    kind: isBroken ? type : "degraded",
    subject: name,
    severity: isBroken && type === "service" ? "failure" : "warning",
    title: `${type === "service" ? "Service" : "Job"} ${name} is ${state}`,
    cause: reason,
    remedy: type === "service" ? "Look at its instances and its last failure." : "Look at its last runs.",
    commands: [command(type === "service" ? "service status" : "cron history", name)],
    workload: { type, name },
    state,
    failedTaskId,
  };
}

export function protectionProblems({ service, index, warnings }: VolumeProtection): Problem[] {
  return warnings.map(({ code, message }) => {
    const [kind, title] = VOLUME_RULES[code];
    return {
      kind,
      subject: service,
      severity: "warning",
      title: title(service),
      cause: `instance ${index}: ${message}`,
      remedy: VOLUME_REMEDIES[kind]!,
      commands: [command(kind === "backup" ? "service status" : "data copies", service)],
      workload: { type: "service", name: service },
      index,
    };
  });
}

export function restoreProblem(cause: string): Problem {
  const remedy = "Apply the definitions again, and then give up the rest.";
  const title = "Routes or instances have lost their definitions";
  return { kind: "restore", subject: "services", severity: "warning", title, cause, remedy, commands: [command("snapshot accept")] };
}

export function channelProblem(cause: string): Problem {
  const [title, remedy] = ["A notification channel fails", "Until that is corrected, problems may go unnoticed."];
  return { kind: "channel", subject: "notifications", severity: "warning", title, cause, remedy, commands: [command("notify list")] };
}

function frameworkProblem(type: Workload["type"], error: string): Problem {
  const name = type === "service" ? "services" : "cron";
  const effect = type === "service" ? "no instance is replaced, and no notification is sent" : "no run starts";
  return {
    kind: "framework",
    subject: name,
    severity: "warning",
    title: `The current health of ${type}s is unknown`,
    cause: error,
    remedy: `Check that an instance of ${name} runs, and read its log. While none does, ${effect}.`,
    commands: [],
  };
}
