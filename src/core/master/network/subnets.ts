/** Decides which subnet an agent has (19.2, 19.3). */
import { sameContent } from "../../../util/base/same-content.ts";
import type { NetworkClaim, SubnetRecord } from "../../../wire/gen/mesarch/v1/network.ts";
import { type AddressRange, contains, isRoutable, isSubnetOf, RANGE_FULL, SUBNET_SIZE } from "../../model/network/cluster-network.ts";
import { protectionProblem } from "../../model/network/network-protection.ts";
import type { Change } from "../../registry/change.ts";
import * as allocation from "../offers/allocation.ts";
import * as notices from "../outbound/operator-events.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** After a restore, a subnet that looks free may belong to an agent that has not reported yet. */
export function isAwaitingClaims({ tables, leadership }: MasterState): boolean {
  return tables.meta!.network!.generation < leadership.generation;
}

/** Writes the agent's row if the claim changes it. `findFree` is called only if the agent needs a new subnet. */
export function assign(state: MasterState, tx: Tx, agentId: string, claim: NetworkClaim, range: AddressRange, findFree: () => number): void {
  const isUsable = (address: number | undefined): boolean => address !== undefined && isRoutable(address) && !contains(range, address);
  const endpoint = [claim.endpoint, state.tables.agents.get(agentId)!.network?.endpoint].find(isUsable) ?? 0;
  let problem = claim.problem || (isUsable(claim.endpoint) ? "" : "its address is not a routable IPv4 address outside the range");
  problem ||= protectionProblem(state.tables.meta!.network!.settings!, claim);
  let subnet = endpoint === 0 ? 0 : existingSubnet(state, agentId, claim.subnet, range);
  if (subnet === 0 && problem === "") {
    if (isAwaitingClaims(state)) return;
    subnet = findFree();
    if (subnet === 0) problem = RANGE_FULL;
  }
  const { isolationProblem, publicKey } = claim;
  const isCutOff = state.network.cutOff?.has(agentId) ?? state.tables.agents.get(agentId)!.network?.isCutOff;
  store(state, tx, agentId, {
    subnet,
    endpoint,
    problem,
    generation: state.leadership.generation,
    isolationProblem,
    publicKey,
    ...(isCutOff && { isCutOff }),
  });
}

/** A row of this generation overrules every claim. A row from a restored backup yields to a claim. Returns 0 if there is neither. */
function existingSubnet(state: MasterState, agentId: string, claimed: number, range: AddressRange): number {
  const { agents } = state.tables;
  const isCurrent = (id: string | undefined): boolean => id !== undefined && agents.get(id)!.network?.generation === state.leadership.generation;
  const stored = agents.get(agentId)!.network?.subnet ?? 0;
  if (isSubnetOf(range, stored) && isCurrent(agentId)) return stored;
  if (isSubnetOf(range, claimed) && !isCurrent(agents.subnets.holderOf(claimed))) return claimed;
  return isSubnetOf(range, stored) && !isAwaitingClaims(state) ? stored : 0;
}

/**
 * The search starts at random, so that it rarely picks a subnet that was just freed, or that of an agent that a backup lacks.
 * In a full range it takes the subnet of an unreachable agent without tasks. Returns 0 if there is none.
 */
export function freeSubnet({ tables, random }: MasterState, range: AddressRange): number {
  const count = range.size / SUBNET_SIZE;
  const first = Math.floor(random.uniform() * count);
  let idle = 0;
  for (let offset = 0; offset < count; offset += 1) {
    const subnet = range.start + ((first + offset) % count) * SUBNET_SIZE;
    const holder = tables.agents.subnets.holderOf(subnet);
    if (holder === undefined) return subnet;
    if (tables.agents.get(holder)!.standing?.$case === "unreachableAt" && tables.agentIndex(holder).isEmpty) idle = subnet;
  }
  return idle;
}

/** For a confirmed agent. The previous holder loses the subnet in the same atom. */
export function store(state: MasterState, tx: Tx, agentId: string, network: SubnetRecord | undefined): void {
  const { agents } = state.tables;
  const row = agents.get(agentId)!;
  if (sameContent(row.network, network)) return;
  const changes: Change[] = [{ table: "agents", id: agentId, record: { ...row, network } }];
  const holder = agents.subnets.holderOf(network?.subnet ?? 0) ?? agentId;
  if (holder !== agentId) changes.unshift({ table: "agents", id: holder, record: { ...agents.get(holder)!, network: undefined } });
  tx.put(...changes);
  for (const { id } of changes) notices.agent(state, tx, id);
  // Frameworks may have declined the agent for a long time because it lacked the network.
  if ((row.network?.problem && !network?.problem) || row.network?.isCutOff !== network?.isCutOff) allocation.agentConfirmed(state, tx, agentId);
}
