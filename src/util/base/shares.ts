/**
 * Divides a limited resource among its consumers, so that none of them can use it up (13.17).
 *
 * The share is a dynamic threshold, as in the packet buffers of network switches: a consumer may hold at most as much as it
 * leaves free. One consumer alone gets half of the pool, a second one half of the rest, and a new one always finds room.
 * Parts of the pool are also reserved for each authenticated tier, and count as free only for that tier.
 */
import { assert } from "./assert.ts";

export type Tier =
  /** Admins and masters. */
  | "admin"
  /** Agents and executors. */
  | "node"
  /** Frameworks, viewers and operators. */
  | "user"
  /** Callers without credentials where credentials are required. */
  | "unauthenticated"
  /** An address of an open cluster. It may stand for all agents and frameworks, so it gets a much larger share. */
  | "open";

export interface Consumer {
  /** Consumers with the same key have one share together. */
  readonly key: string;
  readonly tier: Tier;
  /** The key may stand for any number of clients, so the fixed limit for one consumer does not apply. */
  readonly isGroup?: boolean;
}

/** The size of a pool, as a multiple of its capacity. */
export const POOL_FACTOR = 1.5;

/** Fractions of the pool's size. */
const RESERVED = { admin: 1 / 16, node: 1 / 16, user: 1 / 8 } as const;
const RESERVED_TIERS = Object.keys(RESERVED) as readonly (keyof typeof RESERVED)[];

/** An open consumer may hold this multiple of what it leaves free. Alone, it then gets exactly the capacity. */
const OPEN_WEIGHT = 8;

export class Shares {
  readonly #size: number;
  readonly #maxPerConsumer: number;
  readonly #byKey = new Map<string, number>();
  readonly #byTier: Record<Tier, number> = { admin: 0, node: 0, user: 0, unauthenticated: 0, open: 0 };
  #used = 0;

  /**
   * @param capacity what a single open consumer can hold. All consumers together never exceed `POOL_FACTOR` times as much.
   * @param maxPerConsumer a fixed limit for each consumer that is not open, for pools that are sized for the largest cluster.
   */
  constructor(capacity: number, maxPerConsumer: number = Infinity) {
    this.#size = capacity * POOL_FACTOR;
    this.#maxPerConsumer = maxPerConsumer;
  }

  /** The amount that all consumers hold. */
  get used(): number {
    return this.#used;
  }

  /** Returns false, and changes nothing, if the amount exceeds the consumer's share. */
  tryAcquire(consumer: Consumer, amount: number = 1): boolean {
    if (amount === 0) return true;
    if (!this.hasRoom(consumer, amount)) return false;
    this.acquire(consumer, amount);
    return true;
  }

  /** Returns whether the consumer's share has room for the amount. */
  hasRoom({ key, tier, isGroup = false }: Consumer, amount: number = 1): boolean {
    const held = (this.#byKey.get(key) ?? 0) + amount;
    const free = this.#freeFor(tier) - amount;
    return held <= (tier === "open" ? OPEN_WEIGHT * free : Math.min(free, isGroup ? Infinity : this.#maxPerConsumer));
  }

  /** Counts an amount that is already in use, even if it exceeds the consumer's share. */
  acquire({ key, tier }: Consumer, amount: number = 1): void {
    this.#byKey.set(key, (this.#byKey.get(key) ?? 0) + amount);
    this.#byTier[tier] += amount;
    this.#used += amount;
  }

  release({ key, tier }: Consumer, amount: number = 1): void {
    const held = (this.#byKey.get(key) ?? 0) - amount;
    assert(held >= 0, "a consumer released more than it holds");
    if (held === 0) this.#byKey.delete(key);
    else this.#byKey.set(key, held);
    this.#byTier[tier] -= amount;
    this.#used -= amount;
  }

  #freeFor(tier: Tier): number {
    let free = this.#size - this.#used;
    for (const other of RESERVED_TIERS) if (other !== tier) free -= Math.max(0, RESERVED[other] * this.#size - this.#byTier[other]);
    return free;
  }
}
