/**
 * The nftables rules that drop an outsider's first packet if its receiving socket belongs to a task's control group (19.6).
 *
 * The match `cgroup` of iptables cannot do that. It knows no socket for an incoming SYN or datagram, and does not match a SYN-ACK.
 */
import { type PortRange, PROTOCOLS } from "../../../core/model/network/private-ports.ts";

export const GROUP_TABLE_PREFIX = "mesarch-ports-";
export const INPUT_CHAIN = "input";

export interface MatchedGroup {
  /** Relative to /sys/fs/cgroup. `nft` replaces it with the group's id. */
  readonly path: string;
  /** The depths in the hierarchy at which the group may be. */
  readonly levels: readonly number[];
  readonly publicPorts: readonly PortRange[];
}

export interface Sources {
  readonly ipv4: readonly string[];
  readonly ipv6: readonly string[];
  /** The interfaces of this host's containers and of the tunnel, as patterns of iptables. */
  readonly taskDevices: readonly string[];
}

/** These commands also succeed if the table is missing. */
export function tableRemoval(table: string): string[] {
  return [`add table inet ${table}`, `delete table inet ${table}`];
}

/** Replaces the table with one that has no groups. An `accept` ends only this table, so the host's own firewall still decides. */
export function tableRules(table: string, { ipv4, ipv6, taskDevices }: Sources): string[] {
  const addressSet = (name: string, addresses: readonly string[]): string =>
    `set ${name} { type ${name}_addr; flags interval; auto-merge; ${addresses.length === 0 ? "" : `elements = { ${addresses.join(", ")} };`} }`;
  return [
    ...tableRemoval(table),
    `table inet ${table} {`,
    addressSet("ipv4", ipv4),
    addressSet("ipv6", ipv6),
    "chain tasks { }",
    "chain sources {",
    ...["lo", ...taskDevices].map((device) => `iifname "${device.replace(/\+$/, "*")}" accept`),
    "ip saddr @ipv4 accept",
    "ip6 saddr @ipv6 accept",
    "goto tasks",
    "}",
    `chain ${INPUT_CHAIN} {`,
    "type filter hook input priority mangle;",
    "tcp flags & (syn | ack) == syn goto sources",
    "meta l4proto udp ct state new goto sources",
    "}",
    "}",
  ];
}

/** Replaces the groups, and leaves the long list of sources as it is. It fails if the table is missing. */
export function groupRules(table: string, groups: readonly MatchedGroup[]): string[] {
  const matches = groups.flatMap(({ path, levels, publicPorts }) => levels.map((level) => ({ path: `"${path}"`, level, publicPorts })));
  const exceptions = matches.flatMap(({ path, level, publicPorts }) =>
    PROTOCOLS.flatMap((protocol) => {
      const ports = publicPorts.filter((range) => (range.protocol ?? protocol) === protocol);
      const texts = ports.map(({ begin, end }) => (begin === end ? begin : `${begin}-${end}`));
      return texts.length === 0 ? [] : `${protocol} dport { ${texts.join(", ")} } socket cgroupv2 level ${level} ${path} accept`;
    }),
  );
  const drops = Array.from(
    Map.groupBy(matches, ({ level }) => level),
    ([level, members]) => `socket cgroupv2 level ${level} { ${members.map(({ path }) => path).join(", ")} } drop`,
  );
  return [`flush chain inet ${table} tasks`, ...[...exceptions, ...drops].map((rule) => `add rule inet ${table} tasks ${rule}`)];
}
