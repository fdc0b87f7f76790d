/**
 * Accounts for the memory that requests occupy, with a share for each consumer (13.12, 13.17). Small requests have a pool of
 * their own, so that large ones never keep them out, not even those of the same consumer.
 */
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { ShareQueue } from "../../util/async/share-queue.ts";

export interface MemoryPoolOptions {
  /** The capacities of the two pools; see `Shares`. */
  readonly largeBytes: number;
  readonly smallBytes: number;
  /** A lease counts as small up to this size. */
  readonly smallLeaseBytes: number;
  /** The number of leases that may wait in each pool, and the limit for one consumer. */
  readonly waiters: number;
  readonly waitersPerConsumer: number;
}

interface Pools {
  readonly small: ShareQueue;
  readonly large: ShareQueue;
  readonly smallLeaseBytes: number;
}

export class MemoryPool {
  readonly #pools: Pools;

  constructor({ largeBytes, smallBytes, smallLeaseBytes, waiters, waitersPerConsumer }: MemoryPoolOptions) {
    const queue = (held: Shares): ShareQueue => new ShareQueue("messages", held, new Shares(waiters, waitersPerConsumer));
    this.#pools = { small: queue(new Shares(smallBytes)), large: queue(new Shares(largeBytes)), smallLeaseBytes };
  }

  /** Returns an empty lease. */
  lease(consumer: Consumer): MemoryLease {
    return new MemoryLease(this.#pools, consumer);
  }
}

/** The memory of one request. */
export class MemoryLease {
  readonly #pools: Pools;
  readonly #consumer: Consumer;
  readonly #held = { small: 0, large: 0 };
  /** The owner counts as one. */
  #references = 1;
  #isReleased = false;

  constructor(pools: Pools, consumer: Consumer) {
    this.#pools = pools;
    this.#consumer = consumer;
  }

  get size(): number {
    return this.#held.small + this.#held.large;
  }

  /** Returns false if the bytes exceed the consumer's share, or if the lease has ended. */
  tryGrow(bytes: number): boolean {
    if (this.#references === 0) return false;
    return bytes === 0 || (this.#isSmallWith(bytes) && this.#tryTake("small", bytes)) || this.#tryTake("large", bytes);
  }

  /** Waits until the bytes fit. Rejects with `exhausted` if too many leases of the consumer wait. */
  async grow(bytes: number): Promise<void> {
    if (this.#references === 0 || this.tryGrow(bytes)) return;
    const pool = this.#isSmallWith(bytes) ? "small" : "large";
    await this.#pools[pool].acquire(this.#consumer, bytes);
    this.#held[pool] += bytes;
    if (this.#references === 0) this.shrinkTo(0);
  }

  shrinkTo(size: number): void {
    for (const pool of ["large", "small"] as const) {
      const bytes = Math.min(this.#held[pool], this.size - size);
      if (bytes <= 0) continue;
      this.#held[pool] -= bytes;
      this.#pools[pool].release(this.#consumer, bytes);
    }
  }

  /** Keeps the lease beyond its owner's `release`, until the returned function is called. Further calls do nothing. */
  retain(): () => void {
    let isRetained = true;
    this.#references += 1;
    return () => {
      if (isRetained) this.#dropReference();
      isRetained = false;
    };
  }

  /** Called by the owner. Further calls do nothing. */
  release(): void {
    if (!this.#isReleased) this.#dropReference();
    this.#isReleased = true;
  }

  #dropReference(): void {
    this.#references -= 1;
    if (this.#references === 0) this.shrinkTo(0);
  }

  #isSmallWith(bytes: number): boolean {
    return this.size + bytes <= this.#pools.smallLeaseBytes;
  }

  #tryTake(pool: "small" | "large", bytes: number): boolean {
    const isTaken = this.#pools[pool].tryAcquire(this.#consumer, bytes);
    if (isTaken) this.#held[pool] += bytes;
    return isTaken;
  }
}
