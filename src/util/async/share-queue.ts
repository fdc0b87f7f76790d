/** A semaphore with a share for each consumer: past its share a consumer waits, in order, and does not delay the others. */
import { MesarchError } from "../base/errors.ts";
import type { Consumer, Shares } from "../base/shares.ts";
import { Fifo } from "./fifo.ts";

interface Waiter {
  readonly consumer: Consumer;
  readonly amount: number;
  readonly resolve: () => void;
}

/** A release stops after this many other consumers whose amounts do not fit. The next release continues behind them. */
const MAX_MISSES = 32;

export class ShareQueue {
  readonly #what: string;
  readonly #held: Shares;
  readonly #waiting: Shares;
  /** By consumer key. No queue is empty. */
  readonly #queues = new Map<string, Fifo<Waiter>>();

  /** `what` names the waiting work in errors, in the plural. `waiting` limits the number of waiters. */
  constructor(what: string, held: Shares, waiting: Shares) {
    this.#what = what;
    this.#held = held;
    this.#waiting = waiting;
  }

  tryAcquire(consumer: Consumer, amount: number = 1): boolean {
    return !this.#queues.has(consumer.key) && this.#held.tryAcquire(consumer, amount);
  }

  /** Resolves once the amount is held. Rejects with `exhausted` if the consumer has too many waiters. */
  async acquire(consumer: Consumer, amount: number = 1): Promise<void> {
    if (this.tryAcquire(consumer, amount)) return;
    if (!this.#waiting.tryAcquire(consumer)) {
      throw new MesarchError("exhausted", `too many ${this.#what} of this caller are waiting`, { remedy: "Send fewer at a time, and try again." });
    }
    const queue = this.#queues.getOrInsertComputed(consumer.key, () => new Fifo<Waiter>());
    await new Promise<void>((resolve) => queue.push({ consumer, amount, resolve }));
  }

  release(consumer: Consumer, amount: number = 1): void {
    this.#held.release(consumer, amount);
    const missed: string[] = [];
    for (const key of this.#queues.keys()) {
      if (!this.#admit(key) && missed.push(key) === MAX_MISSES) break;
    }
    if (missed.length < MAX_MISSES) return;
    for (const key of missed) {
      const queue = this.#queues.get(key)!;
      this.#queues.delete(key);
      this.#queues.set(key, queue);
    }
    this.#admit(consumer.key);
  }

  /** Admits the waiters of one consumer that fit. Returns true if none is left. */
  #admit(key: string): boolean {
    const queue = this.#queues.get(key);
    for (let next = queue?.peek(); next !== undefined; next = queue!.peek()) {
      if (!this.#held.tryAcquire(next.consumer, next.amount)) return false;
      queue!.shift();
      this.#waiting.release(next.consumer);
      next.resolve();
    }
    this.#queues.delete(key);
    return true;
  }

  /** Runs `work` while it holds one unit. It starts synchronously if it does not have to wait. */
  async run<T>(consumer: Consumer, work: () => Promise<T>): Promise<T> {
    if (!this.tryAcquire(consumer)) await this.acquire(consumer);
    try {
      return await work();
    } finally {
      this.release(consumer);
    }
  }
}
