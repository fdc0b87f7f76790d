/** Combines and writes the settings of a resolv.conf. */
import type { DnsSettings } from "../../core/model/containers/container-dns.ts";

export function formatResolver({ nameservers = [], domain, search = [], options = [] }: DnsSettings): string {
  const lines = [
    ["domain", ...(domain ? [domain] : [])],
    ["search", ...search],
    ["options", ...options],
    ...nameservers.map((server) => ["nameserver", server]),
  ];
  return lines.flatMap((fields) => (fields.length > 1 ? [`${fields.join(" ")}\n`] : [])).join("");
}

/** Combines the settings of several networks as Mesos does. A field that none of them sets is absent. */
export function mergeDns(all: readonly DnsSettings[]): DnsSettings {
  const lists = (["nameservers", "search", "options"] as const).map((name) => [name, [...new Set(all.flatMap((dns) => dns[name] ?? []))]] as const);
  const domain = all.findLast((dns) => dns.domain)?.domain;
  return { ...Object.fromEntries(lists.filter(([, values]) => values.length > 0)), ...(domain !== undefined && { domain }) };
}

/** Whether a container with these addresses of its own can reach a name server that the host uses. */
export function isReachable(server: string, addresses: readonly string[]): boolean {
  if (/^127\.|^0\.0\.0\.0$|^::1?$|%/.test(server)) return false;
  return !server.includes(":") || addresses.some((address) => address.includes(":"));
}
