/** Ties each instance of a guest to one instance of its holder: it stops when that one stops, and is forgotten with it (24.6). */
import { labelOf } from "../../../../core/model/labels.ts";
import { HOLDER_GONE_LABEL } from "../../../../core/model/shared-volumes.ts";
import type { TaskStatus } from "../../../../sdk/index.ts";
import type { Instance } from "../instances/instance-state.ts";
import { forgetInstance, stopInstance } from "../instances/instances.ts";
import type { Service, State } from "../state.ts";
import { recordInstanceEvent } from "../views/history.ts";
import { runningInstanceOf } from "./holders.ts";

/** The holder's own end is reported after that of its slowest guest. Until then, each launch beside it would be refused. */
const PAUSE_MS = 1_000;

/** Call it before the holder's own change is stored, so that no takeover finds guests that have outlasted it. */
export function stopGuests(state: State, holder: Instance): void {
  for (const guest of guestInstancesOf(state, holder)) if (guest.record.stopReason === undefined) stopInstance(state, guest, "holder");
}

/** As for `stopGuests`. The tracker kills the guests that may still be running on a lost host, when that returns. */
export function forgetGuests(state: State, holder: Instance): void {
  for (const guest of guestInstancesOf(state, holder)) {
    if (guest.record.launch !== undefined) recordHolderEnd(state, guest);
    forgetInstance(state, guest);
  }
}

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

/** Call it whenever a service converges. The launches and the health of its guests depend on its state. */
export function wakeGuests(state: State, holder: Service): void {
  const { id } = holder.record;
  const guests = state.guests.services.get(id);
  if (guests.size === 0) return;
  for (const guest of guests) state.dirty.add(guest);
  for (const instance of holder.instances.values()) {
    const { hold, guestsPausedUntil = 0 } = instance;
    if (hold !== undefined) stopGuests(state, instance);
    if (guestsPausedUntil > state.now) state.deadlines.setEarlier(`service:${id}`, guestsPausedUntil);
  }
  const running = runningInstanceOf(state, holder)?.record.taskId;
  // Release steps and one-off commands wait in the tracker, and have declined the offers of this agent.
  if (running !== undefined && running !== holder.sharedTaskId) state.tracker.revive();
  holder.sharedTaskId = running;
}

function guestInstancesOf(state: State, { record }: Instance): Instance[] {
  return [...state.guests.instances.get(record.taskId)];
}

function recordHolderEnd(state: State, guest: Instance): void {
  if (guest.record.startedAt !== undefined) recordInstanceEvent(state, guest, "move", `stopped with ${guest.app.volumesFrom}, which has its volumes`);
}
