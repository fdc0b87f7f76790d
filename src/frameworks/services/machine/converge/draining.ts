/** Moves instances off agents that are drained or about to be maintained, and answers the inverse offers for them. */
import type { InverseOffer } from "../../../../sdk/index.ts";
import { drainTargetOf, moveForDrain } from "../volumes/copies/drains.ts";
import { wakeSetsOn } from "../volumes/copies/sets.ts";
import type { Instance } from "../instances/instance-state.ts";
import { stopInstance } from "../instances/instances.ts";
import { runsOnEveryHost, type Service, type State, updateInstance } from "../state.ts";
import { countReady, DrainCapacity } from "../placement/drain-capacity.ts";
import { hasOnlyImageData } from "../placement/rebalance-rules.ts";
import type { Announcement, DrainMode } from "../placement/inverse-offers.ts";
import { millisecondsOf, uncountLocations } from "../placement/placement.ts";
import { reviewDestination } from "../placement/rebalance.ts";
import { unreachableSuccessors } from "./cut-off-hosts.ts";

/** The master repeats an inverse offer after a response or a failover. A drain counts as over if none has arrived after this long. */
const RENEWAL_MS = 5_000;

export function receiveInverseOffer(state: State, { id, agentId, unavailability, drainMode }: InverseOffer): void {
  const agent = agentId?.value ?? "";
  const mode = (drainMode ?? "window") as DrainMode;
  const start = millisecondsOf(unavailability?.start) ?? state.now;
  // The unavailability of a draining agent may be that of a window which has ended.
  const end = mode === "window" ? start + (millisecondsOf(unavailability?.duration) ?? Infinity) : Infinity;
  state.placement.inverseOffers.add(agent, id?.value ?? "", { mode, start, end });
  state.deadlines.clear(`stay:${agent}`);
  reviewAgent(state, agent);
}

export function rescindInverseOffer(state: State, offerId: string): void {
  const agent = state.placement.inverseOffers.agentOf(offerId);
  if (agent !== undefined) awaitRenewal(state, agent);
}

/** Call it after each subscription: the inverse offers of the previous one are no longer valid. */
export function awaitRenewals(state: State): void {
  for (const agent of [...state.placement.inverseOffers.agentIds, ...state.placement.vacatedAgents]) awaitRenewal(state, agent);
}

/** The deadline `stay`: the inverse offer was not renewed. */
export function forgetAgent(state: State, agentId: string): void {
  state.placement.inverseOffers.delete(agentId);
  state.deadlines.clear(`vacate:${agentId}`);
  setVacated(state, agentId, false);
}

/** The deadline `vacate`. A drain begins immediately, however late its deadline is, and a window at its lead time. */
export function reviewAgent(state: State, agentId: string): void {
  const { mode, start, end } = state.placement.inverseOffers.get(agentId)!;
  const vacateAt = mode === "window" ? start - state.settings.maintenanceLeadMs : state.now;
  const next = [vacateAt, start, end].find((at) => at > state.now) ?? Infinity;
  if (next === Infinity) state.deadlines.clear(`vacate:${agentId}`);
  else state.deadlines.set(`vacate:${agentId}`, next);
  setVacated(state, agentId, vacateAt <= state.now && state.now < end);
  state.placement.inverseOffers.dirty.add(agentId);
}

/** Marks the instances that the rollout should move. Call it before each `converge`: scaling or a failure can make one indispensable. */
export function markDisplaced(state: State, service: Service): void {
  // Such an instance does not move. It stops when its agent is otherwise empty.
  if (runsOnEveryHost(service)) return;
  let capacity: DrainCapacity | undefined;
  const overdue: Instance[] = [];
  for (const instance of service.instances.values()) {
    const { launch, stopReason } = instance.record;
    if (launch === undefined || !state.placement.vacatedAgents.has(launch.agentId)) {
      setDisplaced(state, instance, false);
      continue;
    }
    state.placement.inverseOffers.dirty.add(launch.agentId);
    // The drain must not finish with the command, while the data is still on this host.
    if (stopReason === "lent") moveForDrain(state, service, instance.record.index);
    // A guest leaves with its holder.
    if (stopReason !== undefined || instance.record.holderTaskId !== undefined) continue;
    if (moveForDrain(state, service, instance.record.index)) {
      setDisplaced(state, instance, false);
      continue;
    }
    capacity ??= new DrainCapacity(service);
    const announcement = state.placement.inverseOffers.get(launch.agentId);
    if (announcement?.mode === "safe_stop_immovable" && capacity.isImmovable(launch)) stopInstance(state, instance, "drained");
    else if (mustStay(capacity, instance, announcement)) setDisplaced(state, instance, false);
    else {
      setDisplaced(state, instance, true);
      if (!capacity.isStateful && isOverdue(state, announcement)) overdue.push(instance);
    }
  }
  if (overdue.length > 0) stopSpare(state, service, overdue);
}

/** Call it after the services have converged. */
export function answerInverseOffers(state: State): void {
  for (const agentId of state.placement.inverseOffers.dirty) {
    const response = state.placement.inverseOffers.respond(agentId, canDoWithout(state, agentId));
    if (response === undefined) continue;
    state.calls.push(response);
    state.deadlines.set(`stay:${agentId}`, state.now + RENEWAL_MS);
  }
  state.placement.inverseOffers.dirty.clear();
}

/** An agent that is being vacated is needed until its instances are stopping. Before that, the response is a forecast. */
function canDoWithout(state: State, agentId: string): boolean {
  const remaining = state.instances.byAgent
    .get(agentId)
    .values()
    .filter(({ service, record }) => record.stopReason === undefined && record.holderTaskId === undefined && !runsOnEveryHost(service));
  if (state.placement.vacatedAgents.has(agentId)) return remaining.next().done === true;
  const staying = remaining.filter(({ service, record }) => drainTargetOf(state, service, record.index) === undefined);
  const locations = new Map(staying.map(({ service, record }) => [service, record.launch!]));
  return !locations.entries().some(([service, location]) => new DrainCapacity(service).isImmovable(location));
}

function mustStay(capacity: DrainCapacity, instance: Instance, announcement: Announcement | undefined): boolean {
  const { record, isReady } = instance;
  if (announcement?.mode === "deadline") return false;
  if (capacity.isImmovable(record.launch!)) return true;
  if (hasOnlyImageData(instance)) return announcement === undefined ? record.isDisplaced !== true : announcement.mode === "safe";
  if (!capacity.isStateful) return false;
  // A replica that is stopped cannot restart here. So it stays if the drain may have been cancelled.
  if (announcement === undefined) return true;
  // A rollout would stop a replica that is not ready, although the service may need it to regain its quorum.
  return !isReady && capacity.ready < capacity.minReady;
}

function isOverdue({ now }: State, announcement: Announcement | undefined): boolean {
  return (announcement?.mode === "safe" || announcement?.mode === "safe_stop_immovable") && announcement.start <= now;
}

/** A rollout keeps an instance until its replacement is ready. After the deadline, a safe drain waits only for the minimum capacity. */
function stopSpare(state: State, service: Service, instances: readonly Instance[]): void {
  // As in a rollout, a new instance counts only once it has stayed ready.
  const uncounted = unreachableSuccessors(state, service);
  const ready = countReady(service, (each) => (each.isAvailable && !uncounted.has(each)) || each.record.isDisplaced === true);
  let spare = ready - new DrainCapacity(service).minReady;
  for (const instance of instances.toSorted((a, b) => Number(a === service.primary) - Number(b === service.primary))) {
    const cost = instance.isReady ? 1 : 0;
    if (cost > spare) continue;
    spare -= cost;
    stopInstance(state, instance, "drained");
  }
}

/** The agent stays vacated meanwhile, so that a failover does not undo the moves in progress. */
function awaitRenewal(state: State, agentId: string): void {
  state.placement.inverseOffers.delete(agentId);
  state.deadlines.clear(`vacate:${agentId}`);
  state.deadlines.set(`stay:${agentId}`, state.now + RENEWAL_MS);
}

function setVacated(state: State, agentId: string, isVacated: boolean): void {
  if (isVacated) state.placement.vacatedAgents.add(agentId);
  else if (state.placement.vacatedAgents.delete(agentId)) state.tracker.revive();
  else return;
  wakeSetsOn(state, agentId);
  reviewDestination(state, agentId);
  for (const { service } of state.instances.byAgent.get(agentId)) state.dirty.add(service);
}

function setDisplaced(state: State, instance: Instance, isDisplaced: boolean): void {
  if ((instance.record.isDisplaced === true) === isDisplaced) return;
  updateInstance(state, instance, { isDisplaced: isDisplaced || undefined });
  uncountLocations(state, instance.service);
}
