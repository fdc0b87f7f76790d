/** Prefers a private address for a new cluster, and explains what a public one exposes. */
import { contains, parseAddress, parseRange } from "../../core/model/network/cluster-network.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { ipVersion } from "../../core/model/network/ip-address.ts";
import { addressesOf, primaryAddress } from "../../util/net/host-address.ts";

export interface DeviceAddress {
  readonly device: string;
  readonly address: string;
}

export interface ClusterOrigin {
  /** The address in the host's record, if it has one. */
  readonly recorded?: string | undefined;
  readonly hasBackup?: boolean;
}

const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];
const DOCUMENTATION_RANGES = ["192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24"];
const LOCAL_RANGES = ["127.0.0.0/8", "169.254.0.0/16"];
/** The networks of containers and virtual machines, which other hosts cannot reach, and VPNs, which may be down when the host boots. */
const UNSUITABLE_DEVICE =
  /^(?:lo$|mesarch|docker|br-|veth|virbr|lx[cd]|incus|podman|cni|flannel|cali|cilium|kube|vbox|vmnet|dummy|tun|tap|tailscale|zt)/;

function isIn(ranges: readonly string[], address: string): boolean {
  const number = parseAddress(address);
  return number !== undefined && ranges.some((range) => contains(parseRange(range)!, number));
}

export function isPublic(address: string): boolean {
  // Public IPv6 addresses are in 2000::/3.
  if (ipVersion(address) === 6) return /^[23][\da-f]{3}:/i.test(address);
  return ipVersion(address) === 4 && !isIn([...PRIVATE_RANGES, ...LOCAL_RANGES], address);
}

/** Test networks use these addresses in place of public ones. The internet does not route them. */
export function isForDocumentation(address: string): boolean {
  return isIn(DOCUMENTATION_RANGES, address) || /^2001:0?db8:/i.test(address);
}

/** Returns the public addresses of a host that is given by its address or its name. */
export async function publicAddressesOf(host: string): Promise<string[]> {
  if (ipVersion(host) === 4 || ipVersion(host) === 6 || host === "localhost") return [host].filter(isPublic);
  const resolved = await addressesOf(host);
  // Debian resolves a host's own name to 127.0.1.1.
  const isOwnName = resolved.length > 0 && resolved.every(isLoopback);
  // The cluster network uses IPv4, and a host in a private network often has a public IPv6 address too.
  const ipv4 = resolved.filter((address) => ipVersion(address) === 4);
  return (isOwnName ? [await primaryAddress()] : ipv4.length > 0 ? ipv4 : resolved).filter(isPublic);
}

/** The other hosts of an existing cluster may be outside the private network, so only a new cluster or one that is in it prefers it. */
export function setupAddress(primary: string, all: readonly DeviceAddress[], { recorded, hasBackup }: ClusterOrigin): string {
  const prefersPrivate = recorded === undefined ? hasBackup !== true : isIn(PRIVATE_RANGES, recorded);
  return prefersPrivate ? preferPrivate(primary, all) : primary;
}

/** Returns `primary` unless it is public and the host has a private IPv4 address. */
function preferPrivate(primary: string, all: readonly DeviceAddress[]): string {
  if (!isPublic(primary)) return primary;
  const candidates = all.filter(({ device, address }) => isIn(PRIVATE_RANGES, address) && !UNSUITABLE_DEVICE.test(device));
  // A second address on the public device may serve only the provider's floating IPs.
  const publicDevice = all.find(({ address }) => address === primary)?.device;
  return (candidates.find(({ device }) => device !== publicDevice) ?? candidates[0])?.address ?? primary;
}

export function publicAddressNote(address: string): string | undefined {
  if (!isPublic(address)) return undefined;
  return `warning: ${address} is a public address. Unless a firewall blocks them, anyone can reach:
  - the ports of this host's daemons, which require credentials, and those of its ingress
  - public ports of tasks
  - all ports of tasks and the DNS of services (8053), if the cluster does not restrict access
  Prefer a private network, with --address. See docs/network/private-ports.md.`;
}

/** The URLs of routes show the host's address in the cluster. `listenIp` is the ingress's option `ip`. */
export function publicIngressNote(address: string, primary: string, listenIp = "::"): string | undefined {
  const listensThere = listenIp === "::" || (listenIp === "0.0.0.0" && ipVersion(primary) === 4);
  if (!listensThere || !isPublic(primary) || !isIn(PRIVATE_RANGES, address)) return undefined;
  return `The ingress also answers at this host's public address ${primary}, although the URLs of routes may show ${address}.`;
}
