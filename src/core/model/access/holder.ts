/** A credential names the person who holds it, beside its principal, which is the person's team (1.8). */
import { isPrintable, printable } from "../../../util/base/printable.ts";
import type { Caller } from "./caller.ts";

/** The caller that has made a change. */
export type Author = Pick<Caller, "principal" | "holder">;

/** The longest email address has 254 characters. */
const MAX_HOLDER_LENGTH = 254;

/** Returns why a credential cannot name this holder, or undefined. */
export function holderError(holder: string): string | undefined {
  if (holder === "" || holder.length > MAX_HOLDER_LENGTH) return `the name of a holder must have 1 to ${MAX_HOLDER_LENGTH} characters`;
  return isPrintable(holder) && holder.isWellFormed() ? undefined : `the holder '${printable(holder)}' contains an unprintable character`;
}

/** A credential that names no holder is held by its principal, such as an admin's personal one. */
export function personOf({ principal, holder }: Author): string {
  return holder ?? principal;
}

/** The part of a user to store with its change. Undefined on a cluster without authentication. */
export function asAuthor({ principal, holder }: Author): Author | undefined {
  return principal === "" ? undefined : { principal, ...(holder !== undefined && { holder }) };
}

/** How lists and events show a caller: `alice (shop)`, or `shop` without a holder. Undefined on a cluster without authentication. */
export function authorOf({ principal, holder = principal }: Author): string | undefined {
  return (holder === principal ? principal : `${holder} (${principal})`) || undefined;
}
