/** Moves an id from one key of an index to another. Undefined stands for no key. The index never has an empty set. */
export function reindex(index: Map<string, Set<string>>, id: string, before: string | undefined, after: string | undefined): void {
  if (before === after) return;
  if (before !== undefined) {
    const ids = index.get(before)!;
    ids.delete(id);
    if (ids.size === 0) index.delete(before);
  }
  if (after !== undefined) index.set(after, (index.get(after) ?? new Set<string>()).add(id));
}
