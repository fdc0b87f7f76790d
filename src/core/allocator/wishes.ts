/** What a framework can use and wants in one of its roles, and which agents it is therefore never offered. */
import { sameContent } from "../../base/same-content.ts";
import type { RoleConstraints } from "../../model/offer-constraints.ts";
import type { Minimum } from "../../model/offer-filters.ts";
import type { Resources } from "../../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import type { AllocatorSettings } from "./settings.ts";

export interface Wishes {
  readonly gpu: boolean;
  readonly regionAware: boolean;
  /** Absent: it takes any agent. */
  readonly constraints: RoleConstraints | undefined;
  /** Absent: that of the settings. */
  readonly minimum: Minimum | undefined;
}

export const NO_WISHES: Wishes = { gpu: false, regionAware: false, constraints: undefined, minimum: undefined };

export function sameWishes(a: Wishes, b: Wishes): boolean {
  const same = a.gpu === b.gpu && a.regionAware === b.regionAware && a.constraints === b.constraints;
  return same && sameContent(a.minimum, b.minimum);
}

/** Why an agent is not for these wishes, whatever is free on it. */
export function misfit(
  { hasGpus, facts }: AgentLedger,
  { gpu, regionAware, constraints }: Wishes,
  { filterGpuResources, region }: AllocatorSettings,
): "gpus" | "remoteRegion" | "constraints" | undefined {
  if (filterGpuResources && hasGpus && !gpu) return "gpus";
  // Who names no region is near.
  const isRemote = region !== undefined && facts.region !== undefined && facts.region !== region;
  if (isRemote && !regionAware) return "remoteRegion";
  return (constraints?.admits(facts) ?? true) ? undefined : "constraints";
}

export function suffices(resources: Resources, minimum: Minimum): boolean {
  return !resources.isEmpty && (minimum.length === 0 || minimum.some((all) => all.every(([name, amount]) => resources.quantity(name) >= amount)));
}

/** Whether an offer may have what `usual` finds too little. */
export function isModest(minimum: Minimum | undefined, usual: Minimum): boolean {
  if (minimum === undefined) return false;
  const asks = (all: Minimum[number], least: Minimum[number]): boolean =>
    least.every(([name, amount]) => all.some(([other, asked]) => other === name && asked >= amount));
  return minimum.length === 0 || minimum.some((all) => !usual.some((least) => asks(all, least)));
}
