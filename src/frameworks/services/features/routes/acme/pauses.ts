/** Reads an authority's requests to wait (RFC 8555, sections 6.6 and 7.5.1). */
import { parseRetryAfter } from "../../../../../util/net/retry-after.ts";
import type { Pause } from "../machine/acme-orders.ts";
import { MAX_PAUSE_MS } from "../machine/order-budgets.ts";

/** A response that ends an order. */
export interface Refusal {
  readonly status: number;
  readonly isRateLimited: boolean;
  readonly detail: string;
  readonly retryAfter: string | undefined;
  /** The response's `Date`. */
  readonly date: string | undefined;
  /** The request was for the directory, a nonce or the account, so it had nothing to do with the host. */
  readonly concernsAccount: boolean;
}

/** For a response without `Retry-After`. */
const RATE_LIMIT_PAUSE_MS = 3_600_000;
const UNAVAILABLE_PAUSE_MS = 60_000;

/** Returns undefined if the header is missing or invalid. A date is compared with the authority's own clock, if that is known. */
export function retryAfterMs({ retryAfter, date }: Pick<Refusal, "retryAfter" | "date">, now: number): number | undefined {
  const ms = parseRetryAfter(retryAfter, date, now);
  return ms === undefined ? undefined : Math.min(ms, MAX_PAUSE_MS);
}

/**
 * The protocol does not define what a limit applies to, so that is read from its text. An unknown limit is taken to be the owner's.
 * These are the limits of Let's Encrypt:
 *
 *     | the text has                                 | it concerns |
 *     | -------------------------------------------- | ----------- |
 *     | issued for this exact set of identifiers     | the host    |
 *     | failed authorizations for "www.shop.example" | the host    |
 *     | already issued for "shop.example"            | the domain  |
 *     | new orders from this account                 | the account |
 */
export function pauseFor(refusal: Refusal, host: string, now: number): Pause {
  const { status, isRateLimited, detail, concernsAccount } = refusal;
  const isLimit = isRateLimited || status === 429;
  const ms = retryAfterMs(refusal, now) ?? (isLimit ? RATE_LIMIT_PAUSE_MS : UNAVAILABLE_PAUSE_MS);
  if (status === 503 || (isLimit && concernsAccount)) return { scope: "account", ms };
  const text = detail.toLowerCase();
  if (!isLimit || text.includes("exact set")) return { scope: "host", ms };
  const words = text.split(/[^a-z0-9_.-]+/);
  const names = words.map((word) => (word.endsWith(".") ? word.slice(0, -1) : word));
  const domain = names.find((name) => name.includes(".") && `.${host}`.endsWith(`.${name}`));
  if (domain === undefined) return { scope: names.includes("account") ? "account" : "owner", ms };
  return domain === host && !text.includes("already issued") ? { scope: "host", ms } : { scope: "owner", ms, domain };
}
