import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { SortedIds } from "../sorted-ids.ts";
import { OrderedRows } from "./rows.ts";

export class FrameworkTable extends OrderedRows<FrameworkRecord> {
  /** Ids of those that are not removed: promotion passes over the tombstones. */
  readonly present = new Set<string>();
  /** Ids of the frameworks that are not removed, by name. */
  readonly #byName = new Map<string, Set<string>>();
  /** Those that are removed by the time of it. */
  readonly #removals = new SortedIds();

  override apply(id: string, record: FrameworkRecord | undefined): FrameworkRecord | undefined {
    const before = super.apply(id, record);
    if (record === undefined || record.standing?.$case === "removedAt") this.present.delete(id);
    else this.present.add(id);
    this.#indexName(id, nameOf(before), nameOf(record));
    const [old, next] = [removalOf(before), removalOf(record)];
    if (old !== next) {
      if (old !== undefined) this.#removals.delete(id, old);
      if (next !== undefined) this.#removals.add(id, next);
    }
    return before;
  }

  /** Ids of those that were removed last, newest first, as the rows are now: for one step. */
  removed(): Generator<string, undefined> {
    return this.#removals.backwards();
  }

  /** Returns the ids of the frameworks of this name that are not removed. */
  named(name: string): Iterable<string> {
    return this.#byName.get(name) ?? [];
  }

  #indexName(id: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before !== undefined) {
      const ids = this.#byName.get(before)!;
      ids.delete(id);
      if (ids.size === 0) this.#byName.delete(before);
    }
    if (after !== undefined) this.#byName.set(after, (this.#byName.get(after) ?? new Set<string>()).add(id));
  }
}

function nameOf(record: FrameworkRecord | undefined): string | undefined {
  return record?.standing?.$case === "removedAt" ? undefined : record?.info?.name;
}

function removalOf(record: FrameworkRecord | undefined): number | undefined {
  const { $case, value } = record?.standing ?? {};
  return $case === "removedAt" ? value : undefined;
}
