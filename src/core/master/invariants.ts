/**
 * What must hold between any two steps of a leader. Recounts everything, so it is for tests and simulation; the names
 * say what is wrong when one fails.
 */
import { resourcesOf } from "../registry/tables/tasks.ts";
import { Resources } from "../model/resources/resources.ts";
import { limits } from "../model/bounds/limits.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { isConsumptionCounted } from "../registry/recount-consumption.ts";
import { totalOf } from "../registry/agent-total.ts";
import { count } from "../registry/count.ts";
import { AgentIndex, type Holding, hostsOf } from "../registry/indexes.ts";
import { executorIdOf, isExecutor, type Tables, taskIdOf } from "../registry/tables.ts";
import { isDeliverable, isToBeKilled, mayRun, shownState, shownStates } from "../registry/task-view.ts";
import { checkMaintenance } from "./maintenance/invariants.ts";
import { type MasterState, confirmedStream } from "./state/state.ts";
import { isEndedByMaster } from "./tasks/ended-by-master.ts";
import { checkOperations } from "./operations/invariants.ts";

export interface Violation {
  readonly invariant: string;
  readonly detail: string;
}

type Report = (invariant: string, holds: boolean, detail: string) => void;

export function violations(state: MasterState): Violation[] {
  const found: Violation[] = [];
  const report: Report = (invariant, holds, detail) => {
    if (!holds) found.push({ invariant, detail });
  };
  checkBooks(state.tables, report);
  checkStreams(state, report);
  checkFrameworks(state, report);
  checkOffers(state, report);
  checkAllocator(state, report);
  report("16.2 consumption is that of the registered agents' reservations and tasks", isConsumptionCounted(state.tables), "");
  checkOperations(state, report);
  checkMaintenance(state, report);
  // Those of an agent that just confirmed may still be given, some in each step.
  if (state.unfinished.isEmpty) checkOrders(state, report);
  return found;
}

/** 3.12: what is kept up to date equals what a recount yields. */
function checkBooks(tables: Tables, report: Report): void {
  const recount = new Map<string, AgentIndex>();
  const live = new Map<string, Map<string, string>>();
  for (const task of tables.tasks.values()) {
    const books = recount.get(task.agentId) ?? new AgentIndex();
    books.add(task, resourcesOf(task));
    recount.set(task.agentId, books);
    const ids = live.get(task.frameworkId) ?? new Map<string, string>();
    const name = isExecutor(task) ? `executor ${task.launchId}` : taskIdOf(task);
    report("1.5 a task id names one live row", !ids.has(name), name);
    live.set(task.frameworkId, ids.set(name, task.launchId));
    const term = tables.agents.get(task.agentId)?.term ?? Infinity;
    report("6.2 no task is of a later term than its agent", task.agentTerm <= term, task.launchId);
  }
  for (const id of new Set([...recount.keys(), ...tables.agents.keys()])) {
    const kept = tables.agentIndex(id);
    const counted = recount.get(id) ?? new AgentIndex();
    report("9.1 the digest is that of the rows", kept.digest.equals(counted.digest), id);
    report("the launches of an agent are those of its rows", sameSet(kept.launches, counted.launches), id);
    const hosts = new Set([...kept.launches].flatMap((launch) => hostsOf(tables.tasks.get(launch)!)));
    report("6.8, 6.9 the tasks of an executor, or of a group, are those of its rows", [...hosts].every((run) => sameSet(kept.membersOf(run), counted.membersOf(run))), id);
    report("6.8 the running tasks of an executor are counted right", [...hosts].every((run) => kept.runningIn.get(run) === counted.runningIn.get(run)), id);
    report("the settled launches are those of its rows", sameSet(kept.settled, counted.settled), id);
    const hasVerdicts = [...counted.launches].some((launch) => tables.tasks.get(launch)!.settled || tables.wasAway(id));
    report("7.5 the agents with verdicts are those of the rows", tables.agentsWithVerdicts.has(id) === hasVerdicts, id);
    report("the orders of an agent are counted right", kept.orders === counted.orders, `${id}: ${kept.orders}, not ${counted.orders}`);
    report("4.3 used is what rows without end take", sameHoldings(kept.holdings, counted.holdings), id);
  }
  for (const [id, ids] of live) {
    const kept = tables.frameworkIndex(id);
    const rows = [...ids.values()].map((launchId) => tables.tasks.get(launchId)!);
    const tasks = rows.filter((row) => !isExecutor(row));
    const same = kept.live.size === tasks.length && tasks.every((row) => kept.live.get(taskIdOf(row)) === row.launchId);
    report("the live tasks of a framework are those of its rows", same, id);
    const running = rows.filter(mayRun);
    const executors = running.filter(isExecutor);
    report("6.8 an executor is known by its id on its agent", executors.every((row) => tables.executorOn(row.agentId, id, executorIdOf(row))?.launchId === row.launchId), id);
    const cpus = running.reduce((sum, task) => sum + resourcesOf(task).scalar("cpus"), 0);
    report("what a framework uses is counted right", (kept.used.get("cpus") ?? 0) === cpus && kept.running === running.length - executors.length, id);
    const agents = [...recount].filter(([, books]) => [...books.launches].some((launch) => tables.tasks.get(launch)!.frameworkId === id));
    report("the agents of a framework are those of its rows", sameSet(kept.agents, new Map(agents)), id);
  }
  checkTaskCounts(tables, report);
  const shown = new Map<TaskState, number>();
  for (const task of tables.tasks.values()) if (!isExecutor(task)) shown.set(shownState(tables, task).state, (shown.get(shownState(tables, task).state) ?? 0) + 1);
  const counts = shownStates(tables);
  report("tasks are counted right by the state that is shown", sameSet(shown, counts) && [...shown].every(([state, count]) => counts.get(state) === count), "");
  const members = [...tables.agents.values()].filter(({ standing }) => standing?.$case === "in");
  report("members are counted right", members.length === tables.agentsIn, `${tables.agentsIn}, not ${members.length}`);
  const generations = Map.groupBy(members, ({ generation }) => generation);
  const { generations: kept } = tables.agents;
  report("members are counted right by generation", sameSet(generations, kept) && [...generations].every(([one, { length }]) => kept.get(one) === length), "");
}

function checkTaskCounts(tables: Tables, report: Report): void {
  const counted = new Map<string, number>();
  const ended = [...tables.history.values()].flatMap(({ task }) => task ?? []);
  const tasks = [...tables.tasks.values(), ...ended].filter((row) => !isExecutor(row));
  for (const { frameworkId, agentId, latestState } of tasks) count(counted, `${frameworkId} ${agentId} ${latestState}`, 1);
  const kept = [...tables.frameworksWithTasks].flatMap((id) =>
    [...tables.frameworkIndex(id).tasksOn].flatMap(([agentId, states]) => [...states].map(([state, number]) => [`${id} ${agentId} ${state}`, number] as const)),
  );
  const same = kept.length === counted.size && kept.every(([key, number]) => counted.get(key) === number);
  report("the tasks of a framework on an agent are counted right, with those in history", same, "");
}

function checkStreams(state: MasterState, report: Report): void {
  const { agents, deadlines, endingsTold, tables } = state;
  for (const [id, stream] of agents.confirmed) {
    report("13.4 an agent's confirmed stream is open", agents.open.get(stream.session) === stream, id);
    report("an agent's confirmed stream claims its id", stream.agentId === id && stream.phase === "confirmed", id);
    report("9.4 a confirmed agent is in", tables.agents.get(id)?.standing?.$case === "in", id);
  }
  for (const id of agents.settling) report("9.4 an agent is not confirmed before its list is settled", !agents.confirmed.has(id), id);
  for (const id of agents.claimed) {
    for (const stream of agents.claiming(id)) {
      report("a claim is of an open stream", agents.open.get(stream.session) === stream && stream.agentId === id, id);
      report("8.6 one process has an id", stream.phase !== "confirmed" || agents.confirmed.get(id) === stream, id);
    }
  }
  const contests = [...agents.open.values()].filter(({ contest }) => contest !== undefined);
  for (const { session, agentId } of contests) report("8.6 a contest for an id ends some time", deadlines.has(`probe/${session}`), agentId);
  for (const launchId of endingsTold.waiting.keys()) {
    const record = tables.tasks.get(launchId);
    report("4.5 only what a master ended waits for its framework", record === undefined || isEndedByMaster(tables, record), launchId);
  }
}

function checkFrameworks(state: MasterState, report: Report): void {
  const { tables, deadlines } = state;
  const { byFramework: frameworks, byId } = state.subscriptions;
  report("13.4 a framework has one stream", frameworks.size === byId.size, "");
  for (const [id, stream] of frameworks) {
    report("a stream is its framework's", byId.get(stream.id) === stream, id);
    const standing = tables.frameworks.get(id)?.standing?.$case;
    report("a subscribed framework is not removed", standing !== undefined && standing !== "removedAt", id);
    report("5.2 it is written as subscribed", standing === "subscribed" || state.readOnly !== "", id);
  }
  for (const [id, { standing }] of tables.frameworks) {
    const away = standing?.$case !== "removedAt" && !frameworks.has(id);
    report("10.5 a framework that is away has a deadline", away === deadlines.has(`framework/${id}`), id);
  }
}

/** 10.2. */
function checkOffers(state: MasterState, report: Report): void {
  const { offers, offersByAgent, subscriptions, tables } = state;
  for (const offer of offers.values()) {
    report("5.4 offers are of confirmed agents", confirmedStream(state, offer.agentId) !== undefined, offer.id);
    report("offers are of active agents", tables.agents.get(offer.agentId)?.deactivated === false, offer.id);
    const stream = subscriptions.byId.get(offer.subscription);
    report("an offer is its framework's", stream?.offers.has(offer.id) ?? true, offer.id);
    report("an offer is known by its agent", offersByAgent.get(offer.agentId)?.has(offer.id) === true, offer.id);
  }
}

/** 10.2: offered + used never exceeds the total, unless the agent came back smaller; both are what the books say. */
function checkAllocator(state: MasterState, report: Report): void {
  for (const { invariant, detail } of state.allocator.invariants()) report(`allocator: ${invariant}`, false, detail);
  for (const agentId of state.agents.confirmed.keys()) {
    const strangers = Resources.sum([...state.unaccounted.on(agentId), state.leftovers.get(agentId)?.ports ?? Resources.none]);
    const holdings = state.allocator.holdingsOn(agentId);
    const used = Resources.sum(holdings.map((holding) => holding.used));
    const booked = state.tables.agentIndex(agentId).used.add(strangers);
    report("4.3 the allocator's used is that of the books", used.equals(booked), `${agentId}: ${used}, not ${booked}`);
    const offered = [...(state.offersByAgent.get(agentId) ?? [])].map((id) => state.offers.get(id)!.resources);
    const set = Resources.sum(holdings.map((holding) => holding.offered));
    report("10.2 what is offered has an offer", set.equals(Resources.sum(offered).exclusive()), agentId);
    if (state.allocator.isOverCommitted(agentId)) continue;
    const total = totalOf(state.tables.agents.get(agentId)!);
    report("10.2 offered + used is within the total", total.ok && total.value.resources.contains(used.add(set)), agentId);
  }
}

/** 6.1: an order without word on a live session is said again some time. */
function checkOrders(state: MasterState, report: Report): void {
  for (const task of state.tables.tasks.values()) {
    const stream = confirmedStream(state, task.agentId);
    if (task.latestState !== TaskState.TASK_STAGING || stream === undefined) continue;
    // A launch in the backlog is sent when the agent has read the earlier ones, which can take several steps.
    const isQueued = stream.backlog.has(task.launchId) && (stream.unread >= limits.deliveryBytes || !state.unfinished.isEmpty);
    const watched = state.deadlines.has(`launch/${task.launchId}`) || isQueued;
    const isOrdered = isToBeKilled(state.tables, task) || isDeliverable(state.tables, task, state.epoch.generation);
    report("6.1 an order without word is watched", watched || !isOrdered, task.launchId);
  }
}

interface Keyed<K> {
  readonly size: number;
  keys(): Iterable<K>;
  has(key: K): boolean;
}

function sameSet<K>(a: Keyed<K>, b: Keyed<K>): boolean {
  return a.size === b.size && [...a.keys()].every((key) => b.has(key));
}

function sameHoldings(a: Iterable<Holding>, b: Iterable<Holding>): boolean {
  const sums = (all: Iterable<Holding>) =>
    new Map([...all].map(({ frameworkId, role, used, clashing }) => [`${frameworkId}\0${role}`, Resources.sum([used, ...clashing])]));
  const [left, right] = [sums(a), sums(b)];
  return left.size === right.size && [...left].every(([key, sum]) => right.get(key)?.equals(sum) === true);
}
