/** Rows of tasks by the time of their launch, for lists of all of them, or of those of one framework or agent. */
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { type SortKey, SortedIds } from "./sorted-ids.ts";

type Owner = "frameworkId" | "agentId";

/** Where a list goes on: with what was launched before this one or, oldest first, after it. */
export interface LaunchCursor {
  readonly after: SortKey | undefined;
  readonly isOldestFirst: boolean;
}

export class Launches {
  readonly #all = new SortedIds();
  readonly #byOwner: ReadonlyMap<Owner, Map<string, SortedIds>>;

  /** @param owners whose rows are kept apart, too. */
  constructor(...owners: readonly Owner[]) {
    this.#byOwner = new Map(owners.map((owner) => [owner, new Map()]));
  }

  /** The row of this id is another now. */
  change(id: string, before: TaskRecord | undefined, after: TaskRecord | undefined): void {
    if (before?.launchedAt === after?.launchedAt && before?.frameworkId === after?.frameworkId && before?.agentId === after?.agentId) return;
    if (before !== undefined) this.#remove(before, id);
    if (after !== undefined) this.#add(after, id);
  }

  /** Ids, newest launch first. If rows change meanwhile, each row that exists throughout comes once, and a removed one may still come. */
  *newest(owner?: Owner, id = ""): Generator<string, undefined> {
    const ids = owner === undefined ? this.#all : this.#byOwner.get(owner)?.get(id);
    yield* ids?.backwards() ?? [];
  }

  /** Where the next ones stand, so many at most, of all or of one framework. */
  next({ after, isOldestFirst }: LaunchCursor, count: number, frameworkId?: string): SortKey[] {
    const ids = frameworkId === undefined ? this.#all : this.#byOwner.get("frameworkId")?.get(frameworkId);
    return (isOldestFirst ? ids?.after(after, count) : ids?.before(after, count)) ?? [];
  }

  #add(record: TaskRecord, id: string): void {
    this.#all.add(id, record.launchedAt);
    for (const [owner, all] of this.#byOwner) {
      let own = all.get(record[owner]);
      if (own === undefined) all.set(record[owner], (own = new SortedIds()));
      own.add(id, record.launchedAt);
    }
  }

  #remove(record: TaskRecord, id: string): void {
    this.#all.delete(id, record.launchedAt);
    for (const [owner, all] of this.#byOwner) {
      const own = all.get(record[owner])!;
      own.delete(id, record.launchedAt);
      if (own.isEmpty) all.delete(record[owner]);
    }
  }
}
