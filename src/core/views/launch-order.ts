import { compareSortKeys, type SortKey } from "../registry/sorted-ids.ts";
import type { Tables } from "../registry/tables.ts";

/** The number of launches that are looked up at a time. */
const BATCH = 250;

/** Launch ids of live and finished tasks by launch time. The tables may change meanwhile: a task keeps its position when it moves to history. */
export function* launchesInOrder({ tasks, history }: Tables, frameworkId: string | undefined, isOldestFirst: boolean): Generator<string, undefined> {
  const sign = isOldestFirst ? 1 : -1;
  for (let after: SortKey | undefined; ;) {
    const cursor = { after, isOldestFirst };
    const places = [tasks, history].flatMap(({ launches }) => launches.next(cursor, BATCH, frameworkId));
    const next = places.sort((a, b) => sign * compareSortKeys(a, b)).slice(0, BATCH);
    for (const [launchId] of next) yield launchId;
    if (next.length < BATCH) return;
    after = next.at(-1);
  }
}
