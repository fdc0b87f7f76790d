/** Turns etcd's rows into changes of the tables: the writes of one revision, or all rows of a load. `registry-writer.ts` is the inverse. */
import type { Row, RowWrite } from "../core/interfaces/registry.ts";
import type { SplitInfo, TaskSeal } from "../core/interfaces/task-seal.ts";
import { type Change, rowKey } from "../core/registry/change.ts";
import { historyId, launchOfStateKey, withState } from "../core/registry/state-rows.ts";
import type { Tables } from "../core/registry/tables.ts";
import type { HeadRecord, TaskRecord, TaskStateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { packTask } from "./packed-task.ts";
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

/** Fills empty tables. Rows must be added in key order, in which a state row follows its task. */
export class RegistryLoader {
  readonly #tables: Tables;
  readonly #onForeign: (row: ForeignRow) => void;
  readonly #seal: TaskSeal | undefined;
  /** The task that was read last. It is applied once it is known whether it has a state row. */
  #pending: TaskRecord | undefined;
  #pendingKey = "";
  #pendingInfo: SplitInfo | undefined;

  constructor(tables: Tables, onForeign: (row: ForeignRow) => void, seal?: TaskSeal) {
    this.#tables = tables;
    this.#onForeign = onForeign;
    this.#seal = seal;
  }

  add(row: Row): void {
    // The pending task is applied before the next one is decoded, while its checked resources are still cached.
    if (!row.key.startsWith(this.#pendingKey)) this.finish();
    let split: SplitInfo | undefined;
    const decoded = decodeRow(row, this.#seal, (info) => (split = info));
    switch (decoded.kind) {
      case "head":
        this.#tables.head = decoded.head;
        return;
      case "change":
        this.finish();
        if (decoded.change.table !== "tasks") return this.#apply(decoded.change);
        this.#pending = decoded.change.record;
        this.#pendingKey = row.key;
        this.#pendingInfo = split;
        return;
      case "taskState": {
        const task = this.#takePending(decoded.launchId);
        if (task === undefined) this.#onForeign({ kind: "foreign", key: row.key, reason: "the state of an unknown task" });
        else this.#apply(changeOf(task, decoded.state!));
        return;
      }
      case "foreign": {
        // A task whose state row is invalid is ignored too: in its first state, it could be launched again. It is also
        // reported, because operators delete the reported keys, and deleting only the state row would bring the task back.
        const record = this.#takePending(launchOfStateKey(row.key));
        const key = record && rowKey({ table: "tasks", id: record.launchId, record });
        if (key !== undefined) this.#onForeign({ kind: "foreign", key, reason: "its state row is invalid" });
        this.#onForeign(decoded);
      }
    }
  }

  /** Call it after the last row. */
  finish(): void {
    const record = this.#pending;
    this.#pending = undefined;
    if (record !== undefined) this.#apply({ table: "tasks", id: record.launchId, record });
  }

  #takePending(launchId: string | undefined): TaskRecord | undefined {
    const task = this.#pending;
    if (task === undefined || task.launchId !== launchId) return undefined;
    this.#pending = undefined;
    return task;
  }

  /** A change of the tasks is always that of the pending task. */
  #apply(change: Change): void {
    try {
      if (change.table === "tasks") this.#tables.loadTask(change.record!, (task) => packTask(task, this.#pendingInfo));
      else this.#tables.apply(change);
    } catch (error) {
      this.#onForeign({ kind: "foreign", key: rowKey(change), reason: String(error) });
    }
  }
}

function changeOf(stored: TaskRecord, state: TaskStateRecord): Change {
  const task = withState(stored, state);
  const { history } = state;
  if (history === undefined) return { table: "tasks", id: task.launchId, record: task };
  return { table: "history", id: historyId(task.frameworkId, history.slot!), record: { ...history, task } };
}
