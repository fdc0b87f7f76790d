/** The problems that follow from the health report of the services framework or cron. */
import type { ProtectionWarning, VolumeProtection } from "../volumes/volume-protection.ts";
import { type HealthReport, isUnhealthy, unhealthyCount, type WorkloadHealth } from "../workload-health.ts";
import { byImportance, command, type Condition, type Problem, problemOf, type Workload } from "./problem.ts";
import { telemetryCondition } from "./telemetry.ts";

export type HealthReading = HealthReport | { readonly error: string };

export interface ProblemList {
  readonly problems: readonly Problem[];
  /** The number of further, less important ones. */
  readonly omitted: number;
}

const COPY = { remedy: "Until that is corrected, losing the instance's host loses the writes since its last copy.", look: "data copies" };
const BACKUP = { remedy: "Until that is corrected, a restore lacks the writes since the last good backup.", look: "service status" };
const VOLUME_RULES: Readonly<Record<ProtectionWarning["code"], typeof COPY & { readonly title: (id: string) => string }>> = {
  copy_missing: { ...COPY, title: (id) => `The copy of ${id} is overdue` },
  copy_old: { ...COPY, title: (id) => `The copy of ${id} is overdue` },
  copy_unreachable: { ...COPY, title: (id) => `The copy of ${id} is out of reach` },
  backup_failed: { ...BACKUP, title: (id) => `The backup of ${id} has failed` },
  backup_old: { ...BACKUP, title: (id) => `The backup of ${id} is overdue` },
  diverged: { ...COPY, remedy: "Decide whether you need these writes.", title: (id) => `Replaced data of ${id} is still kept` },
};

/** `reading` is undefined if the cluster does not have that framework. */
export function workloadProblems(type: Workload["type"], reading: HealthReading | undefined): ProblemList {
  if (reading === undefined) return { problems: [], omitted: 0 };
  if ("error" in reading) return { problems: [problemOf(frameworkCondition(type, reading.error))], omitted: 0 };
  const { problems, omittedProblems = 0, leftByRestore, warnings = [], withoutRights, telemetryFailure } = reading;
  const own = problems === undefined ? derivedProblems(type, reading) : { problems, omitted: omittedProblems };
  const shared = [
    ...warnings.map(channelCondition),
    ...(withoutRights === undefined ? [] : [revocationCondition(type, withoutRights)]),
    ...(leftByRestore === undefined ? [] : [restoreCondition(leftByRestore)]),
    ...(telemetryFailure === undefined ? [] : [telemetryCondition(type === "service" ? "services" : "cron", telemetryFailure)]),
  ];
  return { problems: [...own.problems, ...shared.map(problemOf)].sort(byImportance), omitted: own.omitted };
}

/** For cron, and for the services framework of releases up to 0.4.0. */
function derivedProblems(type: Workload["type"], report: HealthReport): ProblemList {
  const unhealthy = report.workloads.filter(({ health }) => isUnhealthy(health.state));
  const conditions = [...unhealthy.map((each) => healthCondition(type, each)), ...(report.volumes?.listed ?? []).flatMap(protectionConditions)];
  return { problems: conditions.map(problemOf), omitted: unhealthyCount(report) - unhealthy.length };
}

/** The workload must be unhealthy. */
export function healthCondition(type: Workload["type"], { name, health: { state, reason }, failedTaskId }: WorkloadHealth): Condition {
  const isBroken = state === "down" || state === "failing";
  return {
    code: !isBroken ? `${type}_degraded` : type === "job" ? "job_failing" : `service_${state}`,
    subject: name,
    title: `${type === "service" ? "Service" : "Job"} ${name} is ${state}`,
    cause: reason,
    remedy: type === "service" ? "Look at its instances and its last failure." : "Look at its last runs.",
    commands: [command(type === "service" ? "service status" : "cron history", name)],
    workload: { type, name },
    state,
    failedTaskId,
  };
}

export function protectionConditions({ service, index, warnings }: VolumeProtection): Condition[] {
  return warnings.map(({ code, message }) => {
    const { title, remedy, look } = VOLUME_RULES[code];
    return {
      code,
      subject: service,
      title: title(service),
      cause: `instance ${index}: ${message}`,
      remedy,
      commands: [command(look, service)],
      workload: { type: "service", name: service },
      index,
    };
  });
}

function revocationCondition(type: Workload["type"], { count, names }: NonNullable<HealthReport["withoutRights"]>): Condition {
  return {
    code: "rights_revoked",
    subject: type === "service" ? "services" : "cron",
    title: `${count} ${type}${count === 1 ? "" : "s"} cannot start new tasks`,
    cause: `the owner's rights were revoked: ${names.join(", ")}${count > names.length ? ` and ${count - names.length} more` : ""}`,
    remedy: "Apply each again with a valid credential of its owner, remove it, or give it to another owner with mesarch service transfer.",
  };
}

export function restoreCondition(cause: string): Condition {
  const remedy = "Apply the definitions again, and then give up the rest.";
  const title = "Routes or instances have lost their definitions";
  return { code: "definitions_lost", subject: "services", title, cause, remedy, commands: [command("snapshot accept")] };
}

export function channelCondition(cause: string): Condition {
  const [title, remedy] = ["A notification channel fails", "Until that is corrected, problems may go unnoticed."];
  return { code: "channel_failing", subject: "notifications", title, cause, remedy, commands: [command("notify list")] };
}

function frameworkCondition(type: Workload["type"], error: string): Condition {
  const name = type === "service" ? "services" : "cron";
  const effect = type === "service" ? "no instance is replaced, and no notification is sent" : "no run starts";
  return {
    code: "framework_unavailable",
    subject: name,
    title: `The current health of ${type}s is unknown`,
    cause: error,
    remedy: `Check that an instance of ${name} runs, and read its log. While none does, ${effect}.`,
  };
}
