/**
 * Who reads an agent's logs, within bounds (13.12). One that takes nothing for a while is cut off, and where a caller has too
 * many, its oldest: both are told "unavailable", whereupon an honest client asks again from where it was.
 */
import { onAbort } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { Groups } from "../../util/base/groups.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { startTimeout } from "../../util/async/timeout.ts";

export class LogReaders {
  readonly #clock: Clock;
  readonly #readers = new Groups<LogReader>();
  readonly #shares = new Shares(limits.logReaders);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** To be disposed of when it is served. A reader that finds no room has already ended. */
  admit(consumer: Consumer): LogReader {
    const reader: LogReader = new LogReader(this.#clock, () => void (this.#readers.delete(reader) && this.#shares.release(consumer)));
    while (!this.#shares.tryAcquire(consumer)) {
      const evicted = this.#readers.oldestOf(consumer.key) ?? reader;
      evicted.end(new MesarchError("unavailable", "this caller has used up its share of the log readers of this agent"));
      if (evicted === reader) return reader;
    }
    this.#readers.add(consumer.key, reader);
    return reader;
  }
}

export class LogReader implements Disposable {
  readonly #clock: Clock;
  readonly #leave: () => void;
  readonly #over = new AbortController();

  constructor(clock: Clock, leave: () => void) {
    this.#clock = clock;
    this.#leave = leave;
  }

  /** Fires when it is to be served no longer, with the reason. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  end(reason: unknown): void {
    this.#leave();
    this.#over.abort(reason);
  }

  /** `write` calls back when the reader has taken what it wrote. Rejects with the signal's reason, also for want of patience. */
  async take(write: (taken: () => void) => void): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stopListening = onAbort(this.signal, () => reject(this.signal.reason));
    const cancel = startTimeout(
      limits.streamPatienceMs,
      () => this.end(new MesarchError("unavailable", `the log was not read for ${limits.streamPatienceMs / 1000} s`)),
      this.#clock,
    );
    try {
      write(resolve);
      await promise;
    } finally {
      cancel();
      stopListening();
    }
  }

  [Symbol.dispose](): void {
    this.#leave();
  }
}
