/** The most recently ended tasks, stored for operators to inspect. The history is bounded by count and by size. */
import type { AgentTask } from "../../core/agent/state.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

export class EndedTasks {
  readonly #tasks = new Map<AgentTask, number>();
  #bytes = 0;

  add(task: AgentTask): void {
    if (this.#tasks.has(task)) return;
    const { task: info } = task.accepted;
    const size = info === undefined ? 0 : TaskInfo.encode(info).finish().length;
    this.#tasks.set(task, size);
    this.#bytes += size;
    for (const [oldest, bytes] of this.#tasks) {
      if (this.#tasks.size <= limits.endedTasks && this.#bytes <= limits.endedTasksBytes) return;
      this.#tasks.delete(oldest);
      this.#bytes -= bytes;
    }
  }

  /** Oldest first. */
  [Symbol.iterator](): Iterator<AgentTask> {
    return this.#tasks.keys();
  }
}
