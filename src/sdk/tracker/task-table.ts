/** A tracker's tasks, by key and by the task id of their current launch. */
import { MesarchError } from "../../util/base/errors.ts";
import type { TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf } from "../arguments.ts";
import type { Demand } from "./demand.ts";
import type { TrackedTask } from "./types.ts";

/** The ids of this many ended launches are remembered, to recognize their late updates. */
const REMEMBERED_IDS = 10_000;

export const NO_LAUNCH = { taskId: "", agentId: "", hostname: "", ports: [], hasStarted: false, origin: undefined, status: undefined } as const;

export interface Entry {
  readonly serial: string;
  task: TrackedTask;
  /** Undefined if the task cannot be launched again. */
  demand: Demand | undefined;
  /** The task was removed or is an orphan: it is killed, and its changes are not reported. */
  isUnwanted?: boolean;
  isBackingOff?: boolean;
  /** The id that `build` last returned. */
  builtId?: string;
  graceMs?: number | undefined;
  retries: number;
  launchError?: unknown;
  /** The terminal update of a retained task. */
  unacknowledged?: TaskStatus;
}

export class TaskTable {
  /** Unwanted tasks have no key. */
  readonly byKey: Map<string, Entry> = new Map();
  readonly byTaskId: Map<string, Entry> = new Map();
  readonly bySerial: Map<string, Entry> = new Map();
  /** Two generations, so that forgetting the older one takes constant time. */
  #endedIds: [Set<string>, Set<string>] = [new Set(), new Set()];
  #serial: number = 0;

  register(task: TrackedTask, demand: Demand | undefined): Entry {
    if (this.byKey.has(idOf("task", task.key))) {
      throw new MesarchError("conflict", `a task with the key ${task.key} is already tracked`, {
        remedy: "Use another key, or remove that task first.",
      });
    }
    const entry = this.newEntry(task, demand);
    this.byKey.set(task.key, entry);
    return entry;
  }

  newEntry(task: TrackedTask, demand: Demand | undefined): Entry {
    const entry = { serial: String(++this.#serial), task, demand, retries: 0 };
    this.bySerial.set(entry.serial, entry);
    return entry;
  }

  /** Never reuses a known id, because an update of the earlier launch could be mistaken for one of the new launch. */
  newTaskId(entry: Entry, builtId: string, attempt: number): string {
    const isUsed = (id: string): boolean => this.byTaskId.has(id) || this.hasEnded(id);
    const isRepeated = builtId === entry.builtId || isUsed(builtId);
    entry.builtId = builtId;
    if (!isRepeated) return builtId;
    let suffix = Math.max(2, attempt);
    while (isUsed(`${builtId}.attempt-${suffix}`)) suffix += 1;
    return `${builtId}.attempt-${suffix}`;
  }

  forget(entry: Entry): void {
    this.forgetLaunch(entry);
    this.bySerial.delete(entry.serial);
    if (entry.isUnwanted !== true) this.byKey.delete(entry.task.key);
  }

  forgetLaunch(entry: Entry): void {
    if (!this.byTaskId.delete(entry.task.taskId)) return;
    const [recent] = this.#endedIds;
    if (recent.add(entry.task.taskId).size >= REMEMBERED_IDS) this.#endedIds = [new Set(), recent];
  }

  hasEnded(taskId: string): boolean {
    return this.#endedIds.some((ids) => ids.has(taskId));
  }
}
