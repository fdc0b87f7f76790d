/**
 * Records which entries of the routing table have changed. It holds no values, and no queue for each reader.
 *
 * After the changes a, b, a, the log is [1 a, 2 b, 3 a]. A reader at revision 0 gets b and a, which is a snapshot, and one at
 * revision 2 gets a. Compaction drops [1 a]. It also drops old deletions, so a reader that may have missed one starts again.
 */
import type { FeedEntry, FeedPosition } from "../../../../routing/feed.ts";

export interface Change extends Pick<FeedEntry, "kind" | "key"> {
  readonly revision: number;
  readonly exists: boolean;
}

const MIN_COMPACTION_LENGTH = 1_024;

export class ChangeLog {
  revision: number = 0;
  #changes: Change[] = [];
  readonly #latest = new Map<string, Change>();
  #compactionLength: number = MIN_COMPACTION_LENGTH;
  #compactedAt: number = 0;
  /** The revision of the newest deletion that was dropped. */
  #horizon: number = 0;

  record(kind: Change["kind"], key: string, exists: boolean = true): void {
    const id = idOf({ kind, key });
    if (!exists && this.#latest.get(id)?.exists !== true) return;
    const change = { kind, key, exists, revision: ++this.revision };
    this.#latest.set(id, change);
    this.#changes.push(change);
    if (this.#changes.length >= this.#compactionLength) this.#compact();
  }

  /** Returns the revision of the entry's latest change, or Infinity if it has none. */
  revisionOf(kind: Change["kind"], key: string): number {
    return this.#latest.get(idOf({ kind, key }))?.revision ?? Infinity;
  }

  canContinue({ revision, snapshotRevision }: FeedPosition): boolean {
    return revision <= this.revision && Math.max(revision, snapshotRevision) >= this.#horizon;
  }

  *after(revision: number): Generator<Change> {
    const start = this.#changes.findLastIndex((change) => change.revision <= revision) + 1;
    for (const change of this.#changes.slice(start)) if (this.#isLatest(change)) yield change;
  }

  #isLatest(change: Change): boolean {
    return this.#latest.get(idOf(change)) === change;
  }

  #compact(): void {
    for (const [id, { exists, revision }] of this.#latest) {
      if (exists || revision > this.#compactedAt) continue;
      this.#latest.delete(id);
      this.#horizon = Math.max(this.#horizon, revision);
    }
    this.#changes = [...this.#latest.values()].sort((a, b) => a.revision - b.revision);
    this.#compactedAt = this.revision;
    this.#compactionLength = 1.5 * this.#changes.length + MIN_COMPACTION_LENGTH;
  }
}

function idOf({ kind, key }: Pick<Change, "kind" | "key">): string {
  return `${kind} ${key}`;
}
