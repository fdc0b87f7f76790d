/**
 * A snapshot of the tables, taken in one step. Rows are immutable, so it only needs references to them. A response about the whole
 * cluster reads from a snapshot, and can therefore span many steps (13.9).
 */
import { limits } from "../model/bounds/limits.ts";
import type { AgentRecord, FrameworkRecord, HistoryRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Tables } from "./tables.ts";
import type { TaskSummary } from "./task-summary.ts";

export interface FrameworkSnapshot {
  readonly id: string;
  readonly record: FrameworkRecord;
  /** The number of the framework's next history row. Tasks with this or a higher number ended after the snapshot. */
  readonly nextHistory: number;
}

export class TablesSnapshot {
  /** Rows of tasks and executors. */
  readonly launches: Iterable<TaskSummary>;
  readonly agents: ReadonlyMap<string, AgentRecord>;
  /** The frameworks that are not removed. */
  readonly frameworks: readonly FrameworkSnapshot[];
  /** The most recently removed frameworks, newest first. */
  readonly removed: readonly FrameworkSnapshot[];
  readonly #tables: Tables;

  /** @param withTasks pass false if the query needs no tasks, since there may be very many. */
  constructor(tables: Tables, withTasks = true) {
    this.#tables = tables;
    this.launches = withTasks ? tables.tasks.snapshot() : [];
    this.agents = new Map(tables.agents);
    const capture = (id: string): FrameworkSnapshot => ({
      id,
      record: tables.frameworks.get(id)!,
      nextHistory: tables.frameworkIndex(id).nextHistory,
    });
    this.frameworks = [...tables.frameworks.present].map(capture);
    this.removed = [...tables.frameworks.removed().take(limits.removedFrameworks)].map(capture);
  }

  /** Returns a framework's tasks that ended before the snapshot and are still in the history, oldest first. */
  finished({ id, nextHistory }: FrameworkSnapshot): HistoryRecord[] {
    const rows: HistoryRecord[] = [];
    for (const [key, number] of this.#tables.frameworkIndex(id).slots) {
      if (number < nextHistory) rows.push(this.#tables.history.get(key)!);
    }
    return rows.filter(({ task }) => task !== undefined).sort((a, b) => a.number - b.number);
  }
}
