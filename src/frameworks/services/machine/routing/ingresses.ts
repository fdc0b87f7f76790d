/** Tracks what the ingresses report, and decides whether an instance has been drained. */
import { type FeedRequest, MAX_REPORTED, POLL_MS } from "../../../routing/feed.ts";
import type { Instance } from "../instances/instance-state.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import type { State } from "../state.ts";
import type { Ingress } from "./routing-state.ts";

/** An ingress that has not polled for this long is no longer waited for. */
const EXPIRY_MS = 3 * POLL_MS;
/** The time that ingresses get to find a new term. */
const RECONNECT_MS = 3_000;
const MAX_INGRESSES = 256;

export function reportIngress(state: State, { id, applied, received: _received, ...status }: FeedRequest): void {
  const { ingresses } = state.routing;
  const appliedRevision = applied?.feed === state.settings.idPrefix ? applied.revision : -1;
  ingresses.delete(id);
  ingresses.set(id, { ...status, appliedRevision, seenAt: state.now });
  if (ingresses.size > MAX_INGRESSES) ingresses.delete(ingresses.keys().next().value!);
}

export function liveIngresses({ routing, now }: State): Ingress[] {
  return [...routing.ingresses.values()].filter(({ seenAt }) => seenAt > now - EXPIRY_MS);
}

export function areIngressesKnown({ routing: { servingSince = Infinity }, now }: State): boolean {
  return now >= servingSince + RECONNECT_MS;
}

export function isAppliedEverywhere(state: State, revision: number): boolean {
  return areIngressesKnown(state) && liveIngresses(state).every(({ appliedRevision }) => appliedRevision >= revision);
}

export function backendId({ record }: Instance): string {
  return parseTaskId(record.taskId).uuid.replaceAll("-", "");
}

/** Call it when a stopping instance has left the routing table. */
export function beginDrain(state: State, instance: Instance): void {
  if (instance.service.wasRouted === true) instance.drain = { revision: state.routing.log.revision, until: state.now + state.settings.drainMs };
}

/** Whether an ingress may still send requests to the instance, or waits for its responses. */
export function isDraining(state: State, instance: Instance): boolean {
  const { drain, service } = instance;
  if (drain === undefined || state.now >= drain.until) return false;
  if (!areIngressesKnown(state)) return true;
  // The service is down, and the replacement may need this instance's volume or port. Waiting would prolong the outage.
  if (service.readyCount === 0 && service.record.indexes.length > 0) return false;
  const id = backendId(instance);
  const isBusy = ({ draining = [] }: Ingress): boolean => draining.length >= MAX_REPORTED || draining.includes(id);
  return !isAppliedEverywhere(state, drain.revision) || liveIngresses(state).some(isBusy);
}
