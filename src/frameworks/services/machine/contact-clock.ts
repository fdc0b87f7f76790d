/**
 * Counts the time in which ingresses and agents can get their tables from this term. Waits for them are measured with it, so that a
 * slow start, an outage of the masters or a pause of this process does not count against them.
 */
export class ContactClock {
  #countedMs: number = 0;
  #from: number = 0;
  #until: number = 0;

  read(now: number): number {
    return this.#countedMs + Math.max(0, Math.min(now, this.#until) - this.#from);
  }

  /** The clock stops at `until`, unless this is called again before. */
  run(now: number, until: number): void {
    [this.#countedMs, this.#from, this.#until] = [this.read(now), now, until];
  }
}
