/** Applies the loss of an agent to the writers and copies on it. */
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { isWriter } from "./copy-state.ts";
import type { Writer } from "./set-records.ts";
import { forgetCopy, updateSet } from "./set-updates.ts";
import { copyOf } from "./sets.ts";
import { dropWaiting } from "./task-slots.ts";
import { recordTransferEvent } from "./transfer-log.ts";

/** Returns the writers that were gone already, and have now lost their last copy. */
export function forgetCopiesOn(state: State, agentId: string): Writer[] {
  const lost: Writer[] = [];
  for (const token of [...state.copies.byAgent.get(agentId)]) {
    const writer = state.copies.writers.get(token)!;
    const copy = copyOf(writer, token);
    if (copy === undefined) continue;
    const rest = forgetCopy(state, writer, copy);
    recordTransferEvent(state, rest, `the copy on ${copy.host} was lost, because that host was declared gone`);
    if (rest.set.isGone === true && rest.set.copies.length === 0) lost.push(rest);
  }
  return lost;
}

/** Returns whether copies of a volume on a gone agent may have its data. Its index then waits for a recovery or a wipe. */
export function outlivesAgent(state: State, volume: VolumeRecord): boolean {
  if (!isWriter(volume) || !volume.set.copies.some(({ isConfirmed }) => isConfirmed)) return false;
  if (volume.set.isGone === true) return true;
  dropWaiting(state, volume.token);
  recordTransferEvent(state, updateSet(state, volume, { isGone: true }), `${volume.host} was declared gone, so only the copy has the data`);
  return true;
}
