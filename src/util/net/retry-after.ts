/**
 * Parses `Retry-After`, which is a number of seconds or a date. Returns undefined if it is missing or invalid.
 *
 * @param date the response's `Date`. A date is compared with the server's own clock, if that is known.
 */
export function parseRetryAfter(retryAfter: string | undefined, date: string | undefined, wallMs: number): number | undefined {
  if (retryAfter === undefined) return undefined;
  const ms = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - (Date.parse(date ?? "") || wallMs);
  return Number.isNaN(ms) ? undefined : Math.max(ms, 0);
}
