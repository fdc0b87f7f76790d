/** Tracks what the ingresses report. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { mayBeDraining } from "../../../../routing/draining.ts";
import { type FeedPosition, type FeedRequest, POLL_MS } from "../../../../routing/feed.ts";
import type { IngressStatus } from "../../../../routing/table.ts";
import type { Hold } from "../../../machine/instances/hold-state.ts";
import { parseTaskId } from "../../../machine/instances/task-ids.ts";
import { contactTime, type State } from "../../../machine/state.ts";
import { awaitedIngresses, DEPARTED_MS, ingressKey, MAX_INGRESSES, mayLackIngresses, noteIngress } from "./known-ingresses.ts";
import { type Ingress, RoutingState } from "./routing-state.ts";

/** The report of a process that has not polled for this long is out of date. */
const EXPIRY_MS = 3 * POLL_MS;
/** The least time that ingresses get to find a new term. The stored list lacks those that only an earlier release has seen. */
const RECONNECT_MS = 3_000;

/** Returns whether the ingress is new. It should then get no table before the machine's next output is stored. */
export function reportIngress(state: State, { id, applied, received: _received, ...status }: FeedRequest): boolean {
  const { ingresses } = state.of(RoutingState);
  const revisionOf = (position: FeedPosition | undefined): number => (position?.feed === state.settings.idPrefix ? position.revision : -1);
  const earlier = ingresses.get(id);
  const saved = status.saved ?? applied;
  const savedTable =
    earlier !== undefined && sameContent(earlier.saved, saved) ? earlier.savedTable : { revision: revisionOf(saved), reportedAt: state.now };
  ingresses.delete(id);
  ingresses.set(id, { ...status, saved, savedTable, appliedRevision: revisionOf(applied), seenAt: state.now });
  if (ingresses.size > MAX_INGRESSES) ingresses.delete(ingresses.keys().next().value!);
  forgetOtherKeys(state, status, earlier);
  return noteIngress(state, ingressKey(status));
}

/**
 * An ingress reports a port only while it is open, so its key changes while HAProxy restarts. This forgets the earlier key of the same
 * process, and the keys of the same host with fewer ports, so that no kill waits for them. A key stays if a live process has it.
 */
function forgetOtherKeys(state: State, status: IngressStatus, earlier: Ingress | undefined): void {
  const { known } = state.of(RoutingState);
  const closed = [{ httpPort: undefined }, { httpsPort: undefined }, { httpPort: undefined, httpsPort: undefined }];
  const keys = [earlier ?? status, ...closed.map((ports) => ({ ...status, ...ports }))].map(ingressKey);
  for (const key of keys.filter((each) => each !== ingressKey(status) && known.byKey.has(each))) {
    if (liveIngresses(state).some((other) => ingressKey(other) === key)) continue;
    known.byKey.delete(key);
    known.isChanged = true;
  }
}

export function liveIngresses(state: State): Ingress[] {
  return [...state.of(RoutingState).ingresses.values()].filter(({ seenAt }) => seenAt > state.now - EXPIRY_MS);
}

/** Whether each ingress of the earlier terms has reached this one, or has been given up. */
export function areIngressesKnown(state: State): boolean {
  if (contactTime(state) < RECONNECT_MS || mayLackIngresses(state)) return false;
  return awaitedIngresses(state).every((key) => state.of(RoutingState).known.byKey.get(key)!.hasReported);
}

export function isAppliedEverywhere(state: State, revision: number): boolean {
  const live = liveIngresses(state);
  if (!areIngressesKnown(state) || live.some(({ appliedRevision }) => appliedRevision < revision)) return false;
  const liveKeys = new Set(live.map(ingressKey));
  return awaitedIngresses(state).every((key) => liveKeys.has(key));
}

/** Returns the hosts whose ingresses have not confirmed the service's current routes and instances. `onlyAbsent` omits those in contact. */
export function lateIngressHosts(state: State, serviceId: string, onlyAbsent = false): string[] {
  const { ingresses, known, log } = state.of(RoutingState);
  const revision = Math.min(log.revisionOf("services", serviceId), log.revision);
  const current = new Set(ingresses.values().flatMap(({ host, appliedRevision }) => (appliedRevision >= revision ? [host] : [])));
  if (onlyAbsent) for (const { host } of liveIngresses(state)) current.add(host);
  const expected = known.byKey.entries().filter(([, { leftAt = Infinity, isHolding }]) => isHolding === true || state.now < leftAt + DEPARTED_MS);
  return [...new Set(expected.map(([key]) => key.split(" ")[0]!)).difference(current)].sort();
}

/** Whether an ingress may send to the instance, now or after its restart. `revision` is the first one that certainly lacks the instance. */
export function mayBeInIngress(state: State, { taskId, stagedAt }: Hold, revision: number): boolean {
  const departed = [...state.of(RoutingState).known.byKey.values()].filter(({ leftAt }) => leftAt !== undefined && stagedAt <= leftAt);
  for (const ingress of departed) ingress.isHolding = true;
  if (departed.length > 0 || !isAppliedEverywhere(state, revision)) return true;
  const isSaved = ({ savedTable }: Ingress): boolean => savedTable.revision < revision && stagedAt <= savedTable.reportedAt;
  return liveIngresses(state).some((ingress) => isSaved(ingress) || mayBeDraining(ingress, backendId(taskId)));
}

/** Forgets the ingresses of this host that are out of contact. Throws "not_found" or "conflict". */
export function forgetIngress(state: State, host: string): void {
  const { known } = state.of(RoutingState);
  const live = new Set(liveIngresses(state).map(ingressKey));
  const ofHost = [...known.byKey.keys()].filter((key) => key.startsWith(`${host} `));
  if (ofHost.length === 0) {
    const hosts = [...new Set(known.byKey.keys().map((key) => key.split(" ")[0]))];
    const remedy = hosts.length === 0 ? "There is nothing to forget." : `Name one of these hosts: ${hosts.join(", ")}.`;
    throw new MesarchError("not_found", "the services framework knows no ingress on this host", { remedy });
  }
  if (ofHost.every((key) => live.has(key))) {
    throw new MesarchError("conflict", `the ingress on ${host} is in contact with the services framework`, {
      remedy: `Run mesarch host remove-ingress on that host, and repeat this command ${EXPIRY_MS / 1_000} s later.`,
    });
  }
  for (const key of ofHost) if (!live.has(key)) known.byKey.delete(key);
  known.isChanged = true;
  state.holds.unswept = state.holds.lasting.size;
}

export function backendId(taskId: string): string {
  return parseTaskId(taskId).uuid.replaceAll("-", "");
}

/** Whether an ingress may still send requests to the task, or waits for its responses. `revision` is the first one that lacks the task. */
export function isAwaitingIngresses(state: State, taskId: string, revision: number): boolean {
  const id = backendId(taskId);
  const isBusy = (ingress: Ingress): boolean => mayBeDraining(ingress, id);
  return !isAppliedEverywhere(state, revision) || liveIngresses(state).some(isBusy);
}
