/** Records the decisions of the services machine from its writes. The kill or the launch that follows can come much later. */
import type { InstanceRecord } from "../../../src/frameworks/services/machine/records.ts";
import type { Queries } from "../../../src/frameworks/services/machine/views/queries.ts";
import type { PipelineChange, Term } from "../../../src/sdk/index.ts";
import type { Instances } from "./instances.ts";

const utf8 = new TextDecoder();

export class DecisionRecorder {
  readonly #stopping = new Set<string>();
  readonly #replaced = new Set<string>();
  readonly #moving = new Set<string>();

  record(framework: Instances, term: Term, writes: readonly PipelineChange[], queries: Queries): void {
    // The writes of a superseded term are fenced.
    const newest = framework.newest.term;
    if (newest.generation !== term.generation || newest.number !== term.number) return;
    for (const { key, value } of writes) {
      if (!key.startsWith("instance/") || !(value instanceof Uint8Array)) continue;
      const { taskId: task, serviceId, stopReason, movesFrom, isReplaced = false } = JSON.parse(utf8.decode(value)) as InstanceRecord;
      if (movesFrom !== undefined && !this.#moving.has(task)) {
        this.#moving.add(task);
        framework.observe("instanceMoving", { service: serviceId, task, from: movesFrom });
      }
      if (isReplaced) this.#replaced.add(task);
      if (this.#replaced.has(task)) framework.observe("instanceReplaced", { task, isReplaced });
      // A task that only reserves is never an instance.
      if (stopReason === undefined || stopReason === "reserving" || this.#stopping.has(task)) continue;
      this.#stopping.add(task);
      const listed = queries.readyInstances(serviceId)?.map(({ taskId }) => taskId) ?? [];
      framework.observe("instanceStopping", { task, term: `${term.generation}-${term.number}`, listed, reason: stopReason });
    }
  }
}
