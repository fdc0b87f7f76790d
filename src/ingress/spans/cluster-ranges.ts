/** Finds the addresses from which the cluster's tasks connect to this ingress; see haproxy/trace-marks.ts. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { OperatorClient } from "../../sdk/index.ts";
import { ownAddresses } from "../../util/net/own-address.ts";

/** The agent's devices for the network `bridge` and for the cluster network. */
const CONTAINER_DEVICES = ["mesarch0", "mesarch1"];
/** So each ingress reads about ten agents a second, in a cluster of any size. */
const LIST_PAUSE_MS_PER_AGENT = 100;

export class ClusterRanges {
  readonly #operator: Pick<OperatorClient, "agents">;
  /** By the host that an agent advertises. They stay while the masters or a name server do not answer. */
  #addresses: ReadonlyMap<string, readonly string[]> = new Map();
  #listAt = 0;

  constructor(operator: Pick<OperatorClient, "agents">) {
    this.#operator = operator;
  }

  /** `clusterRange` is that of the cluster network. */
  list(clusterRange: string | undefined): string[] {
    const devices = networkInterfaces();
    const subnets = CONTAINER_DEVICES.flatMap((name) => devices[name] ?? []).filter(({ family }) => family === "IPv4");
    const ranges = [clusterRange, ...subnets.map(({ cidr }) => cidr)].filter((range) => typeof range === "string");
    return [...new Set([...ranges, ...ownAddresses(), ...this.#addresses.values().flatMap((each) => each)])].sort();
  }

  /** Lists the agents if that is due. Rejects if the masters do not answer. */
  async refresh(now: number, signal: AbortSignal): Promise<void> {
    if (now < this.#listAt) return;
    const agents = await this.#operator.agents({ signal });
    this.#listAt = now + agents.length * LIST_PAUSE_MS_PER_AGENT;
    const addresses = new Map<string, readonly string[]>();
    for (const { record } of agents) {
      if (record === undefined || record.standing?.$case === "goneAt" || signal.aborted) continue;
      const host = hostOf(record.address);
      addresses.set(host, await addressesOf(host).catch(() => this.#addresses.get(host) ?? []));
    }
    this.#addresses = addresses;
  }
}

/** An agent chooses its own text, and only plain addresses may enter HAProxy's commands. */
async function addressesOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true });
  return found.map(({ address }) => address).filter((address) => isIP(address) !== 0 && !address.includes("%"));
}
