/** Describes a canary to its user. */
import { canaryIndexesOf } from "../../machine/rules/canary.ts";
import { currentVersion, type Service, type State } from "../../machine/state.ts";
import type { CanaryView } from "../../views.ts";
import { type Facts, judge, MIN_REQUESTS, type Verdict } from "./decision.ts";
import { observationOf } from "./observation.ts";
import { mayUseGrpc, remarksOn } from "./remarks.ts";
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
  const shown = shownVerdict(judge(settings, facts), outage !== undefined, state.now - readySince < FIRST_COUNTS_MS, seconds);
  const isOverdue = shown.kind === "undecided" && seconds !== undefined && state.now - undecidedSince >= Math.max(OVERDUE_MS, seconds * 1_000);
  return {
    state: shown.kind === "pass" || shown.kind === "fail" ? "observing" : shown.kind,
    message: messageOf(shown, facts, seconds),
    instances: canaryIndexesOf(service).size,
    earlierVersion: service.record.proven[0]!,
    requests: facts.traffic && (outage ?? facts.traffic.total),
    ...(facts.traffic && outage === undefined && { outcomes: facts.traffic.outcomes }),
    ...(mayUseGrpc(service) && { missesErrors: true }),
    ...(shown.kind === "observing" && seconds !== undefined && { promotesAt: readySince + seconds * 1_000 }),
    ...(isOverdue && { isOverdue }),
  };
}

/** They outlast the canary, because its first counts can promote it before a client has seen them. */
export function canaryRemarks(state: State, service: Service): readonly string[] {
  const observation = observationOf(state, service);
  if (observation !== undefined) return remarksOn(service, observation);
  const { promotion, version } = service.record;
  return promotion?.remarks !== undefined && promotion.at >= Date.parse(version) ? promotion.remarks : [];
}

/** Counts that have only just begun are no reason for concern, unless they began again for an outage. */
function shownVerdict(verdict: Verdict, hadOutage: boolean, isNew: boolean, seconds: number | undefined): Verdict {
  if (verdict.kind !== "undecided" || (verdict.cause !== "few_requests" && verdict.cause !== "silence")) return verdict;
  if (hadOutage && verdict.cause === "few_requests") return { kind: "undecided", cause: "both_fail" };
  return isNew ? { kind: seconds === undefined ? "waiting" : "observing" } : verdict;
}

function messageOf(verdict: Verdict, { traffic }: Facts, seconds: number | undefined): string {
  if (verdict.kind === "starting") return "the canary is starting";
  if (verdict.kind === "undecided") {
    const causes = {
      unstable: "it is not ready, and the earlier version is failing too",
      silence: `waiting for counts from ${traffic?.silentIngress}`,
      unanswered: "it leaves clearly more requests without a response than the earlier version. It may hang, or drop connections",
      client_errors: "nearly all of its responses have a 4xx status, unlike those of the earlier version",
      few_requests: `it has had fewer than ${MIN_REQUESTS} requests`,
      both_fail: "the earlier version fails too. Look for a common cause, such as a database that is down",
      unclear: "it fails more often than maxErrorRate allows, but not clearly more often than the earlier version",
    };
    return `the canary is undecided: ${causes[verdict.cause]}`;
  }
  if (seconds === undefined) return `the canary waits for its promotion${traffic ? "" : "; without an HTTP route, only its checks are watched"}`;
  return `the canary is observed for ${seconds} s${traffic ? "" : "; without an HTTP route, only its checks and the time decide"}`;
}
