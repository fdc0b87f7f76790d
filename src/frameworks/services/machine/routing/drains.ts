/** Decides whether a stopping instance has been drained, so that its kill fails no request. */
import { mayBeDraining } from "../../../routing/draining.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isListed } from "../instances/listing.ts";
import { parseTaskId } from "../instances/task-ids.ts";
import { isAwaitingAgents } from "../stable/followers.ts";
import { contactTime, type Service, type State } from "../state.ts";
import { backendId, isAppliedEverywhere, liveIngresses } from "./ingresses.ts";
import type { Ingress } from "./routing-state.ts";

/** The revision of the routing table that no longer lists a task, and since when its kill has waited for the ingresses and agents. */
export interface Drain {
  /** Undefined if no ingress can have a route to the task. */
  readonly revision: number | undefined;
  /** The same position for the tables of stable addresses. */
  readonly tableChanges: number;
  /** On the contact clock. */
  readonly since: number;
}

export const DRAIN_CHECK_MS = 250;

export function newDrain(state: State): Drain {
  return { revision: state.routing.log.revision, tableChanges: state.stable.changes, since: contactTime(state) };
}

/** Whether an ingress may have the instance from an earlier term's table, even if this term has never listed it. */
export function mayBeInEarlierTable(state: State, { service, record }: Instance): boolean {
  const isOfEarlierTerm = record.startedAt !== undefined && !parseTaskId(record.taskId).uuid.startsWith(state.settings.idPrefix);
  return service.wasRouted === true && isOfEarlierTerm && !isAppliedEverywhere(state, 0);
}

/** Call it when a stopping instance has left the routing table. */
export function beginDrain(state: State, instance: Instance): void {
  const { service, record } = instance;
  const isRouted = service.wasRouted === true || state.routing.survivingServices.has(record.serviceId);
  instance.drain = isRouted ? newDrain(state) : { ...newDrain(state), revision: undefined };
}

export function isDraining(state: State, { drain, service, record }: Instance): boolean {
  if (drain === undefined) return false;
  // DNS servers keep their last answers while no term serves.
  if (state.routing.servingSince === undefined) return true;
  // The replacement may need this instance's volume or port, so waiting would prolong the outage.
  if (isDown(service)) return false;
  if (contactTime(state) < drain.since + state.settings.deregistrationMs) return true;
  return isAwaitingIngresses(state, record.taskId, drain) || isAwaitingTables(state, record.serviceId, drain);
}

/** An overloaded host can seem silent, or fail a check. Its instances are then not ready, but they are listed and may serve. */
function isDown({ readyCount, record, instances }: Service): boolean {
  return readyCount === 0 && record.indexes.length > 0 && !instances.values().some(isListed);
}

function hasExpired(state: State, { since }: Drain): boolean {
  return contactTime(state) >= since + state.settings.drainMs;
}

/** Whether a stable address may still lead new connections to the task (22.6). */
export function isAwaitingTables(state: State, serviceId: string, drain: Drain): boolean {
  return !hasExpired(state, drain) && isAwaitingAgents(state, serviceId, drain.tableChanges);
}

/** Whether an ingress may still send requests to the task, or waits for its responses. */
export function isAwaitingIngresses(state: State, taskId: string, drain: Drain): boolean {
  if (hasExpired(state, drain) || drain.revision === undefined) return false;
  const id = backendId(taskId);
  const isBusy = (ingress: Ingress): boolean => mayBeDraining(ingress, id);
  return !isAppliedEverywhere(state, drain.revision) || liveIngresses(state).some(isBusy);
}
