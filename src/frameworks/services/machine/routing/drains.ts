/** Decides whether a stopping instance has been drained, so that its kill fails no request. */
import { mayBeDraining } from "../../../routing/draining.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isAwaitingAgents } from "../stable/followers.ts";
import type { State } from "../state.ts";
import { areIngressesKnown, backendId, isAppliedEverywhere, liveIngresses } from "./ingresses.ts";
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
