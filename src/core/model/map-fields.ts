/** Transforms the fields of a message that may hold secrets. They are found by field name, at any depth. */

/** Large fields that hold no secrets, and are skipped. */
const PLAIN: ReadonlySet<string> = new Set(["resources", "labels", "limits", "status", "statuses", "discovery", "arguments"]);

/** Replaces each object field with the result of the callback, in order of field name. Copies only the objects that change. */
export function mapFields<T>(message: T, transform: (name: string, value: unknown) => unknown): T {
  if (typeof message !== "object" || message === null || message instanceof Uint8Array) return message;
  const fields = message as Record<string, unknown>;
  const names = Object.keys(fields);
  let copy: Record<string, unknown> | undefined;
  for (const name of Array.isArray(fields) ? names : names.sort()) {
    const value = fields[name];
    if (typeof value !== "object" || PLAIN.has(name)) continue;
    const transformed = transform(name, value);
    const changed = transformed === value ? mapFields(value, transform) : transformed;
    if (changed !== value) (copy ??= copyOf(fields))[name] = changed;
  }
  return (copy as T | undefined) ?? message;
}

function copyOf(message: Record<string, unknown>): Record<string, unknown> {
  return (Array.isArray(message) ? [...(message as unknown[])] : { ...message }) as Record<string, unknown>;
}
