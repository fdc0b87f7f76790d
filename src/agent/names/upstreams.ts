/**
 * Chooses the servers for the names that are not those of services. The host asks its servers in order, and often only the first knows
 * the internal names. Unbound would ask the fastest. So it gets only the first one that responds.
 */
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import { parseResolver } from "../../core/model/containers/container-dns.ts";
import { isForwarderAddress } from "./addresses.ts";

/** The C libraries ignore further servers. */
export const MAX_NAME_SERVERS = 3;

export const DEFAULT_SERVER = "127.0.0.1";

/** Leaves out forwarders, which would make a loop. The default is that of the C libraries. */
export function hostServers(resolvConf: string): string[] {
  const servers = parseResolver(resolvConf).nameservers!.filter((server) => isIP(server) !== 0 && !isForwarderAddress(server));
  return servers.length > 0 ? servers.slice(0, MAX_NAME_SERVERS) : [DEFAULT_SERVER];
}

/** Returns all servers if all time out. One that rejects the probe may still know internal names, so it is used with the later ones. */
export async function chooseUpstreams(servers: readonly string[], probe: (server: string) => Promise<string>): Promise<readonly string[]> {
  for (const [index, server] of servers.entries()) {
    const outcome = await probe(server);
    if (["ESERVFAIL", "EREFUSED"].includes(outcome)) return servers.slice(index);
    if (isResponse(outcome)) return [server];
    // This host has no name server. Its own lookups fail immediately, whereas Unbound would wait for a timeout.
    if (outcome === "ECONNREFUSED" && String(servers) === DEFAULT_SERVER) return [];
  }
  return servers;
}

export function isResponse(outcome: string): boolean {
  return !["ETIMEOUT", "ECONNREFUSED"].includes(outcome);
}

/** Queries the SOA record of a zone. Returns "ok" or an error code of `node:dns`. */
export async function probeZone(server: string, zone: string, signal?: AbortSignal, tries: number = 2): Promise<string> {
  signal?.throwIfAborted();
  const resolver = new Resolver({ timeout: 1_000, tries });
  const cancel = (): void => resolver.cancel();
  signal?.addEventListener("abort", cancel);
  try {
    resolver.setServers([server]);
    await resolver.resolveSoa(zone);
    return "ok";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? "EBADRESP";
  } finally {
    signal?.removeEventListener("abort", cancel);
  }
}
