/**
 * Collects the resources of ending tasks for a claim, without killing anything (20.3).
 *
 * The master cannot know when a task will end, and a hold that is never met only blocks others. So a hold begins only when a task
 * ends, and only if the claim fits beside the tasks that are taken to be permanent. If none of the others ends in time, the hold is
 * given up, and they count as permanent too.
 *
 * Example: an agent has 4 cpus, and runs a database with 2 and a stream of jobs with 1 each. A claim needs 3. If the database is a
 * service, nothing is held back. Otherwise two cpus are, for 30 seconds, and never again while that database runs.
 */
import type { AgentForecast, Forecast } from "../../allocator/forecast.ts";
import { comparePriorities, priorityOfRole } from "../../model/offers/priority.ts";
import { movesTasks } from "../../registry/agent-maintenance.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import * as holds from "../offers/holds.ts";
import type { Claim, Hold } from "../state/claims.ts";
import { clusterClock, type MasterState } from "../state/state.ts";
import { launchIdsOf, type Occupant, occupantsOf } from "./occupants.ts";
import { admitsAgent, costOf, isHostTaken } from "./placement.ts";
import { compareClaimants, forecastOf, isCurrent, noteServed, rankedClaims } from "./ranking.ts";
import { Trial } from "./victims.ts";

/** The wait for the next task to end. It grows on an agent whose tasks were taken to be permanent, and then ended after all. */
const TIMEOUT_MS = { first: 30_000, factor: 4, max: 3_600_000 } as const;
/** A hold whose resources are all unused waits this long for the offers that other frameworks have of them. */
const READY_MS = 5_000;
/** The part of the agents on which one owner's claims may wait. At least one agent is allowed. */
const MAX_HELD_SHARE = 0.05;
/** The best claims are examined for each freed agent, and as many of the others. */
const CLAIMS_AT_ONCE = 16;
/** Bounds the work, in the units of `costOf`. An agent that is skipped is offered as usual. */
const SLICE = { ms: 100, budget: 1_000 } as const;

/** An agent on which a task has just ended. */
interface Vacancy {
  readonly ended: TaskRecord;
  readonly occupants: readonly Occupant[];
  readonly forecast: Forecast;
  readonly now: number;
}

/** Call it before each allocation. */
export function holdFreedResources(state: MasterState, now: number): void {
  const { freed, slice } = state.claims;
  if (freed.size === 0) return;
  if (now >= slice.endsAt) Object.assign(slice, { endsAt: now + SLICE.ms, spent: 0 });
  for (const [agentId, ended] of freed) {
    const hold = state.claims.holds.get(agentId);
    if (hold?.isFirm === true || hold?.offerId !== undefined) continue;
    // A held agent is examined even after others have used up the budget, so that its hold notices the progress.
    if (slice.spent >= (hold === undefined ? 1 : 2) * SLICE.budget) continue;
    const vacancy = { ended, occupants: occupantsOf(state, now, agentId), forecast: forecastOf(state), now };
    slice.spent += 1 + vacancy.occupants.length + state.claims.holds.size / 10;
    assign(state, vacancy, hold);
  }
  freed.clear();
}

function assign(state: MasterState, vacancy: Vacancy, hold: Hold | undefined): void {
  const { claims } = state;
  const { forecast, now } = vacancy;
  for (const claim of nextClaims(state, forecast)) {
    if (claims.slice.spent >= 2 * SLICE.budget || (hold !== undefined && comparePriorities(claim.priority, hold.priority) <= 0)) break;
    if (tryHold(state, vacancy, claim, undefined)) return noteServed(state, claim, now);
  }
  const holder = hold && claims.claimOf(hold);
  if (holder === undefined || !tryHold(state, vacancy, holder, hold)) holds.release(state, hold, now);
}

function nextClaims(state: MasterState, forecast: Forecast): readonly Claim[] {
  const { claims } = state;
  const wasSorted = claims.ranking !== undefined;
  const ranked = rankedClaims(state, forecast);
  if (!wasSorted) claims.slice.spent += Math.min(ranked.length, SLICE.budget);
  claims.turn = claims.turn + CLAIMS_AT_ONCE < ranked.length ? claims.turn + CLAIMS_AT_ONCE : CLAIMS_AT_ONCE;
  return [...ranked.slice(0, CLAIMS_AT_ONCE), ...ranked.slice(claims.turn, claims.turn + CLAIMS_AT_ONCE)];
}

/** Places a hold, or updates the claim's `current` one. Returns false if the claim should not wait on this agent. */
function tryHold(state: MasterState, vacancy: Vacancy, claim: Claim, current: Hold | undefined): boolean {
  const { claims } = state;
  const { ended, forecast, now } = vacancy;
  const { agentId } = ended;
  claims.slice.spent += costOf(state, claim, agentId);
  const unserved = current?.ids ?? claims.unservedIds(claim);
  const agent = unserved.length > 0 && isSuitable(state, now, claim, agentId) ? forecast.on(agentId, claim) : undefined;
  if (agent === undefined) return false;
  const unheld = unserved.find((id) => claims.holdFor(claim.frameworkId, id) === current);
  const fitting = new Trial(agent).take(claim.need);
  if (fitting !== undefined) {
    // A task that waits on another agent moves here, unless it is about to get its offer there.
    const id = unheld ?? unserved.find((each) => claims.holdFor(claim.frameworkId, each)!.awaited.size > 0);
    if (id !== undefined) place(state, now, claim, { agentId, ids: [id], resources: fitting, awaited: new Set(), expiresAt: now + READY_MS });
    return id !== undefined;
  }
  if (unheld === undefined || (current === undefined && !mayHoldMore(state, claim))) return false;
  const wait = planWait(state, vacancy, claim, agent, current);
  if (wait !== undefined) place(state, now, claim, { agentId, ids: [unheld], ...wait });
  return wait !== undefined;
}

function isSuitable(state: MasterState, now: number, claim: Claim, agentId: string): boolean {
  return isCurrent(state, claim) && admitsAgent(state, now, claim, agentId) && !isHostTaken(state, claim, agentId);
}

type Wait = Pick<Hold, "resources" | "awaited" | "expiresAt">;

function planWait(
  state: MasterState,
  { ended, occupants, now }: Vacancy,
  claim: Claim,
  agent: AgentForecast,
  current: Hold | undefined,
): Wait | undefined {
  // The replacement of a service's instance needs the room that it leaves.
  if (movesTasks(state.tables, ended.frameworkId)) return undefined;
  const stall = state.claims.stalls.get(ended.agentId);
  // If a task that is younger than the claim has ended, that is no sign that the older ones will.
  const claimedAt = clusterClock(state, claim.since);
  const permanentUntil = Math.max(stall?.at ?? -1, current === undefined && ended.launchedAt > claimedAt ? claimedAt : -1);
  const isRemovable = ({ kind }: Occupant): boolean => kind === "leaving" || (kind === "preemptible" && claim.priority !== "batch");
  const ending = occupants.filter((each) => isRemovable(each) || (each.launchedAt > permanentUntil && !isLongRunning(state, each)));
  const resources = new Trial(agent, ending).take(claim.need);
  if (resources === undefined) return undefined;
  if (claim.hasFailed === true && new Trial(agent, ending.filter(isRemovable)).take(claim.need) !== undefined) {
    Object.assign(claim, { hasFailed: false, searchAt: now });
    state.deadlines.setEarlier("preempt", now);
  }
  // Only the tasks that ran when the hold began can extend it, so it ends even if other tasks keep coming and going.
  const earlier = current?.awaited.size === 0 ? undefined : current;
  const awaited = earlier?.awaited.intersection(launchIdsOf(occupants)) ?? launchIdsOf(ending);
  if (awaited.size === earlier?.awaited.size) return { resources, awaited, expiresAt: earlier.expiresAt };
  if (awaited.size === 0) return undefined;
  const { first, factor, max } = TIMEOUT_MS;
  return { resources, awaited, expiresAt: now + Math.max(first, Math.min(first * factor ** (stall?.count ?? 0), now - claim.since, max)) };
}

function isLongRunning({ tables }: MasterState, { records, resources }: Occupant): boolean {
  return resources.volumes().length > 0 || movesTasks(tables, records[0]!.frameworkId);
}

function mayHoldMore({ claims, agents }: MasterState, { owner, priority }: Claim): boolean {
  let held = 0;
  for (const hold of claims.holds.values()) {
    if (hold.isFirm !== true && hold.awaited.size > 0 && hold.priority === priority && claims.claimOf(hold)?.owner === owner) held += 1;
  }
  return held < Math.max(1, MAX_HELD_SHARE * agents.confirmed.size);
}

function place(state: MasterState, now: number, { frameworkId, role, priority }: Claim, part: Wait & Pick<Hold, "agentId" | "ids">): void {
  // The priority of another client's next task is unknown. Its role's is assumed, but it may be as low as the claimant's in a similar role.
  const precedenceOf = (other: string): number => {
    const theirs = priorityOfRole(state.tables.meta, other);
    const difference = comparePriorities(theirs, priority);
    return difference > 0 && theirs === priorityOfRole(state.tables.meta, role) ? 0 : difference;
  };
  holds.place(state, { frameworkId, role, priority, precedenceOf, ...part }, now);
}

/** Services are no stream that could starve the holder, so they do not wait behind an equal priority. */
export function mayDisplace({ tables }: MasterState, forecast: Forecast, claim: Claim, hold: Hold): boolean {
  return compareClaimants(forecast, claim, hold) < 0 || (claim.priority === hold.priority && movesTasks(tables, claim.frameworkId));
}

/** Passes a hold that is still waiting to a claim that may displace it and fits now. Returns the work that it took. */
export function yieldHold(state: MasterState, now: number, hold: Hold): number {
  const { claims } = state;
  const { agentId } = hold;
  const forecast = forecastOf(state);
  let spent = 1;
  for (const claim of nextClaims(state, forecast)) {
    if (!mayDisplace(state, forecast, claim, hold)) continue;
    spent += costOf(state, claim, agentId);
    const id = claims.unservedIds(claim).find((each) => claims.holdFor(claim.frameworkId, each) === undefined);
    const agent = id !== undefined && isSuitable(state, now, claim, agentId) ? forecast.on(agentId, claim) : undefined;
    const resources = agent && new Trial(agent).take(claim.need);
    if (resources === undefined) continue;
    place(state, now, claim, { agentId, ids: [id!], resources, awaited: new Set(), expiresAt: now + READY_MS });
    break;
  }
  return spent;
}
