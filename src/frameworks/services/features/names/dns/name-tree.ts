/** A set of DNS names that finds out, by binary search, whether a name has descendants. */
export class NameTree {
  /** Sorted, with their labels reversed: `web.shop` is `shop.web`. So the descendants of a name are adjacent. */
  readonly #paths: string[] = [];

  add(name: string): void {
    const path = pathOf(name);
    const index = this.#lowerBound(path);
    if (this.#paths[index] !== path) this.#paths.splice(index, 0, path);
  }

  delete(name: string): void {
    const path = pathOf(name);
    const index = this.#lowerBound(path);
    if (this.#paths[index] === path) this.#paths.splice(index, 1);
  }

  hasDescendants(name: string): boolean {
    const prefix = `${pathOf(name)}.`;
    return this.#paths[this.#lowerBound(prefix)]?.startsWith(prefix) === true;
  }

  #lowerBound(path: string): number {
    let [low, high] = [0, this.#paths.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#paths[middle]! < path) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function pathOf(name: string): string {
  return name.split(".").reverse().join(".");
}
