/**
 * The index of the history of changes (31.2). Its rows are entries of a store without a row, which older masters preserve:
 *
 *   k/changes/<10^12 - id>/<category>/<log>/<number>/<count>/<key>    value: a JSON array of `count` entries with consecutive ids
 *
 * So the keys sort newest first. A log has the entries that one team has made in one category about one owner's subjects. It is named by
 * the id of its first entry, and numbers its entries from 1, so the number of its oldest row shows how many were dropped.
 */
import type { StoreEntryRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { ChangeEntry } from "../../model/change-history.ts";
import { entryId, storedBytes } from "./stores.ts";

export const CHANGES_STORE = "changes";
const PREFIX = entryId(CHANGES_STORE, "");
const ID_LIMIT = 1e12;

/** Automation and logins have logs of their own, so that they cannot push out what people have changed. Agents report `tasks`. */
export type Category = "changes" | "deploys" | "logins" | "tasks";

export interface LogName {
  readonly owner: string;
  readonly team: string;
  readonly category: Category;
}

export interface ChangeRow {
  /** The id of its first entry. */
  readonly id: number;
  readonly category: Category;
  readonly log: number;
  readonly number: number;
  readonly count: number;
  /** Identifies a repetition. It may be empty. */
  readonly key: string;
}

export interface ChangeLog extends LogName {
  readonly id: number;
  /** Oldest first. It is never empty. */
  readonly rows: ChangeRow[];
  bytes: number;
}

export class ChangeLogs {
  /** It does not fall when a step is undone, which only leaves a gap. */
  lastId: number = 0;
  readonly byId = new Map<number, ChangeLog>();
  readonly #byName = new Map<string, ChangeLog>();
  #taskBytes: number = 0;
  #otherBytes: number = 0;

  named(name: LogName): ChangeLog | undefined {
    return this.#byName.get(nameText(name));
  }

  /** The size of the logs that share a bound with this category. */
  bytesWith(category: Category): number {
    return category === "tasks" ? this.#taskBytes : this.#otherBytes;
  }

  /** Follows a change of any store's entry. A row of the history is never overwritten, and one that no master wrote is ignored. */
  apply(id: string, before: StoreEntryRecord | undefined, after: StoreEntryRecord | undefined): void {
    if (!id.startsWith(PREFIX) || (before === undefined) === (after === undefined)) return;
    const key = id.slice(PREFIX.length);
    const row = readRowKey(key);
    if (row === undefined) return;
    if (after === undefined) this.#remove(row, storedBytes(key, before));
    else this.#add(row, storedBytes(key, after), after);
  }

  #add(row: ChangeRow, bytes: number, record: StoreEntryRecord): void {
    const log = this.byId.get(row.log) ?? this.#open(row, record);
    if (log === undefined) return;
    // A load adds the newest row first.
    log.rows.splice(row.id < (log.rows[0]?.id ?? 0) ? 0 : log.rows.findLastIndex(({ id }) => id < row.id) + 1, 0, row);
    this.lastId = Math.max(this.lastId, row.id + row.count - 1);
    this.#count(log, bytes);
  }

  #open({ log: id, category }: ChangeRow, record: StoreEntryRecord): ChangeLog | undefined {
    const [first] = entriesIn(record);
    if (first === undefined) return undefined;
    const log: ChangeLog = { id, owner: first.owner, team: first.team, category, rows: [], bytes: 0 };
    this.byId.set(id, log);
    this.#byName.set(nameText(log), log);
    return log;
  }

  #remove(row: ChangeRow, bytes: number): void {
    const log = this.byId.get(row.log);
    const at = log?.rows.findIndex(({ id }) => id === row.id) ?? -1;
    if (log === undefined || at < 0) return;
    log.rows.splice(at, 1);
    this.#count(log, -bytes);
    if (log.rows.length > 0) return;
    this.byId.delete(log.id);
    if (this.named(log) === log) this.#byName.delete(nameText(log));
  }

  #count(log: ChangeLog, bytes: number): void {
    log.bytes += bytes;
    if (log.category === "tasks") this.#taskBytes += bytes;
    else this.#otherBytes += bytes;
  }
}

function nameText({ owner, team, category }: LogName): string {
  return JSON.stringify([owner, team, category]);
}

export function rowKeyOf({ id, category, log, number, count, key }: ChangeRow): string {
  return `${positionOf(id)}/${category}/${log}/${number}/${count}/${key}`;
}

/** The keys of the rows that begin with this id, or a lower one, sort after it. */
export function positionOf(id: number): string {
  return String(ID_LIMIT - Math.min(Math.max(id, 1), ID_LIMIT)).padStart(12, "0");
}

export function readRowKey(text: string): ChangeRow | undefined {
  const match = /^(\d{12})\/(changes|deploys|logins|tasks)\/(\d+)\/(\d+)\/(\d+)\/(.*)$/.exec(text);
  if (match === null) return undefined;
  const [, position, category, log, number, count, key = ""] = match;
  return { id: ID_LIMIT - Number(position), category: category as Category, log: Number(log), number: Number(number), count: Number(count), key };
}

/** Oldest first. A damaged row has none. */
export function entriesIn(record: StoreEntryRecord | undefined): ChangeEntry[] {
  try {
    const entries = JSON.parse(new TextDecoder().decode(record?.value)) as ChangeEntry[];
    return entries.filter(({ subject, fields }) => typeof subject === "string" && Array.isArray(fields));
  } catch {
    return [];
  }
}
