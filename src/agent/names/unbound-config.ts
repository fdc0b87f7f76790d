/** Composes Unbound's configuration. */
import { addressText, contains, parseRange, SUBNET_SIZE } from "../../core/model/network/cluster-network.ts";
import type { ForwarderAddresses } from "./addresses.ts";
import type { KnownServer } from "./known-servers.ts";

/** All values must have been validated, because nothing is escaped. */
export interface UnboundSettings {
  readonly addresses: ForwarderAddresses;
  readonly user: string;
  /** The subnets of this host's containers. */
  readonly subnets: readonly string[];
  /** The parts of larger subnets in which each address has a view. In a subnet of up to 256 addresses, all have one. */
  readonly viewBlocks: readonly string[];
  /** Ranges of container addresses. No other server knows them, so reverse lookups are denied here, without a delay. */
  readonly privateRanges: readonly string[];
  readonly servers: readonly KnownServer[];
  /** The servers for all other names. With an empty list, those names fail immediately. */
  readonly upstreams: readonly string[];
}

/** Unbound may not query this address. Without any address, it would query the root servers. */
const NO_SERVER = "127.53.0.0";

/** Unbound starts in its directory. This name for it needs no quoting, and is short enough for a socket. */
export const OWN_DIRECTORY = "/proc/self/cwd";

/** Relative to Unbound's directory. */
export const VIEWS_DIRECTORY = "views";

/** The time for which a lookup waits for a current answer, if there is an expired one. */
export const EXPIRED_AFTER_MS = 1_900;

/**
 * Unbound tries a server twice for 400 ms. It then asks the next one, and prefers that for up to 10 s. So with two of three instances
 * dead, the current answer arrives after 1.6 s, before an expired one is used.
 */
const FAILOVER = `
  infra-cache-min-rtt: 400
  unknown-server-time-limit: 400
  infra-host-ttl: 10
  infra-keep-probing: yes
  fast-server-permil: 1000
  fast-server-num: 1
  serve-expired: yes
  serve-expired-ttl: 0
  serve-expired-client-timeout: ${EXPIRED_AFTER_MS}
  serve-expired-reply-ttl: 1`;

/** By default, Unbound validates answers, and denies private and reserved names. */
const TRANSPARENCY = `
  module-config: "iterator"
  do-not-query-localhost: no
  qname-minimisation: no
  harden-below-nxdomain: no
  minimal-responses: no
  unblock-lan-zones: yes
  local-zone: "test." nodefault
  local-zone: "invalid." nodefault
  local-zone: "onion." nodefault
  local-zone: "home.arpa." nodefault`;

export function unboundConfig({ addresses, user, subnets, viewBlocks, privateRanges, servers, upstreams }: UnboundSettings): string {
  const clients = addressesWithViews(subnets, viewBlocks);
  const domains = [...new Set(servers.flatMap((server) => server.domains))].sort();
  const serversOf = (domain: string): string[] => servers.filter((each) => each.domains.includes(domain)).map(({ ip, port }) => `${ip}@${port}`);
  const localZones = privateRanges.flatMap(reverseZones).map((zone) => `  local-zone: "${zone}" always_nxdomain`);
  return `server:
  interface: ${addresses.loopback}
  interface: ${addresses.linkLocal}
  ip-freebind: yes
  so-reuseport: no
  incoming-num-tcp: 100
  outgoing-num-tcp: 30
  access-control: 0.0.0.0/0 deny
${["127.0.0.0/8", ...subnets].map((subnet) => `  access-control: ${subnet} allow`).join("\n")}
${clients.map((client) => `  access-control: ${client}/32 allow\n  access-control-view: ${client}/32 ${client}`).join("\n")}
${localZones.join("\n")}
  do-not-query-address: ${NO_SERVER}/32
  username: "${user}"
  chroot: "${OWN_DIRECTORY}"
  directory: "${OWN_DIRECTORY}"
  pidfile: ""
  verbosity: 0${FAILOVER}${TRANSPARENCY}
remote-control:
  control-enable: yes
  control-interface: "${OWN_DIRECTORY}/control"
${domains.map((domain) => forwardZone(domain, serversOf(domain).sort())).join("\n")}
${forwardZone(".", upstreams.length > 0 ? upstreams : [NO_SERVER])}
  forward-no-cache: yes
${clients.map(view).join("")}`;
}

function addressesWithViews(subnets: readonly string[], blocks: readonly string[]): string[] {
  const ranges = subnets.flatMap((subnet) => parseRange(subnet) ?? []);
  const blockRanges = blocks.flatMap((block) => parseRange(block) ?? []);
  const parts = ranges.flatMap((range) => (range.size <= SUBNET_SIZE ? [range] : blockRanges.filter(({ start }) => contains(range, start))));
  return [...new Set(parts.flatMap(({ start, size }) => Array.from({ length: size }, (_, index) => addressText(start + index))))];
}

/** With a wildcard, the file may be missing. */
function view(address: string): string {
  return `view:\n  name: "${address}"\n  view-first: yes\n  include: "${VIEWS_DIRECTORY}/${address}.*conf"\n`;
}

/** Zones end at whole bytes, so 10.208.0.0/15 needs 208.10.in-addr.arpa and 209.10.in-addr.arpa. */
function reverseZones(range: string): string[] {
  const { start, size } = parseRange(range) ?? { start: 0, size: 0 };
  const hostBytes = Math.floor(Math.log2(size || 1) / 8);
  const zoneSize = 256 ** hostBytes;
  const addresses = Array.from({ length: size / zoneSize }, (_, index) => addressText(start + index * zoneSize));
  return addresses.map((address) => [...address.split(".").reverse().slice(hostBytes), "in-addr.arpa."].join("."));
}

function forwardZone(name: string, servers: readonly string[]): string {
  return ["forward-zone:", `  name: "${name}"`, ...servers.map((server) => `  forward-addr: ${server}`)].join("\n");
}
