/** Describes a canary to its user. */
import { canaryIndexesOf } from "../../machine/rules/canary.ts";
import { currentVersion, type Service, type State } from "../../machine/state.ts";
import type { CanaryView } from "../../views.ts";
import { outcomesView, requestsView } from "./counts.ts";
import { type Doubt, type Facts, isTimeOver, judge, MIN_REQUESTS, type Verdict } from "./decision.ts";
import { observationOf } from "./observation.ts";
import { factsOf } from "./review.ts";

/** The first counts need two reports of each ingress. */
const FIRST_COUNTS_MS = 30_000;
const OVERDUE_MS = 300_000;

export function canaryView(state: State, service: Service): CanaryView | undefined {
  const observation = observationOf(state, service);
  if (observation === undefined) return undefined;
  const settings = currentVersion(service).app.canary!;
  const { seconds } = settings;
  const { readySince = state.now, undecidedSince = state.now, outage } = observation;
  const facts = factsOf(state, service, observation);
  const { traffic } = facts;
  const shown = shownVerdict(judge(settings, facts), outage !== undefined, state.now - readySince < FIRST_COUNTS_MS, seconds);
  const isOverdue = shown.kind === "undecided" && seconds !== undefined && state.now - undecidedSince >= Math.max(OVERDUE_MS, seconds * 1_000);
  const missesErrors = traffic?.mayUseGrpc === true;
  return {
    state: shown.kind === "pass" || shown.kind === "fail" ? "observing" : shown.kind,
    message: messageOf(shown, facts, seconds),
    instances: canaryIndexesOf(service).size,
    earlierVersion: service.record.proven[0]!,
    requests: traffic && requestsView(outage ?? traffic.total),
    ...(traffic && outage === undefined && { outcomes: outcomesView(traffic.total) }),
    ...(missesErrors && { missesErrors }),
    ...(shown.kind === "observing" && seconds !== undefined && !missesErrors && { promotesAt: readySince + seconds * 1_000 }),
    ...(shown.kind === "undecided" && shown.cause === "trailers" && isTimeOver(settings, facts) && { needsPromotion: true }),
    ...(isOverdue && { isOverdue }),
  };
}

/** Counts that have only just begun are no reason for concern, unless they began again for an outage. */
function shownVerdict(verdict: Verdict, hadOutage: boolean, isNew: boolean, seconds: number | undefined): Verdict {
  if (verdict.kind !== "undecided") return verdict;
  if (hadOutage && (verdict.cause === "few_requests" || verdict.cause === "trailers")) return { kind: "undecided", cause: "both_fail" };
  if (verdict.cause !== "few_requests" && verdict.cause !== "silence") return verdict;
  return isNew ? { kind: seconds === undefined ? "waiting" : "observing" } : verdict;
}

function messageOf(verdict: Verdict, { traffic }: Facts, seconds: number | undefined): string {
  if (verdict.kind === "starting") return "the canary is starting";
  if (verdict.kind === "undecided") {
    const unlike =
      traffic?.total.earlier.responses === 0 ? "and the earlier version has none to compare with" : "unlike those of the earlier version";
    const causes: Record<Doubt, string> = {
      unstable: "it is not ready, and the earlier version is failing too",
      silence: `waiting for counts from ${traffic?.silentIngress}`,
      unanswered: "it leaves clearly more requests without a response than the earlier version. It may hang, or drop connections",
      unanswered_alone: "more of its requests lack a response than maxErrorRate allows, and the earlier version has none to compare with",
      client_errors: `nearly all of its responses have a 4xx status, ${unlike}`,
      redirects: `nearly all of its responses are redirects, ${unlike}`,
      both_fail: "the earlier version fails too. Look for a common cause, such as a database that is down",
      unclear: "it fails more often than maxErrorRate allows, but not clearly more often than the earlier version",
      trailers: "the ingress cannot see gRPC errors in trailers, so only mesarch service promote continues the release",
      few_requests: `it has had fewer than ${MIN_REQUESTS} requests`,
    };
    return `the canary is undecided: ${causes[verdict.cause]}`;
  }
  if (seconds === undefined) return `the canary waits for its promotion${traffic ? "" : "; without an HTTP route, only its checks are watched"}`;
  return `the canary is observed for ${seconds} s${traffic ? "" : "; without an HTTP route, only its checks and the time decide"}`;
}
