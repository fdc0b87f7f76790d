/** Estimated overhead of one field in bytes, in any encoding. */
const FIELD = 8;

/** Estimates the encoded size of a decoded message in bytes. It is only accurate enough to recognize large messages. */
export function contentSize(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return value.length;
  // Several times as fast as reading the properties one by one.
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.values(value);
  let size = FIELD * parts.length;
  for (const part of parts) if (part !== undefined) size += contentSize(part);
  return size;
}
