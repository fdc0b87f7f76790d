/** Finished tasks: a ring of rows per framework, so that the registry does not grow with what is over. */
import type { HistoryRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Change } from "../../registry/change.ts";
import { fitsStateRow, historyId } from "../../registry/state-rows.ts";
import { isExecutor } from "../../registry/tables.ts";
import { concluded, shownState, toldState } from "../../registry/task-view.ts";
import * as executors from "../executors/ends.ts";
import { type MasterState, clusterClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** What is over without an agent's word for it (`isSettled`, or given up for good) goes as it is told and shown. */
export function retireShown(state: MasterState, tx: Tx, record: TaskRecord, settledTold: boolean): void {
  const [told, shown] = [toldState(state.tables, record), shownState(state.tables, record)];
  retire(state, tx, { ...concluded(state.tables, record), state: told.state, latestState: shown.state, settled: true, settledTold });
}

/** Deletes a task's row and keeps `last` in history, as one atom (3.8). An executor has none. */
export function retire(state: MasterState, tx: Tx, last: TaskRecord): void {
  state.deadlines.clear(`launch/${last.launchId}`);
  state.endingsTold.forget(last.launchId);
  if (isExecutor(last)) {
    tx.put({ table: "tasks", id: last.launchId, record: undefined });
    return executors.recheckStagingTasks(state, tx, last);
  }
  // An older version may have adopted the task without deleting its entry.
  deleteEntry(state, tx, last.launchId);
  const number = state.tables.frameworkIndex(last.frameworkId).nextHistory;
  const slot = number % state.settings.historyPerFramework;
  const stored = state.tables.tasks.get(last.launchId);
  const keepsRows = stored !== undefined && fitsStateRow(stored, last);
  const record: HistoryRecord = { task: last, at: clusterClock(state, tx.now), number, slot: keepsRows ? slot : undefined };
  const entry: Change = { table: "history", id: historyId(last.frameworkId, slot), record };
  tx.put({ table: "tasks", id: last.launchId, record: undefined }, entry);
}

/** A launch that is adopted after a restore may already be in the history. It can have only one entry, which may use its rows (4.6). */
export function deleteEntry({ tables, settings }: MasterState, tx: Tx, launchId: string): void {
  const entry = tables.history.ofLaunch(launchId);
  if (entry === undefined) return;
  tx.put({ table: "history", id: historyId(entry.task!.frameworkId, entry.number % settings.historyPerFramework), record: undefined });
}
