/** Finds room for an instance on its home. Nothing is reserved there, so it takes that of its predecessor, and then makes more (21.13). */
import type { Offer } from "../../../../sdk/index.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { instancesAt } from "../instances/home-records.ts";
import type { Instance } from "../instances/instance-state.ts";
import { type Amounts, amountsOf, isNothing, lackOf, offeredOf, sumOf } from "../placement/amounts.ts";
import { unclaimedIn } from "../placement/room-rule.ts";
import type { Service, State } from "../state.ts";
import { obstacleAt } from "../tasks/required-homes.ts";
import { claimRoom, openNeed, withdrawClaim } from "./needs.ts";
import type { Need } from "./room-state.ts";
import { homeOf, needsSoleUse } from "../rules/homes.ts";

/** One offer may have only a part of what is free. */
const LACK_MS = 3_000;
/** A full agent is not offered at all, but neither is one that restarts, or whose offer another framework holds. */
const NO_OFFER_MS = 30_000;
const KEPT_MS = 10_000;

/** Call it when an instance has ended. A task that is already waiting would otherwise take its room before its successor does. */
export function keepRoomForSuccessor(state: State, { service, record, app, wasReady }: Instance): void {
  const { taskId, index, launch } = record;
  const home = homeOf(service, index);
  if (!wasReady || home === undefined || home.agentId !== launch?.agentId || service.volumes.has(index)) return;
  const until = state.now + KEPT_MS;
  const isWanted = (): boolean => state.now < until && service.record.indexes.includes(index) && instancesAt(state, home).length === 0;
  const kept = (): Amounts => (isWanted() ? wantedBy({ app }) : {});
  if (isWanted())
    openNeed(state, { service, cause: "restart", key: `left ${taskId}`, agentId: home.agentId, host: home.host, isWanted, kept, isOwnRoom: true });
}

/** Call it after the service has converged. */
export function openNeedsAtHomes(state: State, service: Service): void {
  for (const instance of service.homes.size === 0 ? [] : service.instances.values()) {
    const { record, homeWait } = instance;
    // A guest has a need of its own.
    if (homeWait === undefined || record.holderTaskId !== undefined) continue;
    const { home } = homeWait;
    const isWanted = (): boolean => instance.phase === "waiting" && obstacleAt(state, service, home, record.runVersion) === undefined;
    if (!isWanted()) continue;
    const cause = instancesAt(state, home).length === 0 ? "restart" : "request";
    openNeed(state, { service, cause, key: record.taskId, agentId: home.agentId, host: home.host, isWanted });
  }
}

export function noteLacksAtHome(state: State, offer: Offer): void {
  for (const need of state.room.byAgent.get(offer.agentId?.value ?? "")) {
    const instance = state.instances.byTaskId.get(need.key);
    if (instance?.homeWait === undefined || roleOf(instance.app) !== offer.allocationInfo?.role) continue;
    const wanted = wantedBy(instance);
    instance.homeWait.lack = lackOf(wanted, offeredOf(wanted, unclaimedIn(offer)));
    const inherited = roomOfPredecessors(state, instance);
    need.lack = lackOf(instance.homeWait.lack, inherited);
    need.offeredAt = state.now;
    const growth = needsSoleUse(instance.service) && !isNothing(inherited) ? lackOf(wanted, inherited) : {};
    secureGrowth(state, need, growth);
  }
}

/** An instance that must not start beside its predecessor can neither claim nor take the further room that it needs, so this does both. */
function secureGrowth(state: State, need: Need, growth: Amounts): void {
  if (isNothing(growth)) return withdrawClaim(state, need);
  if (!isNothing(need.lack)) return claimRoom(state, need, growth);
  withdrawClaim(state, need);
  const { service, cause, key, agentId, host } = need;
  const isWanted = (): boolean => state.room.needs.get(key) === need && need.isWanted();
  const kept = (): Amounts => (isWanted() ? growth : {});
  openNeed(state, { service, cause, key: `growth ${key}`, agentId, host, isWanted, kept, isOwnRoom: true });
}

/** Whether the waiting instance does not fit beside the one that it replaces, but would fit in its place. */
export function needsRoomOfPredecessor(state: State, instance: Instance): boolean {
  const { lack } = instance.homeWait!;
  const since = waitingSince(state, instance);
  if (state.now < since + (lack === undefined ? NO_OFFER_MS : LACK_MS) || instance.record.holderTaskId !== undefined) return false;
  const missing = lack ?? wantedBy(instance);
  return !isNothing(missing) && isNothing(lackOf(missing, roomOfPredecessors(state, instance)));
}

/** Whether an instance of `app` is known to fit in the place of `old`. If it needs more, only an offer to the waiting `successor` shows that. */
export function fitsInPlace(state: State, old: Instance, app: App, successor: Instance | undefined): boolean {
  // A full agent is not offered, but it may have a free port.
  const isFull = successor !== undefined && state.now >= waitingSince(state, successor) + NO_OFFER_MS;
  const missing = successor?.homeWait?.lack ?? (isFull ? amountsOf(app) : wantedBy({ app }));
  return isNothing(lackOf(missing, amountsOf(old.app, old.record.launch!.hostPorts)));
}

function waitingSince(state: State, { readinessSince }: Instance): number {
  return Math.max(readinessSince, state.subscribedAt ?? Infinity);
}

function wantedBy({ app }: Pick<Instance, "app">): Amounts {
  return amountsOf(app, wantedHostPorts(app));
}

function roomOfPredecessors(state: State, { homeWait }: Instance): Amounts {
  return sumOf(instancesAt(state, homeWait!.home).map(({ app, record }) => amountsOf(app, record.launch!.hostPorts)));
}
