/** What is refused again and again is logged once, then counted. */

/** The same refusal is told again after this, with how often it came meanwhile. */
const REPEAT_MS = 60_000;
/** Messages that are remembered; beyond it all are new again. */
const MAX_KNOWN = 1_000;

interface Told {
  readonly reason: string;
  readonly at: number;
  count: number;
}

export class Repeats {
  readonly #told = new Map<string, Told>();

  /** How often it came untold since it was last told; undefined: it is not to be told now. A new reason always is. */
  take(message: string, reason: string, now: number): number | undefined {
    const told = this.#told.get(message);
    if (told?.reason === reason && now - told.at < REPEAT_MS) {
      told.count += 1;
      return undefined;
    }
    if (this.#told.size >= MAX_KNOWN) this.#told.clear();
    this.#told.set(message, { reason, at: now, count: 0 });
    return told?.reason === reason ? told.count : 0;
  }
}
