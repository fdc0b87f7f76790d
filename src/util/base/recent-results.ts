/** A cache for the results of a pure function. When it is full, it drops the result that was used least recently. */
export class RecentResults<Value> {
  readonly #capacity: number;
  /** In the order of their last use. */
  readonly #results = new Map<string, Value>();

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** `key` must contain everything that the result depends on. If `compute` throws, nothing is stored. */
  get(key: string, compute: () => Value): Value {
    const value = this.#results.has(key) ? this.#results.get(key)! : compute();
    this.#results.delete(key);
    this.#results.set(key, value);
    if (this.#results.size > this.#capacity) this.#results.delete(this.#results.keys().next().value!);
    return value;
  }
}
