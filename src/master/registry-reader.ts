/** Turns etcd's writes of one revision into changes of the tables. `registry-writer.ts` is the inverse. */
import type { RowWrite } from "../core/interfaces/registry.ts";
import type { TaskSeal } from "../core/interfaces/task-seal.ts";
import type { Change } from "../core/registry/change.ts";
import { historyId, withState } from "../core/registry/state-rows.ts";
import type { Tables } from "../core/registry/tables.ts";
import type { HeadRecord, TaskRecord, TaskStateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { type DecodedRow, decodeRow, type ForeignRow } from "./registry-codec.ts";

export interface DecodedRevision {
  readonly head: HeadRecord | undefined;
  readonly changes: readonly Change[];
  /** The number of valid writes that a head counts (3.10). */
  readonly countedOps: number;
  readonly foreign: readonly ForeignRow[];
}

/** `tables` must be as of the previous revision, and are not changed. */
export function decodeRevision(writes: readonly RowWrite[], tables: Tables, seal?: TaskSeal): DecodedRevision {
  const rows = writes.map((write) => decodeRow(write, seal));
  const changes = new RevisionBuilder(tables, rows);
  const foreign: ForeignRow[] = [];
  let head: HeadRecord | undefined;
  let countedOps = 0;
  for (const row of rows) {
    if (row.kind === "head") head = row.head;
    else if (row.kind === "foreign") foreign.push(row);
    else if (row.kind === "change") {
      changes.addChange(row.change);
      countedOps += 1;
    } else if (row.state !== undefined && changes.addState(row.launchId, row.state)) countedOps += 1;
  }
  return { head, changes: changes.finish(), countedOps, foreign };
}

/** A batch has only the last write of each key, so the changes are derived from the keys together, not one by one. */
class RevisionBuilder {
  readonly #tables: Tables;
  /** The tasks that this revision writes whole, and the launch ids of the state rows that it writes. */
  readonly #wholeTasks = new Map<string, TaskRecord>();
  readonly #withStateRow = new Set<string>();
  /** These are applied first, because a later launch in the same batch may reuse a task id. */
  readonly #deletedTasks: Change[] = [];
  readonly #emptiedSlots = new Set<string>();
  readonly #others: Change[] = [];

  constructor(tables: Tables, rows: readonly DecodedRow[]) {
    this.#tables = tables;
    for (const row of rows) {
      if (row.kind === "taskState" && row.state !== undefined) this.#withStateRow.add(row.launchId);
      else if (row.kind === "change" && row.change.table === "tasks" && row.change.record) this.#wholeTasks.set(row.change.id, row.change.record);
    }
  }

  addChange(change: Change): void {
    const { table, id, record } = change;
    if (table === "history" && record === undefined) this.#emptiedSlots.add(id);
    else if (table !== "tasks") this.#others.push(change);
    else {
      // If the row belongs to a history entry, that entry ends here.
      const finished = this.#tables.history.ofLaunch(id);
      if (finished?.slot !== undefined) this.#emptiedSlots.add(historyId(finished.task!.frameworkId, finished.slot));
      else if (record === undefined) this.#deletedTasks.push(change);
      if (record !== undefined && !this.#withStateRow.has(id)) this.#others.push(change);
    }
  }

  /** Returns false if the task is unknown, as it is after a gap in the watch. */
  addState(launchId: string, state: TaskStateRecord): boolean {
    const stored = this.#tables.tasks.get(launchId);
    const task = this.#wholeTasks.get(launchId) ?? stored;
    if (task === undefined) return false;
    if (state.history !== undefined && stored !== undefined) this.#deletedTasks.push({ table: "tasks", id: launchId, record: undefined });
    this.#others.push(changeOf(task, state));
    return true;
  }

  finish(): Change[] {
    for (const { table, id } of this.#others) if (table === "history") this.#emptiedSlots.delete(id);
    const emptied = [...this.#emptiedSlots].map((id): Change => ({ table: "history", id, record: undefined }));
    return this.#deletedTasks.concat(emptied, this.#others);
  }
}

export function changeOf(stored: TaskRecord, state: TaskStateRecord): Change {
  const task = withState(stored, state);
  const { history } = state;
  if (history === undefined) return { table: "tasks", id: task.launchId, record: task };
  return { table: "history", id: historyId(task.frameworkId, history.slot!), record: { ...history, task } };
}
