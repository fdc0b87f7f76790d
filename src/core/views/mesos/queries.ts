/**
 * Queries about the whole cluster, evaluated row by row. The caller reads a few rows at a time. Each row is correct when it is read, and
 * an object that exists throughout appears exactly once (13.9). Rows come in the order in which Mesos lists them.
 */
import { existingValues } from "../../../util/base/existing.ts";
import { limits } from "../../model/bounds/limits.ts";
import { ancestorsOf } from "../../model/offers/roles.ts";
import { UNRESERVED } from "../../model/resources/resource-entries.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type {
  Response_GetAgents_Agent as Agent,
  Response_GetExecutors_Executor as Executor,
  Response_GetFrameworks_Framework as Framework,
} from "../../../wire/gen/mesos/v1/master/master.ts";
import type { Offer, Operation, Resource, Role, Task, TaskState, WeightInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { isTerminal } from "../../model/task-state.ts";
import { totalOf } from "../../registry/agent-total.ts";
import { count } from "../../registry/count.ts";
import { type FrameworkSnapshot, TablesSnapshot } from "../../registry/tables-snapshot.ts";
import type { Tables } from "../../registry/tables.ts";
import { standingOf } from "../../registry/tables/agents.ts";
import { launchesInOrder } from "../launch-order.ts";
import type { LiveFacts } from "../live-facts.ts";
import type { TaskSummary } from "../../registry/task-summary.ts";
import { type ViewFilter, isSummaryVisible, isTaskVisible, UNFILTERED } from "../view-filter.ts";
import type { RoleQuota } from "../../../wire/gen/mesarch/v1/quota.ts";
import { roleQuotaOf } from "../../registry/tables/quota.ts";
import { type QuotaLists, quotaRows } from "../quota.ts";
import { agentMessage } from "./agent.ts";
import { frameworkMessage } from "./framework.ts";
import { type MaintenanceLists, scheduleRows, statusRows } from "./maintenance.ts";
import { offerMessage } from "./offer.ts";
import { scalars } from "./resources.ts";
import { executorMessage, finishedTask, listOf, liveTask, type TaskList } from "./task.ts";
import { addShown, type AgentRows, isFrameworkRemoved, shownState } from "../../registry/task-view.ts";
import { operationRows } from "../operations.ts";

/** The element type of each Mesos list. */
export interface ListOf extends MaintenanceLists, QuotaLists {
  readonly tasks: Task;
  readonly unreachableTasks: Task;
  readonly completedTasks: Task;
  readonly executors: Executor;
  readonly frameworks: Framework;
  readonly completedFrameworks: Framework;
  readonly agents: Agent;
  readonly offers: Offer;
  readonly roles: RoleRow;
  readonly weights: WeightInfo;
  readonly operations: Operation;
  readonly taskCounts: TaskCounts;
}

/** A role with the resources that are allocated, offered and reserved in it and its descendants. */
export interface RoleRow {
  readonly role: Role;
  readonly quota: RoleQuota;
  /** The amounts that count against its quota. */
  readonly consumed: readonly Resource[];
  readonly allocated: readonly Resource[];
  readonly offered: readonly Resource[];
  readonly reserved: readonly Resource[];
}

/** The number of a framework's tasks on an agent, by state. */
export interface TaskCounts {
  readonly frameworkId: string;
  readonly agentId: string;
  readonly states: ReadonlyMap<TaskState, number>;
}

export type Row = { [L in keyof ListOf]: { readonly list: L; readonly value: ListOf[L] } }[keyof ListOf];

/** `state` returns tasks, frameworks and agents from one snapshot. `snapshot` is the same, for subscribers to the events that follow it. */
export type ClusterQuery =
  | { readonly about: "state" | "snapshot" | "tasks" | "executors" | "frameworks" | "agents" | "roles" | "weights" | "operations" | "taskCounts" }
  | { readonly about: "maintenanceSchedule" | "maintenanceStatus" | "quotas" }
  /** Returns no rows. The response proves that this master is the leader. */
  | { readonly about: "leadership" }
  /** A page of launches in any state, newest or oldest first, of one framework or of all: up to `limit` launches after `offset`. */
  | {
      readonly about: "launches";
      readonly frameworkId?: string | undefined;
      readonly taskId?: string | undefined;
      readonly isOldestFirst: boolean;
      readonly offset: number;
      readonly limit: number;
    }
  /** All outstanding offers of a framework. A framework's own row includes only the first ones. */
  | { readonly about: "offers"; readonly frameworkId: string }
  /**
   * Each framework, or only the given one, followed by its tasks. With `withAgents`, all agents come first. Task states are then
   * consistent with that list, and tasks on agents that registered later are omitted.
   */
  | { readonly about: "tasksByFramework"; readonly frameworkId?: string | undefined; readonly withAgents?: boolean };

/** Yields once for each row that it examines, so that the caller can end its step: undefined if the row is skipped or deferred. */
export type QueryRows = Generator<Row | undefined, void>;

/** `filter` is applied here only to maintenance, and to `launches`, so that paging counts visible rows. The caller filters all other results. */
export function runQuery(tables: Tables, live: LiveFacts, query: ClusterQuery, filter = UNFILTERED): QueryRows {
  switch (query.about) {
    case "state":
    case "snapshot":
      return state(tables, live);
    case "tasks":
      return tasks(new TablesSnapshot(tables), live);
    case "executors":
      return executors(new TablesSnapshot(tables).launches);
    case "frameworks":
      return frameworks(tables, new TablesSnapshot(tables, false), live);
    case "agents":
      return agents(tables, new TablesSnapshot(tables, false), live);
    case "roles":
      return roles(tables, live);
    case "weights":
      return weights(tables);
    case "operations":
      return operationRows(tables);
    case "taskCounts":
      return taskCounts(tables);
    case "maintenanceSchedule":
      return scheduleRows(tables, filter);
    case "maintenanceStatus":
      return statusRows(tables, filter);
    case "quotas":
      return quotaRows(tables);
    case "leadership":
      return nothing();
    case "launches":
      return launches(tables, live, query, filter);
    case "offers":
      return offersOf(tables, live, query.frameworkId);
    case "tasksByFramework":
      return tasksByFramework(tables, live, query);
  }
}

function* state(tables: Tables, live: LiveFacts): QueryRows {
  const snapshot = new TablesSnapshot(tables);
  yield* tasks(snapshot, live);
  yield* executors(snapshot.launches);
  yield* frameworks(tables, snapshot, live);
  yield* agents(tables, snapshot, live);
}

/** Unreachable and completed tasks are deferred until the active ones are listed. */
function* tasks(snapshot: TablesSnapshot, live: LiveFacts): QueryRows {
  const deferred: Record<Exclude<TaskList, "tasks">, TaskSummary[]> = { unreachableTasks: [], completedTasks: [] };
  const toRow = (task: TaskSummary): Row => rowOf(liveTask(snapshot, task.record(), live));
  for (const task of snapshot.launches) {
    const list = task.isExecutor ? undefined : listOf(shownState(snapshot, task));
    if (list !== undefined && list !== "tasks") deferred[list].push(task);
    yield list === "tasks" ? toRow(task) : undefined;
  }
  for (const task of deferred.unreachableTasks) yield toRow(task);
  for (const framework of [...snapshot.frameworks, ...snapshot.removed]) {
    yield undefined;
    for (const row of snapshot.finished(framework)) yield { list: "completedTasks", value: finishedTask(row, live) };
  }
  for (const task of deferred.completedTasks) yield toRow(task);
}

function* executors(rows: Iterable<TaskSummary>): QueryRows {
  for (const row of rows) yield row.isExecutor ? { list: "executors", value: executorMessage(row.record()) } : undefined;
}

function* frameworks(tables: Tables, snapshot: TablesSnapshot, live: LiveFacts): QueryRows {
  for (const framework of snapshot.frameworks) yield* frameworkRow(tables, "frameworks", framework, live);
  for (const framework of snapshot.removed) yield* frameworkRow(tables, "completedFrameworks", framework, live);
}

function* frameworkRow(tables: Tables, list: "frameworks" | "completedFrameworks", { id, record }: FrameworkSnapshot, live: LiveFacts): QueryRows {
  const offers: Offer[] = [];
  for (const row of offersOf(tables, live, id, limits.offersShown)) {
    if (row?.list === "offers") offers.push(row.value);
    yield undefined;
  }
  yield { list, value: frameworkMessage(tables, id, record, live, offers) };
}

function* offersOf(tables: Tables, live: LiveFacts, frameworkId: string, maxOffers = Infinity): QueryRows {
  for (const id of [...(live.subscriptions.byFramework.get(frameworkId)?.offers ?? [])].slice(0, maxOffers)) {
    const offer = live.offers.get(id);
    if (offer === undefined) continue;
    const form = { reservations: "refined", allocationRole: offer.role } as const;
    yield { list: "offers", value: offerMessage(tables, live.hosts, offer, form) };
  }
}

function* agents(tables: Tables, snapshot: TablesSnapshot, live: LiveFacts): QueryRows {
  for (const [id, record] of snapshot.agents) {
    yield record.standing?.$case === "in" ? { list: "agents", value: agentMessage(tables, id, record, live) } : undefined;
  }
}

function* tasksByFramework(tables: Tables, live: LiveFacts, query: Extract<ClusterQuery, { about: "tasksByFramework" }>): QueryRows {
  const { frameworkId: only, withAgents = false } = query;
  const snapshot = new TablesSnapshot(tables, false);
  if (withAgents) yield* agents(tables, snapshot, live);
  for (const [list, all] of [
    ["frameworks", snapshot.frameworks],
    ["completedFrameworks", snapshot.removed],
  ] as const) {
    for (const framework of all) {
      yield undefined;
      if (only !== undefined && framework.id !== only) continue;
      yield* frameworkRow(tables, list, framework, live);
      yield* tasksOf(tables, snapshot, withAgents ? snapshot : tables, framework, live);
    }
  }
}

function* launches(tables: Tables, live: LiveFacts, query: Extract<ClusterQuery, { about: "launches" }>, filter: ViewFilter): QueryRows {
  const { taskId, offset, limit } = query;
  let passed = 0;
  for (const launchId of taskId === undefined
    ? launchesInOrder(tables, query.frameworkId, query.isOldestFirst)
    : launchesByTaskId(tables, taskId, query.frameworkId)) {
    if (passed === offset + limit) return;
    const task = tables.tasks.summary(launchId);
    const past = task === undefined ? tables.history.ofLaunch(launchId) : undefined;
    if (task === undefined && past?.task === undefined) continue;
    const isVisible = task === undefined ? isTaskVisible(filter, past!.task!) : isSummaryVisible(filter, task);
    if (isVisible) passed += 1;
    if (!isVisible || passed <= offset) yield undefined;
    else if (past !== undefined) yield { list: "completedTasks", value: finishedTask(past, live) };
    else yield rowOf(liveTask(tables, task!.record(), live));
  }
}

/** Yields, for each framework, the launch of the current task with this id and of the last finished one. */
function* launchesByTaskId(tables: Tables, taskId: string, frameworkId: string | undefined): Generator<string> {
  for (const id of frameworkId === undefined ? [...tables.frameworks.keys()] : [frameworkId]) {
    for (const record of [tables.taskById(id, taskId), tables.finishedById(id, taskId)?.task]) if (record !== undefined) yield record.launchId;
  }
}

/** Iterates over launch ids, so a task that ends meanwhile is found in the history. `shown` has the agent rows that the response reports. */
function* tasksOf(tables: Tables, snapshot: TablesSnapshot, shown: AgentRows, framework: FrameworkSnapshot, live: LiveFacts): QueryRows {
  const isOnNewAgent = ({ agentId }: TaskRecord): boolean => shown.agents.get(agentId) === undefined && tables.agents.has(agentId);
  const others: Row[] = [];
  const ended: Row[] = [];
  for (const launchId of [...tables.frameworkIndex(framework.id).live.values()]) {
    const record = tables.tasks.get(launchId);
    const past = record === undefined ? tables.history.ofLaunch(launchId) : undefined;
    if (past !== undefined) ended.push({ list: "completedTasks", value: finishedTask(past, live) });
    const row = record === undefined || isOnNewAgent(record) ? undefined : rowOf(liveTask(shown, record, live));
    if (row !== undefined && row.list !== "tasks") (row.list === "unreachableTasks" ? others : ended).push(row);
    yield row?.list === "tasks" ? row : undefined;
  }
  yield* others;
  for (const launchId of [...tables.frameworkIndex(framework.id).executors.values()]) {
    const record = tables.tasks.get(launchId);
    yield record === undefined || isOnNewAgent(record) ? undefined : { list: "executors", value: executorMessage(record) };
  }
  for (const row of snapshot.finished(framework)) yield { list: "completedTasks", value: finishedTask(row, live) };
  yield* ended;
}

/** Lists the roles that have a framework, a weight, a quota or a reservation. The amounts include descendant roles. */
function* roles(tables: Tables, live: LiveFacts): QueryRows {
  const frameworks = new Map<string, Set<string>>();
  const totals = { allocated: new Map(), offered: new Map(), reserved: new Map() } satisfies Record<string, Amounts>;
  const addRole = (role: string): void => {
    for (const each of [role, ...ancestorsOf(role)]) if (!frameworks.has(each)) frameworks.set(each, new Set());
  };
  for (const id of [...tables.frameworks.present]) {
    yield undefined;
    const { usedIn } = tables.frameworkIndex(id);
    for (const role of new Set([...rolesOf(tables.frameworks.get(id)?.info), ...usedIn.keys()])) {
      addRole(role);
      frameworks.get(role)!.add(id);
    }
    for (const [role, amounts] of usedIn) add(totals.allocated, role, amounts);
    for (const { role, offered } of live.allocator.talliesOf(id)) add(totals.offered, role, offered);
  }
  for (const role of [...tables.weights.keys(), ...tables.quota.byRole.keys()]) addRole(role);
  for (const { role } of tables.meta?.priorities?.roles ?? []) addRole(role);
  for (const record of existingValues(tables.agents)) {
    yield undefined;
    for (const { role, name, value } of standingOf(record) === "in" ? reservedOn(record) : []) {
      addRole(role);
      add(totals.reserved, role, new Map([[name, value]]));
    }
  }
  for (const name of [...frameworks.keys()].sort()) {
    const [allocated, offered, reserved] = [totals.allocated, totals.offered, totals.reserved].map((amounts) => scalars(amounts.get(name) ?? []));
    const resources = Resources.sum([allocated!, offered!]).toMesos({ reservations: "refined" });
    const ids = [...frameworks.get(name)!].map((value) => ({ value }));
    const role = { name, weight: tables.weights.get(name) ?? 1, frameworks: ids, resources };
    const quota = roleQuotaOf(name, tables.quota.byRole.get(name));
    // The default role has no quota, so the registry does not count its consumption.
    const consumed = (name === UNRESERVED ? allocated! : scalars(tables.consumption.of(name))).toMesos();
    yield {
      list: "roles",
      value: { role, quota, consumed, allocated: allocated!.toMesos(), offered: offered!.toMesos(), reserved: reserved!.toMesos() },
    };
  }
}

/** Amounts in thousandths, by role and then by resource name. */
type Amounts = Map<string, Map<string, number>>;

/** Adds the amounts to the role and to its ancestors. */
function add(amounts: Amounts, role: string, more: ReadonlyMap<string, number>): void {
  for (const each of [role, ...ancestorsOf(role)]) {
    let sums = amounts.get(each);
    if (sums === undefined) amounts.set(each, (sums = new Map()));
    for (const name of COUNTED) count(sums, name, more.get(name) ?? 0);
  }
}

/** Reads the counters of the tables. For a removed framework, only the tasks that remain to be killed are counted. */
function* taskCounts(tables: Tables): QueryRows {
  for (const frameworkId of [...tables.frameworksWithTasks]) {
    const isRemoved = isFrameworkRemoved(tables, frameworkId);
    for (const [agentId, counts] of [...tables.frameworkIndex(frameworkId).tasksOn]) {
      const states = new Map<TaskState, number>();
      addShown(states, standingOf(tables.agents.get(agentId)), counts);
      if (isRemoved) for (const state of [...states.keys()].filter(isTerminal)) states.delete(state);
      yield states.size === 0 ? undefined : { list: "taskCounts", value: { frameworkId, agentId, states } };
    }
  }
}

function* weights(tables: Tables): QueryRows {
  for (const [role, weight] of [...tables.weights].sort(([a], [b]) => (a < b ? -1 : 1))) yield { list: "weights", value: { role, weight } };
}

function* nothing(): QueryRows {}

function rowOf({ list, task }: ReturnType<typeof liveTask>): Row {
  return { list, value: task };
}

/** Only these resources are summed across agents. */
const COUNTED = ["cpus", "disk", "gpus", "mem"];

function reservedOn(record: AgentRecord): { readonly role: string; readonly name: string; readonly value: number }[] {
  const isReserved = record.info?.resources.some(({ role = UNRESERVED, reservations }) => role !== UNRESERVED || reservations.length > 0);
  const total = isReserved === true || record.reservations !== undefined ? totalOf(record) : undefined;
  const entries = total?.ok === true ? total.value.resources.entries : [];
  return entries.flatMap((entry) =>
    entry.role === UNRESERVED ? [] : { role: entry.role, name: entry.name, value: entry.kind === "scalar" ? entry.value : 0 },
  );
}
