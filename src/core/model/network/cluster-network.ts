/** The addresses of the cluster network (19.1). IPv4 addresses are numbers, and a subnet is the first address of a /24. */
import type { NetworkSettings } from "../../../wire/gen/mesarch/v1/network.ts";
import { ipVersion } from "./ip-address.ts";

export const CLUSTER_NETWORK = "cluster";
/** Not the standard 4789: agents filter this port, which would break other VXLAN networks on their hosts. */
export const DEFAULT_VXLAN_PORT = 6051;
/** Offers have this attribute if the network is enabled and their agent cannot provide it. */
export const NO_NETWORK_ATTRIBUTE = "mesarch.no_cluster_network";
/** Its value if containers can join the network, but most other hosts cannot reach them (29.4). Otherwise the value is "true". */
export const CUT_OFF_VALUE = "cut_off";
export const RANGE_FULL = "the range has no free subnet";
/** The agent's HTTP endpoint that returns a list of `PathResult`. */
export const PATHS_ENDPOINT = "/network/paths";
/** The agent's HTTP endpoint that returns a `ProbeResult`. Its parameter `targets` has addresses, separated by commas. */
export const PROBE_ENDPOINT = "/network/probe";
/** The agent's HTTP endpoint that returns a list of `ServicesPath`. */
export const SERVICES_PATHS_ENDPOINT = "/network/services";
/** How many other agents one agent tests. */
export const MAX_PATHS = 8;
export const SUBNET_SIZE = 256;
export const LABEL_KEY_BYTES = 32;
/** A /12 has 4,096 subnets, which bounds the routes of a host and the size of an update. */
const PREFIX_LENGTHS = { min: 12, max: 23 };
const MTUS = { min: 576, max: 9_000 };

export interface AddressRange {
  readonly start: number;
  readonly size: number;
}

/** The endpoint of each subnet. */
export type Routes = ReadonlyMap<number, number>;

export interface PathResult {
  /** The other agent's subnet, in CIDR notation. */
  readonly subnet: string;
  readonly outcome: "ok" | "blocked" | "largePacketsLost";
}

export interface ServicesPath {
  /** The API of an instance of the services framework. */
  readonly url: string;
  /** Why the agent cannot call it. */
  readonly problem?: string;
}

export interface ProbeResult {
  /** The probe's address behind the agent's bridge. */
  readonly address: string;
  /** The targets that responded. It is absent unless targets were given. */
  readonly reached?: readonly string[];
  /** It is absent unless targets were given and the agent resolves the names of services. */
  readonly resolvesNames?: boolean;
}

export function parseAddress(text: string): number | undefined {
  return ipVersion(text) === 4 ? text.split(".").reduce((sum, part) => sum * 256 + Number(part), 0) : undefined;
}

export function addressText(address: number): string {
  return `${address >>> 24}.${(address >>> 16) & 255}.${(address >>> 8) & 255}.${address & 255}`;
}

export function subnetText(subnet: number): string {
  return `${addressText(subnet)}/24`;
}

/** Returns undefined unless the text is in CIDR notation, with the first address of the range. */
export function parseRange(text: string): AddressRange | undefined {
  const [, address = "", length] = /^([\d.]{7,15})\/([1-3]?\d)$/.exec(text) ?? [];
  const [start, size] = [parseAddress(address), 2 ** (32 - Number(length))];
  return start !== undefined && size >= 1 && start % size === 0 ? { start, size } : undefined;
}

export function contains({ start, size }: AddressRange, address: number): boolean {
  return address >= start && address < start + size;
}

export function isSubnetOf(range: AddressRange, subnet: number): boolean {
  return contains(range, subnet) && subnet % SUBNET_SIZE === 0;
}

/** False for the unspecified, loopback, multicast and reserved addresses. */
export function isRoutable(address: number): boolean {
  const first = address >>> 24;
  return first !== 0 && first !== 127 && first < 224;
}

export function rangeError(text: string): string | undefined {
  const range = parseRange(text);
  if (range === undefined || !isRoutable(range.start)) return "the range must be an IPv4 network, such as 10.208.0.0/12";
  const { min, max } = PREFIX_LENGTHS;
  return range.size > 2 ** (32 - min) || range.size < 2 ** (32 - max) ? `the range's prefix length must be from ${min} to ${max}` : undefined;
}

export function settingsError({ range, port, mtu }: NetworkSettings): string | undefined {
  if (port < 1_024 || port > 65_535) return "the port must be from 1024 to 65535";
  if (mtu !== 0 && (mtu < MTUS.min || mtu > MTUS.max)) return `the MTU must be from ${MTUS.min} to ${MTUS.max}, or 0`;
  return rangeError(range);
}

export function isLabelKey(text: string | undefined): text is string {
  return text?.length === 2 * LABEL_KEY_BYTES && /^[\da-f]+$/.test(text);
}

/** The digest of a routing table is the sum of these 32-bit hashes, so it can be updated route by route. */
export function routeHash(subnet: number, endpoint: number): number {
  return scramble(scramble(subnet) ^ endpoint);
}

/** In an encrypted network, the digest also includes this hash of each known key. */
export function keyHash(subnet: number, publicKey: string): number {
  let hash = scramble(subnet);
  for (let index = 0; index < publicKey.length; index += 1) hash = scramble(hash ^ publicKey.charCodeAt(index));
  return hash;
}

/** Whether the text is 32 bytes in canonical base64. `wg` rejects a whole configuration for one other key. */
export function isPublicKey(text: string | undefined): text is string {
  return text !== undefined && /^[A-Za-z\d+/]{42}[AEIMQUYcgkosw048]=$/.test(text);
}

function scramble(value: number): number {
  const once = Math.imul(value ^ (value >>> 16), 0x9e3779b1);
  const twice = Math.imul(once ^ (once >>> 15), 0x9e3779b1);
  return (twice ^ (twice >>> 16)) >>> 0;
}
