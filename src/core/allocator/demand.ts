/** Decides whether a client waits for resources that are offered to another framework. It changes nothing. */
import type { Resources } from "../model/resources/resources.ts";
import { refusedUntil } from "./filters.ts";
import type { Claimant } from "./forecast.ts";
import { isWorthOffering, mismatchReason, usableResources } from "./offer-requirements.ts";
import type { Allocation } from "./settings.ts";
import type { AllocatorState } from "./state.ts";

/**
 * Many frameworks never suppress offers, so wanting offers does not prove that a client has work.
 *
 * | the client                                                     | demand   |
 * | -------------------------------------------------------------- | -------- |
 * | suppresses offers, cannot use these resources, or filters them | none     |
 * | has unanswered offers itself, or has no quota for them         | possible |
 * | has recently declined them                                     | possible |
 * | has declined them, but has revived offers since                | repeated |
 * | has not declined them since it began to want offers            | new      |
 */
export type Demand = "none" | "possible" | "repeated" | "new";

const AFTER_DECLINE = { current: "possible", revived: "repeated", none: "new" } as const;

export function demandFor(state: AllocatorState, offer: Allocation, { frameworkId, role }: Claimant): Demand {
  const { agents, clients, quota, settings, turns } = state;
  const [agent, client] = [agents.get(offer.agentId), clients.find(frameworkId, role)];
  if (agent === undefined || client?.wantsOffers !== true || frameworkId === offer.frameworkId) return "none";
  if (mismatchReason(agent, client.wishes, settings) !== undefined) return "none";
  const offered = usableResources(agent, client, offer.resources.exclusive()).exclusive();
  if (offered.isEmpty) return "none";

  // A task may need the parts of several offers together.
  const unused = agent.hold?.frameworkId === frameworkId ? agent.unused : agent.unused.subtract(agent.heldBack)!;
  const usable = usableResources(agent, client, unused);
  const suffices = (resources: Resources): boolean => isWorthOffering(resources, agent, client, settings.minimum);
  if (!suffices(usable)) return "none";
  quota.refresh();
  const allowed = quota.chopAfter(role, usable, [[offer.role, offer.resources, -1]]).resources;
  if (refusedUntil(client, agent, allowed) !== undefined) return "none";
  if (!suffices(allowed) || client.offered.some((amount) => amount > 0)) return "possible";
  return AFTER_DECLINE[turns.declineOf(client, agent, allowed)];
}
