/** Asks the masters for the tasks of orphans. A lost store can leave tens of thousands, so only a few requests run at a time. */
import { MesarchError, type TaskView } from "../../sdk/index.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import type { LookupResult } from "./machine/instances/orphan-state.ts";

export interface TaskLookupOptions {
  readonly findTask: (taskId: string) => Promise<TaskView>;
  readonly frameworkId: string;
  readonly signal: AbortSignal;
  readonly onResult: (taskId: string, result: LookupResult) => void;
  /** Called for the first failure only. */
  readonly onError: (error: unknown) => void;
}

const PARALLEL_LOOKUPS = 16;

export class TaskLookups {
  readonly #options: TaskLookupOptions;
  readonly #slots = new Semaphore(PARALLEL_LOOKUPS);
  #hasFailed = false;

  constructor(options: TaskLookupOptions) {
    this.#options = options;
  }

  async lookUp(taskId: string): Promise<void> {
    const { signal, onResult, onError } = this.#options;
    await this.#slots.acquire();
    let result: LookupResult = "failed";
    try {
      if (!signal.aborted) result = await this.#findOwn(taskId);
    } catch (error) {
      if (error instanceof MesarchError && error.code === "not_found") result = "not_found";
      if (!this.#hasFailed && !signal.aborted) onError(error);
      this.#hasFailed = true;
    }
    this.#slots.release();
    if (!signal.aborted) onResult(taskId, result);
  }

  /** The masters also match prefixes, and the tasks of other frameworks. */
  async #findOwn(taskId: string): Promise<TaskView> {
    const task = await this.#options.findTask(taskId);
    if (task.record?.frameworkId === this.#options.frameworkId && task.record.info?.taskId?.value === taskId) return task;
    throw new MesarchError("not_found", `the masters returned another task for ${taskId}`);
  }
}
