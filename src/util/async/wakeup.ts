import { onAbort } from "./abort.ts";
import type { Clock } from "./clock.ts";

/** Wakes a single waiter before its timeout. A notification that arrives while the waiter is busy ends its next wait immediately. */
export class Wakeup {
  readonly #clock: Clock;
  #isNotified = false;
  #wake: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  notify(): void {
    this.#isNotified = true;
    this.#wake();
  }

  /** Resolves on a notification (including one since the last wait), after `ms`, or when the signal aborts. It does not report which. */
  async wait(ms: number, signal: AbortSignal): Promise<void> {
    if (!this.#isNotified) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const cancel = this.#clock.after(ms, resolve);
      this.#wake = resolve;
      const stopListening = onAbort(signal, resolve);
      await promise;
      stopListening();
      cancel();
      this.#wake = () => {};
    }
    this.#isNotified = false;
  }
}
