/** Lists the history of changes, as far as the caller may see it (31.5). */
import type { ChangePage, DroppedChanges, ListChanges } from "../../wire/gen/mesarch/v1/history.ts";
import { denial } from "../authorization/policy.ts";
import type { ChangeEntry } from "../model/change-history.ts";
import type { Tables } from "../registry/tables.ts";
import { CHANGES_STORE, type ChangeLog, entriesIn, positionOf, readRowKey, rowKeyOf } from "../registry/tables/change-logs.ts";
import { entryId } from "../registry/tables/stores.ts";
import type { Asker, OperatorAnswer, Refusal } from "./queries.ts";

const DEFAULT_LIMIT = 100;
const MAX_LIMIT = 500;
/** A page ends early after this many rows, so that a rare match does not keep other queries waiting. */
const MAX_EXAMINED_ROWS = 20_000;
const MAX_PAGE_BYTES = 1024 * 1024;
const KEYS_AT_ONCE = 200;
const MAX_GAPS = 100;

/** The tables may change at each yield. */
export function* listChanges(tables: Tables, query: ListChanges, { policy, caller }: Asker): Generator<undefined, OperatorAnswer | Refusal> {
  const denied = denial(policy, caller, "viewHistory", { owner: caller.principal });
  if (denied !== undefined) return { refused: "refused", message: denied };
  const isSelected = ({ owner, team }: ChangeLog): boolean =>
    (query.team === undefined || query.team === owner || query.team === team) &&
    denial(policy, caller, "viewHistory", { owner, onBehalfOf: team }) === undefined;
  const page = yield* entriesOf(tables, query, isSelected);
  const dropped = query.before === undefined ? yield* gapsOf(tables, query, isSelected) : [];
  return { $case: "changes", value: { ...page, dropped } };
}

type LogFilter = (log: ChangeLog) => boolean;

function* entriesOf(
  { storeEntries, changeLogs }: Tables,
  query: ListChanges,
  isSelected: LogFilter,
): Generator<undefined, Omit<ChangePage, "dropped">> {
  const { before = Infinity } = query;
  const limit = Math.min(query.limit || DEFAULT_LIMIT, MAX_LIMIT);
  const entries: ChangeEntry[] = [];
  let [after, examined, bytes] = [positionOf(before - 1), 0, 0];
  for (let keys; (keys = storeEntries.keysOf(CHANGES_STORE, "", after, KEYS_AT_ONCE)).length > 0; after = keys.at(-1)!) {
    for (const key of keys) {
      yield;
      const row = readRowKey(key);
      const log = row && changeLogs.byId.get(row.log);
      if (log === undefined) continue;
      const record = isSelected(log) ? storeEntries.get(entryId(CHANGES_STORE, key)) : undefined;
      for (const entry of record === undefined ? [] : entriesIn(record).reverse()) {
        yield;
        if (entry.id >= before || !matches(entry, query)) continue;
        if (entries.length === limit || bytes > MAX_PAGE_BYTES) return { entries, next: entry.id + 1 };
        entries.push(entry);
        bytes += record!.value.length / row!.count;
      }
      if (++examined === MAX_EXAMINED_ROWS) return { entries, next: row!.id };
    }
  }
  return { entries };
}

function matches(entry: ChangeEntry, { holder, subject, sinceMs = 0, untilMs = Infinity }: ListChanges): boolean {
  if (entry.timeMs < sinceMs || entry.timeMs > untilMs || (holder !== undefined && entry.holder !== holder)) return false;
  return subject === undefined || asFolder(entry.subject).startsWith(asFolder(subject));
}

function asFolder(subject: string): string {
  return `/${subject}/`.replace(/\/+/g, "/");
}

function* gapsOf({ storeEntries, changeLogs }: Tables, { sinceMs = 0 }: ListChanges, isSelected: LogFilter): Generator<undefined, DroppedChanges[]> {
  const gaps: DroppedChanges[] = [];
  for (const log of changeLogs.byId.values()) {
    const { owner, team, category, rows } = log;
    const oldest = rows[0]!;
    const [first] = oldest.number > 1 && isSelected(log) ? entriesIn(storeEntries.get(entryId(CHANGES_STORE, rowKeyOf(oldest)))) : [];
    if (first !== undefined && first.timeMs >= sinceMs) gaps.push({ owner, team, category, count: oldest.number - 1, beforeMs: first.timeMs });
    yield;
  }
  return gaps.sort((a, b) => b.beforeMs - a.beforeMs).slice(0, MAX_GAPS);
}
