/** Stores the entry of an operator command together with the command's first change (31.3). */
import { sameContent } from "../../../util/base/same-content.ts";
import { type ChangeEntry, newEntry } from "../../model/change-history.ts";
import { entriesIn } from "../../registry/tables/change-logs.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { type Addition, additionOf, addToHistory, idOf, withHistory } from "../stores/change-history.ts";
import type { Command } from "./command-table.ts";
import type { CommandContext, Outcome } from "./command.ts";
import { describeCommand } from "./descriptions.ts";

/** A client repeats a command for minutes at most, and a team makes few others meanwhile. */
const REPEAT_MS = 600_000;
const REPEAT_ROWS = 50;

type Result = Outcome | ((tx: Tx) => Outcome);

/** A command that changes nothing has no entry, so neither has one that is repeated after a lost reply. */
export function recorded(state: MasterState, tx: Tx, command: Command, { caller, traceparent }: CommandContext, run: () => Result): Result {
  const description = caller.actor && describeCommand(command, state.tables);
  if (description === undefined) return run();
  const addition = additionOf([newEntry({ ...caller.actor, ...description, traceparent })]);
  const { repeatsAfterMs } = description;
  if (repeatsAfterMs !== undefined && isRepetition(state, addition, Math.max(repeatsAfterMs, wallClock(state, tx.now) - REPEAT_MS))) return run();
  const { lastId } = state.tables.changeLogs;
  const result = withHistory(state, tx, [addition], run);
  if (state.tables.changeLogs.lastId !== lastId) return result;
  if (typeof result === "function") return (last) => withHistory(state, last, [addition], () => result(last));
  // A handover must also work while etcd is full.
  if ("handOver" in result && state.readOnly === "" && state.nearlyFull === "") addToHistory(state, tx, addition);
  return result;
}

function isRepetition({ tables }: MasterState, addition: Addition, afterMs: number): boolean {
  const essence = ({ holder, credential, action, subject, fields }: ChangeEntry): unknown => [holder, credential, action, subject, fields];
  const rows = tables.changeLogs.named(addition)?.rows.slice(-REPEAT_ROWS) ?? [];
  const recent = rows.flatMap((row) => entriesIn(tables.storeEntries.get(idOf(row))));
  return recent.some((entry) => entry.timeMs > afterMs && sameContent(essence(entry), essence(addition.entries[0]!)));
}
