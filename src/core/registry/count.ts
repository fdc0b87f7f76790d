import type { Resources } from "../model/resources/resources.ts";

/** Adds the scalars of some resources, in thousandths, by name. */
export function countScalars(counts: Map<string, number>, { entries }: Resources, difference: 1 | -1): void {
  for (const entry of entries) if (entry.kind === "scalar") count(counts, entry.name, difference * entry.value);
}

/** Adds to a count; one of 0 is left out. */
export function count<K>(counts: Map<K, number>, key: K, difference: number): void {
  const next = (counts.get(key) ?? 0) + difference;
  if (next === 0) counts.delete(key);
  else counts.set(key, next);
}
