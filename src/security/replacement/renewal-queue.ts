/** Paces a master's requests for renewals, and repeats each until it is withdrawn (1.10). */
import type { Clock } from "../../util/async/clock.ts";

/** A master issues about 30 certificates a second. This leaves room for other callers, and for a leader's work. */
const INTERVAL_MS = 50;
const REPEAT_MS = 10_000;

/** Asks one client to renew. */
export type RenewalRequest = () => void;

export class RenewalQueue implements Disposable {
  readonly #clock: Clock;
  /** These go first, so that clients that fail to renew delay no others. */
  readonly #unsent = new Set<RenewalRequest>();
  /** When each is repeated, the earliest first. */
  readonly #sent = new Map<RenewalRequest, number>();
  #nextAt = -Infinity;
  #cancelTimer: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** An idle queue sends the request synchronously, so that it also reaches a short command. */
  add(request: RenewalRequest): void {
    this.#sent.delete(request);
    this.#unsent.add(request);
    // Behind other unsent requests, the timer is already set for the next turn.
    if (this.#unsent.size === 1) this.#sendNext();
  }

  delete(request: RenewalRequest): void {
    this.#unsent.delete(request);
    this.#sent.delete(request);
  }

  #sendNext(): void {
    this.#cancelTimer();
    const unsent = this.#unsent.values().next().value;
    const [request, dueAt] = unsent === undefined ? (this.#sent.entries().next().value ?? []) : [unsent, -Infinity];
    if (request === undefined) return;
    const now = this.#clock.now();
    const waitMs = Math.max(dueAt!, this.#nextAt) - now;
    this.#cancelTimer = this.#clock.after(waitMs > 0 ? waitMs : INTERVAL_MS, () => this.#sendNext());
    if (waitMs > 0) return;
    this.#nextAt = now + INTERVAL_MS;
    this.delete(request);
    this.#sent.set(request, now + REPEAT_MS);
    request();
  }

  [Symbol.dispose](): void {
    this.#cancelTimer();
    this.#unsent.clear();
    this.#sent.clear();
  }
}
