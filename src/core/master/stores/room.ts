/** How much a store may grow, and how fast it may be written (18.4). */
import type { StoreUsage } from "../../../wire/gen/mesarch/v1/store.ts";
import { clusterStoreLimits, storeLimits } from "../../model/bounds/store-limits.ts";
import { CHANGES_STORE } from "../../registry/tables/change-logs.ts";
import { spend } from "../state/newcomers.ts";
import type { MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";

/** A principal may hold as much as it leaves free, so that it can neither fill etcd nor leave the others without room. */
export function usageOf({ tables, instances }: MasterState, storeId: string): StoreUsage {
  const { stores, storeEntries } = tables;
  const total = Math.min(clusterStoreLimits.totalBytes, instances.etcdQuotaBytes * clusterStoreLimits.quotaShare);
  let held = 0;
  for (const id of stores.idsOfPrincipal(stores.get(storeId)!.principal)) held += storeEntries.sizeOf(id).bytes;
  // The history of changes has a bound of its own (31.4).
  const used = storeEntries.totalBytes - storeEntries.sizeOf(CHANGES_STORE).bytes;
  const room = Math.max(0, Math.floor((total - used - held) / 2));
  const { keys, bytes } = storeEntries.sizeOf(storeId);
  return { keys, bytes, maxBytes: Math.min(storeLimits.storeBytes, bytes + room) };
}

/** Returns why the principal cannot have another store, or undefined if it can. */
export function newStoreError({ tables: { stores } }: MasterState, principal: string): string | undefined {
  const remedy = "Delete those that are no longer needed: `mesarch store list`, `mesarch store delete NAME`";
  const { stores: all, storesPerPrincipal: own } = clusterStoreLimits;
  if (stores.idsOfPrincipal(principal).size >= own) return `A principal may have at most ${own} stores. ${remedy}`;
  return stores.size >= all ? `The cluster may have at most ${all} stores. ${remedy}` : undefined;
}

/** Charges a write to the allowance of its principal and to the common one. Returns false, and charges nothing, if one is used up. */
export function tryCharge({ instances }: MasterState, principal: string, bytes: number, now: number): boolean {
  const { writeBurstBytes: size, writeBytesPerSecond: rate, stores } = clusterStoreLimits;
  const allowances = instances.writeAllowances;
  // Only principals whose stores were deleted can make it this large.
  if (allowances.size > 2 * stores) allowances.clear();
  const shares = [
    { key: "all", size, rate },
    { key: `by ${principal}`, size: size / 4, rate: rate / 4 },
  ];
  return spend(allowances, shares, bytes, now);
}

export function etcdQuota(state: MasterState, _tx: Tx, { bytes }: Extract<Input, { kind: "etcdQuota" }>): void {
  state.instances.etcdQuotaBytes = bytes;
}
