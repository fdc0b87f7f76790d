/** A framework's requirements for offers in one of its roles, and the agents that these exclude. */
import { sameContent } from "../../util/base/same-content.ts";
import type { RoleConstraints } from "../model/offer-constraints.ts";
import type { Minimum } from "../model/offer-filters.ts";
import type { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import type { AllocatorSettings } from "./settings.ts";

export interface OfferRequirements {
  readonly gpu: boolean;
  readonly regionAware: boolean;
  /** If undefined, any agent matches. */
  readonly constraints: RoleConstraints | undefined;
  /** If undefined, the allocator's default minimum applies. */
  readonly minimum: Minimum | undefined;
}

export const NO_REQUIREMENTS: OfferRequirements = { gpu: false, regionAware: false, constraints: undefined, minimum: undefined };

export function sameRequirements(a: OfferRequirements, b: OfferRequirements): boolean {
  const same = a.gpu === b.gpu && a.regionAware === b.regionAware && a.constraints === b.constraints;
  return same && sameContent(a.minimum, b.minimum);
}

/** Returns the reason why an agent does not meet the requirements, regardless of its free resources. */
export function mismatchReason(
  { hasGpus, facts }: AgentLedger,
  { gpu, regionAware, constraints }: OfferRequirements,
  { filterGpuResources, region }: AllocatorSettings,
): "gpus" | "remoteRegion" | "constraints" | undefined {
  if (filterGpuResources && hasGpus && !gpu) return "gpus";
  // If the master or the agent has no region, the agent counts as local.
  const isRemote = region !== undefined && facts.region !== undefined && facts.region !== region;
  if (isRemote && !regionAware) return "remoteRegion";
  return (constraints?.admits(facts) ?? true) ? undefined : "constraints";
}

export function suffices(resources: Resources, minimum: Minimum): boolean {
  return !resources.isEmpty && (minimum.length === 0 || minimum.some((all) => all.every(([name, amount]) => resources.quantity(name) >= amount)));
}

/** Whether `minimum` accepts an offer that the default minimum would reject as too small. */
export function acceptsSmallerOffers(minimum: Minimum | undefined, defaultMinimum: Minimum): boolean {
  if (minimum === undefined) return false;
  const isAtLeast = (all: Minimum[number], least: Minimum[number]): boolean =>
    least.every(([name, amount]) => all.some(([other, required]) => other === name && required >= amount));
  return minimum.length === 0 || minimum.some((all) => !defaultMinimum.some((least) => isAtLeast(all, least)));
}
