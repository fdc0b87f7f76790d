import { UNRESERVED, isRefined, isRevocable, isShared } from "../model/resources/resource-traits.ts";
import { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import { refusedUntil } from "./filters.ts";
import { type QuotaScope, chop } from "./quota-tree.ts";
import type { AllocatorSettings, Explanation } from "./settings.ts";
import type { Client } from "./share-tree.ts";
import { isWorthOffering, mismatchReason, usableResources } from "./offer-requirements.ts";

/** The first thing in the way of offering this agent to this client, in the order in which a pass would meet it. */
export function explain(
  agent: AgentLedger | undefined,
  client: Client | undefined,
  settings: AllocatorSettings,
  quota: QuotaScope,
): Explanation {
  if (agent === undefined) return { reason: "unknownAgent" };
  if (!agent.active) return { reason: "agentInactive" };
  if (agent.overCommitted) return { reason: "overCommitted" };
  if (!client?.subscribed) return { reason: "notSubscribed" };
  if (client.suppressed) return { reason: "suppressed" };
  if (client.sated) return { reason: "sated" };
  const reason = mismatchReason(agent, client.wishes, settings);
  if (reason !== undefined) return { reason };
  const free = usableResources(agent, client);
  if (!agent.heldBack.usableBy(client.role).isEmpty) return { reason: "claimed" };
  if (!isWorthOffering(free, agent, client, settings.minimum)) {
    const returned = agent.unused.subtract(agent.holdings.get(client)?.offered ?? Resources.none)!;
    const isOfferedToOthers = isWorthOffering(usableResources(agent, client, returned), agent, client, settings.minimum);
    return isOfferedToOthers ? { reason: "offeredToOthers" } : whyTooSmall(agent, client, free);
  }
  const { resources, shortages } = chop(quota, free);
  const [shortage] = shortages;
  if (shortage !== undefined && !isWorthOffering(resources, agent, client, settings.minimum)) return shortage.account.cause(shortage.reservedTo);
  const until = refusedUntil(client, agent, resources);
  return until === undefined ? { reason: "eligible" } : { reason: "filtered", until };
}

function whyTooSmall(agent: AgentLedger, { role, wishes }: Client, free: Resources): Explanation {
  const { entries } = agent.free.add(agent.shared).usableBy(role);
  if (!wishes.refinement && entries.some(isRefined)) return { reason: "capability", capability: "RESERVATION_REFINEMENT" };
  if (!wishes.shared && entries.some(isShared)) return { reason: "capability", capability: "SHARED_RESOURCES" };
  const others = agent.free.subtract(agent.free.usableBy(role))?.entries ?? [];
  const roles = [...new Set(others.map((entry) => entry.role))].filter((each) => each !== UNRESERVED);
  if (roles.length > 0) return { reason: "reserved", roles };
  return !wishes.revocable && entries.some(isRevocable) ? { reason: "capability", capability: "REVOCABLE_RESOURCES" } : { reason: "belowMinimum", free };
}
