/** Finds the ports on which an ingress for all addresses can serve IPv6 too. Another program may have only that side of a port. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { listenError } from "../util/net/ports.ts";
import { CONFIG_FILE } from "./haproxy/names.ts";

/** A test cannot tell HAProxy's own socket from another program's, so the ports of an adopted HAProxy come from its configuration. */
export async function configuredIpv6Ports(directory: string): Promise<Set<number>> {
  const config = await readFile(join(directory, CONFIG_FILE), "utf8").catch(() => "");
  return new Set(config.matchAll(/bind \[::\]:(\d{1,5}) v6only/g).map(([, port]) => Number(port)));
}

export async function takenIpv6Ports(ports: Iterable<number>): Promise<Set<number>> {
  const taken = new Set<number>();
  for (const port of ports) if ((await listenError({ host: "::", port, ipv6Only: true })) !== undefined) taken.add(port);
  return taken;
}
