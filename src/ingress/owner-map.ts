/** The map in which HAProxy finds the owner of a backend. */
import { hash } from "node:crypto";
import type { RoutedService, RoutingTable } from "../frameworks/routing/table.ts";
import { memoized } from "../util/base/memoized.ts";

/** The map has this key if the backends belong to more than one owner. */
export const SEVERAL_OWNERS = "several";

/** A principal may contain any character. */
const tagOf = memoized(({ owner = "" }: RoutedService): string => hash("sha256", owner).slice(0, 16));

export function ownerMap({ services }: RoutingTable, backends: ReadonlyMap<string, { readonly serviceId: string }>): Map<string, string> {
  const map = new Map(backends.entries().map(([name, { serviceId }]) => [name, tagOf(services.get(serviceId)!)]));
  return new Set(map.values()).size > 1 ? map.set(SEVERAL_OWNERS, "yes") : map;
}
