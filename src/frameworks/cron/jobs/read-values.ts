/** Readers that several parts of a job share. */
import { nearest } from "../../../util/base/suggest.ts";
import type { Field, Fields } from "../../common/documents/field.ts";

/** Returns undefined for an absent or empty list. */
export function listOf<T>(fields: Fields, name: string, maxItems: number, read: (entry: Field) => T): T[] | undefined {
  return fields.nonEmpty(name)?.list(maxItems).map(read);
}

/** Refuses an unknown field that looks like one of `names` while that one is absent: ignoring it would change what runs. Call it last. */
export function refuseMisspelled(fields: Fields, names: readonly string[]): void {
  const absent = names.filter((name) => !fields.self.has(name));
  for (const name of fields.unknownNames().slice(0, 50)) {
    const meant = name.length > 64 ? undefined : nearest(name, absent);
    if (meant !== undefined) fields.get(name)?.refuse("is unknown", `Did you mean ${meant}? Rename it or remove it.`);
  }
}
