/**
 * The registry in memory: the durable tables, a file each in `tables/`, and the indexes over them. A leader's steps and a
 * standby's fold change them through the same `apply` (3.12), which also keeps, per agent, the resources in use and the
 * digest of what it should hold, and, per framework, its task ids: promotion then computes nothing per task.
 */
import type { Resources } from "../model/resources/resources.ts";
import type { RoleConsumption } from "../model/offers/role-consumption.ts";
import { isTerminal } from "../model/task-state.ts";
import type { HeadRecord, HistoryRecord, LeaderRecord, MetaRecord, OwnerRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Change, RecordOf, TableName } from "./change.ts";
import { count, countScalarsApart } from "./count.ts";
import { type AgentAccount, AgentIndex, changeOfUse, executorIdOf, executorKey, type FrameworkAccount, FrameworkIndex, isExecutor, isSameLaunch, taskIdOf } from "./indexes.ts";
import { type AgentStanding, AgentTable, standingOf } from "./tables/agents.ts";
import { ChangeLogs } from "./tables/change-logs.ts";
import { FrameworkTable } from "./tables/frameworks.ts";
import { HistoryTable } from "./tables/history.ts";
import { OperationTable } from "./tables/operations.ts";
import { MaintenanceTable } from "./tables/maintenance.ts";
import { QuotaTable } from "./tables/quota.ts";
import { Rows } from "./tables/rows.ts";
import { StoreEntryTable, StoreTable } from "./tables/stores.ts";
import { RECENT_TASKS, resourcesOf, TaskTable } from "./tables/tasks.ts";
import { mayFetchImages } from "./tables/upload-index.ts";
import type { PackedTask, TaskSummary } from "./task-summary.ts";

export { type AgentStanding, executorIdOf, isExecutor, taskIdOf };

/** Of whoever has no rows: nothing is kept of every name that was ever asked about. */
const NOTHING_ON_AGENT: AgentAccount = new AgentIndex();
const NOTHING_OF_FRAMEWORK: FrameworkAccount = new FrameworkIndex();

type Apply = { readonly [T in TableName]: (id: string, record: RecordOf[T] | undefined) => RecordOf[T] | undefined };

/** Whether the indexes read a part of this task that is encrypted if the task is confidential (4.7). */
export function indexesReadDefinition(task: TaskRecord): boolean {
  return isTerminal(task.latestState) || mayFetchImages(task);
}

export class Tables {
  meta: MetaRecord | undefined;
  head: HeadRecord | undefined;
  readonly frameworks = new FrameworkTable();
  readonly agents = new AgentTable();
  readonly tasks: TaskTable;
  readonly history = new HistoryTable();
  readonly maintenance = new MaintenanceTable();
  readonly operations = new OperationTable();
  readonly leaders = new Rows<LeaderRecord>();
  /** By role; others have weight 1. */
  readonly weights = new Rows<number>();
  readonly quota = new QuotaTable();
  /** By principal. */
  readonly owners = new Rows<OwnerRecord>();
  readonly stores = new StoreTable();
  readonly storeEntries = new StoreEntryTable();
  readonly changeLogs = new ChangeLogs();

  /** Tasks by their newest state and where their agent stands: a count of each kind that is shown (4.1). */
  readonly states: Readonly<Record<AgentStanding, Map<number, number>>> = { in: new Map(), unreachableAt: new Map(), goneAt: new Map(), none: new Map() };
  /** Thousandths of scalars in use, by name, of rows whose newest state is not terminal. Like the capacity, it covers only registered agents. */
  readonly used = new Map<string, number>();
  readonly #agentIndexes = new Map<string, AgentIndex>();
  readonly #agentsWithVerdicts = new Set<string>();
  readonly #frameworkIndexes = new Map<string, FrameworkIndex>();

  /** A table without an entry does not compile. */
  readonly #apply: Apply = {
    meta: (_id, record) => {
      const before = this.meta;
      this.meta = record;
      return before;
    },
    frameworks: (id, record) => this.frameworks.apply(id, record),
    agents: (id, record) => {
      const before = this.agents.apply(id, record);
      this.#moveTasks(id, standingOf(before), standingOf(record));
      this.#reviewVerdicts(id);
      return before;
    },
    tasks: (id, record) => {
      const before = this.tasks.apply(id, record);
      const after = record && this.tasks.get(id);
      if (before !== undefined && after !== undefined && isSameLaunch(before, after)) this.#updateTask(before, after);
      else {
        if (before !== undefined) this.#unindexTask(before);
        if (after !== undefined) this.#indexTask(after);
        if (before !== undefined) this.#reviewVerdicts(before.agentId);
        if (after !== undefined) this.#reviewVerdicts(after.agentId);
      }
      return before;
    },
    history: (key, record) => {
      const before = this.history.apply(key, record);
      if (before?.task !== undefined) {
        const { frameworkId } = before.task;
        const index = this.#frameworkIndexes.get(frameworkId)!;
        index.removeHistory(key, before.task);
        if (index.isEmpty) this.#frameworkIndexes.delete(frameworkId);
      }
      if (record?.task !== undefined) this.#ensureFramework(record.task.frameworkId).addHistory(key, record.task, record.number);
      return before;
    },
    owners: (principal, record) => this.owners.apply(principal, record),
    stores: (id, record) => this.stores.apply(id, record),
    storeEntries: (id, record) => {
      const before = this.storeEntries.apply(id, record);
      this.changeLogs.apply(id, before, record);
      return before;
    },
    operations: (uuid, record) => this.operations.apply(uuid, record),
    maintenance: (id, record) => this.maintenance.apply(id, record),
    quota: (id, record) => this.quota.apply(id, record),
    leaders: (slot, record) => this.leaders.apply(slot, record),
    weights: (role, record) => {
      const weight = this.weights.apply(role, record?.weight);
      return weight === undefined ? undefined : { role, weight };
    },
  };

  /** @param recentTasks how many of the tasks that changed last are not packed. */
  constructor(recentTasks: number = RECENT_TASKS) {
    this.tasks = new TaskTable(this.agents, recentTasks);
  }

  /**
   * Adds a task of a load. It is packed immediately, so its objects do not outlive the young generation. With `packed`, the record may
   * still be encrypted, unless `indexesReadDefinition`.
   */
  loadTask(record: TaskRecord, packed: PackedTask | undefined): void {
    if (packed === undefined) {
      this.apply({ table: "tasks", id: record.launchId, record });
      return this.tasks.keepUnpacked(record.launchId);
    }
    this.tasks.addPacked(record, packed);
    this.#indexTask(record);
    this.#reviewVerdicts(record.agentId);
  }

  /** Applies one change and returns the change that undoes it (3.7). */
  apply({ table, id, record }: Change): Change {
    return { table, id, record: this.#apply[table](id, record as never) } as Change;
  }

  agentIndex(agentId: string): AgentAccount {
    return this.#agentIndexes.get(agentId) ?? NOTHING_ON_AGENT;
  }

  frameworkIndex(frameworkId: string): FrameworkAccount {
    return this.#frameworkIndexes.get(frameworkId) ?? NOTHING_OF_FRAMEWORK;
  }

  /** Ids of the agents with a task whose state only a master can report: it has ended the task, or the agent was away (7.5). */
  get agentsWithVerdicts(): ReadonlySet<string> {
    return this.#agentsWithVerdicts;
  }

  /** Whether an agent is not registered, or has a task from before it was last unreachable. */
  wasAway(agentId: string): boolean {
    const agent = this.agents.get(agentId);
    return agent?.standing?.$case !== "in" || this.agentIndex(agentId).anyBefore(agent.term);
  }

  /** The reservations and tasks of all registered agents, connected or not, count against quota (16.2). */
  get consumption(): RoleConsumption {
    return this.agents.consumption;
  }

  /** Ids of those with tasks, be they in history. */
  get frameworksWithTasks(): Iterable<string> {
    return this.#frameworkIndexes.keys();
  }

  /** Number of agents that are members of the cluster, connected or not. */
  get agentsIn(): number {
    return this.agents.standings.get("in") ?? 0;
  }

  /** Number of tasks that are not forgotten yet; executors have rows, and are none. */
  get taskCount(): number {
    return Object.values(this.states).reduce((sum, counts) => sum + counts.values().reduce((of, each) => of + each, 0), 0);
  }

  get newestLeader(): LeaderRecord | undefined {
    let newest: LeaderRecord | undefined;
    for (const leader of this.leaders.values()) if (newest === undefined || leader.number > newest.number) newest = leader;
    return newest;
  }

  /** The row of a task that is not forgotten yet, by the framework's own id for it. */
  taskById(frameworkId: string, taskId: string): TaskRecord | undefined {
    const launch = this.#frameworkIndexes.get(frameworkId)?.live.get(taskId);
    return launch === undefined ? undefined : this.tasks.get(launch);
  }

  summaryById(frameworkId: string, taskId: string): TaskSummary | undefined {
    const launch = this.#frameworkIndexes.get(frameworkId)?.live.get(taskId);
    return launch === undefined ? undefined : this.tasks.summary(launch);
  }

  /** The row of an executor that has not ended. */
  executorOn(agentId: string, frameworkId: string, executorId: string): TaskRecord | undefined {
    const launch = this.#frameworkIndexes.get(frameworkId)?.executors.get(executorKey(agentId, executorId));
    return launch === undefined ? undefined : this.tasks.get(launch);
  }

  /** Rows of the tasks of an executor, by its launch id, or of a task group. */
  tasksOf(agentId: string, id: string): TaskRecord[] {
    return [...this.agentIndex(agentId).membersOf(id)].map((launchId) => this.tasks.get(launchId)!);
  }

  /** The newest finished task of that id still in history. */
  finishedById(frameworkId: string, taskId: string): HistoryRecord | undefined {
    const key = this.#frameworkIndexes.get(frameworkId)?.finished.get(taskId);
    return key === undefined ? undefined : this.history.get(key);
  }

  /** An agent's row changed: its tasks are counted where it stands now. */
  #moveTasks(agentId: string, before: AgentStanding, after: AgentStanding): void {
    if (before === after) return;
    for (const [state, tasks] of this.agentIndex(agentId).states) {
      count(this.states[before], state, -tasks);
      count(this.states[after], state, tasks);
    }
    if (before !== "in" && after !== "in") return;
    for (const { role, used, clashing } of this.agentIndex(agentId).holdings) {
      for (const resources of [used, ...clashing]) this.#countHeld(role, resources, after === "in" ? 1 : -1);
    }
  }

  #countUse({ agentId, role }: TaskRecord, resources: Resources, difference: 1 | -1): void {
    if (standingOf(this.agents.get(agentId)) === "in") this.#countHeld(role, resources, difference);
  }

  #countHeld(role: string, resources: Resources, difference: 1 | -1): void {
    countScalarsApart(this.used, resources, difference);
    if (role !== "*") this.consumption.countHeld(role, resources, difference);
  }

  #countTask(task: TaskRecord, resources: Resources, difference: 1 | -1): void {
    if (!isExecutor(task)) count(this.states[standingOf(this.agents.get(task.agentId))], task.latestState, difference);
    if (!isTerminal(task.latestState)) this.#countUse(task, resources, difference);
  }

  #indexTask(task: TaskRecord): void {
    const resources = resourcesOf(task);
    this.#countTask(task, resources, 1);
    this.#ensureAgent(task.agentId).add(task, resources);
    this.#ensureFramework(task.frameworkId).add(task, resources);
  }

  /** An index that becomes empty is deleted. */
  #unindexTask(task: TaskRecord): void {
    const resources = resourcesOf(task);
    this.#countTask(task, resources, -1);
    const agent = this.#agentIndexes.get(task.agentId)!;
    agent.remove(task, resources);
    if (agent.isEmpty) this.#agentIndexes.delete(task.agentId);
    const framework = this.#frameworkIndexes.get(task.frameworkId)!;
    framework.remove(task, resources);
    if (framework.isEmpty) this.#frameworkIndexes.delete(task.frameworkId);
  }

  /** A change of state only moves counts. The row keeps its position in each index, which iterations over several steps rely on. */
  #updateTask(before: TaskRecord, after: TaskRecord): void {
    const resources = resourcesOf(after);
    if (before.latestState !== after.latestState && !isExecutor(after)) {
      const states = this.states[standingOf(this.agents.get(after.agentId))];
      count(states, before.latestState, -1);
      count(states, after.latestState, 1);
    }
    const change = changeOfUse(before, after);
    if (change !== 0) this.#countUse(after, resources, change);
    this.#agentIndexes.get(after.agentId)!.update(before, after, resources);
    this.#frameworkIndexes.get(after.frameworkId)!.update(before, after, resources);
    if (before.settled !== after.settled || before.agentTerm !== after.agentTerm) this.#reviewVerdicts(after.agentId);
  }

  #reviewVerdicts(agentId: string): void {
    const index = this.agentIndex(agentId);
    const hasVerdicts = !index.isEmpty && (index.settled.size > 0 || this.wasAway(agentId));
    if (hasVerdicts) this.#agentsWithVerdicts.add(agentId);
    else this.#agentsWithVerdicts.delete(agentId);
  }

  #ensureAgent(id: string): AgentIndex {
    let index = this.#agentIndexes.get(id);
    if (index === undefined) this.#agentIndexes.set(id, (index = new AgentIndex()));
    return index;
  }

  #ensureFramework(id: string): FrameworkIndex {
    let index = this.#frameworkIndexes.get(id);
    if (index === undefined) this.#frameworkIndexes.set(id, (index = new FrameworkIndex()));
    return index;
  }
}
