/** The ranges of client addresses that a route allows. */
import ipaddr from "ipaddr.js";
import { ipVersion } from "../../core/model/network/ip-address.ts";

export interface AddressRange {
  readonly family: 4 | 6;
  /** The leading bits that all its addresses share, as binary digits. */
  readonly prefix: string;
}

export const MAX_RANGES = 64;

const MAPPED_IPV4 = "0".repeat(80) + "1".repeat(16);

/** Accepts an address, with or without a prefix length. An IPv4 range in IPv6 notation is returned as IPv4. */
export function parseRange(text: string): AddressRange | undefined {
  const [address = "", length, ...rest] = text.split("/");
  const family = ipVersion(address);
  if (rest.length > 0 || family === undefined) return undefined;
  const bits = bitsOf(address, family);
  if (length !== undefined && !(/^\d{1,3}$/.test(length) && Number(length) <= bits.length)) return undefined;
  const prefix = bits.slice(0, Number(length ?? bits.length));
  return prefix.startsWith(MAPPED_IPV4) ? { family: 4, prefix: prefix.slice(MAPPED_IPV4.length) } : { family, prefix };
}

function bitsOf(address: string, family: AddressRange["family"]): string {
  // The URL parser converts a dotted suffix to groups. ipaddr.js alone would read ::10.0.0.1 as the IPv4 address 10.0.0.1.
  const canonical = family === 4 ? address : new URL(`http://[${address}]`).hostname.slice(1, -1);
  const bytes = ipaddr.parse(canonical).toByteArray();
  return bytes.map((byte) => byte.toString(2).padStart(8, "0")).join("");
}
