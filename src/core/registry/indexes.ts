/** What follows from the rows, kept up to date with each change so that nobody ever has to count tasks. */
import { assert } from "../../util/base/assert.ts";
import { Digest } from "../model/digest.ts";
import { ResourceUse } from "../model/resources/resource-use.ts";
import { Resources } from "../model/resources/resources.ts";
import { isTerminal } from "../model/task-state.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { count, countScalars } from "./count.ts";

const NOBODY: ReadonlySet<string> = new Set();

/** What one framework uses of an agent in one role. */
export class Holding extends ResourceUse {
  readonly frameworkId: string;
  readonly role: string;

  constructor({ frameworkId, role }: TaskRecord) {
    super();
    this.frameworkId = frameworkId;
    this.role = role;
  }
}

/** An agent's books, to be read. */
export type AgentAccount = Omit<AgentIndex, "add" | "remove">;
/** A framework's books, to be read. */
export type FrameworkAccount = Omit<FrameworkIndex, "add" | "remove" | "addHistory" | "removeHistory">;

/** What an agent holds by the registry's account. */
export class AgentIndex {
  /** Launch ids of all its rows. */
  readonly launches = new Set<string>();
  /** Of these, the launch ids of executors. */
  readonly executors = new Set<string>();
  /** Of these, the launch ids of rows ended by the master's word (4.5). */
  readonly settled = new Set<string>();
  /** Of all rows not ended by the master's word (9.1). */
  readonly digest = new Digest();
  /** Number of its tasks by their newest state; never 0. */
  readonly states = new Map<number, number>();
  /** Number of the tasks of each executor whose newest state is not terminal, by the launch id of the executor; never 0. */
  readonly runningIn = new Map<string, number>();
  /** Launch ids of the tasks of each executor, by that of the executor, and of each task group, by its id; never empty. */
  readonly #members = new Map<string, Set<string>>();
  readonly #holdings = new Map<string, Holding>();
  /** Number of its rows by the agent's term they are of; never 0. */
  readonly #terms = new Map<number, number>();
  #orders = 0;

  get isEmpty(): boolean {
    return this.launches.size === 0;
  }

  /** Who uses what, of rows whose newest state is not terminal (4.3). */
  get holdings(): Iterable<Holding> {
    return this.#holdings.values();
  }

  /** All that is in use. */
  get used(): Resources {
    return Resources.sum([...this.#holdings.values()].flatMap(({ used, clashing }) => [used, ...clashing]));
  }

  /** Whether any row is of an earlier term than this one: it was told to be unreachable since. */
  anyBefore(term: number): boolean {
    for (const each of this.#terms.keys()) if (each < term) return true;
    return false;
  }

  /** Launch ids of the tasks of an executor, by its own, or of a task group, by its id. */
  membersOf(id: string): ReadonlySet<string> {
    return this.#members.get(id) ?? NOBODY;
  }

  /** Launches without word and kills not carried out: what a new session has to be told (5.3, 6.4). */
  get orders(): number {
    return this.#orders;
  }

  add(task: TaskRecord, resources: Resources): void {
    this.launches.add(task.launchId);
    for (const id of hostsOf(task)) this.#join(id, task.launchId);
    if (task.settled) this.settled.add(task.launchId);
    else this.digest.add(task.launchId);
    if (isOrder(task)) this.#orders += 1;
    count(this.#terms, task.agentTerm, 1);
    if (isExecutor(task)) this.executors.add(task.launchId);
    else count(this.states, task.latestState, 1);
    if (isTerminal(task.latestState)) return;
    if (task.runId !== undefined) count(this.runningIn, task.runId, 1);
    const holding = this.#holdingOf(task);
    holding.use(resources);
    this.#holdings.set(holdingKey(task), holding);
  }

  remove(task: TaskRecord, resources: Resources): void {
    this.launches.delete(task.launchId);
    for (const id of hostsOf(task)) this.#leave(id, task.launchId);
    if (task.settled) this.settled.delete(task.launchId);
    else this.digest.remove(task.launchId);
    if (isOrder(task)) this.#orders -= 1;
    count(this.#terms, task.agentTerm, -1);
    if (isExecutor(task)) this.executors.delete(task.launchId);
    else count(this.states, task.latestState, -1);
    if (isTerminal(task.latestState)) return;
    if (task.runId !== undefined) count(this.runningIn, task.runId, -1);
    const holding = this.#holdingOf(task);
    const wasUsed = holding.release(resources);
    assert(wasUsed, () => `agent ${task.agentId} used less than its tasks take`);
    if (holding.isEmpty) this.#holdings.delete(holdingKey(task));
  }

  #join(id: string, launchId: string): void {
    const members = this.#members.get(id);
    if (members === undefined) this.#members.set(id, new Set([launchId]));
    else members.add(launchId);
  }

  #leave(id: string, launchId: string): void {
    const members = this.#members.get(id);
    members?.delete(launchId);
    if (members?.size === 0) this.#members.delete(id);
  }

  #holdingOf(task: TaskRecord): Holding {
    return this.#holdings.get(holdingKey(task)) ?? new Holding(task);
  }
}

/** What a framework has by the registry's account. */
export class FrameworkIndex {
  /** Task id to launch id of its tasks. */
  readonly live = new Map<string, string>();
  /** Launch ids of its executors that have not ended, by where and what they are. */
  readonly executors = new Map<string, string>();
  /** Number of its rows by agent; never 0. */
  readonly agents = new Map<string, number>();
  /** Number of its tasks, with those in history, by agent and newest state; never 0. */
  readonly tasksOn = new Map<string, Map<number, number>>();
  /** Number of its tasks whose newest state is not terminal. */
  running = 0;
  /** The same by state; never 0. */
  readonly activeStates = new Map<number, number>();
  /** Thousandths of scalars in use on all agents, by role and name, of rows whose newest state is not terminal; never 0. */
  readonly usedIn = new Map<string, Map<string, number>>();
  /** Numbers of its history rows, by their keys. */
  readonly slots = new Map<string, number>();
  /** Task id to the key of its newest history row. */
  readonly finished = new Map<string, string>();
  /** Number of the next history row. */
  nextHistory = 0;

  get isEmpty(): boolean {
    return this.agents.size === 0 && this.slots.size === 0;
  }

  /** The same in all roles together. */
  get used(): Map<string, number> {
    const all = new Map<string, number>();
    for (const amounts of this.usedIn.values()) for (const [name, amount] of amounts) count(all, name, amount);
    return all;
  }

  add(task: TaskRecord, resources: Resources): void {
    if (!isExecutor(task)) this.live.set(taskIdOf(task), task.launchId);
    else if (!isTerminal(task.latestState)) this.executors.set(executorKey(task.agentId, executorIdOf(task)), task.launchId);
    this.#count(task, resources, 1);
  }

  remove(task: TaskRecord, resources: Resources): void {
    const [names, name] = isExecutor(task) ? [this.executors, executorKey(task.agentId, executorIdOf(task))] : [this.live, taskIdOf(task)];
    if (names.get(name) === task.launchId) names.delete(name);
    this.#count(task, resources, -1);
  }

  addHistory(key: string, task: TaskRecord, number: number): void {
    const newest = this.finished.get(taskIdOf(task));
    this.slots.set(key, number);
    this.#countTask(task, 1);
    // Rows are loaded in the order of their keys, not in the order in which they were written.
    if (newest === undefined || this.slots.get(newest)! <= number) this.finished.set(taskIdOf(task), key);
    this.nextHistory = Math.max(this.nextHistory, number + 1);
  }

  removeHistory(key: string, task: TaskRecord): void {
    this.slots.delete(key);
    this.#countTask(task, -1);
    if (this.finished.get(taskIdOf(task)) === key) this.finished.delete(taskIdOf(task));
  }

  /** Counts a row of its own, or takes it out of the count. */
  #count(task: TaskRecord, resources: Resources, difference: 1 | -1): void {
    const { agentId, latestState, role } = task;
    count(this.agents, agentId, difference);
    this.#countTask(task, difference);
    if (isTerminal(latestState)) return;
    if (!isExecutor(task)) this.running += difference;
    let amounts = this.usedIn.get(role);
    if (amounts === undefined) this.usedIn.set(role, (amounts = new Map()));
    countScalars(amounts, resources, difference);
    if (amounts.size === 0) this.usedIn.delete(role);
  }

  #countTask(task: TaskRecord, difference: 1 | -1): void {
    if (isExecutor(task)) return;
    const { agentId, latestState } = task;
    if (!isTerminal(latestState)) count(this.activeStates, latestState, difference);
    let states = this.tasksOn.get(agentId);
    if (states === undefined) this.tasksOn.set(agentId, (states = new Map()));
    count(states, latestState, difference);
    if (states.size === 0) this.tasksOn.delete(agentId);
  }
}

/**
 * An executor is a launch of its own, with a row among those of tasks and no task id: it is delivered, held, killed and
 * settled like them.
 */
export function isExecutor({ info }: TaskRecord): boolean {
  return info?.taskId === undefined && info?.executor !== undefined;
}

/** By which a framework's executor is found on an agent. */
export function executorKey(agentId: string, executorId: string): string {
  return `${agentId}/${executorId}`;
}

/** Of the executor that a row is, or that its task names. */
export function executorIdOf({ info }: TaskRecord): string {
  return info?.executor?.executorId?.value ?? "";
}

/** The framework's own id of a task. */
export function taskIdOf(task: TaskRecord): string {
  return task.info?.taskId?.value ?? "";
}

/** What a task is found by besides its agent: its executor and its group, if it has them. */
export function hostsOf({ runId, group }: TaskRecord): string[] {
  return [runId, group?.id].filter((id) => id !== undefined);
}

function isOrder(task: TaskRecord): boolean {
  if (isTerminal(task.latestState)) return false;
  return task.kill !== undefined || task.latestState === TaskState.TASK_STAGING;
}

function holdingKey(task: TaskRecord): string {
  return `${task.frameworkId}\0${task.role}`;
}
