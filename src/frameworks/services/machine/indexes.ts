/** The small indexes of the state. */
import { ancestorsOf, parentOf, ROOT } from "../definitions/ids.ts";

const NONE: ReadonlySet<never> = new Set();

/** A map to sets that has no empty sets. */
export class MultiMap<K, V> {
  readonly #sets = new Map<K, Set<V>>();

  get isEmpty(): boolean {
    return this.#sets.size === 0;
  }

  /** The number of keys. */
  get size(): number {
    return this.#sets.size;
  }

  get(key: K): ReadonlySet<V> {
    return this.#sets.get(key) ?? NONE;
  }

  add(key: K, value: V): void {
    this.#sets.set(key, (this.#sets.get(key) ?? new Set<V>()).add(value));
  }

  delete(key: K, value: V): void {
    const set = this.#sets.get(key);
    if (set?.delete(value) === true && set.size === 0) this.#sets.delete(key);
  }
}

/** A map to counts that has no zeros. */
export class Counter<K> extends Map<K, number> {
  /** Returns the new count. */
  add(key: K, amount: number): number {
    const count = (this.get(key) ?? 0) + amount;
    if (count === 0) this.delete(key);
    else this.set(key, count);
    return count;
  }
}

/** The ids of services and stored groups, with the groups that they imply. */
export class IdTree {
  readonly #children = new MultiMap<string, string>();
  readonly #counts = new Counter<string>();

  has(id: string): boolean {
    return id === ROOT || this.#counts.has(id);
  }

  children(id: string): ReadonlySet<string> {
    return this.#children.get(id);
  }

  /** The id itself and all ids below it. */
  *subtree(id: string): Generator<string> {
    yield id;
    for (const child of this.children(id)) yield* this.subtree(child);
  }

  add(id: string): void {
    for (const each of [id, ...ancestorsOf(id)]) if (each !== ROOT && this.#counts.add(each, 1) === 1) this.#children.add(parentOf(each), each);
  }

  delete(id: string): void {
    for (const each of [id, ...ancestorsOf(id)]) if (each !== ROOT && this.#counts.add(each, -1) === 0) this.#children.delete(parentOf(each), each);
  }
}
