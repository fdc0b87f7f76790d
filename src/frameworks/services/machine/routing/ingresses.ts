/** Tracks what the ingresses report, and decides whether an instance has been drained. */
import { mayBeDraining } from "../../../routing/draining.ts";
import { type FeedRequest, POLL_MS } from "../../../routing/feed.ts";
import type { Instance } from "../instances/instance-state.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import { isAwaitingAgents } from "../stable/followers.ts";
import type { State } from "../state.ts";
import type { Ingress } from "./routing-state.ts";

/** The revision of the routing table that no longer lists a task, and until when its kill waits for the ingresses and agents. */
export interface Drain {
  /** Undefined if no ingress can have a route to the task. */
  readonly revision: number | undefined;
  /** The same position for the tables of stable addresses. */
  readonly tableChanges: number;
  readonly until: number;
}

export const DRAIN_CHECK_MS = 250;
/** An ingress that has not polled for this long is no longer waited for. */
const EXPIRY_MS = 3 * POLL_MS;
/** The time that ingresses get to find a new term. */
const RECONNECT_MS = 3_000;
const MAX_INGRESSES = 256;

export function reportIngress(state: State, { id, applied, received: _received, sharesCertificates: _shares, ...status }: FeedRequest): void {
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

export function newDrain({ routing, stable, now, settings }: State): Drain {
  return { revision: routing.log.revision, tableChanges: stable.changes, until: now + settings.drainMs };
}

/** Call it when a stopping instance has left the routing table. */
export function beginDrain(state: State, instance: Instance): void {
  const { service, record } = instance;
  const isRouted = service.wasRouted === true || state.routing.survivingServices.has(record.serviceId);
  instance.drain = isRouted ? newDrain(state) : { ...newDrain(state), revision: undefined };
}

export function isDraining(state: State, { drain, service, record }: Instance): boolean {
  if (drain === undefined) return false;
  // The service is down, and the replacement may need this instance's volume or port. Waiting would prolong the outage.
  if (areIngressesKnown(state) && service.readyCount === 0 && service.record.indexes.length > 0) return false;
  return isAwaitingIngresses(state, record.taskId, drain) || isAwaitingTables(state, record.serviceId, drain);
}

/** Whether a stable address may still lead new connections to the task (22.6). */
export function isAwaitingTables(state: State, serviceId: string, { until, tableChanges }: Drain): boolean {
  return state.now < until && isAwaitingAgents(state, serviceId, tableChanges);
}

/** Whether an ingress may still send requests to the task, or waits for its responses. */
export function isAwaitingIngresses(state: State, taskId: string, drain: Drain): boolean {
  if (state.now >= drain.until || drain.revision === undefined) return false;
  const id = backendId(taskId);
  const isBusy = (ingress: Ingress): boolean => mayBeDraining(ingress, id);
  return !isAppliedEverywhere(state, drain.revision) || liveIngresses(state).some(isBusy);
}
