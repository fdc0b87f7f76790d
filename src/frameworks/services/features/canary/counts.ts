/** The counts of one version's requests, and their conversions from the reports of ingresses and to the API. */
import type { InstanceCounts, Outcomes, RequestCounts } from "../../../../core/model/usage-reports.ts";
import type { CanaryView } from "../../views.ts";

/** An attempt is a request that has reached an instance. It has a response, was dropped or abandoned, or is still open. */
export interface Counts {
  readonly attempts: number;
  /** The attempts that were open when the counting began, which `attempts` lacks. */
  readonly open: number;
  /** Final responses. A stream or a WebSocket counts when it begins. */
  readonly responses: number;
  readonly redirects: number;
  readonly clientErrors: number;
  readonly serverErrors: number;
  readonly grpcErrors: number;
  /** The attempts that ended because the instance closed the connection or timed out. */
  readonly dropped: number;
  /** The failures that occurred while no instance of the other version was ready. */
  readonly failedAlone: number;
}

export interface Comparison {
  readonly canary: Counts;
  readonly earlier: Counts;
}

export const NO_COUNTS: Counts = {
  attempts: 0,
  open: 0,
  responses: 0,
  redirects: 0,
  clientErrors: 0,
  serverErrors: 0,
  grpcErrors: 0,
  dropped: 0,
  failedAlone: 0,
};
export const NO_COMPARISON: Comparison = { canary: NO_COUNTS, earlier: NO_COUNTS };

const FIELDS = Object.keys(NO_COUNTS) as (keyof Counts)[];

export function add(a: Counts, b: Counts, sign: 1 | -1 = 1): Counts {
  const sum = { ...a };
  for (const field of FIELDS) sum[field] += sign * b[field];
  return sum;
}

/** It ignores the report's `requests`, in which an ingress of 0.9.0 includes informational responses. */
export function fromReport({ errors, unanswered, outcomes }: InstanceCounts): Counts {
  return { ...outcomes, serverErrors: errors, dropped: unanswered, failedAlone: 0 };
}

/** Returns the attempts whose result is known. */
export function requestsOf({ responses, dropped }: Counts): number {
  return responses + dropped;
}

/** HAProxy's counters are not read at one instant, so the sum needs a limit. */
export function errorsOf({ serverErrors, grpcErrors, responses }: Counts): number {
  return Math.min(serverErrors + grpcErrors, responses);
}

export function failuresOf(counts: Counts): number {
  return errorsOf(counts) + counts.dropped;
}

export function requestsView({ canary, earlier }: Comparison): NonNullable<CanaryView["requests"]> {
  const project = (counts: Counts): RequestCounts => ({
    requests: requestsOf(counts),
    errors: errorsOf(counts),
    unanswered: counts.dropped,
  });
  return { canary: project(canary), earlier: project(earlier) };
}

export function outcomesView({ canary, earlier }: Comparison): NonNullable<CanaryView["outcomes"]> {
  const project = ({ attempts, responses, redirects, clientErrors, grpcErrors, open }: Counts): Outcomes => ({
    attempts,
    responses,
    redirects,
    clientErrors,
    grpcErrors,
    open,
  });
  return { canary: project(canary), earlier: project(earlier) };
}
