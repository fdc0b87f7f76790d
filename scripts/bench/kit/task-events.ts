/** Lets tasks crash, and kills others, at the moment of a leader's death. It times what their frameworks see. */
import { TaskState } from "../../../src/sdk/index.ts";
import type { LongTasks } from "./long-tasks.ts";
import type { LongTask } from "./scale-load.ts";
import type { Simulated } from "./simulated.ts";

/** This many tasks crash, and as many are killed, each on another agent. */
export const AFFECTED_TASKS = 10;

export type TaskEvent = "crash_reported" | "kill_done" | "replacement_runs";

export class TaskEvents {
  /** Milliseconds since `start`, by agent. A replacement is that of a crashed task, on the same agent. */
  readonly times: Record<TaskEvent, Map<string, number>> = { crash_reported: new Map(), kill_done: new Map(), replacement_runs: new Map() };
  readonly #long: LongTasks;
  readonly #crashing: readonly LongTask[];
  readonly #killed: readonly LongTask[];
  readonly #runningBefore: number;

  /** It chooses the tasks, which takes too long to be part of the measurement. */
  constructor(long: LongTasks, timedAgentIds: readonly string[]) {
    const tasks = long.sample(timedAgentIds);
    this.#long = long;
    this.#crashing = tasks.filter((_, index) => index % 2 === 0);
    this.#killed = tasks.filter((_, index) => index % 2 === 1);
    this.#runningBefore = long.running;
    for (const task of this.#crashing) long.expectEnd(task, TaskState.TASK_FAILED);
    for (const task of this.#killed) long.expectEnd(task, TaskState.TASK_KILLED);
    long.replaceOn(new Set(tasks.map(({ agentId }) => agentId)));
  }

  start(agents: Pick<Simulated, "crash">): void {
    const startedAt = performance.now();
    const record = (event: TaskEvent, tasks: readonly LongTask[], agentId: string = ""): void => {
      const times = this.times[event];
      if (!times.has(agentId) && tasks.some((task) => task.agentId === agentId)) times.set(agentId, performance.now() - startedAt);
    };
    this.#long.onUpdate = ({ state, agentId }) => {
      if (state === TaskState.TASK_FAILED) record("crash_reported", this.#crashing, agentId?.value);
      if (state === TaskState.TASK_KILLED) record("kill_done", this.#killed, agentId?.value);
      if (state === TaskState.TASK_RUNNING) record("replacement_runs", this.#crashing, agentId?.value);
    };
    agents.crash(this.#crashing);
    for (const task of this.#killed) this.#long.kill(task);
  }

  /** The events that have not happened yet, plus the tasks that are missing in the cluster. */
  get pending(): number {
    const seen = Object.values(this.times).reduce((sum, { size }) => sum + size, 0);
    return 2 * this.#crashing.length + this.#killed.length - seen + Math.max(0, this.#runningBefore - this.#long.running - this.#long.lost);
  }
}
