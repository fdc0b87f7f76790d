/** Keeps one owner's jobs from making the list of all jobs' images too long to report or to store (23.9). */
import type { JobImage } from "./service-access.ts";

/** An entry with this reference stands for all of its owner's, so any image of that owner may be in use. */
export const OMITTED = "?";

const REDUCTIONS: readonly ((entries: JobImage[]) => JobImage[])[] = [
  (entries) => [...new Map(entries.map((entry) => [entry.reference, entry])).values()],
  ([first]) => [{ job: OMITTED, owner: first!.owner, reference: OMITTED }],
];

/**
 * Reduces the entries of the largest owners until the list's JSON fits into `maxBytes`: first to one job for each image, and then to one
 * marker. An entry counts with at least `minEntryBytes`. The result is too large only if the markers alone are.
 */
export function withinShares(list: readonly JobImage[], maxBytes: number, minEntryBytes: number = 0): JobImage[] {
  // The brackets of each part take more than the comma that joins it to the next.
  const sizeOf = (entries: readonly JobImage[]): number => Math.max(Buffer.byteLength(JSON.stringify(entries)), entries.length * minEntryBytes);
  const parts = Array.from(
    Map.groupBy(list, ({ owner }) => owner),
    ([owner, entries]) => ({ owner, entries, size: sizeOf(entries) }),
  );
  let excess = parts.reduce((total, { size }) => total + size, -maxBytes);
  for (const reduce of REDUCTIONS) {
    // The result must not depend on the order of the owners.
    for (const part of parts.toSorted((a, b) => b.size - a.size || (a.owner < b.owner ? -1 : 1))) {
      if (excess <= 0) break;
      excess -= part.size;
      part.entries = reduce(part.entries);
      part.size = sizeOf(part.entries);
      excess += part.size;
    }
  }
  return parts.flatMap(({ entries }) => entries);
}
