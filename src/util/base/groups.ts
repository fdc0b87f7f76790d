/** Items grouped by a key, for pools that evict from their largest holder. Adding, deleting and finding a victim take constant time. */
export class Groups<T> {
  /** Each group is in insertion order, and none is empty. */
  readonly #groups = new Map<string, Set<T>>();
  readonly #keyOf = new Map<T, string>();
  /** The keys of the groups of each size, in the order in which they reached it. */
  readonly #keysBySize = new Map<number, Set<string>>();
  #largestSize = 0;

  /** The number of items in all groups. */
  get size(): number {
    return this.#keyOf.size;
  }

  /** The number of items in the largest group. */
  get largestSize(): number {
    return this.#largestSize;
  }

  sizeOf(key: string): number {
    return this.#groups.get(key)?.size ?? 0;
  }

  /** An item that is already in a group moves to the end of this one. */
  add(key: string, item: T): void {
    this.delete(item);
    const group = this.#groups.get(key) ?? new Set<T>();
    this.#groups.set(key, group.add(item));
    this.#keyOf.set(item, key);
    this.#resized(key, group.size - 1, group.size);
  }

  /** Returns false if the item is in no group. */
  delete(item: T): boolean {
    const key = this.#keyOf.get(item);
    if (key === undefined) return false;
    const group = this.#groups.get(key)!;
    this.#keyOf.delete(item);
    group.delete(item);
    if (group.size === 0) this.#groups.delete(key);
    this.#resized(key, group.size + 1, group.size);
    return true;
  }

  oldestOf(key: string): T | undefined {
    return this.#groups.get(key)?.values().next().value;
  }

  oldestOfLargest(): T | undefined {
    const key = this.#keysBySize.get(this.#largestSize)?.values().next().value;
    return key === undefined ? undefined : this.oldestOf(key);
  }

  /** Sizes change by one, so the largest size does too. */
  #resized(key: string, from: number, to: number): void {
    const before = this.#keysBySize.get(from);
    if (before?.delete(key) === true && before.size === 0) this.#keysBySize.delete(from);
    if (to > 0) this.#keysBySize.set(to, (this.#keysBySize.get(to) ?? new Set<string>()).add(key));
    if (to > this.#largestSize || !this.#keysBySize.has(this.#largestSize)) this.#largestSize = to;
  }
}
