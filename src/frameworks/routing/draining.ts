/**
 * An ingress's report of its draining backends, which must fit into a URL. Many are reported as a bitmap, in which a few other backends
 * share a bit with them. Without it, one owner's large update would make the kills of all owners wait.
 */
import { MAX_REPORTED } from "./feed.ts";
import type { IngressStatus } from "./table.ts";

type Report = Pick<IngressStatus, "draining" | "drainingBits">;

export const BITMAP_DIGITS = 5_000;
/** The greatest prime number of bits that fit. */
const BITS = 19_997;

function bitOf(id: string): { digit: number; mask: number } {
  let bit = 0;
  for (let index = 0; index < id.length; index++) bit = (bit * 131 + id.charCodeAt(index)) % BITS;
  return { digit: bit >> 2, mask: 1 << (bit & 3) };
}

export function drainingReport(ids: readonly string[] | undefined): Report {
  if (ids === undefined || ids.length < MAX_REPORTED) return { draining: ids };
  const digits = new Uint8Array(BITMAP_DIGITS);
  for (const { digit, mask } of ids.map(bitOf)) digits[digit]! |= mask;
  // Releases up to 0.3.0 ignore the bitmap, and take a full list to mean any backend.
  return { draining: Array.from({ length: MAX_REPORTED }, () => "*"), drainingBits: Array.from(digits, (each) => each.toString(16)).join("") };
}

export function mayBeDraining({ draining = [], drainingBits }: Report, id: string): boolean {
  if (drainingBits === undefined) return draining.length >= MAX_REPORTED || draining.includes(id);
  const { digit, mask } = bitOf(id);
  return (parseInt(drainingBits.charAt(digit), 16) & mask) !== 0;
}
