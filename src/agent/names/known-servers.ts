/** Decides which DNS servers of the services framework the forwarder uses. */
import { lookup } from "node:dns/promises";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { ServiceDnsServer } from "../../wire/gen/mesarch/v1/service_dns.ts";

export interface KnownServer extends ServiceDnsServer {
  readonly ip: string;
  readonly port: number;
}

/** A new leader lists only the instances that have reconnected to it so far. */
export const RETENTION_MS = 60_000;
const MAX_SERVERS = 40;

export class ServerList {
  readonly #entries = new Map<string, { readonly server: ServiceDnsServer; absentSince?: number }>();

  /** Applies a list from the leader. */
  announce(servers: readonly ServiceDnsServer[], now: number): void {
    for (const entry of this.#entries.values()) entry.absentSince ??= now;
    for (const server of servers) {
      this.#entries.delete(server.address);
      this.#entries.set(server.address, { server });
    }
    for (const address of [...this.#entries.keys()].slice(0, -MAX_SERVERS)) this.#entries.delete(address);
  }

  /** Call it only on a message from the leader, so that no server is forgotten while the masters are down. */
  expire(now: number): void {
    for (const [address, { absentSince = now }] of this.#entries) if (now - absentSince >= RETENTION_MS) this.#entries.delete(address);
  }

  get servers(): ServiceDnsServer[] {
    return [...this.#entries.keys()].sort().map((address) => this.#entries.get(address)!.server);
  }
}

/** An instance may advertise a host name. If that cannot be resolved now, its previous address is used. */
export async function resolveServers(servers: readonly ServiceDnsServer[], previous: readonly KnownServer[]): Promise<KnownServer[]> {
  const resolved: KnownServer[] = [];
  // One at a time, because a slow lookup occupies a thread that the journal also needs.
  for (const { address, domains } of servers) {
    const { host, port } = parseHostPort(address)!;
    const found = await lookup(host, { order: "ipv4first" }).catch(() => undefined);
    const ip = found?.address ?? previous.find((each) => each.address === address)?.ip;
    if (ip !== undefined) resolved.push({ address, domains, ip, port });
  }
  return resolved;
}
