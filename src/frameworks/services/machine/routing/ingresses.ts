/** Tracks what the ingresses report, and decides whether an instance has been drained. */
import { type FeedRequest, MAX_REPORTED, POLL_MS } from "../../../routing/feed.ts";
import type { Instance } from "../instances/instance-state.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import type { State } from "../state.ts";
import type { Ingress } from "./routing-state.ts";

/** The revision of the routing table that no longer lists a task, and until when its kill waits for the ingresses. */
export interface Drain {
  readonly revision: number;
  readonly until: number;
}

export const DRAIN_CHECK_MS = 250;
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

export function backendId(taskId: string): string {
  return parseTaskId(taskId).uuid.replaceAll("-", "");
}

export function newDrain({ routing, now, settings }: State): Drain {
  return { revision: routing.log.revision, until: now + settings.drainMs };
}

/** Call it when a stopping instance has left the routing table. */
export function beginDrain(state: State, instance: Instance): void {
  const { service, record } = instance;
  if (service.wasRouted === true || state.routing.survivingServices.has(record.serviceId)) instance.drain = newDrain(state);
}

export function isDraining(state: State, { drain, service, record }: Instance): boolean {
  if (drain === undefined) return false;
  // The service is down, and the replacement may need this instance's volume or port. Waiting would prolong the outage.
  if (areIngressesKnown(state) && service.readyCount === 0 && service.record.indexes.length > 0) return false;
  return isAwaitingIngresses(state, record.taskId, drain);
}

/** Whether an ingress may still send requests to the task, or waits for its responses. */
export function isAwaitingIngresses(state: State, taskId: string, drain: Drain): boolean {
  if (state.now >= drain.until) return false;
  const id = backendId(taskId);
  const isBusy = ({ draining = [] }: Ingress): boolean => draining.length >= MAX_REPORTED || draining.includes(id);
  return !isAppliedEverywhere(state, drain.revision) || liveIngresses(state).some(isBusy);
}
