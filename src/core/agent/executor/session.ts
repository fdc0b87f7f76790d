/**
 * What a custom executor says to its agent, and is told (8.11, Mesos 11). Its process goes on without us: with each new
 * stream it says what it has, and is given what it lacks.
 */
import { sameBytes } from "../../../base/same-content.ts";
import { fromMilliseconds } from "../../../model/duration.ts";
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

type Of<K extends Input["kind"]> = Extract<Input, { kind: K }>;

const UNKNOWN = "Executor cannot be found";
const UNHEARD = "Executor is not subscribed";
const RECOVERING = "Agent has not finished recovery";
const REPLAYING = "The agent is still storing the updates of this executor's previous SUBSCRIBE; try again";

/** SUBSCRIBE: answered by SUBSCRIBED, or by the end of the stream. */
export function subscribed(state: AgentState, step: Step, { connection, call }: Of<"executorSubscribed">): void {
  const run = runOf(state, call);
  if (run === undefined) return step.output({ kind: "closeExecutor", connection, code: 400, message: UNKNOWN });
  if (state.replays.has(run.id)) return step.output({ kind: "closeExecutor", connection, code: 503, message: REPLAYING });
  const executor = run.executor!;
  // Of two streams the newer one counts: its process may not have noticed yet that the other is dead.
  if (run.connection !== undefined) leave(state, step, run);
  const statuses = call.subscribe?.unacknowledgedUpdates.map(({ status }) => status).filter((status) => status !== undefined) ?? [];
  const first = chunkOf(statuses, 0);
  const [updates, rest] = [validRepeatedStatuses(first, call.executorId?.value), statuses.slice(first.length)];
  if (isEnding(run)) {
    // It will not say again how its tasks ended.
    takeRepeated(state, step, run, updates, rest);
    tellOn(step, connection, { type: EventType.SHUTDOWN });
    return step.output({ kind: "closeExecutor", connection });
  }
  run.connection = connection;
  run.listenedOnce = true;
  state.connections.set(connection, run);
  // Only known ids enter the set: many long strings of one length would collide in it.
  const has = new Set(call.subscribe?.unacknowledgedTasks.map(({ taskId }) => taskId?.value).filter((id) => run.members.has(id ?? "")));
  for (const status of updates.concat(rest)) if (isOfEarlierTask(run, status)) has.delete(status.taskId?.value);
  for (const [taskId, task] of run.members) task.given = has.has(taskId) || latestUpdate(task) !== undefined;
  const { framework, task } = executor.accepted;
  tell(step, run, {
    type: EventType.SUBSCRIBED,
    subscribed: {
      executorInfo: task?.executor,
      frameworkInfo: framework,
      agentInfo: { ...state.settings.info, id: { value: state.identity.agentId } },
      containerId: { value: run.id },
    },
  });
  // Before it is given anything, as its tasks may have ended meanwhile.
  takeRepeated(state, step, run, updates, rest);
  state.deadlines.clear(`executor/${run.id}`);
  if (isUnused(run)) awaitExecutor(state, step, run);
  for (const member of run.members.values())
    if (!member.ended && member.given === true && member.killGraceMs !== undefined) tellKill(step, run, member);
  give(state, step, run);
}

/** Stores the first updates of a SUBSCRIBE, and leaves the rest to later steps. */
function takeRepeated(state: AgentState, step: Step, run: Run, first: readonly TaskStatus[], rest: readonly TaskStatus[]): void {
  const outdated = new Set(rest.filter((status) => isOfEarlierTask(run, status)));
  for (const status of first) take(state, step, run, status);
  // The executor has these tasks, so they must not be sent to it again meanwhile.
  for (const status of rest) {
    const task = run.members.get(status.taskId?.value ?? "");
    if (task !== undefined && !outdated.has(status)) task.given = true;
  }
  if (rest.length > 0) scheduleReplay(state, step, { run, statuses: rest, next: 0, outdated, deferred: [] });
}

/** The deadline `replay/<run id>`: stores the next repeated updates, or else returns the next deferred inputs. */
export function replayDue(state: AgentState, step: Step, runId: string): Input[] {
  const replay: Replay = state.replays.get(runId)!;
  const { run, statuses, outdated, deferred } = replay;
  if (run.executor === undefined) replay.next = statuses.length;
  const chunk = chunkOf(statuses, replay.next);
  replay.next += chunk.length;
  for (const status of validRepeatedStatuses(chunk, run.executor?.accepted.task?.executor?.executorId?.value)) {
    if (outdated.has(status)) tell(step, run, { type: EventType.ACKNOWLEDGED, acknowledged: { taskId: status.taskId, uuid: status.uuid } });
    else take(state, step, run, status);
  }
  const inputs = chunk.length > 0 ? [] : deferred.splice(0, CHUNK_ITEMS);
  if (replay.next < statuses.length || deferred.length > 0) scheduleReplay(state, step, replay);
  else state.replays.delete(runId);
  return inputs;
}

/** No task has ever reached it. One that has none now may wait for more, whatever becomes of its agent. */
export function isUnused({ members, executor }: Run): boolean {
  return members.size === 0 && executor?.heard.length === 0;
}

/**
 * It has a while to listen, or to get its first task. That is two halves, as a timer may be in time although this process
 * stood still until just before: then nobody could listen in one half, but in the other.
 */
export function awaitExecutor(state: AgentState, step: Step, run: Run, isSecondHalf = false): void {
  const { executorRegistrationMs, executorReregistrationMs } = state.settings;
  const until = step.now + (isNew(state, run) ? executorRegistrationMs : executorReregistrationMs) / 2;
  run.awaited = { until, isSecondHalf };
  state.deadlines.set(`executor/${run.id}`, until);
}

/**
 * It has to listen, and does not. Whoever has listened may go on without a stream, as with Mesos, and so may one that looks for
 * its agent where that was before; until it has to hear that one of its tasks is to end.
 */
export function isMissed({ settings }: AgentState, { phase, connection, listenedOnce, executor, livingMembers }: Run): boolean {
  if (phase !== "running" || connection !== undefined) return false;
  const here = agentAddresses(settings);
  const isExpected = !listenedOnce && executor?.accepted.agentAddresses.every((address) => here.includes(address)) === true;
  return isExpected || livingMembers.values().some(({ killGraceMs }) => killGraceMs !== undefined);
}

/** It has ended, or was told to. */
function isEnding({ executor }: Run): boolean {
  return executor?.ended === true || executor?.killGraceMs !== undefined;
}

/** It has never listened, as far as this process can know. */
export function isNew({ settings }: AgentState, { executor, listenedOnce }: Run): boolean {
  return !listenedOnce && executor?.accepted.starts === settings.incarnation.starts;
}

/** UPDATE and MESSAGE. Answered once what they say is stored. */
export function called(state: AgentState, step: Step, { token, call }: Of<"executorCall">): void {
  const run = runOf(state, call);
  const reply = (code: number, message = ""): void => step.output({ kind: "executorReply", token, code, message });
  if (run === undefined) return reply(400, UNKNOWN);
  // Once it has subscribed, it may speak without a stream, too. A restarted agent does not know yet what it has.
  if (!run.listenedOnce && !isEnding(run)) return isNew(state, run) ? reply(403, UNHEARD) : reply(503, RECOVERING);
  if (state.storage === "stalled" && call.update !== undefined) return reply(503, "The agent cannot write to its disk at the moment; try again");
  if (call.update?.status !== undefined) take(state, step, run, call.update.status);
  else if (call.message !== undefined) forward(state, step, run, call.message.data);
  reply(202);
}

/** To its framework, if a master is there to pass it on. */
function forward(state: AgentState, step: Step, { executor }: Run, data: Uint8Array = new Uint8Array()): void {
  countMessage(state, state.leader !== undefined);
  if (state.leader === undefined) return;
  const { framework, task } = executor!.accepted;
  const [frameworkId, executorId] = [framework?.id?.value ?? "", task?.executor?.executorId?.value ?? ""];
  step.say(state.leader.link, state.leader.session, { $case: "frameworkMessage", value: { frameworkId, executorId, data } });
}

/** Its stream ended, which says nothing about its process. */
export function closed(state: AgentState, step: Step, { connection }: Of<"executorClosed">): void {
  const run = state.connections.get(connection);
  state.connections.delete(connection);
  if (run?.connection !== connection) return;
  run.connection = undefined;
  awaitMissed(state, step, run);
}

/** Unless it is to end itself: that has a time of its own. */
export function awaitMissed(state: AgentState, step: Step, run: Run): void {
  const isEnding = run.executor?.killGraceMs !== undefined;
  if (!isEnding && !state.deadlines.has(`executor/${run.id}`) && isMissed(state, run)) awaitExecutor(state, step, run);
}

/** From its framework. Best effort: who does not listen does not hear it. */
export function messageFor(
  state: AgentState,
  step: Step,
  { frameworkId, executorId, data: piece, part }: ExecutorMessage,
  { messages }: Leader,
): void {
  const run = state.executors.get(executorKey(frameworkId, executorId));
  const pieces = part === undefined ? [piece] : [...(messages.get(part.number) ?? []), piece];
  if (part?.goesOn === true) return void messages.set(part.number, pieces);
  if (part !== undefined) messages.delete(part.number);
  countMessage(state, run !== undefined && tell(step, run, { type: EventType.MESSAGE, message: { data: joined(pieces) } }));
}

function countMessage({ messages }: AgentState, isPassedOn: boolean): void {
  messages[isPassedOn ? "valid" : "invalid"] += 1;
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
 * Gives an executor that listens what it lacks: groups only as a whole. It may be late: what was launched before the agent was
 * given up, or before a restore, never starts (6.2). Until the agent is confirmed nobody knows whether that was so.
 */
export function give(state: AgentState, step: Step, run: Run, news: Iterable<AgentTask> = [...run.members.values()]): void {
  const term = state.leader?.term;
  if (run.connection === undefined || term === undefined) return;
  for (const task of news) {
    if (task.ended || task.given !== false) continue;
    const { agentTerm, generation, group } = task.accepted;
    const all = groupOf(task);
    if (task.killGraceMs !== undefined) makeUpdate(state, step, task, KILLED_DURING_LAUNCH);
    else if (agentTerm !== term || generation !== state.epoch.generation || all.some(({ ended }) => ended)) makeUpdate(state, step, task, TOO_LATE);
    else if (all.length === (group?.size ?? 1)) {
      for (const each of all) each.given = true;
      const tasks = all.flatMap(({ accepted }) => accepted.task ?? []);
      if (group === undefined) tell(step, run, { type: EventType.LAUNCH, launch: { task: tasks[0] } });
      else tell(step, run, { type: EventType.LAUNCH_GROUP, launchGroup: { taskGroup: { tasks } } });
    }
  }
}

const TOO_LATE = dropped(Reason.REASON_AGENT_RESTARTED, "Its agent was away before the executor got the task");

/** Those that start together with a task, and itself. */
export function groupOf(task: AgentTask): AgentTask[] {
  const { host, accepted } = task;
  const { group } = accepted;
  return group === undefined ? [task] : [...(host!.groups.get(group.id) ?? [])];
}

/** A kill was ordered: what an executor has it ends itself, and tells so. What it never got is over. */
export function killMember(state: AgentState, step: Step, task: AgentTask): void {
  if (task.given === false) return makeUpdate(state, step, task, KILLED_DURING_LAUNCH);
  tellKill(step, task.run, task);
  awaitMissed(state, step, task.run);
}

/** Asks an executor to end, and says whether it heard that. */
export function askToShutDown(step: Step, run: Run): boolean {
  return tell(step, run, { type: EventType.SHUTDOWN });
}

/** An update is stored before it is acknowledged. Heard before, or of a task that has ended, it is only acknowledged. */
function take(state: AgentState, step: Step, run: Run, status: TaskStatus): void {
  const task = run.members.get(status.taskId?.value ?? "");
  const uuid = status.uuid ?? new Uint8Array();
  const isKnown = task?.heard.some((known) => sameBytes(known, uuid)) === true || isOfEarlierTask(run, status);
  if (task !== undefined && !task.ended && !isKnown) {
    task.given = true;
    addUpdate(state, step, task, filledIn(state, task, status, step.wall));
  }
  tell(step, run, { type: EventType.ACKNOWLEDGED, acknowledged: { taskId: status.taskId, uuid } });
}

/** Stored already, though the present task of that id was never given: an id may be used again (10.3) before the executor hears that. */
function isOfEarlierTask({ members, executor }: Run, { taskId, uuid }: TaskStatus): boolean {
  return members.get(taskId?.value ?? "")?.given === false && executor!.heard.some((known) => sameBytes(uuid, known));
}

function tellKill(step: Step, run: Run, task: AgentTask): void {
  const { killGraceMs, ownGrace, accepted } = task;
  // As in Mesos it is told only if it was named: an executor knows what its task asks for.
  const isNamed = killGraceMs !== undefined && ownGrace !== true;
  const gracePeriod = isNamed ? fromMilliseconds(killGraceMs) : undefined;
  tell(step, run, { type: EventType.KILL, kill: { taskId: accepted.task?.taskId, killPolicy: gracePeriod && { gracePeriod } } });
}

function leave(state: AgentState, step: Step, run: Run): void {
  step.output({ kind: "closeExecutor", connection: run.connection! });
  state.connections.delete(run.connection!);
  run.connection = undefined;
}

function tell(step: Step, { connection }: Run, event: Event): boolean {
  if (connection !== undefined) tellOn(step, connection, event);
  return connection !== undefined;
}

function tellOn(step: Step, connection: number, event: Event): void {
  step.output({ kind: "toExecutor", connection, event });
}

/** Of an executor that has not been forgotten. Nobody speaks for the default one, which has no process. */
function runOf({ executors }: AgentState, { frameworkId, executorId }: Call): Run | undefined {
  const run = executors.get(executorKey(frameworkId?.value, executorId?.value));
  return run && hasProcess(run) ? run : undefined;
}
