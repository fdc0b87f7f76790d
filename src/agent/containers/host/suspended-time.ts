import { uptime } from "node:os";

/** Smaller differences are those between two readings. */
const LEAST_MS = 1_000;

/**
 * How long the host was suspended since this was made, in milliseconds: the starts of processes are told by a clock that
 * counts it, `performance.now()` is one that does not. Stays the same from one suspension to the next.
 */
export class SuspendedTime {
  readonly #ahead: () => number;
  readonly #aheadAtFirst: number;
  #ms = 0;

  /** `sinceBoot`, suspensions included, and `running`, without them: both in milliseconds. */
  constructor(sinceBoot = () => uptime() * 1000, running = () => performance.now()) {
    this.#ahead = () => sinceBoot() - running();
    this.#aheadAtFirst = this.#ahead();
  }

  get ms(): number {
    const ms = this.#ahead() - this.#aheadAtFirst;
    if (Math.abs(ms - this.#ms) >= LEAST_MS) this.#ms = Math.round(ms);
    return this.#ms;
  }
}
