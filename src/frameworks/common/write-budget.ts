/** Decides when one caller may write again. The size of a change is known only afterwards, so a large one delays the caller's next. */
import { takeTokens } from "../../util/base/token-bucket.ts";

const MIB = 1024 * 1024;
/** All callers share one ordered queue of writes. This bounds how much of one caller is ahead of another's change. */
const MAX_PENDING_BYTES = MIB / 2;
/** A token bucket with half of what the masters allow the framework, so that one caller cannot make them throttle it. */
const BURST_BYTES = 32 * MIB;
const BYTES_PER_MS = MIB / 1_000;

export class WriteBudget {
  readonly #hasRateLimit: boolean;
  #pendingBytes: number = 0;
  #fullAt: number = -Infinity;

  constructor(hasRateLimit: boolean) {
    this.#hasRateLimit = hasRateLimit;
  }

  /** Infinity while the caller must wait for its earlier writes. */
  get availableAt(): number {
    return this.#pendingBytes >= MAX_PENDING_BYTES ? Infinity : this.#fullAt - BURST_BYTES / BYTES_PER_MS;
  }

  /** The time at which the bucket is full again. */
  get fullAt(): number {
    return this.#fullAt;
  }

  queued(bytes: number, now: number): void {
    this.#pendingBytes += bytes;
    if (this.#hasRateLimit) this.#fullAt = takeTokens(this.#fullAt, bytes / BYTES_PER_MS, now);
  }

  stored(bytes: number): void {
    this.#pendingBytes -= bytes;
  }
}
