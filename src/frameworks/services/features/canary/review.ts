/** Collects the facts about a canary for decision.ts, and carries out its verdict. */
import { MesarchError } from "../../../../sdk/index.ts";
import { causeOf } from "../../health.ts";
import { liveService } from "../../machine/commands/commands.ts";
import { CRASH_LOOP_FAILURES } from "../../machine/converge/rollout-deadline.ts";
import { recordEvent } from "../../machine/history/history.ts";
import { stopInstance } from "../../machine/instances/instances.ts";
import { openSeries } from "../../machine/instances/stability.ts";
import { failRollout } from "../../machine/rollout/rollout-failures.ts";
import { hasBaseline, isBaselineUnstable, isCanaryAvailable, markProven } from "../../machine/rules/canary.ts";
import { currentVersion, type Service, type State, updateService } from "../../machine/state.ts";
import type { ChangeOptions, ChangeResult } from "../../views.ts";
import { recordCanary } from "../traces/machine/deployment-spans.ts";
import { trafficOf } from "./counting.ts";
import { failuresOf, requestsOf, requestsView } from "./counts.ts";
import { type Doubt, type Facts, judge, MIN_REQUESTS, type Traffic } from "./decision.ts";
import { beginAgain, type Observation, observationOf } from "./observation.ts";

/** Reports do not wake the machine. */
const REVIEW_MS = 1_000;
/** The doubts that concern only the canary. */
const OWN_FAULTS = new Set<Doubt>(["unclear", "unanswered", "unanswered_alone", "client_errors", "redirects"]);

export function factsOf(state: State, service: Service, observation: Observation): Facts {
  const traffic = trafficOf(state, service, observation);
  const isReady = isCanaryAvailable(service);
  // A definition with a deadline gives an instance that has never been ready all of that time.
  const hasDeadline = currentVersion(service).app.progressDeadlineSeconds !== undefined;
  const series = [...openSeries(state, service).values()].filter(({ probationMs }) => probationMs > 0 || !hasDeadline);
  return {
    isReady,
    isCrashLooping: series.some(({ failures }) => failures >= CRASH_LOOP_FAILURES),
    baseline: !hasBaseline(service) ? "absent" : isBaselineUnstable(state, service) ? "unstable" : "stable",
    observedMs: (traffic?.until ?? state.now) - (observation.readySince ?? Infinity),
    traffic,
  };
}

export function reviewCanary(state: State, service: Service): void {
  const observation = observationOf(state, service);
  if (observation === undefined) return;
  state.deadlines.set(`canary:${service.record.id}`, state.now + REVIEW_MS);
  if (service.instances.values().some(({ phase }) => phase === "unconfirmed")) return;
  observation.readySince = isCanaryAvailable(service) ? (observation.readySince ?? state.now) : undefined;
  const facts = factsOf(state, service, observation);
  const verdict = judge(currentVersion(service).app.canary!, facts);
  observation.undecidedSince = verdict.kind === "undecided" ? (observation.undecidedSince ?? state.now) : undefined;
  if (verdict.kind === "pass") return promoteCanary(state, service, observation, undefined);
  if (verdict.kind === "fail") {
    const crashes = (): string => `the canary failed ${CRASH_LOOP_FAILURES} times in a row: ${causeOf(service.lastFailure!)}`;
    const errors = (): string => describeRequests(facts.traffic!) + nameFailures(observation);
    return rejectCanary(state, service, observation, verdict.cause === "errors" ? errors() : crashes());
  }
  const hasNewCounts = (cause: Doubt): boolean => cause === "trailers" && requestsOf(observation.total.canary) >= MIN_REQUESTS;
  if (verdict.kind !== "undecided" || OWN_FAULTS.has(verdict.cause) || hasNewCounts(verdict.cause)) observation.outage = undefined;
  if (verdict.kind === "undecided" && verdict.cause === "both_fail") beginAgain(observation, state.now);
  if (facts.baseline === "unstable") service.failureSeries.clear();
}

/** The command of a user. It names the version, so that a late request cannot promote the next release. Repeating it changes nothing. */
export function promote(state: State, id: string, version: string, { dryRun, author }: ChangeOptions): ChangeResult {
  const service = liveService(state, id);
  const { app, runVersion } = currentVersion(service);
  const { owner, proven, deployment } = service.record;
  const observation = observationOf(state, service);
  const refuse = (reason: string): never => {
    throw new MesarchError("conflict", `${id} cannot be promoted: ${reason}`, { remedy: `See mesarch service status ${id}.` });
  };
  if (version !== runVersion) refuse(`its current version is ${runVersion}, and not ${JSON.stringify(version.slice(0, 40))}`);
  if (observation === undefined && (proven[0] !== version || app.canary === undefined)) refuse("it is not running a canary");
  const hasWorked = ({ runVersion: own }: { runVersion: string }): boolean => own === runVersion;
  const isReady = service.instances.values().some((each) => each.isReady && hasWorked(each.record)) || service.ended.values().some(hasWorked);
  if (observation !== undefined && !isReady) refuse("its canary is not ready");
  if (observation !== undefined && dryRun !== true) promoteCanary(state, service, observation, { author });
  const change = { id, action: observation ? "update" : "none", owner, before: app, after: app, differences: [] } as const;
  return { deploymentId: dryRun === true ? undefined : deployment?.id, version: service.record.version, changes: [change], groups: [], warnings: [] };
}

/** `command` is undefined for an automatic promotion. */
function promoteCanary(state: State, service: Service, observation: Observation, command: Pick<ChangeOptions, "author"> | undefined): void {
  const traffic = trafficOf(state, service, observation);
  const how = command === undefined ? `the canary was promoted after ${currentVersion(service).app.canary!.seconds} s` : "promoted the canary";
  const message = traffic ? `${how}: ${describeRequests(traffic)}` : how;
  markProven(state, service);
  if (command === undefined) updateService(state, service, { promotion: { at: state.now, message } });
  recordEvent(state, service, { kind: "rollout", message, author: command?.author });
  recordCanary(state, service, observation.startedAt, { name: "promoted" }, traffic && requestsView(traffic.total));
  state.dirty.add(service);
}

/** The rollback alone would let the canary serve until its replacement is ready. */
function rejectCanary(state: State, service: Service, observation: Observation, message: string): void {
  const { runVersion } = currentVersion(service);
  const traffic = trafficOf(state, service, observation);
  recordCanary(state, service, observation.startedAt, { name: "failed", error: "canary" }, traffic && requestsView(traffic.total));
  failRollout(state, service, { code: "canary", message, isStopped: true });
  if (!hasBaseline(service)) return;
  const canaries = [...service.instances.values()].filter(({ record }) => record.runVersion === runVersion && record.stopReason === undefined);
  for (const instance of canaries) stopInstance(state, instance, "updated");
}

function describeRequests({ total: { canary, earlier }, mayUseGrpc }: Traffic): string {
  const [failures, requests] = [failuresOf(canary), requestsOf(canary)];
  if (failures === 0 && mayUseGrpc) return `no failure was seen in the canary's ${requests} requests, without gRPC errors in trailers`;
  return `the canary failed ${failures} of ${requests} requests, and the earlier version ${failuresOf(earlier)} of ${requestsOf(earlier)}`;
}

function nameFailures({ failedRequests: ids }: Observation): string {
  return ids.length === 0 ? "" : `; for mesarch trace request: ${ids.join(", ")}`;
}
