/** The hosts that may reach private ports (19.6). A source is an IP address, a range in CIDR notation, or a host name. */
import { isHost } from "./host-port.ts";
import { ipVersion } from "./ip-address.ts";

/** The largest cluster network has 4,096 hosts. The rest is for allowed ranges and for hosts without an agent. */
export const MAX_SOURCES = 4_608;

export const MAX_ALLOWED = 128;
export const MAX_REPORTED_HOSTS = 320;

export interface IpRange {
  readonly version: 4 | 6;
  readonly address: string;
  readonly prefixLength: number;
}

/** Accepts CIDR notation, or a single address. Returns undefined for any other text. */
export function parseIpRange(text: string): IpRange | undefined {
  const [, address = "", length] = /^([^/]+)(?:\/(0|[1-9]\d{0,2}))?$/.exec(text) ?? [];
  const version = ipVersion(address);
  if (version === undefined) return undefined;
  const bits = version === 4 ? 32 : 128;
  const prefixLength = length === undefined ? bits : Number(length);
  return prefixLength <= bits ? { version, address, prefixLength } : undefined;
}

export function allowedError(text: string): string | undefined {
  return parseIpRange(text) === undefined ? `"${text.slice(0, 64)}" must be an IP address or a range, such as 10.0.0.0/16` : undefined;
}

export function isSource(text: string): boolean {
  return parseIpRange(text) !== undefined || (isHost(text) && !text.startsWith("["));
}

/** Splits `HostAccess.sources`, and drops invalid entries. */
export function parseSources(sources: string): string[] {
  return sources.split(" ", MAX_SOURCES).filter(isSource);
}
