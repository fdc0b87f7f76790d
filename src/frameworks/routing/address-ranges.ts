/** The ranges of client addresses that a route allows. */
import { isIpv6 } from "../../core/model/network/host-port.ts";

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
  const family = familyOf(address);
  if (rest.length > 0 || family === undefined) return undefined;
  const bits = family === 4 ? bitsOf(address.split("."), 10, 8) : bitsOf(groupsOf(address), 16, 16);
  if (length !== undefined && !(/^\d{1,3}$/.test(length) && Number(length) <= bits.length)) return undefined;
  const prefix = bits.slice(0, Number(length ?? bits.length));
  return prefix.startsWith(MAPPED_IPV4) ? { family: 4, prefix: prefix.slice(MAPPED_IPV4.length) } : { family, prefix };
}

function familyOf(address: string): AddressRange["family"] | undefined {
  if (/^[0-9a-f:.]+$/i.test(address) && isIpv6(address)) return 6;
  const octets = address.split(".");
  return octets.length === 4 && octets.every((octet) => /^(?:0|[1-9]\d{0,2})$/.test(octet) && Number(octet) <= 255) ? 4 : undefined;
}

function groupsOf(address: string): string[] {
  // The URL parser converts a dotted suffix to groups.
  const halves = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const [head = [], tail = []] = halves.map((half) => half.split(":").filter(Boolean));
  return [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail];
}

function bitsOf(numbers: readonly string[], radix: number, width: number): string {
  return numbers.map((number) => parseInt(number, radix).toString(2).padStart(width, "0")).join("");
}
