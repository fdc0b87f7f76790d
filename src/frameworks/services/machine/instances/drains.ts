/** Decides whether a stopping instance has been drained, so that its kill fails no request. */
import type { Instance } from "./instance-state.ts";
import { isListed } from "./listing.ts";
import { contactTime, type Service, type State } from "../state.ts";

export interface Drain {
  /** On the contact clock. */
  readonly since: number;
  /** From the features. Each returns whether the task may still get traffic. */
  readonly waits: readonly (() => boolean)[];
}

export const DRAIN_CHECK_MS = 250;

/** Call it when a stopping task has left the tables. */
export function newDrain(state: State, task: { readonly taskId: string; readonly serviceId: string }): Drain {
  return { since: contactTime(state), waits: state.features.flatMap((feature) => feature.beginDrain?.(state, task) ?? []) };
}

export function mayHaveTraffic(state: State, { since, waits }: Drain): boolean {
  return contactTime(state) < since + state.settings.drainMs && waits.some((isWaiting) => isWaiting());
}

export function isDraining(state: State, { drain, service }: Instance): boolean {
  if (drain === undefined) return false;
  // DNS servers keep their last answers while no term serves.
  if (state.servingSince === undefined) return true;
  // The replacement may need this instance's volume or port, so waiting would prolong the outage.
  if (isDown(service)) return false;
  if (contactTime(state) < drain.since + state.settings.deregistrationMs) return true;
  return mayHaveTraffic(state, drain);
}

/** An overloaded host can seem silent, or fail a check. Its instances are then not ready, but they are listed and may serve. */
function isDown({ readyCount, record, instances }: Service): boolean {
  return readyCount === 0 && record.indexes.length > 0 && !instances.values().some(isListed);
}
