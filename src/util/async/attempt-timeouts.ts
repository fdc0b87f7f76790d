import { backoffMs } from "../base/backoff.ts";
import { type Clock, systemClock } from "./clock.ts";

/** Beyond this, the peer whose last timeout is the oldest starts again from the first limit. */
const MAX_PEERS = 1_024;

export interface Attempt {
  readonly timeoutMs: number;
  /** Reports the outcome. A refusal or another error is no timeout. Only the first call counts. */
  end(outcome: { readonly timedOut: boolean }): void;
}

/**
 * Time limits that double while attempts to reach a peer time out. With a fixed limit, a peer that is slower than the limit
 * spends all its time on attempts that were abandoned, and never completes one.
 *
 * For example, a peer that responds after 5 s gets 2, 4 and 8 s. The limit stays at 8 s until an attempt ends within 2 s.
 */
export class AttemptTimeouts {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #clock: Clock;
  readonly #timeouts: Map<string, number> = new Map();

  constructor(firstMs: number, maxMs: number, clock: Clock = systemClock) {
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#clock = clock;
  }

  begin(peer: string): Attempt {
    const timeouts = this.#timeouts.get(peer) ?? 0;
    const startedAt = this.#clock.now();
    let hasEnded = false;
    return {
      timeoutMs: backoffMs(timeouts, this.#firstMs, this.#maxMs),
      end: ({ timedOut }) => {
        if (hasEnded) return;
        hasEnded = true;
        if (timedOut) this.#remember(peer, timeouts + 1);
        else if (this.#clock.now() - startedAt < this.#firstMs) this.#timeouts.delete(peer);
      },
    };
  }

  #remember(peer: string, timeouts: number): void {
    this.#timeouts.delete(peer);
    this.#timeouts.set(peer, timeouts);
    if (this.#timeouts.size > MAX_PEERS) this.#timeouts.delete(this.#timeouts.keys().next().value!);
  }
}
