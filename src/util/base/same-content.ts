/** Where a decoded message keeps what its schema lacks. One that was made here has no such field. */
const UNKNOWN_FIELDS = "_unknownFields";

/**
 * Whether two messages say the same. Absent and undefined are one; so are bytes of equal content. Unknown fields
 * count. For trees as the decoder makes them: no cycles.
 */
export function sameContent(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    for (let i = 0; i < a.length; i++) if (!sameContent(a[i], b[i])) return false;
    return true;
  }
  if (a instanceof Uint8Array || b instanceof Uint8Array) {
    return a instanceof Uint8Array && b instanceof Uint8Array && sameBytes(a, b);
  }
  const [left, right] = [a as Record<string, unknown>, b as Record<string, unknown>];
  const keys = Object.keys(left);
  for (const key of keys) if (!sameContent(left[key], right[key]) && !(saysNothing(key, left[key]) && saysNothing(key, right[key]))) return false;
  // Messages of one kind mostly have the same keys in the same order.
  for (const [index, key] of Object.keys(right).entries()) {
    if (key !== keys[index] && !Object.hasOwn(left, key) && !saysNothing(key, right[key])) return false;
  }
  return true;
}

function saysNothing(key: string, value: unknown): boolean {
  return value === undefined || (key === UNKNOWN_FIELDS && Object.keys(value as object).length === 0);
}

export function sameBytes(a: Uint8Array | undefined, b: Uint8Array): boolean {
  if (a === undefined || a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}
