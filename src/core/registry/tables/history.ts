import type { HistoryRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { Launches } from "../launches.ts";
import { TaskSummary } from "../task-summary.ts";
import { OrderedRows } from "./rows.ts";

/** Tasks that are over, in a ring of each framework. */
export class HistoryTable extends OrderedRows<HistoryRecord> {
  readonly launches = new Launches("frameworkId", "agentId");
  /** Launch id to the key of its row. */
  readonly #keys = new Map<string, string>();

  override apply(key: string, record: HistoryRecord | undefined): HistoryRecord | undefined {
    const before = super.apply(key, record);
    const [old, next] = [before?.task, record?.task];
    if (old !== undefined && this.#keys.get(old.launchId) === key) this.#keys.delete(old.launchId);
    if (next !== undefined) this.#keys.set(next.launchId, key);
    if (old !== undefined) this.launches.change(old.launchId, old, undefined);
    if (next !== undefined) this.launches.change(next.launchId, undefined, next);
    return before;
  }

  keyOfLaunch(launchId: string): string | undefined {
    return this.#keys.get(launchId);
  }

  summary(launchId: string): TaskSummary | undefined {
    const task = this.ofLaunch(launchId)?.task;
    return task && new TaskSummary(task);
  }

  /** The row of a launch, as long as it is not overwritten. */
  ofLaunch(launchId: string): HistoryRecord | undefined {
    const key = this.#keys.get(launchId);
    return key === undefined ? undefined : this.get(key);
  }
}
