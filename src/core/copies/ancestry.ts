/**
 * Decides whether a snapshot is an ancestor of a writer's data (21.12).
 *
 * Example: generation 1 took the snapshots 1-10, 1-20 and 1-30. A recovery began generation 2 with 1-20, and a move began generation 3 with
 * 2-50. The ancestry of generation 3 is [1-20, 2-50, all of 3]. It contains 1-10 and 2-40, but not 1-30, whose last writes were left behind.
 */
import { compareSnapshots, generationOf, type SnapshotId, snapshotId } from "../model/volumes/copy-tasks.ts";

/** For each generation in one line of descent, the last snapshot that belongs to that line. Oldest first. */
export type Ancestry = readonly SnapshotId[];

/** A snapshot from more generations ago counts as no ancestor, so it is kept. */
const MAX_GENERATIONS = 64;

/** An id that follows every snapshot of the generation. It stands for the live files of its writer. */
export function endOfGeneration(generation: number): SnapshotId {
  return snapshotId(generation, Number.MAX_SAFE_INTEGER);
}

/** An agent of release 0.5.0 stores no ancestry, or leaves that of an earlier generation. Only the beginning is known then. */
export function ancestryOfWriter(generation: number, stored: Ancestry | undefined, began: SnapshotId | undefined): Ancestry {
  const end = endOfGeneration(generation);
  if (stored?.at(-1) === end) return stored;
  return began !== undefined && generationOf(began) < generation ? [began, end] : [end];
}

export function contains(ancestry: Ancestry, snapshot: SnapshotId): boolean {
  return ancestry.some((last) => generationOf(last) === generationOf(snapshot) && compareSnapshots(snapshot, last) <= 0);
}

/** The ancestry of a generation that begins with `from`. The ancestors of a snapshot outside `known` are unknown. */
export function branch(known: Ancestry, from: SnapshotId, generation: number): Ancestry {
  const earlier = contains(known, from) ? known.filter((last) => generationOf(last) < generationOf(from)) : [];
  return [...earlier, from, endOfGeneration(generation)].slice(-MAX_GENERATIONS);
}
