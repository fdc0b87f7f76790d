import type { Clock } from "../../util/async/clock.ts";
import { scaled, startTimeout } from "../../util/async/timeout.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { onAbort } from "../../util/async/abort.ts";

export const STALL_MS = 60_000;

/** The signal of one transfer. It fires when the peer is silent for too long, when the parent signal fires, and on disposal. */
export class StallTimer implements Disposable {
  readonly #controller = new AbortController();
  readonly #clock: Clock;
  readonly #stopListening: () => void;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, parent: AbortSignal) {
    this.#clock = clock;
    this.#stopListening = onAbort(parent, () => this.abort(parent.reason));
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Begins to wait for the peer. */
  start(): void {
    this.stop();
    if (this.signal.aborted) return;
    const onStall = (): void => this.abort(new MesarchError("timed_out", `the transfer made no progress for ${STALL_MS / 1000} s`));
    this.#cancel = startTimeout(scaled(STALL_MS, this.#clock), onStall, this.#clock);
  }

  stop(): void {
    this.#cancel?.();
  }

  abort(reason: unknown): void {
    this.stop();
    this.#controller.abort(reason);
  }

  [Symbol.dispose](): void {
    this.#stopListening();
    this.abort(new MesarchError("cancelled", "the transfer has ended"));
  }
}
