/**
 * Makes room on one agent for a task that can run only there (21.13). The rollout moves the chosen instances as it does for a drain.
 *
 * For example, a database with 1 CPU is recovered on a host that has 0.9 free, and three workers with 0.35 each:
 *
 *     0 s   An offer shows the lack of 0.1. A claim asks the masters to preempt batch tasks.
 *     2 s   The lack has lasted, so the youngest worker is marked as leaving. Its successor starts on another host.
 *     4 s   The successor is ready, and the worker is stopped. No other instance may take its room.
 *     7 s   The next offer has enough. The recovery reserves it, which ends the need.
 */
import { scalarResource } from "../../../../sdk/index.ts";
import { forClaim } from "../../../common/placement/rule.ts";
import { roleOf } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import { stopInstance } from "../instances/instances.ts";
import { isStaying } from "../instances/lifecycle.ts";
import { type Amounts, isNothing, portOf } from "../placement/amounts.ts";
import { uncountLocations } from "../placement/placement.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { chooseLeaving, mayMove, spareOf } from "./giving-way.ts";
import type { Need, NeedTerms } from "./room-state.ts";

/** One offer may have only a part of what is free, and the room of an instance that has ended comes with a later one. */
const SETTLE_MS = 2_000;
const REVIEW_MS = 1_000;
/** The pause after a plan that found no instances. */
const REPLAN_MS = 10_000;
/** How long a successor waits for an offer. */
const OFFER_TIMEOUT_MS = 10_000;
/** How long an instance waits for the rollout to create its successor. */
const TURN_TIMEOUT_MS = 60_000;
const ATTEMPT_MS = 300_000;
/** A lack that outlasts this many plans or claims has another cause, such as a quota. */
const MAX_PLANS = 4;
/** For each instance of a claimant, so that an attempt which keeps failing for another reason does not keep moving instances. */
const MAX_DISTURBANCES = 3;
const DISTURBANCE_WINDOW_MS = 3_600_000;

/** Returns the existing need if there is one with this key. */
export function openNeed(state: State, terms: NeedTerms): Need {
  const known = state.room.needs.get(terms.key);
  if (known !== undefined) return known;
  const counts = { claims: 0, plans: 0, offeredAt: state.now };
  const need: Need = { ...terms, ...counts, since: state.now, lack: {}, leaving: new Map(), failed: new Set(), planAt: state.now + SETTLE_MS };
  state.room.needs.set(need.key, need);
  state.room.byAgent.add(need.agentId, need);
  state.deadlines.set(`room:${need.key}`, state.now + REVIEW_MS);
  return need;
}

/** A task that accepts no offer makes the claim, so that the masters preempt batch tasks as they would for a launch of the owner. */
export function claimRoom(state: State, need: Need, wanted: Amounts): void {
  if (need.claimKey !== undefined || need.claims >= MAX_PLANS) return;
  need.claims += 1;
  const { id, owner } = need.service.record;
  const { app } = currentVersion(need.service);
  const names = Object.keys(need.lack);
  need.claimKey = `${id} ${state.newId()}`;
  state.tracker.add({
    key: need.claimKey,
    owner: owner.principal,
    role: roleOf(app),
    priority: app.priority,
    agentId: need.agentId,
    resources: names.flatMap((name) => (portOf(name) === undefined ? [{ ...scalarResource(name, wanted[name]! / 1_000), role: "*" }] : [])),
    ports: names.flatMap((name) => portOf(name) ?? []),
    placement: () => false,
    claim: () => forClaim([], owner.principal),
    build: () => ({}),
  });
}

export function withdrawClaim(state: State, need: Need): void {
  if (need.claimKey !== undefined) state.tracker.remove(need.claimKey);
  need.claimKey = undefined;
}

/** The deadline `room`. */
export function reviewNeed(state: State, key: string): void {
  const need = state.room.needs.get(key)!;
  const { service, leaving } = need;
  const hasExpired = need.kept === undefined && state.now >= need.since + ATTEMPT_MS;
  if (hasExpired || state.services.get(service.record.id) !== service || !need.isWanted()) return closeNeed(state, need);
  if (leaving.size > 0) need.planAt = state.now + SETTLE_MS;
  else if (state.now >= need.planAt && need.offeredAt >= (need.staleUntil ?? 0) && !isNothing(need.lack)) plan(state, need);
  if (leaving.size > 0) need.busyAt = state.now;
  for (const [instance, { since }] of leaving) followLeaving(state, need, instance, since);
  state.deadlines.set(`room:${key}`, state.now + REVIEW_MS);
}

function plan(state: State, need: Need): void {
  if (state.room.awaitsPriorities) return;
  need.planAt = state.now + REPLAN_MS;
  if (need.plans >= MAX_PLANS || hasDisturbedTooOften(state, need) || state.isStoreFull || state.subscribedAt === undefined) return;
  const chosen = chooseLeaving(state, need);
  if (chosen.length > 0) need.plans += 1;
  for (const instance of chosen) {
    need.leaving.set(instance, { since: state.now });
    if (mayMove(state, need, instance.service)) setGivingWay(state, instance, true);
    else stopIfSpare(state, need, instance);
  }
}

function followLeaving(state: State, need: Need, instance: Instance, since: number): void {
  const { service, record } = instance;
  if (instance.phase === "ended") {
    need.staleUntil = state.now - REVIEW_MS;
    return void need.leaving.delete(instance);
  }
  const successor = service.instances.values().find((other) => other !== instance && other.record.index === record.index && isStaying(other));
  if (record.stopReason !== undefined || successor?.record.launch !== undefined) noteDisturbance(state, need);
  if (record.stopReason !== undefined) return;
  const hasFailed = service.lastFailure?.index === record.index && service.lastFailure.at >= since;
  // An instance may have no successor yet, because the rollout launches only as many as the service may have extra instances.
  const isOverdue = state.now >= (successor === undefined ? since + TURN_TIMEOUT_MS : successor.readinessSince + OFFER_TIMEOUT_MS);
  const lacksOffer = successor?.record.launch === undefined && (isOverdue || need.failed.has(service));
  if (hasFailed) noteDisturbance(state, need);
  if (hasFailed || lacksOffer) stopIfSpare(state, need, instance);
}

/** Otherwise the instance stays, and the next plan chooses among other services. */
function stopIfSpare(state: State, need: Need, instance: Instance): void {
  const isSpare = spareOf(state, need, instance.service) > 0;
  setGivingWay(state, instance, isSpare);
  if (isSpare) return stopInstance(state, instance, "drained");
  need.leaving.delete(instance);
  need.failed.add(instance.service);
}

function closeNeed(state: State, need: Need): void {
  for (const instance of need.leaving.keys()) {
    if (instance.phase !== "ended" && instance.record.stopReason === undefined) setGivingWay(state, instance, false);
  }
  withdrawClaim(state, need);
  state.room.needs.delete(need.key);
  state.room.byAgent.delete(need.agentId, need);
  // Waiting tasks may have declined the agent's offers because of it.
  state.tracker.revive();
}

function setGivingWay(state: State, instance: Instance, isGivingWay: boolean): void {
  instance.isGivingWay = isGivingWay;
  uncountLocations(state, instance.service);
  state.dirty.add(instance.service);
}

function noteDisturbance(state: State, need: Need): void {
  if (need.hasDisturbed === true || need.isCommanded === true) return;
  need.hasDisturbed = true;
  state.room.disturbances.set(need.service, [...recentDisturbances(state, need.service), state.now]);
}

function hasDisturbedTooOften(state: State, { service, isCommanded, hasDisturbed }: Need): boolean {
  if (isCommanded === true || hasDisturbed === true) return false;
  return recentDisturbances(state, service).length >= MAX_DISTURBANCES * service.record.indexes.length;
}

function recentDisturbances({ room, now }: State, service: Service): number[] {
  return (room.disturbances.get(service) ?? []).filter((at) => now < at + DISTURBANCE_WINDOW_MS);
}
