/** Has the guests of a holder reviewed when the holder has changed. */
import { stopGuests } from "../../instances/instances.ts";
import type { Service, State } from "../../state.ts";
import { runningInstanceOf } from "./holders.ts";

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
