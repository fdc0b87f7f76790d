/** The tasks that fill a large cluster, as their frameworks see them. */
import { isTerminal, TaskState, type TaskStatus } from "../../../src/sdk/index.ts";
import { LONG_ROLE, TASKS_PER_FRAMEWORK } from "../processes/preloaded.ts";
import type { BenchCluster } from "./cluster.ts";
import { HoldingFramework, type LongTask } from "./scale-load.ts";

const MAX_PER_FRAMEWORK = 90_000;
/** Launches that are not running yet. More would only wait in queues. */
const MAX_STARTING = 3_000;
/** Launches that were lost with a leader get no update, so they stop counting as starting after this long without any update. */
const LOST_LAUNCH_MS = 10_000;

export class LongTasks implements AsyncDisposable {
  /** Tasks that ended in a way that `expectEnd` has not announced. */
  lost = 0;
  onUpdate: (status: TaskStatus) => void = () => {};
  readonly #frameworks = new Map<string, HoldingFramework>();
  readonly #running: Map<string, LongTask>;
  readonly #starting = new Set<string>();
  readonly #expectedEnds = new Map<string, TaskState>();
  #updatedAt = performance.now();

  constructor(preloaded: readonly LongTask[]) {
    this.#running = new Map(preloaded.map((task) => [task.taskId, task]));
  }

  get running(): number {
    return this.#running.size;
  }

  get isStarting(): boolean {
    return this.#starting.size > 0 && performance.now() - this.#updatedAt <= LOST_LAUNCH_MS;
  }

  /** Subscribes as many frameworks as this number of tasks requires. */
  async subscribe(cluster: BenchCluster, tasks: number): Promise<void> {
    for (let number = 1; number <= Math.ceil(tasks / TASKS_PER_FRAMEWORK); number += 1) {
      const id = `long-${number}`;
      const framework = await HoldingFramework.start(cluster, id, LONG_ROLE);
      framework.onUpdate = (status) => this.#update(id, status);
      this.#frameworks.set(id, framework);
    }
  }

  launchMore(): void {
    if (!this.isStarting) this.#starting.clear();
    for (const framework of this.#frameworks.values()) {
      while (this.#starting.size < MAX_STARTING && framework.offers > 0) {
        for (const id of framework.launch("run")) this.#starting.add(id);
        if (framework.launched >= MAX_PER_FRAMEWORK) framework.retire();
      }
    }
  }

  /** From now on, each offer of these agents is used immediately. */
  replaceOn(agentIds: ReadonlySet<string>): void {
    for (const framework of this.#frameworks.values()) {
      framework.onOffer = (offer) => void (agentIds.has(offer.agentId?.value ?? "") && framework.launchOn(offer, "run"));
    }
  }

  /** Returns one task from each of `count` agents, which are evenly spread over the cluster. */
  sample(count: number): LongTask[] {
    const perAgent = [...new Map(this.#running.values().map((task) => [task.agentId, task])).values()];
    const length = Math.min(count, perAgent.length);
    return Array.from({ length }, (_, index) => perAgent[Math.floor(((index + 0.5) * perAgent.length) / length)]!);
  }

  expectEnd({ taskId }: LongTask, state: TaskState): void {
    this.#expectedEnds.set(taskId, state);
  }

  kill({ frameworkId, taskId }: LongTask): void {
    this.#frameworks.get(frameworkId)!.kill(taskId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const framework of this.#frameworks.values()) await framework[Symbol.asyncDispose]();
  }

  #update(frameworkId: string, status: TaskStatus): void {
    const { state } = status;
    const taskId = status.taskId?.value ?? "";
    const expected = this.#expectedEnds.get(taskId);
    this.#starting.delete(taskId);
    this.#updatedAt = performance.now();
    if (expected !== undefined && !isTerminal(state)) return;
    if (state === TaskState.TASK_RUNNING) {
      if (this.#running.has(taskId)) return;
      this.#running.set(taskId, { taskId, frameworkId, agentId: status.agentId?.value ?? "" });
    } else if (this.#running.delete(taskId) && state !== expected) this.lost += 1;
    this.onUpdate(status);
  }
}
