/** Answers what a claimant could be offered on an agent if some tasks ended. It changes nothing. */
import { Resources } from "../model/resources/resources.ts";
import { FairOrder } from "./fair-order.ts";
import { mismatchReason, usableResources } from "./offer-requirements.ts";
import type { QuotaChange } from "./quota-tree.ts";
import type { AllocatorState } from "./state.ts";

export interface Claimant {
  readonly frameworkId: string;
  readonly role: string;
}

export type RoleResources = readonly [role: string, resources: Resources];

/** One agent, as one claimant sees it. */
export interface AgentForecast {
  /** Free, held back or offered. */
  readonly unused: Resources;
  readonly offeredToClaimant: Resources;
  /** The part that the claimant's role and capabilities allow, with the agent's shared volumes. */
  readonly usable: (resources: Resources) => Resources;
  readonly isWithinQuota: (wanted: Resources, freed: Iterable<RoleResources>) => boolean;
}

/** It is valid until the allocator changes. */
export class Forecast {
  readonly #state: AllocatorState;
  readonly #order: FairOrder;
  /** What the firm holds will change once they are met. Without it, several claims would preempt for the same remainder of a limit. */
  readonly #expected: QuotaChange[] = [];

  /** @param leaving the tasks that firm holds wait for. */
  constructor(state: AllocatorState, leaving: Iterable<RoleResources>) {
    this.#state = state;
    this.#order = new FairOrder(state);
    if (state.quota.quotas.size === 0) return;
    state.quota.refresh();
    const firm = state.heldAgents.values().filter(({ hold }) => hold!.isFirm === true);
    const missing = firm.map(({ hold, heldBack }): RoleResources => [hold!.role, hold!.resources.subtract(heldBack)!]);
    this.#expected = [...changesByRole(missing, 1), ...changesByRole(leaving, -1)];
  }

  wantsOffers({ frameworkId, role }: Claimant): boolean {
    return this.#state.clients.find(frameworkId, role)?.wantsOffers === true;
  }

  /** Negative if fair shares put `a` first. */
  compare(a: Claimant, b: Claimant): number {
    const [first, second] = [a, b].map(({ frameworkId, role }) => this.#state.clients.find(frameworkId, role));
    return first === undefined || second === undefined ? 0 : this.#order.compare(first, second);
  }

  /** Returns undefined if the agent would not be offered to the claimant even if it were empty. */
  on(agentId: string, { frameworkId, role }: Claimant): AgentForecast | undefined {
    const { agents, clients, quota, settings } = this.#state;
    const [agent, client] = [agents.get(agentId), clients.find(frameworkId, role)];
    if (agent?.active !== true || agent.overCommitted || client?.wantsOffers !== true) return undefined;
    if (mismatchReason(agent, client.wishes, settings) !== undefined) return undefined;
    const offers = [...agent.holdings].flatMap(([holder, { offered }]): QuotaChange[] => (offered.isEmpty ? [] : [[holder.role, offered, -1]]));
    const changes = [...this.#expected, ...offers];
    const { hold, heldBack } = agent;
    // A new hold would replace this one.
    if (hold !== undefined) changes.push([hold.role, hold.isFirm === true ? hold.resources : heldBack, -1]);
    return {
      unused: agent.unused,
      offeredToClaimant: agent.holdings.get(client)?.offered ?? Resources.none,
      usable: (resources) => usableResources(agent, client, resources),
      isWithinQuota: (wanted, freed) => quota.quotas.size === 0 || quota.wouldAllow(role, wanted, [...changes, ...changesByRole(freed, -1)]),
    };
  }
}

function changesByRole(all: Iterable<RoleResources>, sign: 1 | -1): QuotaChange[] {
  const sums = new Map<string, Resources>();
  for (const [role, resources] of all) sums.set(role, sums.get(role)?.add(resources) ?? resources);
  return Array.from(sums, ([role, resources]) => [role, resources, sign]);
}
