/**
 * The parts of a drill's report that concern the application, and its timeline. The names are those of `-o json`.
 * Each point in time is in milliseconds since the report's `started_at`.
 */

/** A report that is stored in the cluster may be abridged further. */
export const reportLimits = Object.freeze({ urls: 50, intervals: 100, requestIds: 20 });

/**
 * A drill names the trace of each request in this header, and an ingress returns it if it traces the request. With a `traceparent`, the trace
 * would lack its root, and an application would sample every request even if the ingress does not.
 */
export const TRACE_ID_HEADER = "mesarch-trace-id";

/** An ingress returns the id that it has given a request in this header. */
export const REQUEST_ID_HEADER = "x-request-id";

export function isRequestId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(value);
}

export interface Interval {
  readonly from_ms: number;
  readonly to_ms: number;
}

export interface Timeline {
  /** The time at which the last round ended. */
  readonly end_ms: number;
  /** One for each round, the earliest first. */
  readonly faults: readonly FaultTimes[];
  /** The leaderships, the earliest first. No master led in the gaps between them. */
  readonly leaders: readonly (Interval & { readonly master: string })[];
}

export interface FaultTimes {
  readonly round: number;
  /** The drill requested the fault, started `--fault`, or asked the operator to cause it. */
  readonly fault_ms: number;
  /** The drill started `--repair`, or the operator pressed Enter. Absent if the fault ends by itself. */
  readonly repair_ms?: number;
  /** The masters, agents and etcd were complete again. Absent if that did not happen. */
  readonly recovered_ms?: number;
}

/** It lasts from the first failed request until the next successful response. Failures within half a second of each other are joined. */
export interface Outage extends Interval {
  readonly failed: number;
  /** Why the first request failed, such as "status 503" or "ECONNREFUSED". */
  readonly reason: string;
}

export interface RequestFigures {
  readonly sent: number;
  readonly failed: number;
  /** The part of `failed` that was sent while no request succeeded; see request-log.ts. Absent if it is 0. */
  readonly failed_in_outages?: number;
  readonly longest_outage_ms: number;
}

export interface UrlObjectives {
  /** The objective for each URL's longest outage. */
  readonly max_outage_ms?: number;
  /** The objective for each URL's share of failed requests, from 0 to 1. */
  readonly max_failed_share?: number;
  /** The requests within outages do not count toward that share, because `max_outage_ms` judges them. */
  readonly share_excludes_outages?: true;
}

export interface UrlReport extends RequestFigures {
  /** It has no user, password or query. */
  readonly url: string;
  /** The address of the server or ingress. A URL has one entry for each. Absent if the requests went through a proxy. */
  readonly address?: string;
  /** For an ingress whose host the drill took down: its figures without that time. The objectives then apply to these. */
  readonly judged?: RequestFigures;
  /** False if its requests still failed at the end, which fails the drill. */
  readonly recovered: boolean;
  /** The longest ones, the earliest first. */
  readonly outages: readonly Outage[];
  /** The time in which the drill's own process stalled, and sent no requests. */
  readonly unmeasured_ms: number;
  /** The ids of the first failed requests that an ingress records. The field is absent instead of empty. */
  readonly failed_request_ids?: readonly string[];
  /** Each id is absent if its request was not traced. `slowest` is the slowest request that succeeded. Earlier releases omit the field. */
  readonly trace_ids?: { readonly first_failed?: string; readonly slowest?: string };
  /** Some request got no connection, or lost it before a response. Spans may be lost with an ingress, so `trace_ids` is then empty. */
  readonly was_unreachable?: true;
}

/** A service that was healthy before a round, and lacked ready instances during it. */
export interface ServiceReport {
  readonly id: string;
  /** `degraded`: it still lacked instances at the end, which fails the drill. `changed`: its owner changed or removed it meanwhile. */
  readonly outcome: "recovered" | "degraded" | "changed";
  readonly ready_before: number;
  readonly ready_after: number;
  /** The time without any ready instance. */
  readonly down_ms: number;
}

/** The volumes of one instance were recovered from a copy or a snapshot, which lacks the writes between the two times. */
export interface RecoveryReport {
  readonly service: string;
  readonly index: number;
  /** Their paths in the container. */
  readonly volumes: readonly string[];
  /** Unlike the report's other times, these two are dates in ISO 8601. */
  readonly lost_from: string;
  readonly lost_until: string;
  readonly lost_ms: number;
}

export function describeRecovery({ service, index, volumes, lost_from, lost_until, lost_ms }: RecoveryReport): string {
  const name = `${service} #${index}${volumes.length === 0 ? "" : ` (${volumes.join(", ")})`}`;
  const loss = lost_ms === 0 ? "no writes" : `the writes of ${Math.ceil(lost_ms / 100) / 10}s, from ${lost_from} until ${lost_until}`;
  return `${name} was recovered from a copy, and lost ${loss}`;
}

export function failedShare({ sent, failed }: RequestFigures): number {
  return sent === 0 ? 0 : failed / sent;
}

/** Returns the highest share among the judged requests, or undefined without URLs. */
export function worstFailedShare(urls: readonly UrlReport[] = []): number | undefined {
  return urls.length === 0 ? undefined : Math.max(...urls.map((url) => failedShare(url.judged ?? url)));
}

/** Returns the share that `max_failed_share` limits. */
export function countedShare(figures: RequestFigures, { share_excludes_outages }: UrlObjectives): number {
  const excluded = share_excludes_outages === true ? (figures.failed_in_outages ?? 0) : 0;
  return failedShare({ ...figures, sent: figures.sent - excluded, failed: figures.failed - excluded });
}

export function missesObjective(url: UrlReport, objectives: UrlObjectives): boolean {
  const { max_outage_ms = Infinity, max_failed_share = Infinity } = objectives;
  const figures = url.judged ?? url;
  return figures.longest_outage_ms > max_outage_ms || countedShare(figures, objectives) > max_failed_share;
}

/** Three significant digits keep a single failure among many requests from showing as 0%. */
export function formatShare(share: number): string {
  return `${Number((100 * share).toPrecision(3))}%`;
}

/** Returns the `count` longest intervals, the earliest first. */
export function longestIntervals<T extends Interval>(intervals: readonly T[], count: number): T[] {
  const longestFirst = intervals.toSorted((a, b) => b.to_ms - b.from_ms - (a.to_ms - a.from_ms));
  return longestFirst.slice(0, count).sort((a, b) => a.from_ms - b.from_ms);
}
