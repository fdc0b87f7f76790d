/**
 * The reports of agents and ingresses about the usage of services.
 *
 * A reporter turns its own counters into averages over its last readings. The framework keeps only the latest report, so a repeated one
 * changes nothing, the next one covers a lost one, and a new active instance has whole averages after one report.
 */

export const TASK_USAGE_PATH = "/mesarch/v1/usage-reports/tasks";
export const TRAFFIC_PATH = "/mesarch/v1/usage-reports/traffic";

export const MIN_REPORT_INTERVAL_MS = 5_000;
export const MAX_REPORT_INTERVAL_MS = 300_000;
/** A report averages over about this time, or over one interval if that is longer. */
const AVERAGE_MS = 20_000;
/** The pause after a refusal, as from a framework of release 0.3.0. */
const REFUSED_PAUSE_MS = 60_000;

export interface TaskUsageReport {
  readonly agentId: string;
  readonly tasks: readonly TaskUsage[];
}

export interface TaskUsage {
  readonly taskId: string;
  /** Undefined at the first reading of a task. */
  readonly cpus?: number | undefined;
  readonly memoryBytes?: number | undefined;
  /** Those of its persistent volumes that have been measured. Releases up to 0.4.0 do not send it. */
  readonly volumes?: readonly VolumeUsage[] | undefined;
  /** The ports, such as "80/tcp", that outsiders reach although they are not public (19.6). Undefined if the agent cannot see them. */
  readonly openPorts?: readonly string[] | undefined;
}

export interface VolumeUsage {
  /** The persistence id. */
  readonly id: string;
  readonly usedBytes: number;
  /** Whether anything but the host's disk limits its files. */
  readonly isLimited: boolean;
  /** The host's disk has no room to allocate its image. */
  readonly isUnreserved?: true;
}

export interface TrafficReport {
  /** These three identify the ingress, also after a restart of its daemon. */
  readonly host: string;
  readonly httpPort?: number | undefined;
  readonly httpsPort?: number | undefined;
  /** Services without traffic are left out. */
  readonly services: readonly ServiceRates[];
  /** For the services that the last response named in `countInstancesOf`. */
  readonly instances?: InstanceTotals | undefined;
  /** For the same services: the latest few failures of each version. */
  readonly failedRequests?: readonly FailedRequestId[] | undefined;
}

export interface FailedRequestId {
  readonly id: string;
  /** The instance of the request's last attempt. */
  readonly taskId: string;
}

/** Totals, and not averages: the framework subtracts those of the previous report, so a lost or repeated one changes no sum. */
export interface InstanceTotals {
  /** Only totals with the same value can be compared. It changes when HAProxy's counters begin again. */
  readonly epoch: string;
  /** `id` is that of the instance's backend. */
  readonly totals: readonly (InstanceCounts & { readonly id: string })[];
}

export interface InstanceCounts extends RequestCounts {
  readonly outcomes: Outcomes;
}

export interface RequestCounts {
  /** Those that reached an instance. A failed connection is not counted. */
  readonly requests: number;
  /** Those of them that it answered with a 5xx status. */
  readonly errors: number;
  /** Those of them that it did not answer. */
  readonly unanswered: number;
}

export function addCounts(a: RequestCounts, b: RequestCounts, sign: 1 | -1 = 1): RequestCounts {
  return { requests: a.requests + sign * b.requests, errors: a.errors + sign * b.errors, unanswered: a.unanswered + sign * b.unanswered };
}

/**
 * The outcomes of the attempts that an instance got. An attempt either has a response, or it is unanswered: the ingress has repeated it
 * elsewhere, it has failed, its client has given up, or it is still open.
 */
export interface Outcomes {
  /** A failed connection is not counted. */
  readonly attempts: number;
  /** Informational responses do not count. A stream or a WebSocket counts when it begins. */
  readonly responses: number;
  /** The responses with a 3xx status. */
  readonly redirects: number;
  /** The responses with a 4xx status. */
  readonly clientErrors: number;
  /** The responses whose headers have a gRPC status that means a fault of the server. */
  readonly grpcErrors: number;
  /** In a total: the attempts that wait for a response now. In a period: those that waited at its start, which `attempts` lacks. */
  readonly open: number;
}

export const NO_OUTCOMES: Outcomes = { attempts: 0, responses: 0, redirects: 0, clientErrors: 0, grpcErrors: 0, open: 0 };

export function addOutcomes(a: Outcomes, b: Outcomes, sign: 1 | -1 = 1): Outcomes {
  return {
    attempts: a.attempts + sign * b.attempts,
    responses: a.responses + sign * b.responses,
    redirects: a.redirects + sign * b.redirects,
    clientErrors: a.clientErrors + sign * b.clientErrors,
    grpcErrors: a.grpcErrors + sign * b.grpcErrors,
    open: a.open + sign * b.open,
  };
}

/** Returns the outcomes in the period between two totals, without the attempts that were open at its start. */
export function outcomesBetween(before: Outcomes, after: Outcomes): Outcomes {
  // The ingress forgets an instance's gRPC errors some time after the last one.
  return { ...addOutcomes(after, before, -1), grpcErrors: Math.max(0, after.grpcErrors - before.grpcErrors), open: 0 };
}

/** For the outcomes of a period. */
export function unansweredOf({ attempts, responses, open }: Pick<Outcomes, "attempts" | "responses" | "open">): number {
  return Math.max(0, open + attempts - responses);
}

export interface ServiceRates {
  readonly id: string;
  readonly requestsPerSecond: number;
  readonly errorsPerSecond: number;
  /** Set only while most requests get no response, and clients give up. */
  readonly hang?: Hang | undefined;
}

export interface Hang {
  readonly unansweredPerSecond: number;
  /** Whether the service has ever answered a request of this ingress. */
  readonly hasAnswered: boolean;
}

export interface ReportResponse {
  /** The time until the next report. */
  readonly intervalMs: number;
  /** For an ingress: the ids of the services that have a canary. */
  readonly countInstancesOf?: readonly string[] | undefined;
}

export interface Reading {
  /** Monotonic milliseconds. */
  readonly at: number;
}

/** Returns the readings from which an average that ends at `now` may start, oldest first. */
export function recentReadings<R extends Reading>(readings: readonly R[], now: number): R[] {
  // Readings are a little more than an interval apart.
  const oldest = now - AVERAGE_MS - MIN_REPORT_INTERVAL_MS / 2;
  return readings.filter(({ at }, index) => at >= oldest || index === readings.length - 1);
}

export function pauseAfterResponse(response: unknown): number {
  const { intervalMs } = (response ?? {}) as Partial<ReportResponse>;
  return typeof intervalMs === "number" ? Math.min(MAX_REPORT_INTERVAL_MS, Math.max(MIN_REPORT_INTERVAL_MS, intervalMs)) : REFUSED_PAUSE_MS;
}

/** `pauseMs` is the pause before the report that has failed. */
export function pauseAfterError(error: unknown, pauseMs: number): number {
  const { code = "" } = error as { readonly code?: string };
  return ["refused", "unauthenticated", "not_found", "invalid"].includes(code) ? Math.max(pauseMs, REFUSED_PAUSE_MS) : pauseMs;
}
