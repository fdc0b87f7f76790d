/** Status updates on their way from agents to frameworks, and acknowledgements on their way back (section 7). */
import { existingKeys } from "../../../util/base/existing.ts";
import { limits } from "../../model/bounds/limits.ts";
import { measure } from "../../model/bounds/message-size.ts";
import { isTerminal, mayFollow, stateName } from "../../model/task-state.ts";
import type { TaskUpdate } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import {
  TaskState,
  type TaskStatus,
  TaskStatus_Reason as Reason,
  TaskStatus_Source as Source,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { isExecutor, taskIdOf } from "../../registry/tables.ts";
import { pastStates } from "../../registry/past-states.ts";
import * as allocation from "../offers/allocation.ts";
import * as frameworks from "../outbound/to-framework.ts";
import * as executors from "../executors/ends.ts";
import * as history from "./history.ts";
import { inSteps } from "../state/in-steps.ts";
import type { Input } from "../step/input.ts";
import * as notices from "../outbound/operator-events.ts";
import { KILLED_BEFORE_START, end } from "./ended-by-master.ts";
import { withDrainReason } from "./drain-reason.ts";
import { markRest } from "./kill.ts";
import { isFrameworkRemoved, isToBeKilled } from "../../registry/task-view.ts";
import { type AgentStream, type MasterState, confirmedStream } from "../state/state.ts";
import { tell, wantAgent } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import { withPreemptionReason } from "./preemption-reason.ts";

type Of<K extends Input["kind"]> = Extract<Input, { kind: K }>;

/** Bytes of a row beyond what a task may take at launch: its last status. */
const STATUS_BYTES = 48 * 1024;
/** A status with at most this many characters and fields is certain to fit, so the whole row need not be encoded to check it. */
const SMALL_STATUS = 1_024;
/** Characters kept of a message that is too long. */
const GIST_CHARACTERS = 4_096;
const UUID_BYTES = 16;
/** Tasks whose updates are asked for at once, and the pause to the next: about as many as a leader can book meanwhile. */
const HEADS_AT_ONCE = 1_000;
const HEADS_PAUSE_MS = 50;

/** 7.2. Committed first if it is news, then forwarded; what nobody waits for is acknowledged here. */
export function received(state: MasterState, tx: Tx, { session, update: sent }: Of<"agentUpdate">): void {
  const stream = currentStream(state, session, tx.now);
  if (stream === undefined || sent.status?.state === undefined) return;
  state.agents.updateSenders.add(stream.agentId);
  const row = state.tables.tasks.get(sent.launchId);
  if (row === undefined) return withoutRow(state, tx, stream, sent);
  if (row.agentId !== stream.agentId) {
    return alarm(tx, row, `agent ${stream.agentId} sent an update of launch ${row.launchId}, which belongs to agent ${row.agentId}`);
  }
  if ((sent.status.uuid?.length ?? 0) > UUID_BYTES) {
    return alarm(tx, row, `agent ${row.agentId} sent an update of launch ${row.launchId} with an invalid uuid`);
  }
  const update = withDrainReason(row, sent);
  const status = withPreemptionReason(row, statusOf(row, update.status!));
  const { state: next = row.state as TaskState } = status;
  const isNews = update.seq > row.seq && mayFollow(row.state as TaskState, sent.status.state, "agent", sourceOf(row));
  // 7.4: after the first end nothing but its echo.
  if (row.settled || (update.seq > row.seq && !isNews)) {
    if (!row.settled) alarm(tx, row, `the update of task ${taskIdOf(row)} to ${stateName(next)} was ignored: it is in state ${stateName(row.state)}`);
    return acknowledgeHere(tx, stream, row.launchId, status);
  }
  // A full store takes no state, and nobody may hear one that is not durable (3.5); the agent is asked to say it again.
  const record = isNews ? taken(tx, row, update, status, next) : withLatest(row, update);
  if (record !== row) {
    if (state.readOnly !== "") return updateRefused(state, row);
    if (row.latestState === TaskState.TASK_STAGING && isTerminal(next) && status.source === Source.SOURCE_AGENT) markRest(state, tx, row);
    commit(state, tx, row, record);
  }
  if (isExecutor(record)) {
    // No framework acknowledges it. Only the end is news to it, and only once.
    if (record !== row && isTerminal(next)) executors.reportExecutorEnd(state, tx, record, status);
    return acknowledgeHere(tx, stream, row.launchId, status);
  }
  if (isFrameworkRemoved(state.tables, row.frameworkId)) return acknowledgeHere(tx, stream, row.launchId, status);
  frameworks.sendUpdate(state, tx, record, status);
}

function updateRefused({ refusedMeanwhile }: MasterState, { frameworkId, agentId }: TaskRecord): void {
  const agents = refusedMeanwhile.get(frameworkId);
  if (agents === undefined) refusedMeanwhile.set(frameworkId, new Set([agentId]));
  else agents.add(agentId);
}

/** The registry takes writes again: agents say now what it could not take, as their own pause may have grown to minutes. */
export function askForRefused(state: MasterState, tx: Tx): void {
  const meanwhile = [...state.refusedMeanwhile];
  state.refusedMeanwhile.clear();
  inSteps(state, tx, meanwhile, (next, [frameworkId, agents]) => {
    state.toResend.set(frameworkId, [agents.values(), ...(state.toResend.get(frameworkId) ?? [])]);
    resendDue(state, next, frameworkId);
  }, 5);
}

/** 7.3: the agent forgets first, then the row goes. */
export function forgotten(state: MasterState, tx: Tx, { session, launchIds }: Of<"agentForgot">): void {
  const stream = currentStream(state, session, tx.now);
  if (stream === undefined) return;
  // One whose stream ends in between is asked for its list when it comes again (9.2).
  inSteps(state, tx, launchIds, (next, launchId) => forgot(state, next, stream, launchId), 5);
}

/** The registry takes writes again: what was forgotten meanwhile leaves it now. */
export function forgottenMeanwhile(state: MasterState, tx: Tx): void {
  const meanwhile = [...state.forgottenMeanwhile];
  state.forgottenMeanwhile.clear();
  inSteps(state, tx, meanwhile, (next, [launchId, session]) => {
    const stream = state.agents.open.get(session);
    if (stream !== undefined) forgot(state, next, stream, launchId);
  }, 5);
}

function forgot(state: MasterState, tx: Tx, { agentId, phase, session }: AgentStream, launchId: string): void {
  if (phase !== "confirmed" || !state.agents.open.has(session)) return;
  forgetStranger(state, tx, agentId, launchId);
  const row = state.tables.tasks.get(launchId);
  // A row ended by the master's word stays until that was told (4.5).
  if (row === undefined || row.agentId !== agentId || row.settled) return;
  if (state.readOnly !== "") return void state.forgottenMeanwhile.set(launchId, session);
  if (row.latestState === TaskState.TASK_STAGING && isToBeKilled(state.tables, row)) {
    // The answer to the kill of a launch that it never took (6.4).
    markRest(state, tx, row);
    end(state, tx, row, KILLED_BEFORE_START);
  } else if (isTerminal(row.state) || isFrameworkRemoved(state.tables, row.frameworkId)) {
    if (!isTerminal(row.latestState)) allocation.taskFreed(state, tx, row);
    history.retire(state, tx, row);
  } else {
    // A restore may have lost the record of an end that was sent, and that the framework has acknowledged only now (13.2).
    const isAdopted = row.seq === 0;
    const mayHaveBeenSent = row.generation < state.epoch.generation || (isAdopted && isTerminal(row.latestState));
    if (!mayHaveBeenSent) alarm(tx, row, `agent ${row.agentId} has forgotten launch ${launchId} before its framework was told how it ended`);
    end(state, tx, row, {
      state: isTerminal(row.latestState) ? (row.latestState as TaskState) : TaskState.TASK_GONE,
      reason: Reason.REASON_TASK_UNKNOWN,
      message: "The task is unknown to its agent",
    });
  }
}

/** A framework's ACKNOWLEDGE, already known to be its own: passed on, nothing is written (7.3). */
export function acknowledge(
  state: MasterState,
  tx: Tx,
  ack: { readonly frameworkId: string; readonly agentId: string; readonly taskId: string; readonly uuid: Uint8Array },
): void {
  const row = state.tables.taskById(ack.frameworkId, ack.taskId);
  const stream = confirmedStream(state, ack.agentId);
  if (row === undefined || row.agentId !== ack.agentId) return;
  if (stream === undefined) return wantAgent(state, tx, ack.agentId);
  tell(tx, stream, { $case: "acknowledge", value: { launchId: row.launchId, uuid: ack.uuid } });
}

/** "Framework F is here": its agents say the heads of its update streams (7.1), no more of them at once than can be heard. */
export function resendFor(state: MasterState, tx: Tx, frameworkId: string): void {
  const [senders, used] = [state.agents.updateSenders, state.tables.frameworkIndex(frameworkId).agents];
  // Only the agents in both sets are asked. After a failover there are few senders.
  state.toResend.set(frameworkId, [existingKeys(senders.size < used.size ? senders : used)]);
  resendDue(state, tx, frameworkId);
}

/** Deadline `resend/<framework id>`: the next agents are asked. */
export function resendDue(state: MasterState, tx: Tx, frameworkId: string): void {
  const { toResend, tables, deadlines } = state;
  const lists = toResend.get(frameworkId) ?? [];
  const tasks = tables.frameworkIndex(frameworkId).agents;
  for (let heads = 0; heads < HEADS_AT_ONCE; ) {
    if (lists.length === 0) return void toResend.delete(frameworkId);
    const { done, value: agentId } = lists[0]!.next();
    if (done === true) {
      lists.shift();
      continue;
    }
    const stream = confirmedStream(state, agentId);
    const mayHaveUpdates = stream !== undefined && state.agents.updateSenders.has(agentId) && tasks.has(agentId);
    if (mayHaveUpdates) tell(tx, stream, { $case: "resendUpdates", value: { frameworkId } });
    heads += mayHaveUpdates ? tasks.get(agentId)! : 1;
  }
  deadlines.set(`resend/${frameworkId}`, tx.now + HEADS_PAUSE_MS);
}

/** Only a confirmed agent's word counts: before, its identity or its list may be in doubt. */
function currentStream(state: MasterState, session: number, now: number): AgentStream | undefined {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return undefined;
  stream.heardAt = state.listening.at(now);
  return stream.phase === "confirmed" ? stream : undefined;
}

/**
 * A status speaks of the task its launch is and by its agent, whatever it says itself; only a master speaks as one. Who
 * names no executor is a command task, which is its own.
 */
function statusOf(row: TaskRecord, status: TaskStatus): TaskStatus {
  const taskId = isExecutor(row) ? undefined : { value: taskIdOf(row) };
  return {
    ...status,
    taskId,
    agentId: { value: row.agentId },
    executorId: status.executorId ?? row.info?.executor?.executorId ?? taskId,
    ...(status.source === Source.SOURCE_MASTER ? { source: Source.SOURCE_AGENT } : {}),
  };
}

function taken(tx: Tx, row: TaskRecord, update: TaskUpdate, status: TaskStatus, next: TaskState): TaskRecord {
  const kept = status.data === undefined ? status : { ...status, data: undefined };
  const record: TaskRecord = {
    ...row,
    state: next,
    latestState: latestOf(row, update, next),
    seq: update.seq,
    uuid: status.uuid ?? new Uint8Array(),
    status: kept,
    past: pastStates(row, next),
    ...(row.call !== undefined && next === TaskState.TASK_RUNNING && { runningSince: row.runningSince ?? status.timestamp }),
    // The result of a check replaces the status that had the time of the start.
    ...(next === TaskState.TASK_RUNNING && row.status?.state === next && { runningSince: row.runningSince ?? row.status.timestamp }),
  };
  const { bytes, elements } = measure(kept);
  if (bytes + elements <= SMALL_STATUS) return record;
  // A row has to fit a batch, as every size is checked before it is written (3.9).
  const fits = tx.sizeOf({ table: "tasks", id: row.launchId, record }) <= limits.taskInfoBytes + STATUS_BYTES;
  return fits ? record : { ...record, status: gist(kept) };
}

/** What everybody has to know of a status that is too long to be kept. */
function gist({ taskId, agentId, state, source, reason, message = "", timestamp, uuid, healthy }: TaskStatus): TaskStatus {
  return { taskId, agentId, state, source, reason, message: `${message.slice(0, GIST_CHARACTERS)}…`, timestamp, uuid, healthy };
}

/** A repeated head may tell of a later end, which frees resources before it is acknowledged (7.1). */
function withLatest(row: TaskRecord, update: TaskUpdate): TaskRecord {
  const ends = isTerminal(update.latestState) && !isTerminal(row.latestState);
  return ends && update.seq === row.seq ? { ...row, latestState: update.latestState } : row;
}

function latestOf(row: TaskRecord, update: TaskUpdate, next: TaskState): number {
  if (isTerminal(row.latestState)) return row.latestState;
  return isTerminal(update.latestState) ? update.latestState : next;
}

function commit(state: MasterState, tx: Tx, before: TaskRecord, record: TaskRecord): void {
  const { launchId } = record;
  tx.put({ table: "tasks", id: launchId, record });
  state.deadlines.clear(`launch/${launchId}`);
  if (isTerminal(record.latestState) && !isTerminal(before.latestState)) {
    allocation.taskFreed(state, tx, record);
  }
  if (state.milestones.reachFirstLaunch(record)) tx.send({ kind: "milestone", name: "firstLaunch" });
  notices.task(state, tx, record);
}

/** History says that it ended, or nobody knows it: nobody waits for it, so the agent may go on and forget it (7.2). */
function withoutRow(state: MasterState, tx: Tx, stream: AgentStream, { launchId, status, latestState }: TaskUpdate): void {
  if (isTerminal(latestState)) forgetStranger(state, tx, stream.agentId, launchId);
  if (status !== undefined) acknowledgeHere(tx, stream, launchId, status);
}

function acknowledgeHere(tx: Tx, stream: AgentStream, launchId: string, status: TaskStatus): void {
  tell(tx, stream, { $case: "acknowledge", value: { launchId, uuid: status.uuid ?? new Uint8Array(), byMaster: true } });
}

function forgetStranger(state: MasterState, tx: Tx, agentId: string, launchId: string): void {
  const resources = state.unaccounted.end(agentId, launchId);
  if (resources !== undefined) allocation.strangerFreed(state, tx, agentId, resources);
}

function sourceOf(row: TaskRecord): "agent" | "master" {
  return row.settled ? "master" : "agent";
}

function alarm(tx: Tx, { traceparent }: TaskRecord, message: string): void {
  tx.send({ kind: "alarm", cause: "updates", message, ...(traceparent && { traceparent }) });
}
