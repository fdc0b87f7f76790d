/** What follows from the rows, kept up to date with each change so that nobody ever has to count tasks. */
import { assert } from "../../util/base/assert.ts";
import { Digest } from "../model/digest.ts";
import { ResourceUse } from "../model/resources/resource-use.ts";
import { Resources } from "../model/resources/resources.ts";
import { isServiceInstance } from "../model/task-name.ts";
import { isTerminal } from "../model/task-state.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { count, countScalars } from "./count.ts";

const NO_IDS: ReadonlySet<string> = new Set();
const NO_COUNTS: ReadonlyMap<string, number> = new Map();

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
export type AgentAccount = Omit<AgentIndex, "add" | "remove" | "update">;
/** A framework's books, to be read. */
export type FrameworkAccount = Omit<FrameworkIndex, "add" | "remove" | "update" | "addHistory" | "removeHistory">;

/** What an agent holds by the registry's account. */
export class AgentIndex {
  /** Launch ids of all its rows. */
  readonly launches = new Set<string>();
  /** Of all rows not ended by the master's word (9.1). */
  readonly digest = new Digest();
  /** Number of its tasks by their newest state; never 0. */
  readonly states = new Map<number, number>();
  // Most agents need none of these five, and an empty collection takes 200 bytes. Each is created on first use.
  #executors: Set<string> | undefined;
  #settled: Set<string> | undefined;
  #endedInstances: Set<string> | undefined;
  #runningIn: Map<string, number> | undefined;
  /** Launch ids of the tasks of each executor, by that of the executor, and of each task group, by its id; never empty. */
  #members: Map<string, Set<string>> | undefined;
  readonly #holdings = new Map<string, Holding>();
  /** Number of its rows by the agent's term they are of; never 0. */
  readonly #terms = new Map<number, number>();
  #orders = 0;

  get isEmpty(): boolean {
    return this.launches.size === 0;
  }

  /** The launch ids of its executors. */
  get executors(): ReadonlySet<string> {
    return this.#executors ?? NO_IDS;
  }

  /** The launch ids of the rows that the master has terminated (4.5). */
  get settled(): ReadonlySet<string> {
    return this.#settled ?? NO_IDS;
  }

  /** The launch ids of the instances of services that have ended, and whose rows remain (28.3). */
  get endedInstances(): ReadonlySet<string> {
    return this.#endedInstances ?? NO_IDS;
  }

  /** Number of the tasks of each executor whose newest state is not terminal, by the launch id of the executor; never 0. */
  get runningIn(): ReadonlyMap<string, number> {
    return this.#runningIn ?? NO_COUNTS;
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
    return this.#members?.get(id) ?? NO_IDS;
  }

  /** Launches without word and kills not carried out: what a new session has to be told (5.3, 6.4). */
  get orders(): number {
    return this.#orders;
  }

  add(task: TaskRecord, resources: Resources): void {
    this.launches.add(task.launchId);
    for (const id of hostsOf(task)) this.#join(id, task.launchId);
    if (isExecutor(task)) (this.#executors ??= new Set()).add(task.launchId);
    count(this.#terms, task.agentTerm, 1);
    this.#addHeld(task);
    this.#countState(task, 1);
    if (!isTerminal(task.latestState)) this.#use(task, resources);
  }

  remove(task: TaskRecord, resources: Resources): void {
    this.launches.delete(task.launchId);
    for (const id of hostsOf(task)) this.#leave(id, task.launchId);
    this.#executors?.delete(task.launchId);
    count(this.#terms, task.agentTerm, -1);
    this.#removeHeld(task);
    this.#countState(task, -1);
    if (!isTerminal(task.latestState)) this.#release(task, resources);
  }

  /** Has the effect of `remove` and `add`, for two rows that satisfy `isSameLaunch`. */
  update(before: TaskRecord, after: TaskRecord, resources: Resources): void {
    if (before.settled !== after.settled) {
      this.#removeHeld(before);
      this.#addHeld(after);
    }
    if (before.agentTerm !== after.agentTerm) {
      count(this.#terms, before.agentTerm, -1);
      count(this.#terms, after.agentTerm, 1);
    }
    this.#countState(before, -1);
    this.#countState(after, 1);
    const change = changeOfUse(before, after);
    if (change === 1) this.#use(after, resources);
    else if (change === -1) this.#release(before, resources);
  }

  #addHeld({ settled, launchId }: TaskRecord): void {
    if (settled) (this.#settled ??= new Set()).add(launchId);
    else this.digest.add(launchId);
  }

  #removeHeld({ settled, launchId }: TaskRecord): void {
    if (settled) this.#settled?.delete(launchId);
    else this.digest.remove(launchId);
  }

  #countState(task: TaskRecord, difference: 1 | -1): void {
    if (isOrder(task)) this.#orders += difference;
    if (!isExecutor(task)) count(this.states, task.latestState, difference);
    if (!isTerminal(task.latestState) || !isServiceInstance(task.info)) return;
    if (difference === 1) (this.#endedInstances ??= new Set()).add(task.launchId);
    else this.#endedInstances?.delete(task.launchId);
  }

  #use(task: TaskRecord, resources: Resources): void {
    if (task.runId !== undefined) count((this.#runningIn ??= new Map()), task.runId, 1);
    const key = holdingKey(task);
    let holding = this.#holdings.get(key);
    if (holding === undefined) this.#holdings.set(key, (holding = new Holding(task)));
    holding.use(resources);
  }

  #release(task: TaskRecord, resources: Resources): void {
    if (task.runId !== undefined) count(this.#runningIn!, task.runId, -1);
    const key = holdingKey(task);
    const holding = this.#holdings.get(key) ?? new Holding(task);
    const wasUsed = holding.release(resources);
    assert(wasUsed, () => `agent ${task.agentId} used less than its tasks take`);
    if (holding.isEmpty) this.#holdings.delete(key);
  }

  #join(id: string, launchId: string): void {
    const members = (this.#members ??= new Map()).get(id);
    if (members === undefined) this.#members.set(id, new Set([launchId]));
    else members.add(launchId);
  }

  #leave(id: string, launchId: string): void {
    const members = this.#members?.get(id);
    members?.delete(launchId);
    if (members?.size === 0) this.#members?.delete(id);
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
    this.#count(task, resources, 1);
  }

  remove(task: TaskRecord, resources: Resources): void {
    if (!isExecutor(task) && this.live.get(taskIdOf(task)) === task.launchId) this.live.delete(taskIdOf(task));
    this.#count(task, resources, -1);
  }

  /** Has the effect of `remove` and `add`, for two rows that satisfy `isSameLaunch`. */
  update(before: TaskRecord, after: TaskRecord, resources: Resources): void {
    if (before.latestState === after.latestState) return;
    // In this order, the counts of the agent never become empty, so their map is kept.
    this.#countTask(after, 1);
    this.#countTask(before, -1);
    const change = changeOfUse(before, after);
    if (change !== 0) this.#countUse(after, resources, change);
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
    count(this.agents, task.agentId, difference);
    this.#countTask(task, difference);
    if (!isTerminal(task.latestState)) this.#countUse(task, resources, difference);
  }

  #countUse(task: TaskRecord, resources: Resources, difference: 1 | -1): void {
    const { role, launchId } = task;
    if (isExecutor(task)) {
      const key = executorKey(task.agentId, executorIdOf(task));
      if (difference === 1) this.executors.set(key, launchId);
      else if (this.executors.get(key) === launchId) this.executors.delete(key);
    } else this.running += difference;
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
export function hostsOf({ runId, group }: TaskRecord): readonly string[] {
  return runId === undefined && group === undefined ? [] : [runId, group?.id].filter((id) => id !== undefined);
}

/** Whether two versions of a row agree in everything that the indexes use, except `latestState`, `settled`, `kill` and `agentTerm`. */
export function isSameLaunch(a: TaskRecord, b: TaskRecord): boolean {
  return (
    a.info === b.info &&
    a.launchId === b.launchId &&
    a.frameworkId === b.frameworkId &&
    a.agentId === b.agentId &&
    a.role === b.role &&
    a.runId === b.runId &&
    a.group?.id === b.group?.id
  );
}

/** Returns -1 if the task stops using its resources, 1 if it uses them again because its end was rolled back, and otherwise 0. */
export function changeOfUse(before: TaskRecord, after: TaskRecord): 1 | 0 | -1 {
  const hasEnded = isTerminal(after.latestState);
  if (hasEnded === isTerminal(before.latestState)) return 0;
  return hasEnded ? -1 : 1;
}

function isOrder(task: TaskRecord): boolean {
  if (isTerminal(task.latestState)) return false;
  return task.kill !== undefined || task.latestState === TaskState.TASK_STAGING;
}

function holdingKey(task: TaskRecord): string {
  return `${task.frameworkId}\0${task.role}`;
}
