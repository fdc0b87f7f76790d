/**
 * Decides whether an ingress should get traffic, apart from its ports. One instance that responds is enough, so neither a broken
 * service nor the loss of the masters can take the working services off the ingress.
 */
import { type AddressRange, addressText, contains, parseAddress, parseRange, SUBNET_SIZE } from "../core/model/network/cluster-network.ts";
import type { HostPort } from "../core/model/network/host-port.ts";
import type { Backend, RoutingTable } from "../frameworks/routing/table.ts";
import type { HostFacts } from "./host-facts.ts";
import type { ProbeResult } from "./probe.ts";

/** These become HAProxy syntax, so they have only letters, spaces, commas and full stops. */
export const NOT_READY = {
  unchecked: "the instances have not been checked yet",
  removed: "the agent of this host was removed from the cluster. Join the host again, or run mesarch host remove-ingress",
  noTunnel: "this host is not in the cluster network yet. Start its agent, and run mesarch network list",
  unreachable: "no instance can be reached from this host. Check its agent and the firewalls with mesarch doctor",
} as const;

export type NotReadyReason = (typeof NOT_READY)[keyof typeof NOT_READY];

export interface ReadinessInput {
  /** A result of `validTable`. Undefined until the first table has arrived. */
  readonly table: RoutingTable | undefined;
  readonly host: HostFacts;
  readonly ownAddresses: readonly string[];
  readonly mastersRespond: boolean;
}

const PROBES_PER_SERVICE = 16;
const PARALLEL_PROBES = 64;

export class Readiness {
  readonly #probe: (target: HostPort) => Promise<ProbeResult>;
  /** It is tried first, so a check normally costs one connection. */
  #lastReached: Backend | undefined;

  constructor(probe: (target: HostPort) => Promise<ProbeResult>) {
    this.#probe = probe;
  }

  /** Returns undefined if the ingress is ready. */
  async check({ table, host, ownAddresses, mastersRespond }: ReadinessInput, signal?: AbortSignal): Promise<NotReadyReason | undefined> {
    if (host.isRemoved) return NOT_READY.removed;
    if (table === undefined) return NOT_READY.unchecked;
    const range = parseRange(host.range ?? "");
    const services = probeTargets(table);
    const backends = services.flat();
    if (backends.length === 0) return undefined;
    const lacksTunnel = host.hasSubnet && !ownAddresses.some((address) => isInRange(range, address));
    if (lacksTunnel && backends.some(({ address }) => isInRange(range, address))) return NOT_READY.noTunnel;

    const results = await this.#probeUntilReached(backends, signal);
    if (results.includes("reached")) return undefined;
    if (services.length > 1) return NOT_READY.unreachable;
    if (results.includes("refused")) return undefined;
    // The silence of a single service may be its own fault, so something that no tenant controls decides.
    for (const { address, port } of backends.filter((each) => isInRange(range, each.address))) {
      const result = await this.#probe({ host: tunnelAddress(address), port });
      if (result === "reached" || result === "refused") return undefined;
    }
    const hasSilentHostPort = backends.some(({ address }, index) => !isInRange(range, address) && results[index] === "silent");
    return hasSilentHostPort && mastersRespond ? undefined : NOT_READY.unreachable;
  }

  /** If none is reached, it returns a result for each backend. */
  async #probeUntilReached(backends: readonly Backend[], signal: AbortSignal | undefined): Promise<ProbeResult[]> {
    const probe = ({ address, port }: Backend): Promise<ProbeResult> => this.#probe({ host: address, port });
    const first = backends.find(({ id, port }) => id === this.#lastReached?.id && port === this.#lastReached.port) ?? backends[0]!;
    if ((await probe(first)) === "reached") return ["reached"];
    const results: ProbeResult[] = [];
    while (results.length < backends.length && !results.includes("reached")) {
      signal?.throwIfAborted();
      results.push(...(await Promise.all(backends.slice(results.length, results.length + PARALLEL_PROBES).map(probe))));
    }
    this.#lastReached = backends[results.indexOf("reached")];
    return results;
  }
}

/** Returns some backends of each service that has any. HTTP comes first, because databases may count empty connections as errors. */
function probeTargets({ services }: RoutingTable): Backend[][] {
  const http: Backend[][] = [];
  const tcp: Backend[][] = [];
  for (const { pools } of services.values()) {
    const populated = pools.filter(({ backends }) => backends.length > 0);
    const httpPool = populated.find(({ httpRoutes }) => httpRoutes.length > 0);
    const pool = httpPool ?? populated[0];
    if (pool !== undefined) (httpPool === undefined ? tcp : http).push(pool.backends.slice(0, PROBES_PER_SERVICE));
  }
  return [...http, ...tcp];
}

function isInRange(range: AddressRange | undefined, address: string): boolean {
  return range !== undefined && contains(range, parseAddress(address) ?? -1);
}

/** A container's host has the first address of its subnet. */
function tunnelAddress(container: string): string {
  const address = parseAddress(container)!;
  return addressText(address - (address % SUBNET_SIZE));
}
