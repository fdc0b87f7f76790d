/**
 * What the master tells about tasks without being told by an agent: answers to RECONCILE (10.4, 5.4; Mesos 9), and
 * what only a master can tell (7.5).
 */
import { existingKeys, existingValues } from "../../../util/base/existing.ts";
import { TaskState, TaskStatus_Arrival as Arrival, TaskStatus_Reason as Reason, type TaskStatus } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Call_Reconcile, Call_Reconcile_Origin as Origin } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isTerminal } from "../../model/task-state.ts";
import { isExecutor, type Tables, taskIdOf } from "../../registry/tables.ts";
import { cancelLaunch, remembersLaunches } from "./arrival.ts";
import { isAnyAwaited, isAwaited } from "./unheard-after-restore.ts";
import { sayStatus, sendUpdate } from "../outbound/to-framework.ts";
import { inSteps } from "../state/in-steps.ts";
import * as mesosEvents from "../outbound/mesos-events.ts";
import * as notices from "../outbound/operator-events.ts";
import * as settled from "./ended-by-master.ts";
import { LATEST_STATE, UNKNOWN_TO_AGENT } from "../../model/reconciliation.ts";
import { TaskSummary } from "../../registry/task-summary.ts";
import { toldState } from "../../registry/task-view.ts";
import type { Subscription, MasterState } from "../state/state.ts";
import { type Verdict, masterStatus, reconciledStatus } from "../outbound/task-status.ts";
import type { Tx } from "../step/tx.ts";

/** RECONCILE. Without tasks: everything known of the framework. */
export function reconcile(state: MasterState, tx: Tx, { id, frameworkId }: Subscription, call: Call_Reconcile): void {
  const { tables, subscriptions: { byId: subscriptions } } = state;
  if (call.tasks.length === 0) {
    return inSteps(state, tx, existingValues(tables.frameworkIndex(frameworkId).live), (next, launchId) => {
      const [subscription, task] = [subscriptions.get(id), tables.tasks.summary(launchId)];
      if (subscription !== undefined && task !== undefined) answerKnown(state, next, subscription, task);
    });
  }
  inSteps(state, tx, call.tasks, (next, { taskId, agentId, origin }) => {
    const subscription = subscriptions.get(id);
    if (subscription !== undefined) answer(state, next, subscription, taskId?.value ?? "", agentId?.value ?? "", origin);
  });
}

/**
 * The answer about one task.
 *
 * @param agentId where the framework believes it to be; empty: it does not know.
 * @param origin the offer of its launch, if the framework asks whether the launch arrived (10.10).
 */
export function answer(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  taskId: string,
  agentId: string,
  origin?: Origin,
): void {
  const arrived = origin && Arrival.ARRIVAL_CONFIRMED;
  const known = state.tables.summaryById(subscription.frameworkId, taskId);
  if (known !== undefined) return answerKnown(state, tx, subscription, known, arrived);
  const finished = state.tables.finishedById(subscription.frameworkId, taskId)?.task;
  if (finished !== undefined) return answerFinished(state, tx, subscription, finished, arrived);
  if (origin !== undefined) cancelLaunch(state, tx, subscription, origin);
  if (agentId === "" ? isAnyAwaited(state, tx.now) : isAwaited(state, tx.now, agentId)) return;
  const neverStarts = origin !== undefined && remembersLaunches(state, subscription.frameworkId, agentId, origin);
  const verdict = neverStarts ? unknown(TaskState.TASK_DROPPED, "Task was never launched") : unknownTask(state, agentId);
  const arrival = origin && (neverStarts ? Arrival.ARRIVAL_NEVER : Arrival.ARRIVAL_UNKNOWN);
  sayStatus(tx, subscription, withArrival(masterStatus(state, tx.now, { taskId, agentId }, verdict), arrival));
}

function withArrival(status: TaskStatus, arrival: Arrival | undefined): TaskStatus {
  return arrival === undefined ? status : { ...status, arrival };
}

/** The present state of a task there is a row of. */
export function answerKnown(state: MasterState, tx: Tx, subscription: Subscription, task: TaskSummary, arrival?: Arrival): void {
  const shown = toldState(state.tables, task);
  sayStatus(tx, subscription, withArrival(latest(state, tx.now, task, shown.state, shown.unreachableTimeMs), arrival));
  settled.told(state, tx, task);
}

/** The end of a task that is in history. */
export function answerFinished(state: MasterState, tx: Tx, subscription: Subscription, record: TaskRecord, arrival?: Arrival): void {
  sayStatus(tx, subscription, withArrival(latest(state, tx.now, new TaskSummary(record), record.state as TaskState), arrival));
}

/**
 * 7.5: at each subscription every state of the framework's tasks that only a master can tell. Told before or not: what
 * was said on the last stream may have been lost with it.
 */
export function tellStandings(state: MasterState, tx: Tx, { id, frameworkId }: Subscription): void {
  const { tables, subscriptions: { byId: subscriptions } } = state;
  inSteps(state, tx, launchesToTell(tables, frameworkId), (next, launchId) => {
    const record = tables.tasks.get(launchId);
    const verdict = record?.frameworkId === frameworkId && !isExecutor(record) ? verdictOfMaster(tables, record) : undefined;
    const subscription = subscriptions.get(id);
    if (record === undefined || verdict === undefined || subscription === undefined) return;
    sayStatus(next, subscription, statusOf(state, next.now, record, verdict));
    settled.told(state, next, record);
  });
}

/** Launches on the agents of a framework of which a master may have something to tell; "" for each agent looked at. */
function* launchesToTell(tables: Tables, frameworkId: string): Generator<string> {
  const { agents } = tables.frameworkIndex(frameworkId);
  // Every framework subscribes during a failover, so this must not visit all agents of a healthy cluster (5.1).
  const fewerAgents = tables.agentsWithVerdicts.size < agents.size ? tables.agentsWithVerdicts : agents;
  for (const agentId of existingKeys(fewerAgents)) {
    yield "";
    if (!agents.has(agentId)) continue;
    const { launches, settled: ended } = tables.agentIndex(agentId);
    yield* [...(tables.wasAway(agentId) ? launches : ended)];
  }
}

/** An agent is back from where its tasks were announced unreachable: frameworks and operators hear the truth (Mesos 10). */
export function tellReturn(state: MasterState, tx: Tx, agentId: string): void {
  const { tables } = state;
  inSteps(state, tx, [...tables.agentIndex(agentId).launches], (next, launchId) => {
    const record = tables.tasks.get(launchId);
    const verdict = record === undefined || isExecutor(record) ? undefined : returned(tables, record);
    if (record === undefined || verdict === undefined) return;
    sendUpdate(state, next, record, statusOf(state, next.now, record, verdict));
    notices.task(state, next, record);
    mesosEvents.taskAdded(state, next, record);
  });
}

/** For a new instance of the framework, a task's return can be its first status, so that needs the address and the health. */
function statusOf(state: MasterState, now: number, record: TaskRecord, verdict: Verdict): TaskStatus {
  const details = verdict.reason === Reason.REASON_AGENT_REREGISTERED ? reconciledStatus(state, now, new TaskSummary(record), verdict) : undefined;
  return { ...details, ...masterStatus(state, now, { taskId: taskIdOf(record), agentId: record.agentId }, verdict) };
}

/** Of a task's state, what no agent says. */
function verdictOfMaster(tables: Tables, record: TaskRecord): Verdict | undefined {
  const { derived, message = "The agent is not in the cluster", ...shown } = toldState(tables, record);
  return derived ? { ...shown, message } : returned(tables, record);
}

/** The verdict on a task that was given up once, by an announcement or a restore, and is back. */
function returned(tables: Tables, record: TaskRecord): Verdict | undefined {
  const agent = tables.agents.get(record.agentId);
  const state = record.state as TaskState;
  if (agent?.standing?.$case !== "in" || record.agentTerm >= agent.term || isTerminal(state)) return undefined;
  return { state, reason: Reason.REASON_AGENT_REREGISTERED, message: "The agent has reconnected" };
}

/** What became of a task that nobody knows, by its agent. */
function unknownTask(state: MasterState, agentId: string): Verdict {
  const agent = state.tables.agents.get(agentId);
  switch (agent?.standing?.$case) {
    case undefined:
      return unknown(TaskState.TASK_UNKNOWN, "Task is unknown");
    case "unreachableAt":
      return {
        ...unknown(TaskState.TASK_UNREACHABLE, "Task is unreachable"),
        unreachableTimeMs: agent?.unreachableTimeMs,
      };
    case "goneAt":
      return unknown(TaskState.TASK_GONE_BY_OPERATOR, "Task is gone");
    case "in":
      return { state: TaskState.TASK_GONE, reason: Reason.REASON_RECONCILIATION, message: UNKNOWN_TO_AGENT };
  }
}

function unknown(state: TaskState, text: string): Verdict {
  return { state, reason: Reason.REASON_RECONCILIATION, message: `Reconciliation: ${text}` };
}

function latest(
  state: MasterState,
  now: number,
  task: TaskSummary,
  shown: TaskState,
  unreachableTimeMs?: number,
): TaskStatus {
  return reconciledStatus(state, now, task, {
    state: shown,
    message: LATEST_STATE,
    unreachableTimeMs,
  });
}
