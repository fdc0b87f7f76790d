/** A token bucket whose whole state is one number: the time at which it is full again. Any time in the past means that it is full. */

/** Returns the new `fullAt` after taking tokens that need `refillMs` to return. The bucket may go into debt. */
export function takeTokens(fullAt: number, refillMs: number, now: number): number {
  return Math.max(fullAt, now) + refillMs;
}

/** Returns the time from which a bucket has a token, if it holds `burst` tokens and gains one every `refillMs`. */
export function nextTokenAt(fullAt: number, burst: number, refillMs: number): number {
  return fullAt - (burst - 1) * refillMs;
}
