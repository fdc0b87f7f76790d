/** A round-robin queue: parties take turns regardless of how many items each has queued. The items of one party stay in FIFO order. */
export class FairQueue<T> {
  /** The first entry is served next. No entry is empty. */
  readonly #byParty = new Map<string, Set<T>>();

  add(party: string, item: T): void {
    const items = this.#byParty.get(party);
    if (items === undefined) this.#byParty.set(party, new Set([item]));
    else items.add(item);
  }

  delete(party: string, item: T): void {
    const items = this.#byParty.get(party);
    if (items?.delete(item) === true && items.size === 0) this.#byParty.delete(party);
  }

  /** Removes and returns the next item, or undefined if the queue is empty. */
  take(): T | undefined {
    for (const [party, items] of this.#byParty) {
      const [item] = items;
      items.delete(item!);
      this.#byParty.delete(party);
      if (items.size > 0) this.#byParty.set(party, items);
      return item;
    }
    return undefined;
  }
}
