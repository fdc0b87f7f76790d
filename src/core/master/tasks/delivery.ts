/**
 * Orders to agents. The rows are the orders (a STAGING row, a kill mark, a removed framework); this only says them
 * aloud, as often as needed, to agents that are confirmed (5.4) or have a failed disk (8.23). Repeating an order is harmless.
 */
import { existingValues } from "../../../util/base/existing.ts";
import { millisecondsOf } from "../../model/duration.ts";
import { limits } from "../../model/bounds/limits.ts";
import { type FrameworkInfo, TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { taskGraceOf } from "../../model/kill-grace.ts";
import { isExecutor } from "../../registry/tables.ts";
import { EXECUTOR_ENDED, end } from "./ended-by-master.ts";
import { inSteps } from "../state/in-steps.ts";
import type { Input } from "../step/input.ts";
import { isDeliverable, isFrameworkRemoved, isToBeKilled, mayRun } from "../../registry/task-view.ts";
import { type AgentStream, type MasterState, confirmedStream } from "../state/state.ts";
import { tell, wantAgent } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import { versionForLaunch } from "../operations/delivery.ts";
import { withPriority } from "../../model/offers/priority.ts";

/** What giving an order costs, in items of a step: its row is measured. */
const ORDER_COST = 5;

/** A new launch: delivered now if its agent is confirmed, else when it is (6.2). */
export function launch(state: MasterState, tx: Tx, record: TaskRecord): void {
  state.milestones.launched(record.launchId);
  const stream = confirmedStream(state, record.agentId);
  if (stream !== undefined) order(state, tx, stream, record);
}

/** A kill that was marked, or follows from another row (6.4). */
export function kill(state: MasterState, tx: Tx, record: TaskRecord): void {
  const stream = confirmedStream(state, record.agentId);
  if (stream === undefined) wantAgent(state, tx, record.agentId);
  if (!mayRun(record)) return;
  for (const each of stream === undefined ? state.agents.claiming(record.agentId).filter(getsOnlyKills) : [stream]) killOn(state, tx, each, record);
}

/** An agent with a failed disk cannot be confirmed, but obeys kills (8.23). */
export function getsOnlyKills(stream: AgentStream): boolean {
  return stream.fault?.isDiskFailed === true && stream.phase !== "confirmed" && stream.deaf === undefined;
}

/** Sends the kills that are older than the agent's report of its failed disk. */
export function deliverKills(state: MasterState, tx: Tx, stream: AgentStream): void {
  const { tables } = state;
  inSteps(state, tx, [...tables.agentIndex(stream.agentId).launches], (next, launchId) => {
    const record = tables.tasks.get(launchId);
    if (record !== undefined && mayRun(record) && isToBeKilled(tables, record) && getsOnlyKills(stream)) killOn(state, next, stream, record);
  });
}

/** The framework was removed: all its tasks are to end. Those on agents that are away follow when these confirm. */
export function killFramework(state: MasterState, tx: Tx, frameworkId: string): void {
  const { live, executors } = state.tables.frameworkIndex(frameworkId);
  inSteps(
    state,
    tx,
    [existingValues(live), existingValues(executors)].values().flatMap((launchIds) => launchIds),
    (next, launchId) => {
      const record = state.tables.tasks.get(launchId);
      if (record !== undefined) kill(state, next, record);
    },
  );
}

/**
 * What a new session has to be told: the launches the agent lacks, and every kill. Launches it holds without word are
 * watched, since their orders may have been lost behind us.
 *
 * @param missing launch ids the agent showed not to hold.
 */
export function deliverAll(state: MasterState, tx: Tx, stream: AgentStream, missing: readonly string[]): void {
  const { tables } = state;
  const books = tables.agentIndex(stream.agentId);
  const records = missing.flatMap((launchId) => tables.tasks.get(launchId) ?? []);
  // A task is not taken before its executor is.
  for (const isFirst of [true, false]) for (const record of records) if (isExecutor(record) === isFirst) stream.backlog.add(record.launchId);
  orderWaiting(state, tx, stream);
  const ownerless = new Set<string>();
  for (const { frameworkId } of books.holdings) if (isFrameworkRemoved(tables, frameworkId)) ownerless.add(frameworkId);
  if (books.orders === 0 && ownerless.size === 0) return;
  inSteps(state, tx, [...books.launches], (next, launchId) => {
    const record = tables.tasks.get(launchId);
    if (record === undefined || !mayRun(record) || confirmedStream(state, record.agentId) !== stream) return;
    if (isToBeKilled(tables, record)) killOn(state, next, stream, record);
    else if (record.latestState === TaskState.TASK_STAGING) watch(state, next, record);
  });
}

/**
 * Deadline `launch/<launch id>`: no word for too long on a live session, so the order is given again (6.1): to launch it,
 * or by now to kill it.
 */
export function launchOverdue(state: MasterState, tx: Tx, launchId: string): void {
  const record = state.tables.tasks.get(launchId);
  const stream = record === undefined ? undefined : confirmedStream(state, record.agentId);
  if (record === undefined || stream === undefined || !mayRun(record)) return;
  if (isToBeKilled(state.tables, record)) killOn(state, tx, stream, record);
  else order(state, tx, stream, record);
}

/** 6.4: the grace of the mark, else the task's own policy, or what its executor asks for itself. */
export function graceOf(state: MasterState, record: TaskRecord): number {
  const { kill, info } = record;
  if (kill !== undefined) return kill.graceMs;
  if (isExecutor(record)) return millisecondsOf(info?.executor?.shutdownGracePeriod) ?? state.settings.executorShutdownMs;
  return taskGraceOf(info) ?? state.settings.killGraceMs;
}

/** In their order, and as the agent takes them (8.14): more than a stream holds would end it, and the next one again. */
function order(state: MasterState, tx: Tx, stream: AgentStream, record: TaskRecord): void {
  if (stream.backlog.size > 0 || stream.unread >= limits.deliveryBytes) stream.backlog.add(record.launchId);
  else orderNow(state, tx, stream, record);
}

/** Those that wait, until the agent has enough to read. */
function orderWaiting(state: MasterState, tx: Tx, stream: AgentStream): void {
  inSteps(
    state,
    tx,
    waiting(stream),
    (next, launchId) => {
      const record = state.tables.tasks.get(launchId);
      if (record !== undefined && confirmedStream(state, record.agentId) === stream) orderNow(state, next, stream, record);
    },
    ORDER_COST,
  );
}

function* waiting(stream: AgentStream): Generator<string> {
  for (const launchId of stream.backlog) {
    if (stream.unread >= limits.deliveryBytes) return;
    stream.backlog.delete(launchId);
    yield launchId;
  }
}

function orderNow(state: MasterState, tx: Tx, stream: AgentStream, record: TaskRecord): void {
  const { tables, leadership } = state;
  if (!isDeliverable(tables, record, leadership.generation)) return;
  if (record.runId !== undefined && !tables.tasks.has(record.runId)) return end(state, tx, record, EXECUTOR_ENDED);
  const { launchId, traceparent, role, frameworkId, runId, group, agentTerm, traceBaggage, grant } = record;
  const task = withPriority(record);
  const framework = frameworkFor(state, tx, stream, frameworkId);
  const value = { launchId, framework, task, traceparent, role, frameworkId, runId, group, agentTerm, traceBaggage, ...(grant && { grant }) };
  const reservationsVersion = versionForLaunch(state, record.agentId);
  tell(tx, stream, { $case: "launch", value: reservationsVersion === undefined ? value : { ...value, reservationsVersion } });
  watch(state, tx, record);
  stream.unread += tx.sizeOf({ table: "tasks", id: launchId, record });
  if (stream.unread >= limits.deliveryBytes) tx.send({ kind: "whenRead", session: stream.session });
}

/** Undefined where the agent has it from an earlier launch. */
function frameworkFor({ tables }: MasterState, tx: Tx, stream: AgentStream, frameworkId: string): FrameworkInfo | undefined {
  const record = tables.frameworks.get(frameworkId);
  const info = record?.info;
  if (record === undefined || info === undefined) return info;
  if (stream.frameworks.get(frameworkId) === info) return undefined;
  stream.frameworks.put(frameworkId, info);
  stream.unread += tx.sizeOf({ table: "frameworks", id: frameworkId, record });
  return info;
}

/** The agent has taken what was said: the next launches. */
export function read(state: MasterState, tx: Tx, { session }: Extract<Input, { kind: "agentRead" }>): void {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return;
  stream.unread = 0;
  orderWaiting(state, tx, stream);
}

function killOn(state: MasterState, tx: Tx, stream: AgentStream, record: TaskRecord): void {
  const { launchId, kill: marked } = record;
  // Without a mark it follows from another row, which names none.
  const { traceparent, ownGrace } = marked ?? { ownGrace: true };
  tell(tx, stream, { $case: "kill", value: { launchId, graceMs: graceOf(state, record), traceparent, ownGrace } });
  // Without word the launch itself may not have been taken, and the kill then neither.
  if (record.latestState === TaskState.TASK_STAGING && stream.phase === "confirmed") watch(state, tx, record);
}

function watch(state: MasterState, tx: Tx, record: TaskRecord): void {
  state.deadlines.set(`launch/${record.launchId}`, tx.now + state.settings.launchResendMs);
}
