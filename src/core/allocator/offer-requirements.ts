/** A framework's requirements for offers in one of its roles, and the agents that these exclude. */
import { sameContent } from "../../util/base/same-content.ts";
import type { RoleConstraints } from "../model/offers/offer-constraints.ts";
import type { Minimum } from "../model/offers/offer-filters.ts";
import { isRefined, isRevocable } from "../model/resources/resource-traits.ts";
import type { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import type { AllocatorSettings } from "./settings.ts";
import type { Client } from "./share-tree.ts";
import { isOnDisks } from "../model/volumes/disk-report.ts";

export interface OfferRequirements {
  readonly gpu: boolean;
  readonly regionAware: boolean;
  /** Whether the framework understands shared volumes, refined reservations and revocable resources. */
  readonly shared: boolean;
  readonly refinement: boolean;
  readonly revocable: boolean;
  /** If undefined, any agent matches. */
  readonly constraints: RoleConstraints | undefined;
  /** If undefined, the allocator's default minimum applies. */
  readonly minimum: Minimum | undefined;
}

export const NO_REQUIREMENTS: OfferRequirements = {
  gpu: false,
  regionAware: false,
  shared: false,
  refinement: false,
  revocable: false,
  constraints: undefined,
  minimum: undefined,
};

export function sameRequirements(a: OfferRequirements, b: OfferRequirements): boolean {
  const same = a.gpu === b.gpu && a.regionAware === b.regionAware && a.constraints === b.constraints;
  return same && a.shared === b.shared && a.refinement === b.refinement && a.revocable === b.revocable && sameContent(a.minimum, b.minimum);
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

/** The agent's free resources and shared volumes that the client's role may use and that its framework understands. */
export function usableResources(agent: AgentLedger, client: Client, free: Resources = agent.offerable): Resources {
  const { shared } = agent;
  const { role, wishes } = client;
  if (!free.hasTraits && shared.isEmpty) return free.usableBy(role);
  return (wishes.shared ? free.add(shared) : free)
    .usableBy(role)
    .filter((entry) => (wishes.refinement || !isRefined(entry)) && (wishes.revocable || !isRevocable(entry)) && !isOnDisks(entry, agent.failedDisks));
}

/**
 * Whether the resources are worth an offer. A dynamic reservation or a volume always is, because its framework could
 * not release it otherwise, unless the framework set a minimum of its own. A shared volume counts only while the client
 * has no offer of it.
 */
export function isWorthOffering(resources: Resources, agent: AgentLedger, client: Client, defaultMinimum: Minimum): boolean {
  const { minimum } = client.wishes;
  const isRepeated = !agent.shared.isEmpty && agent.holdings.get(client)?.sharedOffered.contains(resources.shared()) === true;
  const fresh = isRepeated ? resources.exclusive() : resources;
  return suffices(fresh, minimum ?? defaultMinimum) || (minimum === undefined && !fresh.dynamic().isEmpty);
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
