/**
 * Questions about the whole cluster, answered row by row: whoever asks takes some at a time, each true when it is taken, and
 * what is there all the time comes once (13.9). Rows come in the order in which Mesos lists them.
 */
import { limits } from "../../../model/limits.ts";
import { ancestorsOf } from "../../../model/roles.ts";
import { UNRESERVED } from "../../../model/resources/resource-entries.ts";
import { Resources } from "../../../model/resources/resources.ts";
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type {
  Response_GetAgents_Agent as Agent,
  Response_GetExecutors_Executor as Executor,
  Response_GetFrameworks_Framework as Framework,
} from "../../../wire/gen/mesos/v1/master/master.ts";
import type { Offer, Resource, Role, Task, TaskState, WeightInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { rolesOf } from "../../../model/framework-info.ts";
import { isTerminal } from "../../../model/task-state.ts";
import { totalOf } from "../../registry/agent-total.ts";
import { count } from "../../registry/count.ts";
import { type FrameworkThen, Moment } from "../../registry/moment.ts";
import { isExecutor, type Tables } from "../../registry/tables.ts";
import { standingOf } from "../../registry/tables/agents.ts";
import { launchesInOrder } from "../launch-order.ts";
import type { LiveFacts } from "../live-facts.ts";
import { type Sight, userOf, WHOLE } from "../sight.ts";
import { agentMessage } from "./agent.ts";
import { frameworkMessage } from "./framework.ts";
import { offerMessage } from "./offer.ts";
import { scalars } from "./resources.ts";
import { executorMessage, finishedTask, listOf, liveTask, type TaskList } from "./task.ts";
import { addShown, type AgentRows, isFrameworkRemoved, shownState } from "../../registry/task-view.ts";

/** What is in each of Mesos' lists. */
export interface ListOf {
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
  readonly taskCounts: TaskCounts;
}

/** A role with what is used, offered and reserved in it and below. */
export interface RoleRow {
  readonly role: Role;
  readonly allocated: readonly Resource[];
  readonly offered: readonly Resource[];
  readonly reserved: readonly Resource[];
}

/** How many tasks of a framework are or were on an agent, by their states. */
export interface TaskCounts {
  readonly frameworkId: string;
  readonly agentId: string;
  readonly states: ReadonlyMap<TaskState, number>;
}

export type Row = { [L in keyof ListOf]: { readonly list: L; readonly value: ListOf[L] } }[keyof ListOf];

/** `state`: tasks, frameworks and agents, all as of one moment. `snapshot`: the same, for subscribers of what changes after it. */
export type Question =
  | { readonly about: "state" | "snapshot" | "tasks" | "executors" | "frameworks" | "agents" | "roles" | "weights" | "taskCounts" }
  /** Nothing: the answer shows that this master leads. */
  | { readonly about: "leadership" }
  /** The newest launches first, or the oldest, of all or of one framework, in all states; `limit` of them behind `offset`. */
  | {
      readonly about: "launches";
      readonly frameworkId?: string | undefined;
      readonly taskId?: string | undefined;
      readonly isOldestFirst: boolean;
      readonly offset: number;
      readonly limit: number;
    }
  /** All outstanding offers of a framework: with the framework only the first are shown. */
  | { readonly about: "offers"; readonly frameworkId: string }
  /**
   * Each framework, or the one of this id, followed by its tasks. `withAgents`: before them all agents, as which the tasks are
   * told then; of an agent that came since nothing is.
   */
  | { readonly about: "tasksByFramework"; readonly frameworkId?: string | undefined; readonly withAgents?: boolean };

/** Yields once for each row that it examines, so that the caller can end its step: undefined if the row is skipped or deferred. */
export type Answer = Generator<Row | undefined, void>;

/** `sight`: of launches, only those count that are seen; the rest of what is not is left to `visible`. */
export function answerTo(tables: Tables, live: LiveFacts, question: Question, sight = WHOLE): Answer {
  switch (question.about) {
    case "state":
    case "snapshot":
      return state(tables, live);
    case "tasks":
      return tasks(new Moment(tables), live);
    case "executors":
      return executors(new Moment(tables).launches);
    case "frameworks":
      return frameworks(tables, new Moment(tables, false), live);
    case "agents":
      return agents(tables, new Moment(tables, false), live);
    case "roles":
      return roles(tables, live);
    case "weights":
      return weights(tables);
    case "taskCounts":
      return taskCounts(tables);
    case "leadership":
      return nothing();
    case "launches":
      return launches(tables, live, question, sight);
    case "offers":
      return offersOf(tables, live, question.frameworkId);
    case "tasksByFramework":
      return tasksByFramework(tables, live, question);
  }
}

function* state(tables: Tables, live: LiveFacts): Answer {
  const moment = new Moment(tables);
  yield* tasks(moment, live);
  yield* executors(moment.launches);
  yield* frameworks(tables, moment, live);
  yield* agents(tables, moment, live);
}

/** Those on lost agents wait until the others are listed. */
function* tasks(moment: Moment, live: LiveFacts): Answer {
  const deferred: Record<Exclude<TaskList, "tasks">, TaskRecord[]> = { unreachableTasks: [], completedTasks: [] };
  const toRow = (record: TaskRecord): Row => rowOf(liveTask(moment, record, live));
  for (const record of moment.launches) {
    const list = isExecutor(record) ? undefined : listOf(shownState(moment, record));
    if (list !== undefined && list !== "tasks") deferred[list].push(record);
    yield list === "tasks" ? toRow(record) : undefined;
  }
  for (const record of deferred.unreachableTasks) yield toRow(record);
  for (const framework of [...moment.frameworks, ...moment.removed]) {
    yield undefined;
    for (const row of moment.finished(framework)) yield { list: "completedTasks", value: finishedTask(row, live) };
  }
  for (const record of deferred.completedTasks) yield toRow(record);
}

function* executors(rows: Iterable<TaskRecord>): Answer {
  for (const record of rows) yield isExecutor(record) ? { list: "executors", value: executorMessage(record) } : undefined;
}

function* frameworks(tables: Tables, moment: Moment, live: LiveFacts): Answer {
  for (const framework of moment.frameworks) yield* frameworkRow(tables, "frameworks", framework, live);
  for (const framework of moment.removed) yield* frameworkRow(tables, "completedFrameworks", framework, live);
}

function* frameworkRow(tables: Tables, list: "frameworks" | "completedFrameworks", { id, record }: FrameworkThen, live: LiveFacts): Answer {
  const offers: Offer[] = [];
  for (const row of offersOf(tables, live, id, limits.offersShown)) {
    if (row?.list === "offers") offers.push(row.value);
    yield undefined;
  }
  yield { list, value: frameworkMessage(tables, id, record, live, offers) };
}

function* offersOf(tables: Tables, live: LiveFacts, frameworkId: string, most = Infinity): Answer {
  for (const id of [...(live.subscriptions.byFramework.get(frameworkId)?.offers ?? [])].slice(0, most)) {
    const offer = live.offers.get(id);
    if (offer === undefined) continue;
    const form = { reservations: "refined", allocationRole: offer.role } as const;
    yield { list: "offers", value: offerMessage(tables, offer, form) };
  }
}

function* agents(tables: Tables, moment: Moment, live: LiveFacts): Answer {
  for (const [id, record] of moment.agents) {
    yield record.standing?.$case === "in" ? { list: "agents", value: agentMessage(tables, id, record, live) } : undefined;
  }
}

function* tasksByFramework(tables: Tables, live: LiveFacts, question: Extract<Question, { about: "tasksByFramework" }>): Answer {
  const { frameworkId: only, withAgents = false } = question;
  const moment = new Moment(tables, false);
  if (withAgents) yield* agents(tables, moment, live);
  for (const [list, all] of [
    ["frameworks", moment.frameworks],
    ["completedFrameworks", moment.removed],
  ] as const) {
    for (const framework of all) {
      yield undefined;
      if (only !== undefined && framework.id !== only) continue;
      yield* frameworkRow(tables, list, framework, live);
      yield* tasksOf(tables, moment, withAgents ? moment : tables, framework, live);
    }
  }
}

function* launches(tables: Tables, live: LiveFacts, question: Extract<Question, { about: "launches" }>, sight: Sight): Answer {
  const { taskId, offset, limit } = question;
  let passed = 0;
  for (const launchId of taskId === undefined
    ? launchesInOrder(tables, question.frameworkId, question.isOldestFirst)
    : named(tables, taskId, question.frameworkId)) {
    if (passed === offset + limit) return;
    const record = tables.tasks.get(launchId);
    const past = record === undefined ? tables.history.ofLaunch(launchId) : undefined;
    const { frameworkId, info } = record ?? past?.task ?? {};
    if (frameworkId === undefined) continue;
    const isSeen = sight.task(frameworkId, userOf(info));
    if (isSeen) passed += 1;
    if (!isSeen || passed <= offset) yield undefined;
    else if (past !== undefined) yield { list: "completedTasks", value: finishedTask(past, live) };
    else yield rowOf(liveTask(tables, record!, live));
  }
}

/** Each framework's task of that id, and the last one that has ended. */
function* named(tables: Tables, taskId: string, frameworkId: string | undefined): Generator<string> {
  for (const id of frameworkId === undefined ? [...tables.frameworks.keys()] : [frameworkId]) {
    for (const record of [tables.taskById(id, taskId), tables.finishedById(id, taskId)?.task]) if (record !== undefined) yield record.launchId;
  }
}

/** Each by its launch: what has ended since the first was looked at is found in history. `shown`: the agents as they are told. */
function* tasksOf(tables: Tables, moment: Moment, shown: AgentRows, framework: FrameworkThen, live: LiveFacts): Answer {
  const isNews = ({ agentId }: TaskRecord): boolean => shown.agents.get(agentId) === undefined && tables.agents.has(agentId);
  const others: Row[] = [];
  const ended: Row[] = [];
  for (const launchId of [...tables.frameworkIndex(framework.id).live.values()]) {
    const record = tables.tasks.get(launchId);
    const past = record === undefined ? tables.history.ofLaunch(launchId) : undefined;
    if (past !== undefined) ended.push({ list: "completedTasks", value: finishedTask(past, live) });
    const row = record === undefined || isNews(record) ? undefined : rowOf(liveTask(shown, record, live));
    if (row !== undefined && row.list !== "tasks") (row.list === "unreachableTasks" ? others : ended).push(row);
    yield row?.list === "tasks" ? row : undefined;
  }
  yield* others;
  for (const launchId of [...tables.frameworkIndex(framework.id).executors.values()]) {
    const record = tables.tasks.get(launchId);
    yield record === undefined || isNews(record) ? undefined : { list: "executors", value: executorMessage(record) };
  }
  for (const row of moment.finished(framework)) yield { list: "completedTasks", value: finishedTask(row, live) };
  yield* ended;
}

/** Known by a framework, a weight or a reservation; with what is used and offered in them and below. */
function* roles(tables: Tables, live: LiveFacts): Answer {
  const frameworks = new Map<string, Set<string>>();
  const held = { allocated: new Map(), offered: new Map(), reserved: new Map() } satisfies Record<string, Amounts>;
  const know = (role: string): void => {
    for (const each of [role, ...ancestorsOf(role)]) if (!frameworks.has(each)) frameworks.set(each, new Set());
  };
  for (const id of [...tables.frameworks.present]) {
    yield undefined;
    const { usedIn } = tables.frameworkIndex(id);
    for (const role of new Set([...rolesOf(tables.frameworks.get(id)?.info), ...usedIn.keys()])) {
      know(role);
      frameworks.get(role)!.add(id);
    }
    for (const [role, amounts] of usedIn) add(held.allocated, role, amounts);
    for (const { role, offered } of live.allocator.talliesOf(id)) add(held.offered, role, offered);
  }
  for (const role of tables.weights.keys()) know(role);
  for (const record of [...tables.agents.values()]) {
    yield undefined;
    for (const { role, name, value } of reservedOn(record)) {
      know(role);
      add(held.reserved, role, new Map([[name, value]]));
    }
  }
  for (const name of [...frameworks.keys()].sort()) {
    const [allocated, offered, reserved] = [held.allocated, held.offered, held.reserved].map((amounts) => scalars(amounts.get(name) ?? []));
    const resources = Resources.sum([allocated!, offered!]).toMesos({ reservations: "refined" });
    const ids = [...frameworks.get(name)!].map((value) => ({ value }));
    const role = { name, weight: tables.weights.get(name) ?? 1, frameworks: ids, resources };
    yield { list: "roles", value: { role, allocated: allocated!.toMesos(), offered: offered!.toMesos(), reserved: reserved!.toMesos() } };
  }
}

/** Thousandths by name, by role. */
type Amounts = Map<string, Map<string, number>>;

/** To the role, and to those above it. */
function add(amounts: Amounts, role: string, more: ReadonlyMap<string, number>): void {
  for (const each of [role, ...ancestorsOf(role)]) {
    let sums = amounts.get(each);
    if (sums === undefined) amounts.set(each, (sums = new Map()));
    for (const name of COUNTED) count(sums, name, more.get(name) ?? 0);
  }
}

/** From what the tables count. Of a removed framework, tasks that are to be killed. */
function* taskCounts(tables: Tables): Answer {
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

function* weights(tables: Tables): Answer {
  for (const [role, weight] of [...tables.weights].sort(([a], [b]) => (a < b ? -1 : 1))) yield { list: "weights", value: { role, weight } };
}

function* nothing(): Answer {}

function rowOf({ list, task }: ReturnType<typeof liveTask>): Row {
  return { list, value: task };
}

/** Only these are added up over agents. */
const COUNTED = ["cpus", "disk", "gpus", "mem"];

function reservedOn(record: AgentRecord): { readonly role: string; readonly name: string; readonly value: number }[] {
  const isReserved = record.info?.resources.some(({ role = UNRESERVED, reservations }) => role !== UNRESERVED || reservations.length > 0);
  const total = isReserved === true || record.applied !== undefined ? totalOf(record) : undefined;
  const entries = total?.ok === true ? total.value.resources.entries : [];
  return entries.flatMap((entry) =>
    entry.role === UNRESERVED ? [] : { role: entry.role, name: entry.name, value: entry.kind === "scalar" ? entry.value : 0 },
  );
}
