/** Decides which reports of drills are deleted, so that a frequent drill never displaces the reports of a rare one. */

export interface RetainedReport {
  readonly kind: string;
  readonly name?: string | undefined;
}

/**
 * Returns the reports to delete so that `limit` remain. Each is the oldest of the most frequent name in the most frequent kind.
 * `reports` has the oldest first, which decides a tie.
 */
export function surplusReports<T extends RetainedReport>(reports: readonly T[], limit: number): T[] {
  const kept = new Set(reports);
  while (kept.size > limit) {
    const ofKind = largestGroup(kept, ({ kind }) => kind);
    kept.delete(largestGroup(ofKind, ({ name }) => name)[0]!);
  }
  return reports.filter((report) => !kept.has(report));
}

function largestGroup<T>(items: Iterable<T>, keyOf: (item: T) => string | undefined): T[] {
  return Map.groupBy(items, keyOf)
    .values()
    .reduce((largest, group) => (group.length > largest.length ? group : largest));
}
