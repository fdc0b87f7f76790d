/** Applies quota to a reservation that is made without an offer (16.2). */
import { type Quotas, namesIn, quotaParentOf } from "../model/offers/quota.ts";
import type { Conversion } from "../model/resources/resources.ts";
import { RoleConsumption } from "../model/offers/role-consumption.ts";

export interface QuotaUsage {
  readonly quotas: Quotas;
  readonly consumed: (role: string, name: string) => number;
  /** The unreserved amount from which guarantees can be met. */
  readonly unused: (name: string) => number;
}

export type QuotaBreach =
  | { readonly reason: "limit"; readonly role: string; readonly name: string; readonly limit: number }
  | { readonly reason: "headroom"; readonly name: string };

/** Stands for the cluster, as the parent of the top-level roles. */
const CLUSTER = "";

/** @param isActive whether the agent's unreserved resources are part of `unused`. */
export function breachOf({ quotas, consumed, unused }: QuotaUsage, conversion: Conversion, isActive: boolean): QuotaBreach | undefined {
  const added = new RoleConsumption();
  added.countReserved(conversion.converted, 1);
  added.countReserved(conversion.consumed, -1);
  const childrenFirst = [...quotas.keys()].sort((a, b) => b.length - a.length).map((role) => [role, quotaParentOf(quotas, role)] as const);

  /** By role: what its limit leaves after the unmet guarantees of its descendants. */
  const spare = (name: string, consumedBy: (role: string) => number, free: number): Map<string, number> => {
    const [result, unmetBelow] = [new Map<string, number>(), new Map<string, number>()];
    for (const [role, parent] of childrenFirst) {
      const { guarantees, limits } = quotas.get(role)!;
      const [amount, below] = [consumedBy(role), unmetBelow.get(role) ?? 0];
      result.set(role, (limits.get(name) ?? Infinity) - amount - below);
      unmetBelow.set(parent, (unmetBelow.get(parent) ?? 0) + Math.max((guarantees.get(name) ?? 0) - amount, below));
    }
    return result.set(CLUSTER, free - (unmetBelow.get(CLUSTER) ?? 0));
  };

  for (const name of new Set(conversion.converted.entries.map((entry) => entry.name)).intersection(namesIn(quotas))) {
    const afterwards = (role: string): number => consumed(role, name) + (added.of(role).get(name) ?? 0);
    for (const role of added.roles) {
      const limit = quotas.get(role)?.limits.get(name) ?? Infinity;
      if (afterwards(role) > Math.max(limit, consumed(role, name))) return { reason: "limit", role, name, limit };
    }
    const taken = isActive ? conversion.consumed.unreserved().scalar(name) : 0;
    const before = spare(name, (role) => consumed(role, name), unused(name));
    for (const [role, amount] of spare(name, afterwards, unused(name) - taken)) {
      if (amount < Math.min(0, before.get(role)!)) return { reason: "headroom", name };
    }
  }
  return undefined;
}
