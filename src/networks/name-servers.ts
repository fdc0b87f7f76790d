import { readFile } from "node:fs/promises";
import type { JoinedNetworks } from "../ports/networks.ts";

/** What a network says of names, as CNI has it. */
export interface NameServices {
  readonly nameservers?: readonly string[];
  readonly domain?: string;
  readonly search?: readonly string[];
  readonly options?: readonly string[];
}

type Resolver = Pick<JoinedNetworks, "nameServers" | "resolverLines">;

/** The second has what systemd-resolved, which only its host can ask, asks itself. */
const FILES = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];

/** For a run in all of these networks, as Mesos puts them together. */
export function resolverOf(networks: readonly NameServices[]): Resolver {
  const telling = networks.filter(({ nameservers = [] }) => nameservers.length > 0);
  const all = (name: "nameservers" | "search" | "options"): string[] => [...new Set(telling.flatMap((network) => network[name] ?? []))];
  const lines = { domain: telling.flatMap(({ domain }) => domain || []).slice(-1), search: all("search"), options: all("options") };
  const resolverLines = Object.entries(lines).flatMap(([name, values]) => (values.length === 0 ? [] : [[name, ...values].join(" ")]));
  return { nameServers: all("nameservers"), resolverLines };
}

/** What runs with a network of their own can ask instead of servers on the host's loopback, as the host does; none if there are no such. */
export async function resolverBehindLoopback(files: readonly string[] = FILES): Promise<Resolver> {
  const [text = "", ...others] = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  const own = serversIn(text);
  if (!own.some(isLoopback)) return { nameServers: [], resolverLines: [] };
  const nameServers = [...new Set([own, ...others.map(serversIn)].flat().filter((server) => !isLoopback(server)))];
  return { nameServers, resolverLines: [...text.matchAll(/^(?:domain|search|options)\s.*$/gm)].map(([line]) => line) };
}

function serversIn(text: string): string[] {
  return [...text.matchAll(/^[ \t]*nameserver\s+(\S+)/gm)].map(([, server]) => server!);
}

function isLoopback(server: string): boolean {
  return /^127\.|^::1$/.test(server);
}
