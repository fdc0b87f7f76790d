/** Expires claims and holds, and continues the stored holds after a failover (20.5). */
import { claimLimits, takeFor } from "../../model/offers/claims.ts";
import { storedPriority } from "../../model/offers/priority.ts";
import { Resources } from "../../model/resources/resources.ts";
import { request } from "../offers/allocation-request.ts";
import * as declinedClaims from "../offers/declined-claims.ts";
import * as holds from "../offers/holds.ts";
import * as offers from "../offers/offers.ts";
import type { Claim, Hold } from "../state/claims.ts";
import { clusterClock, type MasterState, whenClockShows } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { occupantsOf } from "./occupants.ts";
import { admitsAgent, costOf } from "./placement.ts";
import { canPreempt, HOLD_MARGIN_MS, preempt } from "./preemption.ts";
import { forecastOf, isCurrent } from "./ranking.ts";
import { yieldHold } from "./soft-holds.ts";
import { planFor } from "./victims.ts";
import { isFrameworkRemoved, mayRun } from "../../registry/task-view.ts";

const INTERVAL_MS = 500;
/** In the units of `costOf`. */
const STEP_BUDGET = 1_000;
const ROWS_AT_ONCE = 100;
const MAX_STALLS = 10_000;
/** Leaves time for the offer after the last victim has ended. */
const EXTENSION_MS = 5_000;

/** At promotion. A stored hold keeps its resources from other frameworks, and is paused until its claim is repeated. */
export function begin(state: MasterState, now: number): void {
  const { agents } = state.tables;
  state.claims.inheritedUntil = now + claimLimits.lifetimeMs;
  for (const agentId of agents.held) {
    state.deadlines.setEarlier("claims", now + INTERVAL_MS);
    const { frameworkId, claimIds: ids, role, priority, resources: stored, until } = agents.get(agentId)!.hold!;
    const resources = Resources.fromMesos(stored);
    const remainingMs = whenClockShows(state, until) - now;
    // The time for an answer may have begun at the last moment. A hold that is older still was left behind under an older master.
    if (!resources.ok || remainingMs < -HOLD_MARGIN_MS) continue;
    const expiresAt = now + HOLD_MARGIN_MS + Math.min(claimLimits.graceMs, Math.max(0, remainingMs - HOLD_MARGIN_MS));
    const hold = { frameworkId, role, priority: storedPriority(priority), agentId, ids, resources: resources.value, expiresAt };
    holds.place(state, { ...hold, isFirm: true, isPaused: true, awaited: new Set() }, now);
  }
}

/** The deadline `claims`. It is set only while there are claims or holds. */
export function due(state: MasterState, tx: Tx): void {
  const { claims, tables, deadlines } = state;
  for (const [frameworkId, { expiresAt }] of claims.byFramework) {
    if (expiresAt > tx.now && !isFrameworkRemoved(tables, frameworkId)) continue;
    claims.byFramework.delete(frameworkId);
    declinedClaims.prune(state, tx, frameworkId);
  }
  claims.ranking = undefined;
  let spent = 0;
  for (const hold of [...claims.holds.values()]) {
    if (claims.holds.get(hold.agentId) !== hold) continue;
    if (hold.expiresAt <= tx.now) expire(state, tx, hold);
    else if (hold.offerId === undefined) spent += review(state, tx, hold, spent < STEP_BUDGET);
  }
  if (!state.stalled && state.readOnly === "") deleteEndedHolds(state, tx);
  if (claims.byFramework.size > 0) deadlines.setEarlier("preempt", tx.now);
  if (claims.byFramework.size + claims.holds.size + tables.agents.held.size > 0) deadlines.set("claims", tx.now + INTERVAL_MS);
}

function expire(state: MasterState, tx: Tx, hold: Hold): void {
  const { agentId, offerId, isFirm } = hold;
  const claim = state.claims.claimOf(hold);
  // A claimant that was cut off before it could answer has not declined.
  if (hold.wasOffered === true && claim !== undefined && isCurrent(state, claim) && state.agents.confirmed.has(agentId)) {
    declinedClaims.addHold(state, tx, hold);
    holds.spend(state, hold, tx.now);
  } else holds.release(state, hold, tx.now);
  if (isFirm === true && offerId !== undefined) offers.due(state, tx, offerId);
  if (isFirm === true || hold.wasOffered === true || hold.awaited.size === 0) return;
  const { stalls } = state.claims;
  const count = (stalls.get(agentId)?.count ?? 0) + 1;
  stalls.delete(agentId);
  // The tasks that now get the released resources are launched in this second, and must not count as permanent.
  stalls.set(agentId, { at: clusterClock(state, tx.now) - 1, count });
  if (stalls.size > MAX_STALLS) stalls.delete(stalls.keys().next().value!);
}

/** Returns the work that it took. */
function review(state: MasterState, tx: Tx, hold: Hold, hasBudget: boolean): number {
  const claim = state.claims.claimOf(hold);
  const isWanted = claim !== undefined && isCurrent(state, claim);
  if (isFrameworkRemoved(state.tables, hold.frameworkId) || (hold.isFirm !== true && !(isWanted && state.allocator.mayOffer(hold.agentId, hold)))) {
    holds.release(state, hold, tx.now);
    return 0;
  }
  if (isWanted) extendForVictims(state, tx.now, hold);
  if (!isWanted || !hasBudget) return 0;
  if (hold.isPaused === true) return resume(state, tx, hold, claim);
  // Shares and quota may have changed in favour of the claimant or of others.
  holds.apply(state, hold.agentId);
  request(state, tx.now);
  return hold.isFirm !== true && hold.awaited.size > 0 ? yieldHold(state, tx.now, hold) : 0;
}

/** If the hold expired while its victims are ending on a usable agent, they would end in vain, and the claim would preempt others. */
function extendForVictims({ tables, allocator }: MasterState, now: number, hold: Hold): void {
  const until = Math.min(now + EXTENSION_MS, hold.extendsUntil ?? 0);
  if (until <= hold.expiresAt || hold.wasOffered === true || !allocator.mayOffer(hold.agentId, hold)) return;
  const victims = hold.awaited.values().map((launchId) => tables.tasks.get(launchId));
  if (victims.some((record) => record !== undefined && mayRun(record))) hold.expiresAt = until;
}

/** The previous leader may have stored only some of the kill marks. The tasks that have one count as leaving, so only the rest is added. */
function resume(state: MasterState, tx: Tx, hold: Hold, claim: Claim): number {
  const { agentId, resources } = hold;
  const agent = canPreempt(state) ? forecastOf(state).on(agentId, claim) : undefined;
  if (agent === undefined) return 1;
  const isSameTask = claim.role === hold.role && claim.priority === hold.priority && takeFor(agent.usable(resources), claim.need) !== undefined;
  const ids = hold.ids.filter((id) => claim.message.ids.includes(id));
  // The previous leader has checked the quota. Until all agents have confirmed, this one underestimates the headroom.
  const plan = planFor({ ...agent, isWithinQuota: () => true }, occupantsOf(state, tx.now, agentId), claim.need, ids.length);
  const isValid = plan !== undefined && isSameTask && admitsAgent(state, tx.now, claim, agentId);
  if (!isValid || !preempt(state, tx, claim, { agentId, ids }, plan)) holds.release(state, hold, tx.now);
  return costOf(state, claim, agentId);
}

function deleteEndedHolds({ tables: { agents }, claims }: MasterState, tx: Tx): void {
  const ended = agents.held.values().filter((agentId) => claims.holds.get(agentId)?.isFirm !== true);
  for (const id of ended.take(ROWS_AT_ONCE).toArray()) tx.put({ table: "agents", id, record: { ...agents.get(id)!, hold: undefined } });
}
