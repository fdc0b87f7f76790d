/**
 * Decides which failures get a record during a flood. Each owner has two token buckets. All of its
 * services draw on the first. The second is a reserve, of which each service gets only a little, so a flood leaves room for its neighbours.
 */
import { nextTokenAt, takeTokens } from "../../util/base/token-bucket.ts";

export const OWNER_BURST = 1_500;
export const OWNER_RATE = 200;
const RESERVE_BURST = 500;
const RESERVE_RATE = 50;
export const SERVICE_BURST = 100;
export const SERVICE_RATE = 10;

/** One token bucket for each key. */
class Buckets {
  readonly #burst: number;
  readonly #refillMs: number;
  /** The time at which each bucket is full again. */
  readonly #fullAt = new Map<string | undefined, number>();

  constructor(burst: number, perSecond: number) {
    this.#burst = burst;
    this.#refillMs = 1_000 / perSecond;
  }

  take(key: string | undefined, now: number): boolean {
    const fullAt = this.#fullAt.get(key) ?? now;
    if (nextTokenAt(fullAt, this.#burst, this.#refillMs) > now) return false;
    this.#fullAt.set(key, takeTokens(fullAt, this.#refillMs, now));
    return true;
  }

  forgetFull(now: number): void {
    for (const [key, fullAt] of this.#fullAt) if (fullAt <= now) this.#fullAt.delete(key);
  }
}

export class FailureBudget {
  readonly #owners = new Buckets(OWNER_BURST, OWNER_RATE);
  readonly #reserves = new Buckets(RESERVE_BURST, RESERVE_RATE);
  readonly #services = new Buckets(SERVICE_BURST, SERVICE_RATE);

  /** The failures without a known service count as those of one further owner. `now` is monotonic. */
  admit(owner: string | undefined, service: string | undefined, now: number): boolean {
    return this.#owners.take(owner, now) || (this.#services.take(service, now) && this.#reserves.take(owner, now));
  }

  /** Call it periodically. */
  forgetIdle(now: number): void {
    for (const buckets of [this.#owners, this.#reserves, this.#services]) buckets.forgetFull(now);
  }
}
