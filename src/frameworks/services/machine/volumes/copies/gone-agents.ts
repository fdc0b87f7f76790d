/** Applies the loss of an agent to the writers and copies on it. */
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { isWriter } from "./copy-state.ts";
import type { Writer } from "./set-records.ts";
import { forgetCopy, updateSet } from "./set-updates.ts";
import { copyOf, isVerified } from "./sets.ts";
import { dropWaiting } from "./task-slots.ts";
import { recordTransferEvent } from "./transfer-log.ts";

/** Returns the writers that were gone already, and have now lost their last copy. */
export function forgetCopiesOn(state: State, agentId: string): Writer[] {
  const lost: Writer[] = [];
  for (const token of [...state.copies.byAgent.get(agentId)]) {
    const writer = state.copies.writers.get(token)!;
    const copy = copyOf(writer, token);
    if (copy === undefined) continue;
    // It may have been a writer since a restored backup was made (21.7).
    const awaited = isVerified(state, writer) ? {} : { awaitedAgents: [...new Set([agentId, ...(writer.set.awaitedAgents ?? [])])] };
    const rest = forgetCopy(state, { ...writer, set: { ...writer.set, ...awaited } }, copy);
    recordTransferEvent(state, rest, `the copy on ${copy.host} was lost, because that host was declared gone`);
    if (rest.set.isGone === true && !mayHaveCopies(state, rest)) lost.push(rest);
  }
  return lost;
}

/** Returns whether copies of a volume on a gone agent may have its data. Its index then waits for a recovery or a wipe. */
export function outlivesAgent(state: State, volume: VolumeRecord): boolean {
  if (!isWriter(volume) || !mayHaveCopies(state, volume)) return false;
  if (volume.set.isGone === true) return true;
  dropWaiting(state, volume.token);
  recordTransferEvent(state, updateSet(state, volume, { isGone: true }), `${volume.host} was declared gone, so only the copy has the data`);
  return true;
}

/** The inventory may find sets that the record of a service lacks. */
function mayHaveCopies(state: State, writer: Writer): boolean {
  return writer.set.copies.length > 0 || (!isVerified(state, writer) && state.services.has(writer.serviceId));
}
