/** Finds machines that have the same host name. Several agents on one machine may share a name: they have the same boot id. */
import type { Faults, NameClash } from "../../wire/gen/mesarch/v1/overview.ts";
import { hostOf } from "../model/network/host-port.ts";
import { hostName } from "../model/problems/hosts.ts";
import type { Tables } from "../registry/tables.ts";
import type { LiveFacts } from "./live-facts.ts";

const MAX_EXAMINED = { names: 200, agents: 20 } as const;
const MAX_LISTED = { names: 20, addresses: 5 } as const;

/** Only agents in contact count, because a reinstalled host has a new agent beside its old one. */
export function nameClashes(tables: Tables, { agents, hosts }: LiveFacts): Pick<Faults, "nameClashes"> {
  const isInContact = (id: string): boolean => agents.confirmed.has(id) && !hosts.silences.has(id);
  const names = tables.agents.hostnames.shared.keys().take(MAX_EXAMINED.names);
  const clashes = [...names].flatMap((name) => clashOf(tables, name, isInContact) ?? []).slice(0, MAX_LISTED.names);
  return clashes.length === 0 ? {} : { nameClashes: { clashes } };
}

/** For the agent with this principal. A standby can answer, so all registered agents count. */
export function ownNameClash(tables: Tables, principal: string): NameClash | undefined {
  const ids = tables.agents.byPrincipal.get(principal)?.values().take(MAX_EXAMINED.agents);
  const own = ids?.map((id) => tables.agents.get(id)!).find(({ standing }) => standing?.$case === "in");
  return own && clashOf(tables, own.info?.hostname ?? "", () => true);
}

function clashOf({ agents }: Tables, name: string, counts: (agentId: string) => boolean): NameClash | undefined {
  const addressByBoot = new Map<string, string>();
  for (const id of agents.hostnames.shared.get(name)?.values().take(MAX_EXAMINED.agents) ?? []) {
    const { bootId, address } = agents.get(id)!;
    if (bootId && counts(id)) addressByBoot.set(bootId, hostName(hostOf(address)));
  }
  // After a reboot, the agents of one machine report their new boot id one after another.
  const addresses = [...new Set(addressByBoot.values())].sort().slice(0, MAX_LISTED.addresses);
  return addresses.length > 1 ? { name: hostName(name), addresses } : undefined;
}
