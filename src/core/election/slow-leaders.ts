/**
 * How long may a leader's transaction be unanswered before the leader counts as stuck (2.11)? If all masters are starved, each successor
 * is as slow as the leader before it, and has a takeover to do as well. So the limit doubles with each leader that was called stuck:
 *
 *   leader   m1       m2     m3     m1     m2, and all later ones
 *   limit    500 ms   1 s    2 s    4 s    the lease, after which a leader ends by itself (3.6)
 *
 * The limit returns to its base once no leader has exceeded that base for `CALM_MS`.
 */

const CALM_MS = 60_000;
/** More doublings than these would exceed any lease. */
const MAX_KEYS = 16;

export class SlowLeaders {
  readonly #leaseMs: number;
  /** The keys that any master has called stuck since the last calm time. */
  readonly #keys = new Set<string>();
  #slowAt = -Infinity;

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  /** A leader reports a transaction that has been unanswered for longer than the base. */
  noteSlow(now: number): void {
    if (now - this.#slowAt >= CALM_MS) this.#keys.clear();
    this.#slowAt = now;
  }

  /** This master or another calls the holder of the key stuck. */
  noteStuck(now: number, key: string): void {
    this.noteSlow(now);
    if (this.#keys.size < MAX_KEYS) this.#keys.add(key);
  }

  /** Call `noteSlow` first. A verdict on this key does not count, because it would raise the limit that it has just applied. */
  limitMs(key: string, baseMs: number): number {
    const predecessors = this.#keys.size - (this.#keys.has(key) ? 1 : 0);
    return Math.max(baseMs, Math.min(this.#leaseMs, baseMs * 2 ** predecessors));
  }
}
