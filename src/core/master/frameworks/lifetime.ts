/** How long a framework without a stream lives, and how it ends (5.2, 10.5, 11.1). */
import { DETACHED_LABEL } from "../../model/labels.ts";
import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import * as allocation from "../offers/allocation.ts";
import * as delivery from "../tasks/delivery.ts";
import { inSteps } from "../state/in-steps.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import { type MasterState, clusterClock, wallClock, whenClockShows } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as updateResends from "../tasks/update-resends.ts";

/** Streams lost within this time count as lost together (10.5). */
const LOSS_WINDOW_MS = 5_000;
/** Fewer lost streams than this are never taken for our own fault. */
const LEAST_MASS_LOSS = 3;
/** A removal that comes due while it cannot be decided is looked at again after this. */
const POSTPONE_MS = 5_000;
/** Away for so long, seconds of cluster clock, a detached framework has left: before, its process may look for a new leader. */
const LEFT_SECONDS = 60;
/** What writing a framework's row costs, in items of a step. */
const WRITE_COST = 5;

/**
 * At promotion: a deadline for every framework that is not removed. Those whose row says "subscribed" have the
 * resubscribe window before they are even written as away (5.2).
 */
export function begin(state: MasterState, now: number): void {
  for (const id of state.tables.frameworks.present) {
    const record = state.tables.frameworks.get(id)!;
    const standing = record.standing;
    if (standing?.$case === "subscribed") {
      state.deadlines.set(`framework/${id}`, now + state.settings.resubscribeWindowMs);
    } else if (standing?.$case === "disconnectedAt") {
      // The clock is cut to whole seconds: one more, so that nobody is removed early.
      const at = whenClockShows(state, standing.value + 1) + patienceMs(state, record);
      state.deadlines.set(`framework/${id}`, Math.max(at, now + state.settings.resubscribeWindowMs));
    }
  }
}

/** A stream broke. `ours`: by our doing, so the framework gets at least ten minutes (10.5). */
export function lost(state: MasterState, tx: Tx, frameworkId: string, ours: boolean): void {
  if (state.readOnly !== "") return setAway(state, tx, frameworkId, true);
  const couldBeMany = state.subscriptions.byFramework.size + 1 >= LEAST_MASS_LOSS || state.recentLosses.at.size > 0;
  if (!ours && !couldBeMany && patienceMs(state, state.tables.frameworks.get(frameworkId)) === 0) {
    expire(state, tx, frameworkId);
    return;
  }
  setAway(state, tx, frameworkId, ours);
  if (!ours) noteLoss(state, tx, frameworkId);
}

/** The framework announced the close of its stream. That is no sign of an outage, so only its own timeout applies (10.5). */
export function closedExplicitly(state: MasterState, tx: Tx, frameworkId: string): void {
  if (state.readOnly !== "") setAway(state, tx, frameworkId, true);
  else if (patienceMs(state, state.tables.frameworks.get(frameworkId)) === 0) expire(state, tx, frameworkId);
  else setAway(state, tx, frameworkId, false);
}

/** The deadline `framework/<id>`. */
export function due(state: MasterState, tx: Tx, frameworkId: string): void {
  const record = state.tables.frameworks.get(frameworkId);
  if (record === undefined || state.subscriptions.byFramework.has(frameworkId) || record.standing?.$case === "removedAt") return;
  // Nobody can subscribe while we are mute, or was heard while we stood still, and nothing can be written while read-only.
  if (state.stalled || state.listening.wokeLately(tx.now) || state.readOnly !== "") {
    state.deadlines.set(`framework/${frameworkId}`, tx.now + POSTPONE_MS);
    return;
  }
  if (record.standing?.$case === "disconnectedAt") return expire(state, tx, frameworkId);
  // Not back after a failover: away since this leadership began (5.2).
  putAway(tx, frameworkId, record, state.clockAtStart, true);
  state.deadlines.set(`framework/${frameworkId}`, state.startedAt + patienceMs(state, state.tables.frameworks.get(frameworkId)));
  notices.framework(state, tx, frameworkId);
}

/** Whether nobody is to come back for it, nor hears what becomes of its tasks: it has left them to the cluster. */
export function hasLeft(state: MasterState, now: number, frameworkId: string): boolean {
  const record = state.tables.frameworks.get(frameworkId);
  if (record?.standing?.$case !== "disconnectedAt" || !isDetached(record)) return false;
  const patience = record.lostByMaster ? state.settings.lostByMasterGraceSeconds : LEFT_SECONDS;
  return clusterClock(state, now) - record.standing.value > patience;
}

function isDetached({ info }: FrameworkRecord): boolean {
  return info?.labels?.labels.some(({ key }) => key === DETACHED_LABEL) === true;
}

/** It has left, and its last task has ended: it is over, whatever its timeout. */
export function isOver(state: MasterState, now: number, frameworkId: string): boolean {
  return state.tables.frameworkIndex(frameworkId).running === 0 && hasLeft(state, now, frameworkId);
}

/** Removes a framework at the end of its failover timeout, and records whether it left work behind. A drill fails if it did. */
function expire(state: MasterState, tx: Tx, frameworkId: string): void {
  const { tables } = state;
  remove(state, tx, frameworkId, tables.frameworkIndex(frameworkId).running > 0 || tables.frameworks.get(frameworkId)?.lostByMaster === true);
}

/**
 * Ends a framework for good. Its tasks are "to be killed" from here on (4.1): one write, whatever it ran. Its stream
 * gets no further event; closing it is left to the caller, who may have an answer to say first.
 */
export function remove(state: MasterState, tx: Tx, frameworkId: string, isAbandoned: boolean = false): void {
  const record = state.tables.frameworks.get(frameworkId);
  if (record === undefined || record.standing?.$case === "removedAt") return;
  const standing = { $case: "removedAt" as const, value: clusterClock(state, tx.now) };
  const unregisteredMs = Math.floor(wallClock(state, tx.now));
  tx.put({ table: "frameworks", id: frameworkId, record: { ...record, standing, lostByMaster: false, unregisteredMs, ...(isAbandoned && { isAbandoned }) } });
  state.deadlines.clear(`framework/${frameworkId}`);
  state.subscriptions.forgetWrite(frameworkId);
  const subscription = state.subscriptions.byFramework.get(frameworkId);
  if (subscription !== undefined) {
    offers.dropAll(state, tx, subscription);
    state.subscriptions.remove(subscription);
  }
  allocation.frameworkAway(state, frameworkId, tx.now);
  delivery.killFramework(state, tx, frameworkId);
  // What it did not acknowledge is acknowledged here now, and not when the agents' patience ends.
  updateResends.resendFor(state, tx, frameworkId);
  notices.framework(state, tx, frameworkId);
}

/**
 * Writes what could not be written while read-only (3.5): who came, and who went. Frameworks that left meanwhile
 * count as lost by us.
 */
export function catchUp(state: MasterState, tx: Tx): void {
  inSteps(state, tx, [...state.tables.frameworks.present], (next, id) => {
    const record = state.tables.frameworks.get(id);
    if (record === undefined || state.readOnly !== "") return;
    writeMeanwhile(state, next, id);
    if (state.subscriptions.byFramework.has(id) || !isSubscribedNow(state, state.tables.frameworks.get(id)!)) return;
    setAway(state, next, id, true);
    notices.framework(state, next, id);
  }, WRITE_COST);
}

/** Writes that one came, before anything else changes its row: its turn may come later. */
export function writeMeanwhile(state: MasterState, tx: Tx, id: string): void {
  const record = state.subscriptions.unwritten.get(id);
  if (record === undefined || state.readOnly !== "") return;
  tx.put({ table: "frameworks", id, record });
  state.subscriptions.forgetWrite(id);
  notices.framework(state, tx, id);
}

function isSubscribedNow(state: MasterState, { standing }: FrameworkRecord): boolean {
  if (standing?.$case !== "subscribed") return false;
  return standing.value.generation === state.epoch.generation && standing.value.revision === state.epoch.revision;
}

/** Counts a loss; once it is one of many, all of them get the long patience. */
function noteLoss(state: MasterState, tx: Tx, frameworkId: string): void {
  const { at, away, unexcused } = state.recentLosses;
  for (const [id, when] of at) {
    if (tx.now - when <= LOSS_WINDOW_MS) break;
    at.delete(id);
    back(state, id);
  }
  // Taken out first, so that it is the newest again.
  at.delete(frameworkId);
  at.set(frameworkId, tx.now);
  away.add(frameworkId);
  unexcused.add(frameworkId);
  if (away.size < LEAST_MASS_LOSS || away.size <= state.subscriptions.byFramework.size) return;
  inSteps(state, tx, [...unexcused], (next, id) => {
    const record = state.tables.frameworks.get(id);
    if (record?.standing?.$case === "disconnectedAt" && !record.lostByMaster) setAway(state, next, id, true);
  }, WRITE_COST);
  unexcused.clear();
}

/** A framework that was lost is here again, or was lost alone. */
export function back({ recentLosses: { away, unexcused } }: MasterState, frameworkId: string): void {
  away.delete(frameworkId);
  unexcused.delete(frameworkId);
}

/** Writes a framework as away from now, and sets its deadline. */
function setAway(state: MasterState, tx: Tx, frameworkId: string, lostByMaster: boolean): void {
  const record = state.subscriptions.unwritten.get(frameworkId) ?? state.tables.frameworks.get(frameworkId);
  if (record === undefined) return;
  if (state.readOnly === "") putAway(tx, frameworkId, record, clusterClock(state, tx.now), lostByMaster);
  const patience = patienceMs(state, { ...record, lostByMaster });
  // Even without patience it must be seen first whether many were lost at once (10.5).
  state.deadlines.set(`framework/${frameworkId}`, tx.now + Math.max(patience, LOSS_WINDOW_MS));
}

function putAway(tx: Tx, id: string, record: FrameworkRecord, since: number, lostByMaster: boolean): void {
  tx.put({ table: "frameworks", id, record: { ...record, standing: { $case: "disconnectedAt", value: since }, lostByMaster } });
}

/** Milliseconds a framework may be away. */
function patienceMs(state: MasterState, record: FrameworkRecord | undefined): number {
  const seconds = record?.info?.failoverTimeout ?? 0;
  return 1000 * (record?.lostByMaster === true ? Math.max(seconds, state.settings.lostByMasterGraceSeconds) : seconds);
}
