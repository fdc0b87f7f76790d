/** V8 hashes a string of more than 16,383 characters by its length alone, so looking up many such keys would take quadratic time. */
export const MAX_KEY_LENGTH = 4_096;
/** The entries of a map are later listed in one step. The largest useful map has one entry for each role of a framework. */
export const MAX_MAP_ENTRIES = 50_000;

/** Returns the reason to refuse the `count`th entry of a map, in JSON and in protobuf. */
export function mapEntryError(key: string, count: number): string | undefined {
  if (key.length > MAX_KEY_LENGTH) return `a map key is longer than ${MAX_KEY_LENGTH} characters`;
  return count > MAX_MAP_ENTRIES ? `a map has more than ${MAX_MAP_ENTRIES} entries` : undefined;
}
