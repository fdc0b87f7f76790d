/**
 * Decides whether a canary is promoted or rolled back (30.2). `VERDICTS` has every cause of a verdict.
 *
 * Only failures for which the canary's version is to blame cause a rollback. Other bad signs, and failures that the counts
 * cannot show, leave it undecided.
 */
import { unansweredOf } from "../../../../core/model/usage-reports.ts";
import type { Canary } from "../../definitions/app.ts";
import { type Comparison, type Counts, errorsOf, failuresOf, requestsOf } from "./counts.ts";

export interface Traffic {
  readonly total: Comparison;
  /** From the last reports in which the canary had requests. */
  readonly recent: Comparison;
  /** The most reports of one ingress in which the canary has dropped requests, since it became ready. */
  readonly reportsWithDrops: number;
  /** Whether a route uses HTTP/2 to the instances. HAProxy cannot read a gRPC status in trailers. */
  readonly mayUseGrpc: boolean;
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

export type Doubt =
  | "unstable"
  | "silence"
  | "unanswered"
  | "unanswered_alone"
  | "client_errors"
  | "redirects"
  | "both_fail"
  | "unclear"
  | "trailers"
  | "few_requests";

export type Verdict =
  | { readonly kind: "pass" | "starting" | "observing" | "waiting" }
  | { readonly kind: "fail"; readonly cause: "crashes" | "errors" }
  | { readonly kind: "undecided"; readonly cause: Doubt };

type Evidence = Facts & Canary;
type TrafficEvidence = Evidence & Traffic;
type Condition = (evidence: Evidence) => boolean;

export const MIN_REQUESTS = 100;
const MIN_BASELINE_REQUESTS = 20;
/** A rollback before `MIN_REQUESTS` needs this many errors, because the standard error is unreliable for fewer. */
const MIN_EARLY_ERRORS = 10;
/** In standard errors. The counts are tested after every report, so the usual 2 would often be exceeded by chance. */
const MIN_DISTANCE = 4;
/** The same for a delay. One that chance has caused soon ends. */
const MIN_DELAY_DISTANCE = 2;
/** A lost host or link drops only its open requests, which can fall into this many reports. */
const EXCUSED_REPORTS = 2;
const NEARLY_ALL = 0.9;
/** If both versions have just failed this often, that is an outage, however good their totals are. */
const OUTAGE_RATE = 0.5;

const undecided = (cause: Doubt): Verdict => ({ kind: "undecided", cause });

/** The first row that applies gives the verdict. */
const VERDICTS: readonly (readonly [Verdict, Condition])[] = [
  [undecided("unstable"), ({ isReady, baseline }) => !isReady && baseline === "unstable"],
  [{ kind: "fail", cause: "crashes" }, ({ isCrashLooping }) => isCrashLooping],
  [{ kind: "fail", cause: "errors" }, routed((each) => isClearlyWorse(each, errorsOf))],
  [{ kind: "fail", cause: "errors" }, routed((each) => each.reportsWithDrops > EXCUSED_REPORTS && isClearlyWorse(each, failuresOf))],
  [{ kind: "starting" }, ({ isReady }) => !isReady],
  [undecided("silence"), routed(({ silentIngress }) => silentIngress !== undefined)],
  // A dropped request is unanswered too, but only the later rows distinguish that from a common outage.
  [undecided("unanswered"), routed((each) => !exceedsLimit(each) && leavesMoreUnanswered(each))],
  [undecided("unanswered_alone"), routed((each) => !exceedsLimit(each) && mayExceedLimitAlone(each))],
  [undecided("client_errors"), routed(({ total }) => hasBecomeUsual(total, "clientErrors"))],
  [undecided("redirects"), routed(({ total }) => hasBecomeUsual(total, "redirects"))],
  [undecided("both_fail"), routed(isCommonOutage)],
  [undecided("unclear"), routed(exceedsLimit)],
  [undecided("trailers"), routed(({ mayUseGrpc }) => mayUseGrpc)],
  [undecided("few_requests"), routed(({ total }) => requestsOf(total.canary) < MIN_REQUESTS)],
  [{ kind: "waiting" }, ({ seconds }) => seconds === undefined],
  [{ kind: "observing" }, (each) => !isTimeOver(each, each)],
  // An outage that has just begun hardly shows in the totals.
  [{ kind: "observing" }, routed(({ recent, maxErrorRate }) => failureRate(recent.canary) > maxErrorRate)],
  [{ kind: "pass" }, () => true],
];

export function judge(settings: Canary, facts: Facts): Verdict {
  const evidence = { ...settings, ...facts };
  return VERDICTS.find(([, applies]) => applies(evidence))![0];
}

export function isTimeOver({ seconds }: Canary, { observedMs }: Facts): boolean {
  return seconds !== undefined && observedMs >= seconds * 1_000;
}

/** Such a row does not apply to a service without HTTP routes. */
function routed(applies: (evidence: TrafficEvidence) => boolean): Condition {
  return (evidence) => evidence.traffic !== undefined && applies({ ...evidence, ...evidence.traffic });
}

/** `faultsOf` returns the failures that count against a version. */
function isClearlyWorse({ total, recent, baseline, maxErrorRate: limit }: TrafficEvidence, faultsOf: (counts: Counts) => number): boolean {
  // If the earlier instances should have been ready but were not, the canary's failures may have the same cause.
  const blamed = (counts: Counts): number => Math.max(0, faultsOf(counts) - (baseline === "absent" ? 0 : counts.failedAlone));
  const [faults, requests, earlierRequests] = [blamed(total.canary), requestsOf(total.canary), requestsOf(total.earlier)];
  // An early rollback needs faults that would also exceed the limit in the full number of requests.
  if (requests < MIN_REQUESTS && (faults < MIN_EARLY_ERRORS || faults / MIN_REQUESTS <= limit)) return false;
  if (baseline === "absent") return faults / requests > limit;
  if (earlierRequests < MIN_BASELINE_REQUESTS) return false;
  // In an outage, the earlier version may hang where the canary answers with an error.
  const excessOf = ({ canary, earlier }: Comparison): number => blamed(canary) / Math.max(1, requestsOf(canary)) - failureRate(earlier);
  // If the versions' shares of the requests have changed, the totals can differ although both failed alike at every time.
  if (excessOf(total) <= limit || excessOf(recent) <= limit) return false;
  const pooled = (faults + errorsOf(total.earlier)) / (requests + earlierRequests);
  return excessOf(total) > MIN_DISTANCE * Math.sqrt(pooled * (1 - pooled) * (1 / requests + 1 / earlierRequests));
}

function exceedsLimit({ total, maxErrorRate }: TrafficEvidence): boolean {
  return requestsOf(total.canary) >= MIN_REQUESTS && failureRate(total.canary) > maxErrorRate;
}

function isCommonOutage(evidence: TrafficEvidence): boolean {
  const { total, recent, baseline, maxErrorRate: limit } = evidence;
  if (requestsOf(total.canary) < MIN_REQUESTS) return false;
  if (Math.min(failureRate(recent.canary), failureRate(recent.earlier)) > Math.max(limit, OUTAGE_RATE)) return true;
  return exceedsLimit(evidence) && (baseline === "unstable" || failureRate(total.earlier) > limit);
}

/**
 * Attempts that were repeated, abandoned or are still open look like long polls, so they are only compared.
 *
 * The earlier version began the period with its long polls open, whereas the canary opens them during it. So the rates are not shares:
 * they divide all unanswered attempts by only the new ones, which makes them equal for versions that behave alike.
 */
function leavesMoreUnanswered({ total: { canary, earlier }, maxErrorRate }: TrafficEvidence): boolean {
  if (canary.attempts <= 0 || earlier.attempts <= 0) return false;
  const rate = (counts: Counts): number => unansweredOf(counts) / counts.attempts;
  const excess = Math.min(1, rate(canary)) - rate(earlier);
  const pooled = (unansweredOf(canary) + unansweredOf(earlier)) / (canary.attempts + earlier.attempts);
  return excess > Math.max(maxErrorRate, MIN_DELAY_DISTANCE * Math.sqrt(pooled * (1 / canary.attempts + 1 / earlier.attempts)));
}

/** With nothing to compare with, the canary must keep its limit even if each unanswered attempt fails. */
function mayExceedLimitAlone({ total: { canary, earlier }, maxErrorRate }: TrafficEvidence): boolean {
  const attempts = canary.open + canary.attempts;
  if (earlier.attempts > 0 || attempts < MIN_BASELINE_REQUESTS || unansweredOf(canary) === 0) return false;
  return (errorsOf(canary) + unansweredOf(canary)) / attempts > maxErrorRate;
}

/** Whether nearly all of the canary's responses are of this kind, and the earlier version does not show that this is normal. */
function hasBecomeUsual({ canary, earlier }: Comparison, kind: "clientErrors" | "redirects"): boolean {
  const isUsual = canary.responses >= MIN_BASELINE_REQUESTS && canary[kind] >= NEARLY_ALL * canary.responses;
  return isUsual && earlier[kind] < Math.max(1, earlier.responses) / 2;
}

function failureRate(counts: Counts): number {
  return failuresOf(counts) / Math.max(1, requestsOf(counts));
}
