import { Fifo } from "./fifo.ts";

/** A counting semaphore with a FIFO queue. */
export class Semaphore {
  readonly #waiting = new Fifo<() => void>();
  #available: number;

  constructor(count: number) {
    this.#available = count;
  }

  /** Resolves when a permit is available. The caller must release it exactly once. */
  async acquire(): Promise<void> {
    if (this.#available > 0) this.#available -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Passes the permit directly to the oldest waiter, so that a new caller cannot overtake it. */
  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#available += 1;
    else next();
  }
}
