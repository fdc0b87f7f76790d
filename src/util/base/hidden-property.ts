/**
 * Attaches a value to an object as a non-enumerable symbol property, which copies of the object lack. It replaces a `WeakMap`,
 * whose values outlive a short-lived key for a while. With large values, such as parts of long responses, that pauses the leader
 * for tens of milliseconds at each garbage collection.
 */
export class HiddenProperty<K extends object, V> {
  readonly #name = Symbol("hidden property");

  get(key: K): V | undefined {
    return (key as { readonly [name: symbol]: V | undefined })[this.#name];
  }

  /** Has no effect on a frozen object. */
  set(key: K, value: V | undefined): void {
    Reflect.defineProperty(key, this.#name, { value, writable: true, configurable: true });
  }
}
