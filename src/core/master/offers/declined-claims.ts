/** Stores the claims that a framework has declined or ignored, but not withdrawn, so that a new leader does not preempt for them (20.2). */
import { limits } from "../../model/bounds/limits.ts";
import type { Hold } from "../state/claims.ts";
import type { MasterState, Offer } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** Returns the ids that were declined under an earlier leader, unless their claims have expired since. */
export function inherited(state: MasterState, now: number, frameworkId: string): readonly string[] {
  return now < state.claims.inheritedUntil ? idsOf(state, frameworkId) : [];
}

function idsOf({ tables }: MasterState, frameworkId: string): readonly string[] {
  return tables.frameworks.get(frameworkId)?.declinedClaims?.ids ?? [];
}

/** Call it before the offer's hold is released. A tracker withdraws its claim before it declines, and so causes no write. */
export function add(state: MasterState, tx: Tx, { id, agentId }: Offer): void {
  const hold = state.claims.holds.get(agentId);
  if (hold?.offerId === id) addHold(state, tx, hold);
}

export function addHold(state: MasterState, tx: Tx, { frameworkId, ids }: Hold): void {
  const added = ids.filter((claimId) => state.claims.has(frameworkId, claimId));
  if (added.length > 0) write(state, tx, frameworkId, [...idsOf(state, frameworkId), ...added]);
}

/** Forgets the ids whose claims were withdrawn or have expired, so that the framework can use them again. */
export function prune(state: MasterState, tx: Tx, frameworkId: string): void {
  const stored = idsOf(state, frameworkId);
  const spent = state.claims.byFramework.get(frameworkId)?.spent;
  const remaining = stored.filter((id) => spent?.has(id) === true);
  if (remaining.length < stored.length) write(state, tx, frameworkId, remaining);
}

function write(state: MasterState, tx: Tx, id: string, ids: string[]): void {
  if (state.stalled || state.readOnly !== "") return;
  const record = { ...state.tables.frameworks.get(id)!, declinedClaims: ids.length > 0 ? { ids } : undefined };
  const change = { table: "frameworks", id, record } as const;
  // A framework with a larger row could not subscribe again.
  if (tx.sizeOf(change) <= limits.infoBytes) tx.put(change);
}
