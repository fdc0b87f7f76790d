/**
 * Settles the differences between the registry and an agent's list (9.3), each an ordinary write with its words. A list
 * may be long, so that takes several steps; only after the last of them is the agent confirmed and told anything (9.4).
 */
import { MAX_ID_BYTES } from "../../../model/ids.ts";
import { Resources } from "../../../model/resources/resources.ts";
import { isTerminal, stateName } from "../../../model/task-state.ts";
import type { HeldTask, Settle } from "../../../../wire/gen/mesarch/v1/agents.ts";
import type { DeferredKill, TaskRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../../wire/gen/mesos/v1/mesos.ts";
import { adopt, catchUp } from "./adopt.ts";
import { deferredKillsOf } from "../../tasks/deferred-kills.ts";
import * as history from "../../tasks/history.ts";
import { type HeldStanding, type RowStanding, type Verdict, verdictOn } from "./table.ts";
import { type Ending, KILLED_BEFORE_START, end } from "../../tasks/ended-by-master.ts";
import { isDeliverable, isFrameworkRemoved, isToBeKilled } from "../../../registry/task-view.ts";
import { mark, markRest } from "../../tasks/kill.ts";
import { isComplete, isStranded, type Listed, possiblyStranded } from "./stranded.ts";
import { afterwards, inSteps } from "../../state/in-steps.ts";
import type { AgentStream, MasterState } from "../../state/state.ts";
import type { UnaccountedTask } from "../../state/unaccounted-tasks.ts";
import { wasRemoved } from "../../frameworks/admission.ts";
import type { Tx } from "../../step/tx.ts";

/** Problems of different kinds that one alarm names. */
const PROBLEMS = 10;
/** What one entry costs, in items of a step: most differences write a row. */
const ENTRY_COST = 10;
/** The same of marking what is left of a group. */
const GROUP_COST = 50;

/** The agent as it will be once settled. */
interface Settling {
  readonly agentId: string;
  /** For rows of adopted tasks. */
  readonly term: number;
  /** Tasks the registry does not know, and states that it is behind, are taken over (4.2, 13.2). */
  readonly adopting: boolean;
}

/** What to tell the agent after its confirmation. */
export interface Orders extends Settle {
  /** Launches it does not hold and has to start. */
  readonly missing: string[];
  /** Tasks without a row that have to end. */
  readonly kill: string[];
}

/**
 * @param term of the agent once it is confirmed.
 * @param confirm takes it in; not called if its stream ended, or was refused, before all was settled.
 */
export function settle(
  state: MasterState,
  tx: Tx,
  stream: AgentStream,
  term: number,
  list: readonly HeldTask[],
  confirm: (tx: Tx, orders: Orders) => void,
): void {
  const { agentId, adopting } = stream;
  const agent: Settling = { agentId, term, adopting };
  const orders: Orders = { missing: [], start: [], cancel: [], forget: [], kill: [] };
  const strangers = new Map<string, UnaccountedTask>();
  const listed = new Set(list.map(({ launchId }) => launchId));
  const groups = Map.groupBy(list, ({ group }) => group?.id);
  const problems = new Problems();
  /** Of what never started one task of each group, or of each executor. */
  const unstarted = new Map<string, TaskRecord>();
  /** The launch ids of tasks that could not be adopted, by framework id and task id. */
  const unadopted = new Map<string, string>();
  let vanished = 0;
  state.agents.settle(stream);
  // First what is over: what was launched since a backup may have its id.
  const lacking = [...state.tables.agentIndex(agentId).launches].filter((launchId) => !listed.has(launchId));
  inSteps(
    state,
    tx,
    lacking,
    (next, launchId) => {
      const row = state.tables.tasks.get(launchId);
      if (row === undefined) return;
      const verdict = verdictOn(standingOf(state, agent, row, undefined), "absent");
      carryOut(state, next, orders, verdict, launchId, row);
      if (verdict.end !== undefined && row.latestState === TaskState.TASK_STAGING && !isComplete(groups.get(row.group?.id)))
        unstarted.set(hostOf(row), row);
      if (verdict.alarm !== undefined) vanished += 1;
    },
    ENTRY_COST,
  );
  inSteps(
    state,
    tx,
    list,
    (next, held) => {
      const row = state.tables.tasks.get(held.launchId);
      const verdict = verdictOn(standingOf(state, agent, row, held), standingOfHeld(held));
      carryOut(state, next, orders, verdict, held.launchId, row);
      if (verdict.end !== undefined && row?.latestState === TaskState.TASK_STAGING) unstarted.set(hostOf(row), row);
      if (row !== undefined && verdict.catchUp === true && agent.adopting) catchUp(state, next, agent, row, held);
      const problem = verdict.adopt === true ? adopt(state, next, agent, held) : undefined;
      if (verdict.stranger || problem !== undefined) strangers.set(held.launchId, { resources: resourcesOf(held), runId: held.runId });
      if (problem !== undefined) unadopted.set(`${held.frameworkId}/${held.taskId}`, held.launchId);
      if (verdict.alarm !== undefined) problems.note(held, verdict.alarm);
      if (problem !== undefined) problems.note(held, `cannot be adopted: ${problem}`);
    },
    ENTRY_COST,
  );
  afterwards(state, tx, (next) => {
    state.unaccounted.set(agentId, strangers);
    // What cannot be delivered any more shares that with its group. Its executor may have tasks that the registry only now heard of.
    inSteps(state, next, unstarted.values(), (each, row) => markRest(state, each, row), GROUP_COST);
    markStranded(state, next, agentId, { launchIds: listed, groups });
    applyDeferredKills(state, next, agentId, unadopted, orders);
    if (vanished > 1) problems.add(`${vanished} started tasks are no longer on it`);
    problems.tell(next, agentId);
    afterwards(state, next, (last) => {
      if (state.agents.settled(stream)) confirm(last, orders);
    });
  });
}

function hostOf({ group, runId = "" }: TaskRecord): string {
  return group?.id ?? runId;
}

/** Writes the kill marks that an interrupted settlement, or an older version, did not commit. */
function markStranded(state: MasterState, tx: Tx, agentId: string, listed: Listed): void {
  const markIfStranded = (next: Tx, launchId: string): void => {
    const row = state.tables.tasks.get(launchId);
    if (row !== undefined && isStranded(state, row, listed)) mark(state, next, row, undefined);
  };
  inSteps(state, tx, possiblyStranded(state.tables, agentId), markIfStranded, ENTRY_COST);
}

/** The confirmation removes these kills from the agent's row, so an interrupted settlement finds them again. */
function applyDeferredKills(state: MasterState, tx: Tx, agentId: string, unadopted: ReadonlyMap<string, string>, orders: Orders): void {
  const apply = (next: Tx, { frameworkId, taskId, graceMs }: DeferredKill): void => {
    const row = state.tables.taskById(frameworkId, taskId);
    if (row?.agentId === agentId) mark(state, next, row, graceMs);
    const launchId = unadopted.get(`${frameworkId}/${taskId}`);
    if (launchId !== undefined) orders.kill.push(launchId);
  };
  inSteps(state, tx, deferredKillsOf(state, agentId), apply, ENTRY_COST);
}

function carryOut(state: MasterState, tx: Tx, orders: Orders, verdict: Verdict, launchId: string, row: TaskRecord | undefined): void {
  if (row !== undefined && verdict.end !== undefined) end(state, tx, row, endingOf(row, verdict.end));
  if (row !== undefined && verdict.retire) history.retire(state, tx, row);
  if (verdict.order === "launch") orders.missing.push(launchId);
  else if (verdict.order !== undefined) orders[verdict.order].push(launchId);
}

function standingOf(state: MasterState, agent: Settling, row: TaskRecord | undefined, held: HeldTask | undefined): RowStanding {
  const { tables, leadership } = state;
  if (row === undefined) return held === undefined ? "unknown" : standingWithoutRow(state, agent, held);
  if (row.agentId !== agent.agentId) return "elsewhere";
  if (row.settled) return "settled";
  if (isTerminal(row.state)) return "ended";
  // It has only reported on the preparation of its volumes (21.9).
  if (row.latestState === TaskState.TASK_STARTING && held?.unstarted === true) return isToBeKilled(tables, row) ? "toBeKilled" : "undeliverable";
  if (row.latestState !== TaskState.TASK_STAGING) return "started";
  if (isToBeKilled(tables, row)) return "toBeKilled";
  return isDeliverable(tables, row, leadership.generation) ? "deliverable" : "undeliverable";
}

function standingWithoutRow(state: MasterState, agent: Settling, held: HeldTask): RowStanding {
  const { tables } = state;
  const past = tables.history.ofLaunch(held.launchId)?.task;
  // Who went to history as unreachable (4.2) did not end.
  if (past !== undefined && isTerminal(past.state)) return "history";
  if (tables.frameworks.has(held.frameworkId)) {
    if (isFrameworkRemoved(tables, held.frameworkId)) return "ownerless";
  } else if (wasRemoved(state, held.frameworkId)) {
    return "ownerless";
  }
  return agent.adopting ? "adoptable" : "unknown";
}

function standingOfHeld(held: HeldTask): HeldStanding {
  if (isTerminal(held.state)) return "ended";
  return held.unstarted ? "unstarted" : "alive";
}

function endingOf(row: TaskRecord, state: TaskState): Ending {
  // The agent had said how it ended, only its framework was not told yet: that stands (7.4).
  if (isTerminal(row.latestState)) {
    const latest = row.latestState as TaskState;
    return { state: latest, reason: Reason.REASON_RECONCILIATION, message: `The agent reported ${stateName(latest)}` };
  }
  switch (state) {
    case TaskState.TASK_KILLED:
      return KILLED_BEFORE_START;
    case TaskState.TASK_DROPPED:
      return { state, reason: Reason.REASON_AGENT_REMOVED, message: "Its agent was unreachable before it was started" };
    default:
      return { state, reason: Reason.REASON_TASK_UNKNOWN, message: "The task is unknown to its agent" };
  }
}

function resourcesOf(held: HeldTask): Resources {
  const parsed = Resources.fromMesos(held.info?.resources ?? []);
  return parsed.ok ? parsed.value : Resources.none;
}

/** What is wrong with an agent's list: one alarm, however many tasks it is about. */
class Problems {
  readonly #counts = new Map<string, { readonly first: HeldTask; more: number }>();
  readonly #others: string[] = [];

  note(held: HeldTask, problem: string): void {
    const known = this.#counts.get(problem);
    if (known === undefined) this.#counts.set(problem, { first: held, more: 0 });
    else known.more += 1;
  }

  add(problem: string): void {
    this.#others.push(problem);
  }

  tell(tx: Tx, agentId: string): void {
    const all = [...this.#others];
    for (const [problem, { first, more }] of [...this.#counts].slice(0, PROBLEMS)) {
      const task = `task ${first.taskId.slice(0, MAX_ID_BYTES)} (launch ${first.launchId.slice(0, MAX_ID_BYTES)})`;
      all.push(`${task} ${problem}${more === 0 ? "" : ` (and ${more} more like it)`}`);
    }
    if (all.length > 0) tx.send({ kind: "alarm", cause: `agent/${agentId}`, message: `agent ${agentId}: ${all.join("; ")}` });
  }
}
