/** Adds the reports of ingresses to the counts of both versions. decision.ts judges them. */
import type { TrafficReport } from "../../../../core/model/usage-reports.ts";
import { routesOf } from "../../definitions/routes.ts";
import { currentVersion, type Service, type State } from "../../machine/state.ts";
import { areIngressesKnown, backendId, liveIngresses } from "../routes/machine/ingresses.ts";
import { ingressKey } from "../routes/machine/known-ingresses.ts";
import { add, type Comparison, type Counts, failuresOf, fromReport, NO_COMPARISON, NO_COUNTS, requestsOf } from "./counts.ts";
import type { Traffic } from "./decision.ts";
import { type LastReport, type Observation, Observations } from "./observation.ts";

/** An ingress usually reports every 5 s. In a large cluster, the limit is at least two of its longer intervals. */
const SILENCE_MS = 30_000;
const MAX_NAMED_REQUESTS = 3;

/** The counts that one instance has added between two reports. */
interface Change {
  readonly taskId: string;
  readonly side: keyof Comparison;
  readonly counts: Counts;
}

/** Returns the ids of the services whose instances the next report should count. It ignores an ingress that does not follow the table. */
export function countRequests(state: State, report: TrafficReport, intervalMs: number = 0): string[] {
  const { byService } = state.of(Observations);
  if (byService.size === 0) return [];
  const live = new Set(liveIngresses(state).map(ingressKey));
  const key = ingressKey(report);
  if (!live.has(key)) return [];
  const byBackend = new Map(report.instances?.totals.map((total) => [total.id, fromReport(total)]));
  const failedByTask = Map.groupBy(report.failedRequests ?? [], ({ taskId }) => taskId);
  for (const [service, observation] of byService) {
    for (const each of observation.reports.keys()) if (!live.has(each)) observation.reports.delete(each);
    if (report.instances === undefined) continue;
    const totals = new Map(
      service.instances.keys().flatMap((taskId) => (byBackend.has(backendId(taskId)) ? [[taskId, byBackend.get(backendId(taskId))!]] : [])),
    );
    const { epoch } = report.instances;
    const last = observation.reports.get(key);
    const changes = last?.epoch === epoch ? differences(service, last, totals) : [];
    const added = { canary: sumOfSide(changes, "canary"), earlier: sumOfSide(changes, "earlier") };
    observation.total = sumOf([observation.total, added]);
    const failing = changes.filter(({ side, counts }) => side === "canary" && failuresOf(counts) > 0);
    const failed = failing.flatMap(({ taskId }) => failedByTask.get(taskId) ?? []).map(({ id }) => id);
    observation.failedRequests = [...new Set([...observation.failedRequests, ...failed])].slice(-MAX_NAMED_REQUESTS);
    observation.reports.set(key, {
      at: state.now,
      expiresAt: state.now + Math.max(SILENCE_MS, 2 * intervalMs),
      epoch,
      totals,
      counted: new Set(changes.map(({ taskId }) => taskId)),
      recent: requestsOf(added.canary) > 0 ? added : (last?.recent ?? NO_COMPARISON),
      reportsWithDrops: changes.length === 0 ? 0 : last!.reportsWithDrops + Number(added.canary.dropped > 0),
    });
  }
  return Array.from(byService.keys(), ({ record }) => record.id);
}

/** Both versions must be counted for the same time. So an instance counts only if it was ready throughout, and none counts without a canary. */
function differences(service: Service, last: LastReport, totals: ReadonlyMap<string, Counts>): Change[] {
  const { runVersion } = currentVersion(service);
  const changes: Change[] = [];
  for (const [taskId, total] of totals) {
    const { isReady, readinessSince, record } = service.instances.get(taskId)!;
    const before = last.totals.get(taskId);
    if (before === undefined || !isReady || readinessSince > last.at) continue;
    const added = add(total, before, -1);
    // Its counters have begun again, as after a change of its address.
    if (Math.min(added.serverErrors, added.dropped, added.responses - added.serverErrors) < 0) continue;
    // The ingress forgets an instance's gRPC errors some time after the last one.
    const counts = { ...added, grpcErrors: Math.max(0, added.grpcErrors), open: last.counted.has(taskId) ? 0 : before.open };
    changes.push({ taskId, side: record.runVersion === runVersion ? "canary" : "earlier", counts });
  }
  return changes.some(({ side }) => side === "canary") ? changes : [];
}

function sumOfSide(changes: readonly Change[], side: keyof Comparison): Counts {
  const own = changes.filter((change) => change.side === side);
  const sum = own.reduce((total, { counts }) => add(total, counts), NO_COUNTS);
  return own.length === changes.length ? { ...sum, failedAlone: failuresOf(sum) } : sum;
}

/** Returns undefined if the ingress counts none of the service's requests. `until` is the oldest of the ingresses' last reports. */
export function trafficOf(state: State, service: Service, { total, reports }: Observation): (Traffic & { readonly until: number }) | undefined {
  const routes = routesOf(currentVersion(service).app);
  if (!routes.some(({ host, redirect, tls }) => host !== undefined && redirect === undefined && tls !== "passthrough")) return undefined;
  const live = areIngressesKnown(state) ? liveIngresses(state) : [];
  const times = live.map((ingress) => reports.get(ingressKey(ingress))?.at ?? -Infinity);
  const silent = live.find((ingress) => state.now > (reports.get(ingressKey(ingress))?.expiresAt ?? -Infinity));
  return {
    total,
    recent: sumOf(reports.values().map((report) => report.recent)),
    reportsWithDrops: Math.max(0, ...reports.values().map((report) => report.reportsWithDrops)),
    mayUseGrpc: routes.some(({ protocol }) => protocol !== undefined),
    silentIngress: live.length === 0 ? "an ingress" : silent && `the ingress on ${silent.host}`,
    until: live.length === 0 ? -Infinity : Math.min(...times),
  };
}

function sumOf(comparisons: Iterable<Comparison>): Comparison {
  let { canary, earlier } = NO_COMPARISON;
  for (const each of comparisons) [canary, earlier] = [add(canary, each.canary), add(earlier, each.earlier)];
  return { canary, earlier };
}
