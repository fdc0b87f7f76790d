/** Ties each instance of a guest to one instance of its holder: it stops when that one stops, and is forgotten with it (24.6). */
import { labelOf } from "../../../../../core/model/labels.ts";
import { HOLDER_GONE_LABEL } from "../../../../../core/model/volumes/shared-volumes.ts";
import type { TaskStatus } from "../../../../../sdk/index.ts";
import type { Instance } from "../../instances/instance-state.ts";
import type { State } from "../../state.ts";
import { recordInstanceEvent } from "../../history/history.ts";

/** The holder's own end is reported after that of its slowest guest. Until then, each launch beside it would be refused. */
const PAUSE_MS = 1_000;

/** The agent kills the guests with their holder, so that kill waits until their clients have had time to notice. */
export function hasDrainingGuests(state: State, holder: Instance): boolean {
  return guestInstancesOf(state, holder).some(({ killAt }) => killAt !== undefined);
}

/** Call it for an instance that has ended. Returns whether its holder was the cause, which makes it no failure. */
export function noteEndWithHolder(state: State, guest: Instance, status: TaskStatus | undefined): boolean {
  const { holderTaskId, stopReason } = guest.record;
  const isReported = status !== undefined && labelOf(status, HOLDER_GONE_LABEL) !== undefined;
  if (holderTaskId === undefined || (stopReason === undefined ? !isReported : stopReason !== "holder")) return false;
  recordHolderEnd(state, guest);
  const holder = state.instances.byTaskId.get(holderTaskId);
  if (isReported && holder !== undefined) {
    holder.guestsPausedUntil = state.now + PAUSE_MS;
    state.dirty.add(holder.service);
  }
  return true;
}

export function guestInstancesOf(state: State, { record }: Instance): Instance[] {
  return [...state.guests.instances.get(record.taskId)];
}

export function recordHolderEnd(state: State, guest: Instance): void {
  if (guest.record.startedAt !== undefined) recordInstanceEvent(state, guest, "move", `stopped with ${guest.app.volumesFrom}, which has its volumes`);
}
