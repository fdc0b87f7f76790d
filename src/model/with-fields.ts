/** Changes what may be secret in a message, wherever in it that is: it is found by the names of fields. */

/** In which there is nothing secret, and much else. */
const PLAIN: ReadonlySet<string> = new Set(["resources", "labels", "limits", "status", "statuses", "discovery", "arguments"]);

/** The same message with fields as `of` gives them, asked for in the order of their names; a copy only where something differs. */
export function withFields<T>(message: T, of: (name: string, value: unknown) => unknown): T {
  if (typeof message !== "object" || message === null || message instanceof Uint8Array) return message;
  const fields = message as Record<string, unknown>;
  const names = Object.keys(fields);
  let copy: Record<string, unknown> | undefined;
  for (const name of Array.isArray(fields) ? names : names.sort()) {
    const value = fields[name];
    if (typeof value !== "object" || PLAIN.has(name)) continue;
    const given = of(name, value);
    const changed = given === value ? withFields(value, of) : given;
    if (changed !== value) (copy ??= copyOf(fields))[name] = changed;
  }
  return (copy as T | undefined) ?? message;
}

function copyOf(message: Record<string, unknown>): Record<string, unknown> {
  return (Array.isArray(message) ? [...(message as unknown[])] : { ...message }) as Record<string, unknown>;
}
