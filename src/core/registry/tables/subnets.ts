/** The routing table of the cluster network, as an index over the agents' rows. */
import type { NetworkAssignment, SubnetRecord } from "../../../wire/gen/mesarch/v1/network.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { keyHash, routeHash } from "../../model/network/cluster-network.ts";

interface Entry {
  readonly subnet: number;
  /** Undefined once the subnet is free. The entry stays, so that agents are sent the removal. */
  readonly agentId: string | undefined;
  readonly endpoint: number;
  /** Empty if the agent has reported none. */
  readonly publicKey: string;
  readonly version: number;
}

/** A gone agent has no subnet, even if an older master has left one in its row. */
export function networkOf(row: AgentRecord | undefined): SubnetRecord | undefined {
  return row?.standing?.$case === "goneAt" ? undefined : row?.network;
}

export class SubnetIndex {
  /** Counts the changes in this process. */
  version = 0;
  digest = 0;
  /** An encrypted network's digest is the sum of both. */
  keysDigest = 0;
  readonly #entries = new Map<number, Entry>();

  get size(): number {
    return this.#entries.size;
  }

  holderOf(subnet: number): string | undefined {
    return this.#entries.get(subnet)?.agentId;
  }

  apply(agentId: string, before: SubnetRecord | undefined, after: SubnetRecord | undefined): void {
    if (before?.subnet === after?.subnet && before?.endpoint === after?.endpoint && before?.publicKey === after?.publicKey) return;
    // A standby may apply the row of a subnet's new holder first.
    if (before !== undefined && this.holderOf(before.subnet) === agentId) this.#set(before.subnet, undefined, 0);
    if (after !== undefined && after.subnet !== 0) this.#set(after.subnet, agentId, after.endpoint, after.publicKey);
  }

  /** Returns all routes if `known` is undefined. */
  changesSince(known: number | undefined, hasKeys: boolean): Omit<NetworkAssignment, "subnet"> {
    const changes = { isComplete: known === undefined, subnets: [] as number[], endpoints: [] as number[], publicKeys: [] as string[] };
    if (known === this.version) return changes;
    for (const { subnet, endpoint, publicKey, version } of this.#entries.values()) {
      if (known === undefined ? endpoint === 0 : version <= known) continue;
      changes.subnets.push(subnet);
      changes.endpoints.push(endpoint);
      if (hasKeys) changes.publicKeys.push(publicKey);
    }
    return changes;
  }

  #set(subnet: number, agentId: string | undefined, endpoint: number, publicKey = ""): void {
    const { endpoint: previous = 0, publicKey: previousKey = "" } = this.#entries.get(subnet) ?? {};
    if (previous !== 0) this.digest -= routeHash(subnet, previous);
    if (endpoint !== 0) this.digest += routeHash(subnet, endpoint);
    if (previousKey !== "") this.keysDigest -= keyHash(subnet, previousKey);
    if (publicKey !== "") this.keysDigest += keyHash(subnet, publicKey);
    this.version += 1;
    this.#entries.set(subnet, { subnet, agentId, endpoint, publicKey, version: this.version });
  }
}
