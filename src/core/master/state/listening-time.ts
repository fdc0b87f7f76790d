/**
 * Milliseconds of this leadership in which agents could be heard. Silence is measured in it, so that neither a store that does
 * not answer nor a pause of our own process makes an agent look dead (5.5).
 */
export class ListeningTime {
  readonly #startedAt: number;
  /** Time in which nothing could be heard. */
  #deafMs = 0;
  #muteSince: number | undefined;
  /** When the last step was taken. */
  #seenAt = 0;
  /** When this process last went on after it had stood still. */
  #wokeAt = -Infinity;
  /** The end of the first pause in the latest series. In a series, each pause ends within `CATCH_UP_MS` of the previous one. */
  #firstWokeAt: number = -Infinity;

  /** All times are monotonic milliseconds. */
  constructor(startedAt: number) {
    this.#startedAt = startedAt;
  }

  at(now: number): number {
    return (this.#muteSince ?? now) - this.#startedAt - this.#deafMs;
  }

  /** While mute nobody is pinged (3.6). */
  mute(on: boolean, now: number): void {
    if (on) {
      this.#muteSince ??= now;
    } else if (this.#muteSince !== undefined) {
      this.#deafMs += now - this.#muteSince;
      this.#muteSince = undefined;
    }
  }

  /** A step is taken now, and the first deadline was due at `due`: one that is much too late means that this process stood still. */
  look(now: number, due: number | undefined): void {
    const late = now - Math.max(due ?? now, this.#seenAt);
    this.#seenAt = now;
    if (late <= STALL_MS) return;
    if (!this.wokeLately(now)) this.#firstWokeAt = now;
    this.#wokeAt = now;
    if (this.#muteSince === undefined) this.#deafMs += late;
  }

  /** Whether this process stood still until lately: what others did meanwhile may still wait to be heard. */
  wokeLately(now: number): boolean {
    return now - this.#wokeAt < CATCH_UP_MS;
  }

  /** Whether the last `ms` were free of pauses. A series of pauses gets the time to catch up only once, because it may never end. */
  hasListenedFor(ms: number, now: number): boolean {
    return now - this.#wokeAt >= ms && now - this.#firstWokeAt >= CATCH_UP_MS;
  }
}

const STALL_MS = 1_000;
const CATCH_UP_MS = 5_000;
