/** Appends to the history of changes, and bounds it (31.2 to 31.4). */
import { type ChangeEntry, HISTORY_KEY_PREFIX, historyLimits, JOIN_ACTION, LOGIN_ACTION, newEntry } from "../../model/change-history.ts";
import type { Change } from "../../registry/change.ts";
import { type Category, CHANGES_STORE, type ChangeLog, type ChangeRow, type LogName, rowKeyOf } from "../../registry/tables/change-logs.ts";
import { entryId } from "../../registry/tables/stores.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** Entries of one log that are stored as one row. */
export interface Addition extends LogName {
  readonly entries: readonly ChangeEntry[];
  /** Nothing is added if the log has a row with this key. Empty: it cannot be repeated. */
  readonly key: string;
  readonly ageMs?: number;
}

/** Bounds the work after one addition. A log that is still too large shrinks with the next one. */
const MAX_DROPPED_ROWS = 100;
const KEY = /^[\w-]{1,64}$/;

export function additionOf(entries: readonly ChangeEntry[], key: string = ""): Addition {
  const { owner, team, action, project } = entries[0]!;
  const category: Category = action === LOGIN_ACTION || action === JOIN_ACTION ? "logins" : project === undefined ? "changes" : "deploys";
  return { owner, team, category, entries, key };
}

export function isHistoryKey(key: string): boolean {
  return KEY.test(key);
}

/** Reads what a trusted framework has written below `HISTORY_KEY_PREFIX`. Returns undefined if it is invalid. */
export function readAddition(storeKey: string, value: Uint8Array | undefined): Addition | undefined {
  const key = storeKey.slice(HISTORY_KEY_PREFIX.length);
  try {
    const given = JSON.parse(new TextDecoder().decode(value)) as object[];
    if (!isHistoryKey(key) || given.length > historyLimits.entriesPerRow) return undefined;
    const addition = additionOf(given.map(newEntry), key);
    return addition.entries.every(({ owner, team }) => owner === addition.owner && team === addition.team) ? addition : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Runs `write`, and stores the additions in the atom of its first change. If it changes nothing, they are not stored. Their size never
 * counts against a store, so they cannot block a change.
 */
export function withHistory<T>(state: MasterState, tx: Tx, additions: readonly Addition[], write: () => T): T {
  if (additions.length === 0) return write();
  tx.attach(rowsOf(state, tx, additions));
  const result = write();
  if (!tx.detach()) for (const addition of additions) trim(state, tx, addition);
  return result;
}

/** For an action that stores nothing else. */
export function addToHistory(state: MasterState, tx: Tx, addition: Addition): void {
  const rows = [...rowsOf(state, tx, [addition])];
  if (rows.length === 0) return;
  tx.put(...rows);
  trim(state, tx, addition);
}

/** Each row must be applied before the next one is taken, because it is numbered after its predecessor. */
function* rowsOf(state: MasterState, tx: Tx, additions: readonly Addition[]): Generator<Change> {
  const { changeLogs } = state.tables;
  for (const addition of additions) {
    const { category, key, ageMs = 0 } = addition;
    const log = changeLogs.named(addition);
    if (key !== "" && log?.rows.some((row) => row.key === key) === true) continue;
    const [id, last] = [changeLogs.lastId + 1, log?.rows.at(-1)];
    const timeMs = Math.max(0, Math.floor(wallClock(state, tx.now) - ageMs));
    const entries = addition.entries.map((entry, index) => ({ ...entry, id: id + index, timeMs }));
    const row = { id, category, log: log?.id ?? id, number: last === undefined ? 1 : last.number + last.count, count: entries.length, key };
    const record = { value: new TextEncoder().encode(JSON.stringify(entries)), version: id, secret: false, needsEncryption: false };
    tx.send({ kind: "changes", entries });
    yield { table: "storeEntries", id: idOf(row), record };
  }
}

/** A log loses only its own oldest rows. If all logs together are too large, the largest one does. */
function trim(state: MasterState, tx: Tx, name: LogName): void {
  const { changeLogs } = state.tables;
  const own = changeLogs.named(name);
  if (own !== undefined) dropWhile(tx, own, () => own.bytes > historyLimits.logBytes);
  const totalBytes = Math.min(historyLimits.totalBytes, state.instances.etcdQuotaBytes * historyLimits.quotaShare);
  const isTooLarge = (): boolean => changeLogs.bytesWith(name.category) > totalBytes;
  if (!isTooLarge()) return;
  const sharing = changeLogs.byId.values().filter(({ category }) => (category === "tasks") === (name.category === "tasks"));
  const largest = sharing.reduce((chosen, log) => (log.bytes > chosen.bytes ? log : chosen));
  dropWhile(tx, largest, isTooLarge);
}

function dropWhile(tx: Tx, { rows }: ChangeLog, isTooLarge: () => boolean): void {
  for (let dropped = 0; dropped < MAX_DROPPED_ROWS && rows.length > 0 && isTooLarge(); dropped += 1) {
    tx.put({ table: "storeEntries", id: idOf(rows[0]!), record: undefined });
  }
}

export function idOf(row: ChangeRow): string {
  return entryId(CHANGES_STORE, rowKeyOf(row));
}
