/**
 * Carries out the maintenance and the drains that the rows describe. The review of an agent is idempotent and depends on no earlier one,
 * so a new leader resumes every drain by reviewing the agents again (17.6).
 */
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { holdIn } from "../../model/network/address-holds.ts";
import { instructionOf } from "../../model/volumes/copy-labels.ts";
import { frameworksOn, isEvicting, responsesOf, runsAnything, stopsLast } from "../../registry/agent-maintenance.ts";
import { drainInEffect, isDownInEffect } from "../../registry/held-maintenance.ts";
import { mayRun } from "../../registry/task-view.ts";
import * as liveness from "../agents/liveness.ts";
import * as agents from "../agents/sessions.ts";
import { setEmptied } from "../outbound/agent-events.ts";
import * as notices from "../outbound/operator-events.ts";
import { wantAgent } from "../outbound/to-agent.ts";
import { inSteps } from "../state/in-steps.ts";
import { type MasterState, whenClockShows } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { NEVER } from "./drain.ts";
import * as eviction from "./eviction.ts";
import * as inverseOffers from "./inverse-offers.ts";
import { requestReview, reviewAffected, reviewAt, reviewIfAffected, usesMaintenance } from "../state/review-queue.ts";

/** Some conditions change without a write, such as an expired grace period, so an agent is polled until it is vacated. */
const POLL_MS = 1_000;
/** The cost of one job, in items of a step's budget. A job writes at most one row. */
const JOB_COST = 5;
/** Examining this many rows counts as one job. */
const ROWS_PER_JOB = 50;

/** A review is a sequence of jobs, so that it can span steps (13.8). Each job reads the rows again. */
type Job = (tx: Tx) => void;

const PAUSE: Job = () => {};

/** Requests a review of every agent under maintenance: at promotion, and after writes were undone. */
export function begin(state: MasterState, now: number): void {
  if (usesMaintenance(state)) state.deadlines.set("maintenanceSweep", now);
}

/** The deadline `maintenanceSweep`. */
export function sweep(state: MasterState, tx: Tx): void {
  reviewAffected(state, tx, state.tables.agents.keys());
}

/** Called at the end of each step: requests a review of the agents whose rows or launches changed. */
export function noteChanges(state: MasterState, tx: Tx): void {
  if (!usesMaintenance(state)) return;
  for (const [before, change] of tx.changes()) {
    if (change.table === "agents" && state.inverseOffers.onAgent(change.id).length > 0) requestReview(state, change.id, tx.now);
    else if (change.table === "agents") reviewIfAffected(state, change.id, tx.now);
    else if (change.table === "tasks") {
      const [was, is] = [before as TaskRecord | undefined, change.record];
      if (was === undefined || is === undefined || mayRun(was) !== mayRun(is)) reviewIfAffected(state, (is ?? was)!.agentId, tx.now);
    }
  }
}

/** The deadline `review/<agent id>`. */
export function timerDue(state: MasterState, tx: Tx, agentId: string): void {
  requestReview(state, agentId, tx.now);
}

/** The deadline `maintenance`: reviews the queued agents. */
export function due(state: MasterState, tx: Tx): void {
  if (state.stalled || state.readOnly !== "") return state.deadlines.set("maintenance", tx.now + POLL_MS);
  let { now } = tx;
  function* jobs(): Generator<Job> {
    for (const agentId of [...state.agentsToReview]) {
      if (state.agentsToReview.delete(agentId)) yield* review(state, agentId, () => now);
    }
  }
  const run = (next: Tx, job: Job): void => {
    now = next.now;
    // `begin` requests all reviews again when the registry accepts writes.
    if (state.readOnly === "") job(next);
  };
  inSteps(state, tx, jobs(), run, JOB_COST);
}

function* review(state: MasterState, agentId: string, now: () => number): Generator<Job> {
  const withRow =
    (act: (tx: Tx, agent: AgentRecord) => void): Job =>
    (tx) => {
      const agent = state.tables.agents.get(agentId);
      if (agent !== undefined && agent.standing?.$case !== "goneAt") act(tx, agent);
    };
  yield withRow((tx, agent) => checkDeadline(state, tx, agentId, agent));
  const users = frameworksOn(state.tables, agentId);
  for (const frameworkId of inverseOffers.frameworksToUpdate(state, agentId)) {
    yield (tx) => inverseOffers.update(state, tx, agentId, frameworkId, users.has(frameworkId));
  }
  const isEmptied = yield* findIfEmptied(state, agentId);
  yield withRow((tx, agent) => setEmptied(state, agentId, isEmptied && drainInEffect(state.tables, agent) !== undefined, tx.now));
  yield* evict(state, agentId, now, isEmptied);
  yield withRow((tx, agent) => conclude(state, tx, agentId, agent));
}

/** Returns whether only tasks that stop last are left on the agent (17.9). */
function* findIfEmptied({ tables, unaccounted }: MasterState, agentId: string): Generator<Job, boolean> {
  let examined = 0;
  for (const launchId of tables.agentIndex(agentId).launches) {
    const record = tables.tasks.get(launchId);
    if (record !== undefined && mayRun(record) && !stopsLast(record)) return false;
    if (++examined % ROWS_PER_JOB === 0) yield PAUSE;
  }
  return unaccounted.launchesOn(agentId).length === 0;
}

/** `inSteps` runs each job as soon as it is yielded, so the rows that it uses are current. */
function* evict(state: MasterState, agentId: string, now: () => number, isEmptied: boolean): Generator<Job> {
  const { tables } = state;
  const evicting = (): AgentRecord | undefined => {
    const agent = tables.agents.get(agentId);
    return agent !== undefined && agent.standing?.$case !== "goneAt" && isEvicting(tables, agent) ? agent : undefined;
  };
  if (evicting() === undefined) return;
  for (const [index, launchId] of [...tables.agentIndex(agentId).launches, ...state.unaccounted.launchesOn(agentId)].entries()) {
    if (index % ROWS_PER_JOB === ROWS_PER_JOB - 1) yield PAUSE;
    const record = tables.tasks.get(launchId);
    if (record !== undefined && record.kill === undefined && !isEmptied && stopsLast(record)) continue;
    if (record !== undefined && !eviction.needsKill(state, now(), tables.agents.get(agentId)!, record)) continue;
    const agent = evicting();
    if (agent === undefined) return;
    yield (tx) => (record === undefined ? eviction.killUnaccounted(state, tx, agent, agentId, launchId) : eviction.kill(state, tx, agent, record));
  }
}

function checkDeadline(state: MasterState, tx: Tx, agentId: string, agent: AgentRecord): void {
  const { drain } = agent;
  if (drain === undefined) return;
  const { killAt } = drain.safe ?? drain;
  if (killAt === undefined) return;
  const at = whenClockShows(state, killAt);
  if (tx.now < at) return reviewAt(state, agentId, at);
  const expired = drain.safe === undefined ? { killAt: undefined } : { safe: { ...drain.safe, killAt: undefined } };
  putAgent(state, tx, agentId, { ...agent, drain: { ...drain, ...expired } });
}

/** Makes at most one change. That write requests another review, which makes the next. */
function conclude(state: MasterState, tx: Tx, agentId: string, agent: AgentRecord): void {
  const { tables } = state;
  const drain = drainInEffect(tables, agent);
  const isRegistered = agent.standing?.$case === "in";
  const isDown = isRegistered && isDownInEffect(tables, agent);
  if (agent.inverseOfferResponses !== undefined && responsesOf(tables, agent).length === 0) {
    return tx.put({ table: "agents", id: agentId, record: { ...agent, inverseOfferResponses: undefined } });
  }
  if (agent.drain?.drained === true && isBusy(state, agentId)) {
    // After a restore, the agent may bring tasks that the registry did not know. The deadline still applies to them.
    const killAt = agent.drain.safe === undefined ? agent.drain.killAt : NEVER;
    return putAgent(state, tx, agentId, { ...agent, drain: { ...agent.drain, drained: false, killAt } });
  }
  if (!isDown && (drain === undefined || (drain.drained && !drain.markGone))) return;
  wantAgent(state, tx, agentId);
  if (!isVacated(state, agentId, agent)) return reviewAt(state, agentId, isRegistered ? tx.now + POLL_MS : Infinity);
  if (drain?.drained === false) putAgent(state, tx, agentId, { ...agent, drain: { ...drain, drained: true } });
  else if (drain?.markGone === true) agents.markGone(state, tx, agentId);
  else liveness.markUnreachable(state, tx, agentId, agent, "its machine is down for maintenance");
}

function isBusy(state: MasterState, agentId: string): boolean {
  return runsAnything(state.tables, agentId) || state.unaccounted.launchesOn(agentId).length > 0;
}

/**
 * Only frameworks that are subscribed can acknowledge the end of their tasks, so the others are not waited for (17.4). The writer of
 * a copied volume is the exception, because its last writes may still have to be handed over (21.4). An end that holds addresses may stay
 * unacknowledged for long, so it is not waited for either (28.3).
 */
function isVacated(state: MasterState, agentId: string, agent: AgentRecord): boolean {
  const { tables, subscriptions } = state;
  // After a restore, the registry may lack tasks of an agent that has not reconnected yet.
  if (agent.generation !== state.leadership.generation || state.agents.settling.has(agentId) || isBusy(state, agentId)) return false;
  if (tables.operations.pendingOn(agentId).records.size > 0) return false;
  if (!state.agents.confirmed.has(agentId)) return true;
  return [...tables.agentIndex(agentId).launches].every((launchId) => {
    const { settled, frameworkId, info, status } = tables.tasks.get(launchId)!;
    const isAwaited = subscriptions.byFramework.has(frameworkId) && (status === undefined || holdIn(status) === undefined);
    return settled || (!isAwaited && !writesCopiedVolume(info));
  });
}

function writesCopiedVolume(info: TaskRecord["info"]): boolean {
  const instruction = instructionOf(info);
  return instruction?.ok === true && instruction.value.action === "write";
}

function putAgent(state: MasterState, tx: Tx, agentId: string, record: AgentRecord): void {
  tx.put({ table: "agents", id: agentId, record });
  notices.agent(state, tx, agentId);
}
