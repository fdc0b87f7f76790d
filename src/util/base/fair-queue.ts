/** The queued items of one party. */
interface Party<T> {
  readonly name: string;
  readonly items: Set<T>;
  cursor: Iterator<T, undefined> | undefined;
}

/**
 * A round-robin queue: parties take turns regardless of how many items each has queued. The items of one party stay in FIFO order.
 *
 * It keeps its iterators between calls. A new iterator would skip all deleted entries at the front of a Set or Map, which makes
 * draining a long queue quadratic. Everything before a cursor has been deleted, so a cursor never reaches the end.
 */
export class FairQueue<T> {
  /** The first entry is served next. No entry is empty. */
  readonly #byParty = new Map<string, Party<T>>();
  #cursor: Iterator<Party<T>, undefined> | undefined;

  get isEmpty(): boolean {
    return this.#byParty.size === 0;
  }

  add(party: string, item: T): void {
    const known = this.#byParty.get(party);
    if (known === undefined) this.#byParty.set(party, { name: party, items: new Set<T>().add(item), cursor: undefined });
    else known.items.add(item);
  }

  delete(party: string, item: T): void {
    const known = this.#byParty.get(party);
    if (known?.items.delete(item) !== true) return;
    // An idle iterator would retain every table that its collection has outgrown since.
    known.cursor = this.#cursor = undefined;
    if (known.items.size === 0) this.#byParty.delete(party);
  }

  /** Removes and returns the next item, or undefined if the queue is empty. */
  take(): T | undefined {
    if (this.#byParty.size === 0) return undefined;
    const party = (this.#cursor ??= this.#byParty.values()).next().value!;
    const item = (party.cursor ??= party.items.values()).next().value as T;
    party.items.delete(item);
    this.#byParty.delete(party.name);
    if (party.items.size > 0) this.#byParty.set(party.name, party);
    return item;
  }
}
