/** A lookup table that matches names directly against input bytes, so that known field names need no string allocation. */
export class Names<T> {
  readonly #entries = new Map<number, { readonly bytes: Uint8Array; readonly item: T }[]>();

  constructor(items: Iterable<readonly [name: string, item: T]>) {
    for (const [name, item] of items) {
      const bytes = Buffer.from(name);
      const key = keyOf(bytes, 0, bytes.length);
      this.#entries.set(key, [...(this.#entries.get(key) ?? []), { bytes, item }]);
    }
  }

  get(name: string): T | undefined {
    const bytes = Buffer.from(name);
    return this.find(bytes, 0, bytes.length);
  }

  find(text: Uint8Array, start: number, end: number): T | undefined {
    const entries = this.#entries.get(keyOf(text, start, end));
    if (entries === undefined) return undefined;
    for (const { bytes, item } of entries) {
      let at = 0;
      while (at < bytes.length && bytes[at] === text[start + at]) at += 1;
      if (at === bytes.length && at === end - start) return item;
    }
    return undefined;
  }
}

/** A cheap hash that differs for nearly all fields of a message. */
function keyOf(text: Uint8Array, start: number, end: number): number {
  return end === start ? 0 : ((end - start) << 16) | (text[start]! << 8) | text[end - 1]!;
}
