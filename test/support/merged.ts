/** Merges partial messages by the rules of protobuf: lists are appended, messages are merged, and other fields are replaced. */
export function merged<T extends object>(parts: readonly T[]): T {
  return parts.reduce((whole, part) => merge(whole, part) as T);
}

function merge(a: unknown, b: unknown): unknown {
  if (b === undefined) return a;
  if (Array.isArray(a) && Array.isArray(b)) return [...(a as unknown[]), ...(b as unknown[])];
  if (!isMessage(a) || !isMessage(b)) return b;
  const keys = new Set([...Object.keys(a), ...Object.keys(b)]);
  return Object.fromEntries([...keys].map((key) => [key, merge(a[key], b[key])]));
}

function isMessage(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}
