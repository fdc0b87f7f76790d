/**
 * Decides from its allocations whether a daemon is idle. Unlike processor time, they do not depend on the host's load or on the
 * collector's own work.
 *
 *   busy --- 30 s without a burst ---> settling --- a full collection ---> idle
 *     ^------------------ a burst ---------+---------------------------------+
 */

export type Activity = "busy" | "settling" | "idle";

const MIB = 2 ** 20;
/** An idle master allocates about a quarter of this. */
const IDLE_BYTES_PER_MS = (4 * MIB) / 1_000;
/** A burst exceeds the idle rate by this much, which is more than a scrape or a command allocates. */
const BURST_BYTES = 32 * MIB;
const CALM_MS = 30_000;

export class ActivityMeter {
  /** A start counts as a burst. */
  #activity: Activity = "busy";
  #burstAt: number;
  #recordedAt: number;
  /** The level of a leaky bucket. */
  #excessBytes = 0;

  constructor(now: number) {
    this.#burstAt = this.#recordedAt = now;
  }

  /** Takes what has happened since the last call. */
  record(allocatedBytes: number, hasCollectedAll: boolean, now: number): Activity {
    const excessBytes = Math.max(0, this.#excessBytes + allocatedBytes - (now - this.#recordedAt) * IDLE_BYTES_PER_MS);
    this.#excessBytes = Math.min(excessBytes, BURST_BYTES);
    this.#recordedAt = now;
    if (excessBytes > BURST_BYTES) this.#burstAt = now;
    if (now - this.#burstAt < CALM_MS) this.#activity = "busy";
    else if (this.#activity === "busy") this.#activity = "settling";
    else if (hasCollectedAll) this.#activity = "idle";
    return this.#activity;
  }
}
