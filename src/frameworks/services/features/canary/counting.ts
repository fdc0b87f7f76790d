/** Adds the reports of ingresses to the counts of both versions. */
import {
  addCounts,
  addOutcomes,
  type InstanceCounts,
  NO_OUTCOMES,
  NO_REQUESTS,
  type Outcomes,
  outcomesBetween,
  type RequestCounts,
  type TrafficReport,
} from "../../../../core/model/usage-reports.ts";
import { routesOf } from "../../definitions/routes.ts";
import { hasBaseline } from "../../machine/rules/canary.ts";
import { currentVersion, type Service, type State } from "../../machine/state.ts";
import { areIngressesKnown, backendId, liveIngresses } from "../routes/machine/ingresses.ts";
import { ingressKey } from "../routes/machine/known-ingresses.ts";
import type { Comparison, Traffic } from "./decision.ts";
import { type LastReport, NO_COMPARISON, type Observation, Observations } from "./observation.ts";

/** An ingress usually reports every 5 s. In a large cluster, the limit is at least two of its longer intervals. */
const SILENCE_MS = 30_000;
/** A lost host or link leaves only its open requests unanswered, which can fall into this many reports. */
const EXCUSED_LAPSES = 2;

/** The counts that one instance has added between two reports. */
interface Change {
  readonly taskId: string;
  readonly side: keyof Comparison;
  readonly requests: RequestCounts;
  readonly outcomes: Outcomes | undefined;
}

/** Returns the ids of the services whose instances the next report should count. It ignores an ingress that does not follow the table. */
export function countRequests(state: State, report: TrafficReport, intervalMs: number = 0): string[] {
  const { byService } = state.of(Observations);
  if (byService.size === 0) return [];
  const live = new Set(liveIngresses(state).map(ingressKey));
  const key = ingressKey(report);
  if (!live.has(key)) return [];
  const byBackend = new Map(report.instances?.totals.map(({ id, ...counts }) => [id, counts]));
  for (const [service, observation] of byService) {
    for (const each of observation.reports.keys()) if (!live.has(each)) observation.reports.delete(each);
    if (report.instances === undefined) continue;
    const totals = new Map(
      service.instances.keys().flatMap((taskId) => (byBackend.has(backendId(taskId)) ? [[taskId, byBackend.get(backendId(taskId))!]] : [])),
    );
    const { epoch } = report.instances;
    const last = observation.reports.get(key);
    const changes = last?.epoch === epoch ? differences(service, last, totals) : [];
    const [canary, earlier] = [requestsOf(changes, "canary"), requestsOf(changes, "earlier")];
    const lapses = canary === undefined ? 0 : last!.lapses + Number(canary.unanswered > 0);
    const added = canary === undefined ? NO_COMPARISON : comparisonOf(service, canary, earlier, lapses);
    observation.total = sumOf([observation.total, added]);
    const { outcomes } = observation;
    observation.outcomes = { canary: outcomesOf(changes, "canary", outcomes), earlier: outcomesOf(changes, "earlier", outcomes) };
    observation.lacksOutcomes ||= changes.some((change) => change.outcomes === undefined && change.requests.requests > 0);
    const counted = new Set(changes.map(({ taskId }) => taskId));
    const recent = added.canary.requests > 0 ? added : (last?.recent ?? NO_COMPARISON);
    const expiresAt = state.now + Math.max(SILENCE_MS, 2 * intervalMs);
    observation.reports.set(key, { at: state.now, expiresAt, epoch, totals, counted, recent, lapses });
  }
  return Array.from(byService.keys(), ({ record }) => record.id);
}

/** Both versions must be counted for the same time. So an instance counts only if it was ready throughout, and none counts without a canary. */
function differences(service: Service, last: LastReport, totals: ReadonlyMap<string, InstanceCounts>): Change[] {
  const { runVersion } = currentVersion(service);
  const changes: Change[] = [];
  for (const [taskId, total] of totals) {
    const { isReady, readinessSince, record } = service.instances.get(taskId)!;
    const before = last.totals.get(taskId);
    if (before === undefined || !isReady || readinessSince > last.at) continue;
    const added = addCounts(total, before, -1);
    // Its counters have begun again, as after a change of its address.
    if (Math.min(added.errors, added.unanswered, added.requests - added.errors - added.unanswered) < 0) continue;
    const open = last.counted.has(taskId) ? 0 : (before.outcomes?.open ?? 0);
    const outcomes = before.outcomes && total.outcomes && { ...outcomesBetween(before.outcomes, total.outcomes), open };
    // HAProxy's counters are not read at one instant.
    const errors = Math.min(added.errors + (outcomes?.grpcErrors ?? 0), added.requests - added.unanswered);
    changes.push({ taskId, side: record.runVersion === runVersion ? "canary" : "earlier", requests: { ...added, errors }, outcomes });
  }
  return changes.some(({ side }) => side === "canary") ? changes : [];
}

/** Returns undefined if no instance of that version was counted. */
function requestsOf(changes: readonly Change[], side: keyof Comparison): RequestCounts | undefined {
  const own = changes.filter((change) => change.side === side);
  return own.length === 0 ? undefined : own.reduce((sum, { requests }) => addCounts(sum, requests), NO_REQUESTS);
}

function outcomesOf(changes: readonly Change[], side: keyof Comparison, before: Comparison<Outcomes>): Outcomes {
  return changes.filter((change) => change.side === side).reduce((sum, { outcomes = NO_OUTCOMES }) => addOutcomes(sum, outcomes), before[side]);
}

/** Only the canary's `errors` can cause a rollback, so they get exactly the failures for which its version is to blame. */
function comparisonOf(service: Service, canary: RequestCounts, earlier: RequestCounts | undefined, lapses: number): Comparison {
  const failed = canary.errors + canary.unanswered;
  // If no earlier instance was ready, that may have the same cause.
  const errors = earlier === undefined && hasBaseline(service) ? 0 : lapses > EXCUSED_LAPSES ? failed : canary.errors;
  return { canary: { requests: canary.requests, errors, unanswered: failed - errors }, earlier: earlier ?? NO_REQUESTS };
}

/** Returns undefined if the ingress counts none of the service's requests. `until` is the oldest of the ingresses' last reports. */
export function trafficOf(
  state: State,
  service: Service,
  { total, outcomes, lacksOutcomes, reports }: Observation,
): (Traffic & { readonly until: number }) | undefined {
  const routes = routesOf(currentVersion(service).app);
  if (!routes.some(({ host, redirect, tls }) => host !== undefined && redirect === undefined && tls !== "passthrough")) return undefined;
  const live = areIngressesKnown(state) ? liveIngresses(state) : [];
  const times = live.map((ingress) => reports.get(ingressKey(ingress))?.at ?? -Infinity);
  const until = live.length === 0 ? -Infinity : Math.min(...times);
  const silent = live.find((ingress) => state.now > (reports.get(ingressKey(ingress))?.expiresAt ?? -Infinity));
  const recent = sumOf(reports.values().map((report) => report.recent));
  const silentIngress = live.length === 0 ? "an ingress" : silent && `the ingress on ${silent.host}`;
  return { total, recent, outcomes, lacksOutcomes, until, silentIngress };
}

function sumOf(comparisons: Iterable<Comparison>): Comparison {
  let { canary, earlier } = NO_COMPARISON;
  for (const each of comparisons) [canary, earlier] = [addCounts(canary, each.canary), addCounts(earlier, each.earlier)];
  return { canary, earlier };
}
