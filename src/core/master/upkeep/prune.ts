/**
 * What is over leaves the registry in bounded background batches (4.2): tasks of gone agents and of agents nobody has
 * heard of for weeks, detached frameworks whose tasks have ended, what ended of removed ones, these with their history, old
 * tombstones. Once a minute all rows are looked through, some in each step, and what is found is worked off.
 */
import { compareEpochs } from "../../../util/base/epoch.ts";
import { limits } from "../../model/bounds/limits.ts";
import { parseIssuedId } from "../../model/ids.ts";
import type { AgentRecord, FrameworkRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { AgentInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import * as lifetime from "../frameworks/lifetime.ts";
import { isExpired } from "../agents/retention.ts";
import * as history from "../tasks/history.ts";
import { withoutRevoked } from "../../authorization/owner-rights.ts";
import { isExecutor } from "../../registry/tables.ts";
import { isFrameworkRemoved } from "../../registry/task-view.ts";
import { type MasterState, type Prunable, type Pruning, clusterClock } from "../state/state.ts";
import { wasRemoved } from "../frameworks/admission.ts";
import type { Tx } from "../step/tx.ts";
import * as operations from "./prune-operations.ts";

const INTERVAL_MS = 60_000;
/** Pause while there is more to do. */
const PAUSE_MS = 100;
/** Rows written in one step. */
const ROWS_AT_ONCE = 100;
/** Agents and frameworks looked at in one step: there may be very many with nothing to do. */
const LOOKS_AT_ONCE = 2_000;
/** A framework without a stream or a task counts as idle after this, seconds of cluster clock. */
const IDLE_SECONDS = 600;
/** Of a gone agent that said more of itself only its names stay. */
const TOMBSTONE_BYTES = 1_024;
/** Bytes of a row that are measured, and tasks that are looked at, as fast as a look takes. */
const BYTES_PER_LOOK = 4_096;
const TASKS_PER_LOOK = 4;

type Look = NonNullable<Pruning["look"]>;

/** The row of what was removed or is gone, and when that was, seconds of cluster clock. */
interface Tombstone {
  readonly id: string;
  readonly at: number;
}

export function begin(state: MasterState, now: number): void {
  state.deadlines.set("prune", now + INTERVAL_MS);
}

/** Deadline `prune`. */
export function due(state: MasterState, tx: Tx): void {
  const { pruning } = state;
  if (state.stalled || state.readOnly !== "") return state.deadlines.set("prune", tx.now + INTERVAL_MS);
  pruning.look ??= lookThrough(state, tx);
  let rows = ROWS_AT_ONCE;
  for (let looks = 0; looks < LOOKS_AT_ONCE && rows > 0; looks++) {
    const known = pruning.found.at(-1);
    if (known !== undefined) {
      rows = prune[known.kind](state, tx, known, rows);
      if (rows > 0) pruning.found.pop();
      continue;
    }
    const { done, value } = pruning.look.next();
    if (done === true) {
      pruning.look = undefined;
      return state.deadlines.set("prune", tx.now + INTERVAL_MS);
    }
    if (value !== undefined) pruning.found.push(value);
  }
  state.deadlines.set("prune", tx.now + PAUSE_MS);
}

/** All that is over, found one row at a time; undefined: nothing to do for this one. */
function* lookThrough(state: MasterState, tx: Tx): Look {
  yield* agents(state, tx.now);
  yield* frameworks(state, tx.now);
  yield* operations.findExpired(state, tx.now);
  yield* idleFrameworks(state, tx);
  for (const id of state.tables.owners.keys()) yield { kind: "owner", id, wholly: true };
}

/**
 * Counts the rows of frameworks that are away without a task. They keep their time, however long (I20): where they take too
 * much room it is for new ones that there is none.
 */
function* idleFrameworks(state: MasterState, tx: Tx): Look {
  const idle = new Map<string, number>();
  for (const id of [...state.tables.frameworks.present]) {
    const record = state.tables.frameworks.get(id);
    const { $case, value: at } = record?.standing ?? {};
    yield undefined;
    if (record === undefined || $case !== "disconnectedAt" || typeof at !== "number") continue;
    if (clusterClock(state, tx.now) - at < IDLE_SECONDS || state.tables.frameworkIndex(id).live.size > 0) continue;
    const bytes = tx.sizeOf({ table: "frameworks", id, record });
    for (let measured = 0; measured < bytes; measured += BYTES_PER_LOOK) yield undefined;
    idle.set(record.principal, (idle.get(record.principal) ?? 0) + bytes);
  }
  state.idleBytes = idle;
}

/** Agents whose tasks have to go, and those of which no trace is kept. */
function* agents(state: MasterState, now: number): Look {
  const { tables } = state;
  const tombstones: Tombstone[] = [];
  const idle: Tombstone[] = [];
  for (const [id, record] of tables.agents) {
    const { standing } = record;
    const isGone = standing?.$case === "goneAt";
    if (isGone && tables.agentIndex(id).isEmpty) tombstones.push({ id, at: standing.value });
    if (isIdle(state, id, record)) idle.push({ id, at: standing!.value as number });
    const wholly = isExpired(state, now, record);
    // All its tasks are looked at, though their frameworks may be away, and wait for them.
    const tasks = isGone || wholly ? tables.agentIndex(id).launches.size : 0;
    for (let looked = 0; looked < tasks; looked += TASKS_PER_LOOK) yield undefined;
    yield isGone || wholly ? { kind: "agent", id, wholly } : undefined;
  }
  const isOld = beyond(limits.tombstones, tombstones);
  for (const one of tombstones) yield isOld(one) ? { kind: "agent", id: one.id, wholly: true } : undefined;
  const isBeyond = beyond(limits.idleAgents, idle);
  for (const one of idle) yield isBeyond(one) ? { kind: "agent", id: one.id, wholly: true } : undefined;
}

/**
 * Unreachable and without a task, a reservation or a pending operation: if it comes back, it is taken in again like any agent without a row (9.3). Only its row
 * knows that an operator deactivated it.
 */
function isIdle({ tables }: MasterState, id: string, { standing, deactivated, reservations, deferredKills }: AgentRecord): boolean {
  if (deferredKills !== undefined) return false;
  if ((reservations?.resources.length ?? 0) + tables.operations.pendingOn(id).records.size > 0) return false;
  return standing?.$case === "unreachableAt" && !deactivated && tables.agentIndex(id).isEmpty;
}

/** Of removed frameworks: what ended, and beyond those kept to look at, once without tasks, history and most rows. */
function* frameworks(state: MasterState, now: number): Look {
  const removed: Tombstone[] = [];
  for (const [id, { standing }] of state.tables.frameworks) {
    const isRemoved = standing?.$case === "removedAt";
    if (isRemoved) removed.push({ id, at: standing.value });
    if (lifetime.isOver(state, now, id)) yield { kind: "over", id, wholly: false };
    else yield isRemoved && !settledOf(state, id).next().done ? { kind: "ended", id, wholly: false } : undefined;
  }
  const [isOver, isOld] = [beyond(limits.removedFrameworks, removed), beyond(limits.tombstones, removed)];
  for (const one of removed) {
    yield isOver(one) ? { kind: "framework", id: one.id, wholly: isOld(one) || needsNoTombstone(state, one.id) } : undefined;
  }
}

/**
 * Without a row an id of our own form is known as removed, too (1.4). Those of the present leadership wait for the next:
 * of the epoch that a backup ends in, only its rows tell what was removed.
 */
function needsNoTombstone(state: MasterState, id: string): boolean {
  const issued = parseIssuedId(id);
  return issued !== undefined && compareEpochs(issued.epoch, state.epoch) < 0 && wasRemoved(state, id);
}

/** Each returns how many of `rows` are left to be written; 0: look at it again. */
const prune = { agent: pruneAgent, framework: pruneFramework, ended: pruneEnded, over: endDetached, operation: operations.prune, owner: pruneOwner };

/** A revocation expires after some time, so the rights that it ends must be gone by then (6.11). */
function pruneOwner({ tables }: MasterState, tx: Tx, { id }: Prunable, rows: number): number {
  const record = tables.owners.get(id);
  const valid = record && withoutRevoked(record, tables.meta);
  if (valid === record) return rows;
  tx.put({ table: "owners", id, record: valid });
  return rows - 1;
}

function pruneAgent(state: MasterState, tx: Tx, { id, wholly }: Prunable, rows: number): number {
  const { tables } = state;
  const record = tables.agents.get(id);
  // Whoever came back since the look, or is about to, keeps everything.
  const expired = record !== undefined && isExpired(state, tx.now, record);
  if (record === undefined || state.agents.settling.has(id) || (record.standing?.$case !== "goneAt" && !expired && !isIdle(state, id, record)))
    return rows;
  rows = operations.endPending(state, tx, id, rows);
  if (rows === 0) return 0;
  for (const launchId of tables.agentIndex(id).launches) {
    if (retire(state, tx, launchId, expired)) rows -= 1;
    if (rows === 0) return 0;
  }
  if (!tables.agentIndex(id).isEmpty) return rows;
  if (!wholly) {
    if (tx.sizeOf({ table: "agents", id, record }) <= TOMBSTONE_BYTES || record.info === undefined || isBare(record.info)) return rows;
    tx.put({
      table: "agents",
      id,
      record: { ...record, reservations: undefined, info: { hostname: record.info.hostname, resources: [], attributes: [] } },
    });
    return rows - 1;
  }
  tx.put({ table: "agents", id, record: undefined });
  state.agents.forget(id);
  state.unaccounted.set(id, new Map());
  return rows - 1;
}

/** A task that was given up may be back since the look. */
function endDetached(state: MasterState, tx: Tx, { id }: Prunable, rows: number): number {
  if (!lifetime.isOver(state, tx.now, id)) return rows;
  lifetime.remove(state, tx, id);
  return rows - 1;
}

/** Nobody is left to hear how they ended, so their rows need not wait for it (4.5), whoever wrote them. */
function pruneEnded(state: MasterState, tx: Tx, { id }: Prunable, rows: number): number {
  for (const record of settledOf(state, id)) {
    history.retire(state, tx, { ...record, settledTold: true });
    rows -= 1;
    if (rows === 0) return 0;
  }
  return rows;
}

/** Tasks of a framework that ended by the master's word and are in the registry still. */
function* settledOf({ tables }: MasterState, frameworkId: string): Generator<TaskRecord> {
  for (const agentId of tables.frameworkIndex(frameworkId).agents.keys()) {
    for (const launchId of tables.agentIndex(agentId).settled) {
      const record = tables.tasks.get(launchId);
      if (record?.frameworkId === frameworkId) yield record;
    }
  }
}

/** The same for a framework. Once removed it stays removed. */
function pruneFramework(state: MasterState, tx: Tx, { id, wholly }: Prunable, rows: number): number {
  const index = state.tables.frameworkIndex(id);
  if (index.live.size > 0) return rows;
  for (const key of [...index.slots.keys()]) {
    tx.put({ table: "history", id: key, record: undefined });
    rows -= 1;
    if (rows === 0) return 0;
  }
  const record = state.tables.frameworks.get(id);
  if (!wholly && isTombstone(record)) return rows;
  tx.put({ table: "frameworks", id, record: wholly ? undefined : tombstoneOf(record!) });
  return rows - 1;
}

function isBare({ resources, attributes }: AgentInfo): boolean {
  return resources.length + attributes.length === 0;
}

/** What a removed framework said of itself goes, that it was removed stays. */
function tombstoneOf(record: FrameworkRecord): FrameworkRecord {
  const info = { id: record.info?.id, capabilities: [], roles: [], offerFilters: {} };
  return { standing: record.standing, principal: "", info, suppressedRoles: [], lostByMaster: false };
}

function isTombstone(record: FrameworkRecord | undefined): boolean {
  return record === undefined || (record.info?.name ?? record.info?.user) === undefined;
}

/** A task whose agent will not come back goes to history when nobody waits for it; others go once they were told (4.5). */
function retire(state: MasterState, tx: Tx, launchId: string, expired: boolean): boolean {
  const record = state.tables.tasks.get(launchId);
  if (record === undefined) return false;
  const { frameworkId } = record;
  const isAwaited = !isExecutor(record) && !isFrameworkRemoved(state.tables, frameworkId) && !lifetime.hasLeft(state, tx.now, frameworkId);
  if (isAwaited && !expired) return false;
  // Who is here was told long ago that the agent is unreachable (7.5).
  history.retireShown(state, tx, record, !isAwaited || state.subscriptions.byFramework.has(frameworkId));
  return true;
}

/** Tells those that are not among the `kept` newest, asked once for each in their order. */
function beyond(kept: number, all: readonly Tombstone[]): (one: Tombstone) => boolean {
  if (all.length <= kept) return () => false;
  const times = new Float64Array(all.length);
  for (let i = 0; i < all.length; i++) times[i] = all[i]!.at;
  times.sort();
  const oldestKept = times[times.length - kept]!;
  let ties = kept;
  for (let i = times.length - 1; times[i]! > oldestKept; i--) ties -= 1;
  return ({ at }) => at < oldestKept || (at === oldestKept && ties-- <= 0);
}
