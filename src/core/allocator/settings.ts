/** What the allocator is asked and answers. Times are milliseconds of one monotonic clock, chosen by the caller. */
import type { AgentFacts, RoleConstraints } from "../model/offers/offer-constraints.ts";
import type { Minimum } from "../model/offers/offer-filters.ts";
import type { Resources } from "../model/resources/resources.ts";

export interface AllocatorSettings {
  /** Of frameworks that name none. Mesos: `--min_allocatable_resources`. */
  readonly minimum: Minimum;
  /** Agents with GPUs are offered only to frameworks that can use them. Mesos: `--filter_gpu_resources`. */
  readonly filterGpuResources: boolean;
  /** Where the master is. Agents of another one are offered only to frameworks that know of regions. Absent: they are all near. */
  readonly region: string | undefined;
}

export const DEFAULT_SETTINGS: AllocatorSettings = Object.freeze<AllocatorSettings>({
  minimum: [[["cpus", 10]], [["mem", 32_000]]],
  filterGpuResources: true,
  region: undefined,
});

export interface AllocatorFramework {
  readonly roles: readonly string[];
  /** Roles among `roles` that want no offers for now. */
  readonly suppressedRoles: readonly string[];
  /** Absent: it has not. */
  readonly capabilities: {
    readonly gpu?: boolean;
    readonly regionAware?: boolean;
    readonly shared?: boolean;
    readonly refinement?: boolean;
    readonly revocable?: boolean;
  };
  /** By role; see `OfferRequirements`. */
  readonly constraints?: ReadonlyMap<string, RoleConstraints>;
  readonly minimums?: ReadonlyMap<string, Minimum>;
}

export interface AllocatorAgent {
  readonly total: Resources;
  /** Connected, confirmed, neither draining nor deactivated: may be offered, and counts for fair shares. */
  readonly active: boolean;
  /** Absent: nothing is known of it. */
  readonly facts?: AgentFacts;
}

/** Resources of one agent set aside for one framework in one of its roles. */
export interface Allocation {
  readonly frameworkId: string;
  readonly role: string;
  readonly agentId: string;
  readonly resources: Resources;
  /** The offer contains all resources of the agent's hold, which has thereby ended. */
  readonly meetsHold?: true;
}

/** Resources of one agent that are held back as they become free, and then offered together to one framework (20.3). */
export interface AllocatorHold {
  readonly frameworkId: string;
  readonly role: string;
  readonly resources: Resources;
  /** No other client is offered them. Otherwise the clients that come before the claimant still are. */
  readonly isFirm?: boolean;
  /** They are held back, but not offered yet. */
  readonly isPaused?: boolean;
  /** Positive if a role comes before the claimant by priority, and negative if after. With 0, the default, fair shares decide. */
  readonly precedenceOf?: (role: string) => number;
}

/** What a framework holds in one role on one agent. */
export interface Holding {
  readonly frameworkId: string;
  readonly role: string;
  readonly used: Resources;
  readonly offered: Resources;
}

/** What a framework holds in one role over all agents, in thousandths per scalar name. */
export interface Tally {
  readonly frameworkId: string;
  readonly role: string;
  readonly used: ReadonlyMap<string, number>;
  readonly offered: ReadonlyMap<string, number>;
  /** Dominant share divided by weight; what its turn is decided by. */
  readonly share: number;
}

export interface RoleShare {
  readonly role: string;
  readonly weight: number;
  /** Dominant share of the role and all below it, divided by its weight. */
  readonly share: number;
}

/** The limit of `role`, or its unmet guarantee, keeps the resource `name` from being offered. */
export interface QuotaCause {
  readonly reason: "quotaLimit" | "quotaHeadroom";
  readonly role: string;
  readonly name: string;
}

/** Why an agent is not being offered to a framework in a role, or that nothing is in the way. */
export type Explanation =
  | { readonly reason: "unknownAgent" | "agentInactive" | "overCommitted" | "notSubscribed" | "suppressed" | "sated" }
  /** The agent has gpus or is in another region, and the framework lacks the capability for that; or its offer constraints exclude it. */
  | { readonly reason: "gpus" | "remoteRegion" | "constraints" }
  /** Everything usable in the role is held; `free` is what remains, below what an offer has at least. */
  | { readonly reason: "belowMinimum"; readonly free: Resources }
  /** Enough is unused, but other clients have not answered their offers of it yet. */
  | { readonly reason: "offeredToOthers" }
  | QuotaCause
  /** The free resources are held back for a claim. */
  | { readonly reason: "claimed" }
  /** Too little is usable in the role, and free resources are reserved for these other roles. */
  | { readonly reason: "reserved"; readonly roles: readonly string[] }
  /** Too little is usable, and more would be if the framework had this capability. */
  | { readonly reason: "capability"; readonly capability: string }
  /** The framework declined as much or more, until then. */
  | { readonly reason: "filtered"; readonly until: number }
  /** Nothing is in the way: the next `allocate` decides by fair share. */
  | { readonly reason: "eligible" };

/** A broken promise of the allocator's books: a bug. */
export interface Violation {
  readonly invariant: string;
  readonly detail: string;
}
