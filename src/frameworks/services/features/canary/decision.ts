/**
 * Decides whether a canary is promoted or rolled back (30.2). The first row that applies gives the verdict:
 *
 *     | the canary                                    | the earlier version | verdict                     |
 *     | --------------------------------------------- | ------------------- | --------------------------- |
 *     | is not ready                                  | is unstable         | undecided                   |
 *     | keeps crashing                                |                     | fail                        |
 *     | fails clearly more often                      |                     | fail                        |
 *     | is not ready                                  |                     | starting                    |
 *     | has no HTTP route                             |                     | pass, when its time is over |
 *     | lacks an ingress's report                     |                     | undecided                   |
 *     | leaves clearly more attempts unanswered       | has attempts        | undecided                   |
 *     | answers nearly always with 4xx                | mostly does not     | undecided                   |
 *     | lacks 100 requests                            |                     | undecided                   |
 *     | fails more often than its limit               | does so too         | undecided, and begins again |
 *     | fails more often than its limit               |                     | undecided                   |
 *     | has stayed within its limit, and still does   |                     | pass, when its time is over |
 *
 * An unanswered request only delays a promotion, because the loss of a host has the same effect. If that recurs, counting.ts makes it an error.
 * Attempts that were repeated, abandoned or are still open never become errors. They are only compared, because long polls look the same.
 */
import { type Outcomes, type RequestCounts, unansweredOf } from "../../../../core/model/usage-reports.ts";
import type { Canary } from "../../definitions/app.ts";

export interface Comparison<Counts = RequestCounts> {
  readonly canary: Counts;
  readonly earlier: Counts;
}

export interface Traffic {
  readonly total: Comparison;
  /** From the last reports in which the canary had requests. */
  readonly recent: Comparison;
  /** For the same time as `total`, from the ingresses that count them. */
  readonly outcomes: Comparison<Outcomes>;
  /** Whether `total` has requests from an ingress that counts no outcomes, as up to release 0.8.0. */
  readonly lacksOutcomes: boolean;
  /** Completes "waiting for a report from …". */
  readonly silentIngress: string | undefined;
}

export interface Facts {
  readonly isReady: boolean;
  readonly isCrashLooping: boolean;
  /** `absent`: the canary has replaced the only instance. `unstable`: the earlier instances crash, or none passes its checks. */
  readonly baseline: "stable" | "unstable" | "absent";
  /** For how long the canary has been ready. With traffic, this ends at the oldest of the ingresses' last reports. */
  readonly observedMs: number;
  /** Undefined without HTTP routes. */
  readonly traffic: Traffic | undefined;
}

export type Verdict =
  | { readonly kind: "pass" | "starting" | "observing" | "waiting" }
  | { readonly kind: "fail"; readonly cause: "crashes" | "errors" }
  | {
      readonly kind: "undecided";
      readonly cause: "unstable" | "silence" | "unanswered" | "client_errors" | "few_requests" | "both_fail" | "unclear";
    };

export const MIN_REQUESTS = 100;
const MIN_BASELINE_REQUESTS = 20;
/** A rollback before `MIN_REQUESTS` needs this many errors, because the standard error is unreliable for fewer. */
const MIN_EARLY_ERRORS = 10;
/** In standard errors. The counts are tested after every report, so the usual 2 would often be exceeded by chance. */
const MIN_DISTANCE = 4;
/** The same for a delay. One that chance has caused soon ends. */
const MIN_DELAY_DISTANCE = 2;
const NEARLY_ALL = 0.9;
/** If both versions have just failed this often, that is an outage, however good their totals are. */
const OUTAGE_RATE = 0.5;

export function judge({ seconds, maxErrorRate }: Canary, { isReady, isCrashLooping, baseline, observedMs, traffic }: Facts): Verdict {
  if (!isReady && baseline === "unstable") return { kind: "undecided", cause: "unstable" };
  if (isCrashLooping) return { kind: "fail", cause: "crashes" };
  if (traffic !== undefined && isClearlyWorse(traffic, baseline, maxErrorRate)) return { kind: "fail", cause: "errors" };
  if (!isReady) return { kind: "starting" };
  const doubt = traffic && doubtOf(traffic, baseline, maxErrorRate);
  if (doubt !== undefined) return { kind: "undecided", cause: doubt };
  if (seconds === undefined) return { kind: "waiting" };
  // An outage that has just begun hardly shows in the totals.
  const isFailingNow = traffic !== undefined && failureRate(traffic.recent.canary) > maxErrorRate;
  return { kind: observedMs >= seconds * 1_000 && !isFailingNow ? "pass" : "observing" };
}

function isClearlyWorse({ total, recent, lacksOutcomes }: Traffic, baseline: Facts["baseline"], limit: number): boolean {
  const { canary, earlier } = total;
  // An early rollback needs errors that would also exceed the limit in the full number of requests.
  const isClearEarly = canary.errors >= MIN_EARLY_ERRORS && canary.errors / MIN_REQUESTS > limit;
  // The counts of an earlier release's ingress are judged as that release judges them.
  if (canary.requests < MIN_REQUESTS && (lacksOutcomes || !isClearEarly)) return false;
  if (baseline === "absent") return errorRate(canary) > limit;
  if (earlier.requests < MIN_BASELINE_REQUESTS) return false;
  // If the versions' shares of the requests have changed, the totals can differ although both failed alike at every time.
  if (excessOf(total) <= limit || excessOf(recent) <= limit) return false;
  const pooled = (canary.errors + earlier.errors) / (canary.requests + earlier.requests);
  return excessOf(total) > MIN_DISTANCE * Math.sqrt(pooled * (1 - pooled) * (1 / canary.requests + 1 / earlier.requests));
}

function doubtOf(
  { total, recent, outcomes, silentIngress }: Traffic,
  baseline: Facts["baseline"],
  limit: number,
): (Verdict & { kind: "undecided" })["cause"] | undefined {
  if (silentIngress !== undefined) return "silence";
  // A failed request may be unanswered too, but only the last rows distinguish that from a common outage.
  const hasFailures = total.canary.requests >= MIN_REQUESTS && failureRate(total.canary) > limit;
  if (!hasFailures && leavesMoreUnanswered(outcomes, limit)) return "unanswered";
  if (hasBecomeUsual(outcomes, "clientErrors")) return "client_errors";
  if (total.canary.requests < MIN_REQUESTS) return "few_requests";
  if (Math.min(failureRate(recent.canary), failureRate(recent.earlier)) > Math.max(limit, OUTAGE_RATE)) return "both_fail";
  if (failureRate(total.canary) <= limit) return undefined;
  return baseline === "unstable" || failureRate(total.earlier) > limit ? "both_fail" : "unclear";
}

/**
 * The earlier version began the period with its long polls open, whereas the canary opens them during it. So the rates are not shares:
 * they divide all unanswered attempts by only the new ones, which makes them equal for versions that behave alike.
 */
function leavesMoreUnanswered({ canary, earlier }: Comparison<Outcomes>, limit: number): boolean {
  if (canary.attempts <= 0 || earlier.attempts <= 0) return false;
  const rate = (outcomes: Outcomes): number => unansweredOf(outcomes) / outcomes.attempts;
  const excess = Math.min(1, rate(canary)) - rate(earlier);
  const pooled = (unansweredOf(canary) + unansweredOf(earlier)) / (canary.attempts + earlier.attempts);
  return excess > Math.max(limit, MIN_DELAY_DISTANCE * Math.sqrt(pooled * (1 / canary.attempts + 1 / earlier.attempts)));
}

/** Whether nearly all of the canary's responses are of this kind, and less than half of the earlier version's. */
export function hasBecomeUsual({ canary, earlier }: Comparison<Outcomes>, kind: "clientErrors" | "redirects"): boolean {
  return isUsual(canary, kind) && earlier[kind] < earlier.responses / 2;
}

export function isUsual(outcomes: Outcomes, kind: "clientErrors" | "redirects"): boolean {
  return outcomes.responses >= MIN_BASELINE_REQUESTS && outcomes[kind] >= NEARLY_ALL * outcomes.responses;
}

/** In an outage, the earlier version may hang where the canary answers with an error. */
function excessOf({ canary, earlier }: Comparison): number {
  return errorRate(canary) - failureRate(earlier);
}

function errorRate({ requests, errors }: RequestCounts): number {
  return errors / Math.max(1, requests);
}

function failureRate({ requests, errors, unanswered }: RequestCounts): number {
  return (errors + unanswered) / Math.max(1, requests);
}
