/**
 * The protocol between a custom executor and its agent (8.11, Mesos 11). The executor's process outlives the agent's. On each new
 * stream the executor lists the tasks that it has, and the agent sends the missing ones.
 */
import { sameBytes } from "../../../util/base/same-content.ts";
import { fromMilliseconds } from "../../model/duration.ts";
import { MAX_ID_BYTES } from "../../model/ids.ts";
import type { ExecutorMessage } from "../../../wire/gen/mesarch/v1/agents.ts";
import { type Call, type Event, Event_Type as EventType } from "../../../wire/gen/mesos/v1/executor/executor.ts";
import { type TaskStatus, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { validRepeatedStatuses } from "../../validation/executor-call.ts";
import type { Input } from "../input.ts";
import { agentAddresses } from "../settings.ts";
import { type AgentState, type AgentTask, executorKey, hasProcess, latestUpdate, type Leader, type Replay, type Run } from "../state.ts";
import { addUpdate, makeUpdate } from "../status-stream.ts";
import { dropped, filledIn, KILLED_DURING_LAUNCH } from "../statuses.ts";
import type { Step } from "../step.ts";
import { CHUNK_ITEMS, chunkOf, scheduleReplay } from "./replay.ts";
import { reviewKnock } from "../knock.ts";

type Of<K extends Input["kind"]> = Extract<Input, { kind: K }>;

const UNKNOWN = "Executor cannot be found";
const NOT_SUBSCRIBED = "Executor is not subscribed";
const RECOVERING = "Agent has not finished recovery";
const REPLAYING = "The agent is still storing the updates of this executor's previous SUBSCRIBE; try again";

/** Handles SUBSCRIBE. The agent either sends SUBSCRIBED or closes the stream. */
export function subscribed(state: AgentState, step: Step, { connection, call }: Of<"executorSubscribed">): void {
  const run = runOf(state, call);
  if (run === undefined) return step.output({ kind: "closeExecutor", connection, code: 400, message: UNKNOWN });
  if (state.replays.has(run.id)) return step.output({ kind: "closeExecutor", connection, code: 503, message: REPLAYING });
  const executor = run.executor!;
  // The newer stream replaces the older one, whose failure may not have been detected yet.
  if (run.connection !== undefined) closeStream(state, step, run);
  const statuses = call.subscribe?.unacknowledgedUpdates.map(({ status }) => status).filter((status) => status !== undefined) ?? [];
  const first = chunkOf(statuses, 0);
  const [updates, rest] = [validRepeatedStatuses(first, call.executorId?.value), statuses.slice(first.length)];
  if (isEnding(run)) {
    // The executor will not repeat the final states of its tasks, so store them now.
    storeRepeated(state, step, run, updates, rest);
    sendOn(step, connection, { type: EventType.SHUTDOWN });
    return step.output({ kind: "closeExecutor", connection });
  }
  run.connection = connection;
  run.listenedOnce = true;
  state.connections.set(connection, run);
  const has = new Set(
    call.subscribe?.unacknowledgedTasks.filter(({ taskId }) => memberOf(run, taskId) !== undefined).map(({ taskId }) => taskId?.value),
  );
  for (const status of updates.concat(rest)) if (isOfEarlierTask(run, status)) has.delete(status.taskId?.value);
  for (const [taskId, task] of run.members) task.given = has.has(taskId) || latestUpdate(task) !== undefined;
  const { framework, task } = executor.accepted;
  send(step, run, {
    type: EventType.SUBSCRIBED,
    subscribed: {
      executorInfo: task?.executor,
      frameworkInfo: framework,
      agentInfo: { ...state.settings.info, id: { value: state.identity.agentId } },
      containerId: { value: run.id },
    },
  });
  // Store the updates before sending any task, because tasks may have ended in the meantime.
  storeRepeated(state, step, run, updates, rest);
  state.deadlines.clear(`executor/${run.id}`);
  if (isUnused(run)) awaitExecutor(state, step, run);
  for (const member of run.members.values())
    if (!member.ended && member.given === true && member.killGraceMs !== undefined) sendKill(step, run, member);
  deliverTasks(state, step, run);
}

/** Stores the first updates of a SUBSCRIBE, and defers the rest to later steps. */
function storeRepeated(state: AgentState, step: Step, run: Run, first: readonly TaskStatus[], rest: readonly TaskStatus[]): void {
  const outdated = new Set(rest.filter((status) => isOfEarlierTask(run, status)));
  for (const status of first) storeUpdate(state, step, run, status);
  // The executor has these tasks, so they must not be sent to it again meanwhile.
  for (const status of rest) {
    const task = memberOf(run, status.taskId);
    if (task !== undefined && !outdated.has(status)) task.given = true;
  }
  if (rest.length > 0) scheduleReplay(state, step, { run, statuses: rest, next: 0, outdated, deferred: [] });
}

/** Handles the deadline `replay/<run id>`: stores the next repeated updates, or else returns the next deferred inputs. */
export function replayDue(state: AgentState, step: Step, runId: string): Input[] {
  const replay: Replay = state.replays.get(runId)!;
  const { run, statuses, outdated, deferred } = replay;
  if (run.executor === undefined) replay.next = statuses.length;
  const chunk = chunkOf(statuses, replay.next);
  replay.next += chunk.length;
  for (const status of validRepeatedStatuses(chunk, run.executor?.accepted.task?.executor?.executorId?.value)) {
    if (outdated.has(status)) send(step, run, { type: EventType.ACKNOWLEDGED, acknowledged: { taskId: status.taskId, uuid: status.uuid } });
    else storeUpdate(state, step, run, status);
  }
  const inputs = chunk.length > 0 ? [] : deferred.splice(0, CHUNK_ITEMS);
  if (replay.next < statuses.length || deferred.length > 0) scheduleReplay(state, step, replay);
  else state.replays.delete(runId);
  return inputs;
}

/** Whether the executor has never had a task. An executor whose tasks have all ended may wait for more, even across agent restarts. */
export function isUnused({ members, executor }: Run): boolean {
  return members.size === 0 && executor?.heard.length === 0;
}

/**
 * Starts the timeout for the executor to subscribe or to get its first task. It runs in two halves, because a timer can fire on time
 * although the agent was paused until just before. Such a pause blocks subscriptions in only one half.
 */
export function awaitExecutor(state: AgentState, step: Step, run: Run, isSecondHalf = false): void {
  const { executorRegistrationMs, executorReregistrationMs } = state.settings;
  const until = step.now + (isNew(state, run) ? executorRegistrationMs : executorReregistrationMs) / 2;
  run.awaited = { until, isSecondHalf };
  state.deadlines.set(`executor/${run.id}`, until);
}

/**
 * Whether the executor must be subscribed but is not. As in Mesos, an executor that has subscribed once may run without a stream. So may
 * one that was given an address that the agent no longer has. Both must subscribe when one of their tasks is to be killed.
 */
export function mustSubscribe({ settings }: AgentState, { phase, connection, listenedOnce, executor, livingMembers }: Run): boolean {
  if (phase !== "running" || connection !== undefined) return false;
  const here = agentAddresses(settings);
  const isExpected = !listenedOnce && executor?.accepted.agentAddresses.every((address) => here.includes(address)) === true;
  return isExpected || livingMembers.values().some(({ killGraceMs }) => killGraceMs !== undefined);
}

/** Whether the executor has ended or is being shut down. */
function isEnding({ executor }: Run): boolean {
  return executor?.ended === true || executor?.killGraceMs !== undefined;
}

/** Whether this agent process launched the executor, and the executor has not subscribed yet. */
export function isNew({ settings }: AgentState, { executor, listenedOnce }: Run): boolean {
  return !listenedOnce && executor?.accepted.starts === settings.incarnation.starts;
}

/** Handles UPDATE and MESSAGE. The reply is sent once the update is stored. */
export function handleExecutorCall(state: AgentState, step: Step, { token, call }: Of<"executorCall">): void {
  const run = runOf(state, call);
  const reply = (code: number, message = ""): void => step.output({ kind: "executorReply", token, code, message });
  if (run === undefined) return reply(400, UNKNOWN);
  // After its first SUBSCRIBE an executor may send calls without a stream. A restarted agent does not know its tasks until it subscribes again.
  if (!run.listenedOnce && !isEnding(run)) return isNew(state, run) ? reply(403, NOT_SUBSCRIBED) : reply(503, RECOVERING);
  if (state.storage === "stalled" && call.update !== undefined) return reply(503, "The agent cannot write to its disk at the moment; try again");
  if (call.update?.status !== undefined) storeUpdate(state, step, run, call.update.status);
  else if (call.message !== undefined) forward(state, step, run, call.message.data);
  reply(202);
}

/** Forwards a message to the executor's framework, if the agent is connected to a leader. */
function forward(state: AgentState, step: Step, { executor }: Run, data: Uint8Array = new Uint8Array()): void {
  countMessage(state, state.leader !== undefined);
  if (state.leader === undefined) {
    state.hasDroppedMessage = true;
    return reviewKnock(state, step);
  }
  const { framework, task } = executor!.accepted;
  const [frameworkId, executorId] = [framework?.id?.value ?? "", task?.executor?.executorId?.value ?? ""];
  step.say(state.leader.link, state.leader.session, { $case: "frameworkMessage", value: { frameworkId, executorId, data } });
}

/** Handles the end of an executor's stream. Its process may still be running. */
export function closed(state: AgentState, step: Step, { connection }: Of<"executorClosed">): void {
  const run = state.connections.get(connection);
  state.connections.delete(connection);
  if (run?.connection !== connection) return;
  run.connection = undefined;
  awaitSubscriptionIfNeeded(state, step, run);
}

/** Starts the subscription timeout if needed. An executor that is shutting down has its own deadline. */
export function awaitSubscriptionIfNeeded(state: AgentState, step: Step, run: Run): void {
  const isEnding = run.executor?.killGraceMs !== undefined;
  if (!isEnding && !state.deadlines.has(`executor/${run.id}`) && mustSubscribe(state, run)) awaitExecutor(state, step, run);
}

/** Delivers a framework's message to its executor. Best effort: the message is dropped if the executor is not subscribed. */
export function deliverFrameworkMessage(
  state: AgentState,
  step: Step,
  { frameworkId, executorId, data: piece, part }: ExecutorMessage,
  { messages }: Leader,
): void {
  const run = state.executors.get(executorKey(frameworkId, executorId));
  const pieces = part === undefined ? [piece] : [...(messages.get(part.number) ?? []), piece];
  if (part?.goesOn === true) return void messages.set(part.number, pieces);
  if (part !== undefined) messages.delete(part.number);
  countMessage(state, run !== undefined && send(step, run, { type: EventType.MESSAGE, message: { data: joined(pieces) } }));
}

function countMessage({ messages }: AgentState, isForwarded: boolean): void {
  messages[isForwarded ? "valid" : "invalid"] += 1;
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  if (pieces.length === 1) return pieces[0]!;
  const data = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    data.set(piece, at);
    at += piece.length;
  }
  return data;
}

/**
 * Sends a subscribed executor the tasks that it lacks, and groups only when they are complete. A task that was launched before the agent
 * became unreachable, or before a restore, never starts (6.2). The agent cannot know this until it is confirmed, so it sends nothing before.
 */
export function deliverTasks(state: AgentState, step: Step, run: Run, candidates: Iterable<AgentTask> = [...run.members.values()]): void {
  const term = state.leader?.term;
  if (run.connection === undefined || term === undefined) return;
  for (const task of candidates) {
    if (task.ended || task.given !== false) continue;
    const { agentTerm, generation, group } = task.accepted;
    const all = groupOf(task);
    if (task.killGraceMs !== undefined) makeUpdate(state, step, task, KILLED_DURING_LAUNCH);
    else if (agentTerm !== term || generation !== state.epoch.generation || all.some(({ ended }) => ended)) makeUpdate(state, step, task, TOO_LATE);
    else if (all.length === (group?.size ?? 1)) {
      for (const each of all) each.given = true;
      // Mesos has no such field, and some executors reject JSON with unknown ones.
      const tasks = all.flatMap(({ accepted }) => accepted.task ?? []).map((info) => (info.priority ? { ...info, priority: undefined } : info));
      if (group === undefined) send(step, run, { type: EventType.LAUNCH, launch: { task: tasks[0] } });
      else send(step, run, { type: EventType.LAUNCH_GROUP, launchGroup: { taskGroup: { tasks } } });
    }
  }
}

const TOO_LATE = dropped(Reason.REASON_AGENT_RESTARTED, "Its agent was disconnected before the executor received the task");

/** Returns the tasks that start together with this one, including itself. */
export function groupOf(task: AgentTask): AgentTask[] {
  const { host, accepted } = task;
  const { group } = accepted;
  return group === undefined ? [task] : [...(host!.groups.get(group.id) ?? [])];
}

/** Forwards a kill to the executor, which ends the task and reports it. A task that was never sent to the executor ends immediately. */
export function killMember(state: AgentState, step: Step, task: AgentTask): void {
  if (task.given === false) return makeUpdate(state, step, task, KILLED_DURING_LAUNCH);
  sendKill(step, task.run, task);
  awaitSubscriptionIfNeeded(state, step, task.run);
}

/** Sends SHUTDOWN. Returns false if the executor is not subscribed. */
export function sendShutdown(step: Step, run: Run): boolean {
  return send(step, run, { type: EventType.SHUTDOWN });
}

/** Stores an update and then acknowledges it. A duplicate, or an update of an ended task, is only acknowledged. */
function storeUpdate(state: AgentState, step: Step, run: Run, status: TaskStatus): void {
  const task = memberOf(run, status.taskId);
  const uuid = status.uuid ?? new Uint8Array();
  const isKnown = task?.heard.some((known) => sameBytes(known, uuid)) === true || isOfEarlierTask(run, status);
  if (task !== undefined && !task.ended && !isKnown) {
    task.given = true;
    addUpdate(state, step, task, filledIn(state, task, status, step.wall));
  }
  send(step, run, { type: EventType.ACKNOWLEDGED, acknowledged: { taskId: status.taskId, uuid } });
}

/** Whether this is a stored update of an earlier task with the same id. An id may be reused (10.3) before the executor gets the acknowledgement. */
function isOfEarlierTask(run: Run, { taskId, uuid }: TaskStatus): boolean {
  return memberOf(run, taskId)?.given === false && run.executor!.heard.some((known) => sameBytes(uuid, known));
}

/** An id that is too long to be valid is not looked up, because many of them would take quadratic time (13.7). */
function memberOf({ members }: Run, taskId: TaskStatus["taskId"]): AgentTask | undefined {
  const id = taskId?.value ?? "";
  return id.length > MAX_ID_BYTES ? undefined : members.get(id);
}

function sendKill(step: Step, run: Run, task: AgentTask): void {
  const { killGraceMs, ownGrace, accepted } = task;
  // As in Mesos, the grace period is sent only if the kill specified one. The executor already knows the task's own kill policy.
  const isNamed = killGraceMs !== undefined && ownGrace !== true;
  const gracePeriod = isNamed ? fromMilliseconds(killGraceMs) : undefined;
  send(step, run, { type: EventType.KILL, kill: { taskId: accepted.task?.taskId, killPolicy: gracePeriod && { gracePeriod } } });
}

function closeStream(state: AgentState, step: Step, run: Run): void {
  step.output({ kind: "closeExecutor", connection: run.connection! });
  state.connections.delete(run.connection!);
  run.connection = undefined;
}

function send(step: Step, { connection }: Run, event: Event): boolean {
  if (connection !== undefined) sendOn(step, connection, event);
  return connection !== undefined;
}

function sendOn(step: Step, connection: number, event: Event): void {
  step.output({ kind: "toExecutor", connection, event });
}

/** Finds the run of a known custom executor. The default executor has no process, so it makes no calls. */
function runOf({ executors }: AgentState, { frameworkId, executorId }: Call): Run | undefined {
  const run = executors.get(executorKey(frameworkId?.value, executorId?.value));
  return run && hasProcess(run) ? run : undefined;
}
