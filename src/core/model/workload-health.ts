/** The health of a service or job. services/health.ts and cron/health.ts compute it, and everything else only displays it. */
import type { Problem } from "./problems/problem.ts";
import type { ProtectionReport } from "./volumes/volume-protection.ts";

/** Most urgent first. */
export const HEALTH_STATES = ["down", "failing", "degraded", "waiting", "deploying", "removing", "healthy", "suspended"] as const;

export type HealthState = (typeof HEALTH_STATES)[number];

export interface Health {
  readonly state: HealthState;
  /** One line for people. Its wording may change. */
  readonly reason: string;
}

export interface WorkloadHealth {
  /** For a failing workload: the task whose output may show the cause. */
  readonly failedTaskId?: string | undefined;
  /** The id of a service, or the name of a job. */
  readonly name: string;
  readonly health: Health;
}

/** The response of `GET /mesarch/v1/health`. It covers the workloads that the caller may view. */
export interface HealthReport {
  readonly counts: Readonly<Partial<Record<HealthState, number>>>;
  /** The most urgent unhealthy workloads. With `all=true`, every workload. */
  readonly workloads: readonly WorkloadHealth[];
  /** Set while routes or instances from before a restore of etcd wait for an admin's decision. */
  readonly leftByRestore?: string | undefined;
  /** Only the services framework has this, and not in releases up to 0.3.0. */
  readonly volumes?: ProtectionReport | undefined;
  /** The most important ones. Only the services framework has these two, and not in releases up to 0.4.0. */
  readonly problems?: readonly Problem[] | undefined;
  readonly omittedProblems?: number | undefined;
  /** The active workloads whose rights have been revoked, and the first names. Absent if there are none. */
  readonly withoutRights?: { readonly count: number; readonly names: readonly string[] } | undefined;
  /** For admins: the notification channels that keep failing. */
  readonly warnings?: readonly string[] | undefined;
  /** Why the active instance's exports to OpenTelemetry fail. Only for callers that may view the workloads of all owners. */
  readonly telemetryFailure?: string | undefined;
}

/** A lower rank is more urgent. */
export function rankOf(state: HealthState): number {
  return HEALTH_STATES.indexOf(state);
}

export function isUnhealthy(state: HealthState): boolean {
  return rankOf(state) <= rankOf("waiting");
}

export function byUrgency(a: { readonly health: Health }, b: { readonly health: Health }): number {
  return rankOf(a.health.state) - rankOf(b.health.state);
}

export function unhealthyCount({ counts }: HealthReport): number {
  return HEALTH_STATES.filter(isUnhealthy).reduce((sum, state) => sum + (counts[state] ?? 0), 0);
}
