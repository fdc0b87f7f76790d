/** The cluster state as a subscriber of the Mesos operator API builds it, from the snapshot and the later events. */
import { isTerminal, stateName } from "../../src/core/model/task-state.ts";
import type { Event, Response_GetState } from "../../src/wire/gen/mesos/v1/master/master.ts";
import type { Task } from "../../src/wire/gen/mesos/v1/mesos.ts";

export class MesosSubscriber {
  readonly agents = new Set<string>();
  readonly frameworks = new Set<string>();
  /** Maps `<framework> <task>` to the name of the task's state. */
  readonly tasks = new Map<string, string>();
  /** Terminated tasks. Their terminal update may still arrive, queued behind unacknowledged ones. */
  readonly #ended = new Set<string>();
  /** Events that contradicted the known state. */
  readonly inconsistencies: string[] = [];

  /** The whole state, in a form that can be compared. */
  get known(): readonly string[] {
    return [...this.agents, ...this.frameworks, ...[...this.tasks].map(([key, state]) => `${key} ${state}`), ...this.inconsistencies].sort();
  }

  /** Applies one part of the snapshot. */
  snapshot({ getTasks, getFrameworks, getAgents }: Response_GetState): void {
    for (const task of [...(getTasks?.tasks ?? []), ...(getTasks?.unreachableTasks ?? [])]) this.#task(task);
    for (const { frameworkInfo } of getFrameworks?.frameworks ?? []) this.frameworks.add(frameworkInfo!.id!.value!);
    for (const { agentInfo } of getAgents?.agents ?? []) this.agents.add(agentInfo!.id!.value!);
  }

  receive({ subscribed, agentAdded, agentRemoved, frameworkAdded, frameworkUpdated, frameworkRemoved, taskAdded, taskUpdated }: Event): void {
    if (subscribed?.getState !== undefined) this.snapshot(subscribed.getState);
    if (agentAdded !== undefined) this.#add(this.agents, "agent", agentAdded.agent!.agentInfo!.id!.value!);
    if (agentRemoved !== undefined) this.#remove(this.agents, "agent", agentRemoved.agentId!.value!);
    if (frameworkAdded !== undefined) this.#add(this.frameworks, "framework", frameworkAdded.framework!.frameworkInfo!.id!.value!);
    if (frameworkRemoved !== undefined) this.#remove(this.frameworks, "framework", frameworkRemoved.frameworkInfo!.id!.value!);
    const updated = frameworkUpdated?.framework?.frameworkInfo?.id?.value;
    if (updated !== undefined && !this.frameworks.has(updated)) this.inconsistencies.push(`unknown framework ${updated} was updated`);
    if (taskAdded !== undefined) this.#task(taskAdded.task!);
    if (taskUpdated === undefined) return;
    const key = `${taskUpdated.frameworkId!.value} ${taskUpdated.status!.taskId!.value}`;
    if (!this.tasks.has(key) && !this.#ended.has(key)) this.inconsistencies.push(`unknown task ${key} was updated`);
    this.#set(key, taskUpdated.state!);
  }

  #task({ frameworkId, taskId, state }: Task): void {
    this.#set(`${frameworkId!.value} ${taskId!.value}`, state!);
  }

  /** Terminated tasks are left out, because the master may have forgotten them. */
  #set(key: string, state: number): void {
    if (isTerminal(state)) {
      this.tasks.delete(key);
      this.#ended.add(key);
    } else this.tasks.set(key, stateName(state));
  }

  #add(all: Set<string>, what: string, id: string): void {
    if (all.has(id)) this.inconsistencies.push(`${what} ${id} was added twice`);
    all.add(id);
  }

  #remove(all: Set<string>, what: string, id: string): void {
    if (!all.delete(id)) this.inconsistencies.push(`unknown ${what} ${id} was removed`);
  }
}
