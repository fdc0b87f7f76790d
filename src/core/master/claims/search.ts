/** Searches the cluster for the agents on which a claim needs the fewest and youngest victims (20.4). */
import type { Forecast } from "../../allocator/forecast.ts";
import { claimLimits, takeFor } from "../../model/offers/claims.ts";
import { comparePriorities } from "../../model/offers/priority.ts";
import { MAX_DECODED_BYTES } from "../../registry/tables/tasks.ts";
import type { Candidate, Claim, Hold, Search } from "../state/claims.ts";
import { hasConfirmationBacklog } from "../state/confirmation-backlog.ts";
import { clusterClock, type MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { planWithinBudget, type PricedPlan } from "./budget.ts";
import { occupantsOf } from "./occupants.ts";
import { admitsAgent, costOf, hostOf, isHostTaken } from "./placement.ts";
import { canPreempt, preempt } from "./preemption.ts";
import { forecastOf, isCurrent, rankedClaims } from "./ranking.ts";
import { mayDisplace } from "./soft-holds.ts";
import { countTasks, type Plan, Trial } from "./victims.ts";

/** In the units of `costOf`. */
const STEP_BUDGET = 1_000;
const AGENTS_AT_ONCE = 200;
/** The pause between steps. Claims that have failed before take only a small part of the leader's time. */
const PAUSE_MS = { first: 1, repeated: 50 } as const;
/** A search ends with this many candidates if one of them has at most one victim, and otherwise with ten times as many. */
const ENOUGH_CANDIDATES = 100;
/** The time for an ordinary offer to bring unused resources to the claimant. */
const ORDINARY_OFFER_MS = 500;
const RETRY_MS = { min: 500, max: 5_000 } as const;
/** A new leader waits this long for agents that have not confirmed, because they may have room. */
const CONFIRMATION_MS = 5_000;
const MAX_TASKS_PER_HOLD = 16;

/** The deadline `preempt`: one step of the best claim's search. */
export function searchDue(state: MasterState, tx: Tx): void {
  const { now } = tx;
  if (!canPreempt(state) || isAwaitingAgents(state, now)) return;
  const forecast = forecastOf(state);
  const waiting = rankedClaims(state, forecast).filter((claim) => needsSearch(state, claim));
  const due = waiting.filter(({ searchAt }) => searchAt <= now);
  const claim = due.find(({ hasFailed }) => hasFailed !== true) ?? due.toSorted((a, b) => a.searchAt - b.searchAt)[0];
  if (claim === undefined) {
    for (const { searchAt } of waiting) state.deadlines.setEarlier("preempt", searchAt);
    return;
  }
  state.deadlines.set("preempt", now + (claim.hasFailed === true ? PAUSE_MS.repeated : PAUSE_MS.first));
  const search = (claim.search ??= beginSearch(state, claim));
  if (!advance(state, now, forecast, claim, search)) return;
  claim.search = undefined;
  state.claims.cursor = search.after;
  if (!yieldsToBetterClaim(waiting, claim, search, now)) conclude(state, tx, claim, search.candidates);
}

/** A search that is to confirm unused resources must examine the same part of a large cluster as the one that found them. */
function beginSearch({ claims, tables }: MasterState, claim: Claim): Search {
  if (claim.roomOn === undefined) claim.searchedAfter = claims.cursor;
  return { after: claim.searchedAfter!, agentsLeft: tables.agents.size, candidates: [] };
}

/** Searches are repeated at different times, so a claim may find victims that a better one has not seen yet. That one searches first. */
function yieldsToBetterClaim(ranked: readonly Claim[], claim: Claim, { candidates }: Search, now: number): boolean {
  const better = claim.hasFailed === true && candidates.length > 0 ? ranked.slice(0, ranked.indexOf(claim)) : [];
  if (better.length === 0) return false;
  for (const each of [...better, claim]) {
    if (each.hasFailed === true) each.searchAt = now;
    each.hasFailed = false;
  }
  return true;
}

function isAwaitingAgents(state: MasterState, now: number): boolean {
  const isIncomplete = state.agents.confirmed.size < state.tables.agentsIn;
  return hasConfirmationBacklog(state, now) || (isIncomplete && now < state.startedAt + CONFIRMATION_MS);
}

/** A cluster that uses no priorities is never searched. */
function needsSearch(state: MasterState, claim: Claim): boolean {
  const { tasks, meta } = state.tables;
  if (claim.priority === "batch") return false;
  const mayOutrank = claim.priority === "critical" || tasks.batchRows > 0 || meta?.priorities !== undefined;
  return mayOutrank && isCurrent(state, claim) && state.claims.unservedIds(claim).length > 0;
}

/** Examines the next agents. Returns whether the search is complete. */
function advance(state: MasterState, now: number, forecast: Forecast, claim: Claim, search: Search): boolean {
  const { agents, tasks } = state.tables;
  const { candidates } = search;
  const pinned = claim.message.agentId?.value;
  const count = Math.min(search.agentsLeft, AGENTS_AT_ONCE);
  const next = pinned === undefined ? agents.idsAfter(search.after, count) : [pinned];
  // `costOf` does not know which tasks are large, or must be decrypted (4.7).
  const decodedLimit = tasks.decodedBytes + MAX_DECODED_BYTES;
  let spent = 0;
  for (const agentId of new Set([...next, ...agents.idsAfter("", count - next.length)])) {
    const candidate = examine(state, now, forecast, claim, agentId);
    if (candidate !== undefined) candidates.push(candidate);
    if (pinned !== undefined) return true;
    search.after = agentId;
    search.agentsLeft -= 1;
    spent += costOf(state, claim, agentId);
    if (spent >= STEP_BUDGET || tasks.decodedBytes >= decodedLimit) break;
  }
  const enough = candidates.some(({ victims }) => victims <= 1) ? ENOUGH_CANDIDATES : 10 * ENOUGH_CANDIDATES;
  return search.agentsLeft <= 0 || spent === 0 || candidates.length >= enough;
}

function examine(state: MasterState, now: number, forecast: Forecast, claim: Claim, agentId: string): Candidate | undefined {
  if (isHostTaken(state, claim, agentId)) return undefined;
  const isComing = isRoomComing(state, now, forecast, claim, agentId);
  const plan = isComing ? { victims: [], leaving: [] } : planOn(state, now, forecast, claim, agentId, 1);
  if (plan === undefined) return undefined;
  const { victims, leaving } = plan;
  return {
    agentId,
    victims: countTasks(victims),
    age: victims.reduce((sum, { launchedAt }) => sum + clusterClock(state, now) - launchedAt, 0),
    isAvoided: claim.message.avoidedHosts.slice(0, claimLimits.avoidedHosts).includes(hostOf(state, agentId)),
    hasRoom: !isComing && victims.length === 0 && leaving.length === 0,
  };
}

/** Whether a task fits an ordinary offer that the claimant has, or what the victims of another claim free beyond its needs. */
function isRoomComing(state: MasterState, now: number, forecast: Forecast, claim: Claim, agentId: string): boolean {
  const hold = state.claims.holds.get(agentId);
  if (hold?.isFirm !== true && !state.offersByAgent.has(agentId)) return false;
  const agent = admitsAgent(state, now, claim, agentId) ? forecast.on(agentId, claim) : undefined;
  if (agent === undefined) return false;
  if (hold?.isFirm !== true && hold?.offerId === undefined) return takeFor(agent.offeredToClaimant, claim.need) !== undefined;
  if (hold.isPaused === true || state.claims.claimOf(hold) === claim) return false;
  const leaving = occupantsOf(state, now, agentId).filter(({ kind }) => kind === "leaving");
  const surplus = new Trial(agent, leaving).usable.subtract(hold.resources);
  return surplus !== undefined && takeFor(surplus, claim.need) !== undefined;
}

function planOn(state: MasterState, now: number, forecast: Forecast, claim: Claim, agentId: string, count: number): PricedPlan | undefined {
  const agent = admitsAgent(state, now, claim, agentId) ? forecast.on(agentId, claim) : undefined;
  const plan = agent && planWithinBudget(state, now, claim, agent, occupantsOf(state, now, agentId), count);
  const hold = state.claims.holds.get(agentId);
  return plan !== undefined && (hold === undefined || mayReplace(state, forecast, claim, hold, plan)) ? plan : undefined;
}

function mayReplace(state: MasterState, forecast: Forecast, claim: Claim, hold: Hold, { victims }: Plan): boolean {
  const holder = state.claims.claimOf(hold);
  // After a failover, the framework may have given the same task a new id.
  if (hold.isPaused === true) return holder === undefined && hold.frameworkId === claim.frameworkId;
  if (hold.isFirm === true || hold.offerId !== undefined) return false;
  return (
    holder === claim || (victims.length > 0 && comparePriorities(claim.priority, hold.priority) >= 0) || mayDisplace(state, forecast, claim, hold)
  );
}

/** Unused resources are taken only if two searches in a row find them. An ordinary offer is fairer, and lets the framework choose. */
function conclude(state: MasterState, tx: Tx, claim: Claim, found: readonly Candidate[]): void {
  const { roomOn } = claim;
  const withRoom = new Set(found.filter(({ hasRoom }) => hasRoom).map(({ agentId }) => agentId));
  claim.roomOn = roomOn === undefined && withRoom.size > 0 ? withRoom : undefined;
  claim.hasFailed = found.length === 0;
  const retryMs = claim.hasFailed ? Math.min(RETRY_MS.max, Math.max(RETRY_MS.min, (tx.now - claim.servedAt) / 4)) : ORDINARY_OFFER_MS;
  claim.searchAt = tx.now + retryMs;
  if (claim.roomOn !== undefined) return;
  const candidates = found.filter(({ hasRoom, agentId }) => !hasRoom || roomOn!.has(agentId));
  candidates.sort(compareCandidates);
  serve(state, tx, claim, refreshBest(state, tx.now, claim, candidates).sort(compareCandidates));
}

function compareCandidates(a: Candidate, b: Candidate): number {
  return a.victims - b.victims || Number(a.isAvoided) - Number(b.isAvoided) || a.age - b.age;
}

/**
 * In a busy cluster, the best agents were between two batch tasks when they were examined, and may be full again by the end of the search.
 * So they are examined again, until one is still as good. If the budget ends before that, the rest is left out.
 */
function refreshBest(state: MasterState, now: number, claim: Claim, sorted: readonly Candidate[]): Candidate[] {
  const forecast = forecastOf(state);
  const refreshed: Candidate[] = [];
  let spent = 0;
  for (const [index, { agentId, victims }] of sorted.entries()) {
    const current = examine(state, now, forecast, claim, agentId);
    if (current !== undefined && current.victims <= victims) return [...refreshed, ...sorted.slice(index)];
    if (current !== undefined) refreshed.push(current);
    spent += costOf(state, claim, agentId);
    if (spent >= STEP_BUDGET / 2) break;
  }
  return refreshed;
}

/** Gives each of the best agents an equal part of the tasks, which also spreads them. Agents with more victims wait for the next search. */
function serve(state: MasterState, tx: Tx, claim: Claim, sorted: readonly Candidate[]): void {
  const best = sorted.filter(({ victims }) => victims === sorted[0]!.victims);
  const ids = state.claims.unservedIds(claim);
  const budget = { left: STEP_BUDGET };
  for (const [index, { agentId, victims }] of best.entries()) {
    if (ids.length === 0 || budget.left <= 0) return;
    const share = victims === 0 ? 1 : Math.ceil(ids.length / (best.length - index));
    const most = claim.message.onePerHost === true ? 1 : Math.min(ids.length, MAX_TASKS_PER_HOLD);
    const found = largestPlan(state, tx.now, claim, agentId, { victims, share, most, budget });
    if (found === undefined || !preempt(state, tx, claim, { agentId, ids: ids.splice(0, found.count) }, found.plan)) continue;
    state.claims.charges.add(claim.frameworkId, agentId, found.plan.debits, found.plan.resources, tx.now);
    budget.left -= 10 * countTasks(found.plan.victims);
    claim.searchAt = tx.now;
  }
}

interface Bounds {
  /** The victims for each task, as the search found them. */
  readonly victims: number;
  /** Tasks beyond this number are added only if they need no further victim. */
  readonly share: number;
  readonly most: number;
  readonly budget: { left: number };
}

/** The agent may have changed since it was examined, so it is planned again. */
function largestPlan(
  state: MasterState,
  now: number,
  claim: Claim,
  agentId: string,
  bounds: Bounds,
): { plan: PricedPlan; count: number } | undefined {
  const { victims, share, most, budget } = bounds;
  const forecast = forecastOf(state);
  budget.left -= costOf(state, claim, agentId);
  if (isHostTaken(state, claim, agentId) || isRoomComing(state, now, forecast, claim, agentId)) return undefined;
  let found: { plan: PricedPlan; count: number } | undefined;
  for (let count = 1; count <= most && (count === 1 || budget.left > -STEP_BUDGET); count++) {
    const plan = planOn(state, now, forecast, claim, agentId, count);
    budget.left -= count * costOf(state, claim, agentId);
    const allowed = count <= share ? count * victims : countTasks(found!.plan.victims);
    if (plan === undefined || countTasks(plan.victims) > allowed) break;
    found = { plan, count };
  }
  return found;
}
