/** Applies redactors to the fields of plain data, by field name and at any depth. */

/** It must accept any value, because files that users have written are redacted too. */
export type Redactor = (value: unknown) => unknown;

/** A field that has a redactor is not searched any further. */
export type FieldRedactors = Readonly<Record<string, Redactor>>;

/** Returns a redacted copy. */
export function redactFields<T>(value: T, redactors: FieldRedactors): T {
  if (Array.isArray(value)) return value.map((each: unknown) => redactFields(each, redactors)) as T;
  return mapEntries(value, (name, each) => (Object.hasOwn(redactors, name) ? redactors[name]!(each) : redactFields(each, redactors))) as T;
}

/** Maps the defined fields of an object. Any other value is returned unchanged. */
export function mapEntries(value: unknown, map: (name: string, value: unknown) => unknown): unknown {
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, each === undefined || each === null ? each : map(name, each)]));
}

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}

/** Redacts a string, or each string of a list. */
export function strings(redact: (text: string) => string): Redactor {
  const apply: Redactor = (value) => (Array.isArray(value) ? value.map(apply) : typeof value === "string" ? redact(value) : value);
  return apply;
}

/** Redacts an object, or each object of a list. */
export function records(redact: (record: Readonly<Record<string, unknown>>) => unknown): Redactor {
  const apply: Redactor = (value) => (Array.isArray(value) ? value.map(apply) : isRecord(value) ? redact(value) : value);
  return apply;
}

export const keep: Redactor = (value) => value;
