import type { Entry } from "./task-table.ts";
import type { TaskChange, TrackerCall } from "./types.ts";

/** Collects the output of a tracker's parts, in order, until the next `take`. */
export class Outbox {
  readonly changes: TaskChange[] = [];
  readonly calls: TrackerCall[] = [];

  report(entry: Entry, change: TaskChange): void {
    if (entry.isUnwanted !== true) this.changes.push(change);
  }
}
