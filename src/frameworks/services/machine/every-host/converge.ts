/**
 * Brings a service that runs on every host one step closer to its definition.
 *
 * An update works on a batch of hosts. A host enters the batch when its old instance is stopped, and leaves it when the new one is
 * available. For example, 30 hosts have a batch of 3. If the new version crashes or does not fit, those 3 never leave the batch, and
 * the other 27 keep the old version. A host that was already full, silent or draining never enters it, so it holds nothing up.
 */
import { dropEnded } from "../instances/ended.ts";
import type { Instance } from "../instances/instance-state.ts";
import { forgetInstance, stopInstance } from "../instances/instances.ts";
import { isOutOfContact } from "../instances/lifecycle.ts";
import { isStopped } from "../rules/rollout-view.ts";
import { capacityOf } from "../rules/rollout.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";
import { fillSlot } from "./launches.ts";
import type { Coverage, Slot } from "./roster.ts";
import { reviewCoverage } from "./selection.ts";
import { removeSlot, setSlotVersion } from "./slots.ts";
import { isPaused, versionFor } from "./versions.ts";
import { pastTime } from "../past-times.ts";

/** Keeps one step short. The rest follows in the next steps. */
const CHANGES_PER_STEP = 100;
/** A host whose instance has waited this long for an offer counts as full. */
const FULL_AFTER_MS = 15_000;

/** Returns whether the current version runs wherever it can. */
export function convergeHosts(state: State, service: Service): boolean {
  const coverage = reviewCoverage(state, service);
  if (coverage === undefined) {
    for (const instance of service.instances.values()) if (isWanted(instance)) stopInstance(state, instance, "scaled");
    return service.instances.values().every(isOutOfContact);
  }
  const isSelected = state.roster.isListed && coverage.unseen === 0;
  const { bySlot, leftOver } = assignInstances(state, coverage);
  const isFilled = reviewSlots(state, coverage, bySlot);
  if (!isFilled) state.dirty.add(service);
  if (!isSelected || !isFilled) return false;
  const { runVersion } = currentVersion(service);
  // Constraints that match the wrong hosts must not stop the service everywhere, so the new version has to work somewhere first.
  const isProven = service.record.proven[0] === runVersion;
  for (const instance of leftOver) {
    const mayStop = instance.record.runVersion === runVersion || (isProven && !isPaused(service));
    if (mayStop && isWanted(instance)) stopInstance(state, instance, "scaled");
  }
  return updateHosts(state, coverage, bySlot) && leftOver.every(isOutOfContact);
}

/** Stops the instances of drained agents, and drops the launches that are no longer wanted. `leftOver` has those without a slot. */
function assignInstances(state: State, { service, slots }: Coverage): { bySlot: Map<Slot, Instance>; leftOver: Instance[] } {
  const bySlot = new Map<Slot, Instance>();
  const leftOver: Instance[] = [];
  for (const instance of service.instances.values()) {
    const agentId = instance.record.launch?.agentId ?? instance.pinnedTo ?? "";
    const slot = slots.get(agentId);
    const agentState = state.roster.stateOf(agentId);
    if (instance.phase === "waiting") {
      const isCurrent = slot?.newest === instance && instance.record.runVersion === versionFor(service, slot);
      if (isCurrent && agentState === "active") bySlot.set(slot, instance);
      else forgetInstance(state, instance);
      continue;
    }
    // An instance from before the service had `everyHost` lacks the label, so its agent is never reported as emptied.
    const mustLeave = instance.app.everyHost === true ? agentState === "emptied" : state.placement.vacatedAgents.has(agentId);
    if (mustLeave && isWanted(instance)) stopInstance(state, instance, "drained");
    // A host has several instances only if the service did not have `everyHost` before.
    if (slot === undefined) leftOver.push(instance);
    else if (!bySlot.has(slot)) bySlot.set(slot, instance);
    else if (isWanted(instance) && !isWanted(bySlot.get(slot)!)) stopInstance(state, instance, "duplicate");
  }
  return { bySlot, leftOver };
}

/** Fills the empty slots, removes those whose agent has left, and publishes the wanted indexes. Returns false if work remains. */
function reviewSlots(state: State, coverage: Coverage, bySlot: Map<Slot, Instance>): boolean {
  const { service, slots } = coverage;
  const indexes: number[] = [];
  let launches = 0;
  for (const slot of slots.values()) {
    const instance = bySlot.get(slot);
    const agentState = state.roster.stateOf(slot.agentId);
    if (instance === undefined && agentState !== "active") {
      removeSlot(state, coverage, slot);
      continue;
    }
    if (agentState !== "removed" && agentState !== "emptied") indexes.push(slot.index);
    const ended = service.ended.get(slot.agentId);
    if (ended !== undefined && instance?.isAvailable === true) dropEnded(state, service, ended);
    if (instance === undefined) {
      if (launches < CHANGES_PER_STEP && fillSlot(state, coverage, slot)) {
        launches += 1;
        bySlot.set(slot, slot.newest!);
      }
    } else if (instance.phase !== "waiting" && slot.runVersion === undefined && !state.isStoreFull) {
      setSlotVersion(state, coverage, slot, instance.record.runVersion);
    }
  }
  // The indexes follow from the slots, so they are stored only with the next change of the service.
  service.record = { ...service.record, indexes: indexes.sort((a, b) => a - b) };
  return launches < CHANGES_PER_STEP;
}

/** Stops as many outdated instances as the batch has room for. Returns whether the update is finished. */
function updateHosts(state: State, coverage: Coverage, bySlot: ReadonlyMap<Slot, Instance>): boolean {
  const { service, slots } = coverage;
  const { app, runVersion } = currentVersion(service);
  const { indexes, proven } = service.record;
  const groups = Object.groupBy(slots.values(), (slot) => progressOf(state, service, slot, bySlot.get(slot)));
  const { done = [], full = [], starting = [], in_batch: inBatch = [], outdated = [] } = groups;
  if (!isDeploying(service)) for (const slot of full) setSlotVersion(state, coverage, slot, undefined);
  const isFinished = starting.length + inBatch.length === 0 && (done.length > 0 || full.length === 0);
  if (isPaused(service)) return isFinished && !isStopped(service);
  const batchSize = indexes.length - capacityOf(indexes.length, app.upgradeStrategy, true).minReady;
  let room = Math.min(batchSize - inBatch.length, CHANGES_PER_STEP);
  const isReady = (slot: Slot): boolean => bySlot.get(slot)!.isReady;
  for (const slot of [...outdated.filter((each) => !isReady(each)), ...outdated.filter(isReady)]) {
    const instance = bySlot.get(slot)!;
    const hasNeverWorked = !instance.isReady && !proven.includes(instance.record.runVersion);
    if (room <= 0 && !hasNeverWorked) continue;
    room -= 1;
    setSlotVersion(state, coverage, slot, runVersion);
    stopInstance(state, instance, "updated");
  }
  return isFinished && outdated.length === 0;
}

type Progress = "done" | "outdated" | "in_batch" | "starting" | "full" | "skipped";

function progressOf(state: State, service: Service, slot: Slot, instance: Instance | undefined): Progress {
  const { runVersion } = currentVersion(service);
  const hasTakenTurn = slot.runVersion === runVersion;
  const ended = service.ended.get(slot.agentId);
  if (instance === undefined && ended !== undefined && (ended.runVersion === runVersion || isPaused(service))) return "done";
  if (instance === undefined) return hasTakenTurn ? "in_batch" : "starting";
  if (isOutOfContact(instance)) return isSuspect(state, instance) ? "in_batch" : "skipped";
  if (instance.phase === "waiting") {
    if (hasTakenTurn && isUpdating(service)) return "in_batch";
    const fullAt = instance.readinessSince + FULL_AFTER_MS;
    if (fullAt <= state.now) return "full";
    state.deadlines.setEarlier(`service:${service.record.id}`, fullAt);
    return hasTakenTurn ? "in_batch" : "starting";
  }
  // No replacement could start on an inactive agent.
  if (state.roster.stateOf(slot.agentId) !== "active") return "skipped";
  if (!isWanted(instance)) return "in_batch";
  if (instance.record.runVersion !== runVersion) return "outdated";
  return instance.isAvailable ? "done" : "in_batch";
}

/** Whether this rollout launched it, and then lost its host. A version that takes hosts down must not be passed on to all of them. */
export function isSuspect(state: State, instance: Instance): boolean {
  const { service, record } = instance;
  return (
    isOutOfContact(instance) &&
    isWanted(instance) &&
    isUpdating(service) &&
    record.launch!.stagedAt >= pastTime(state, Date.parse(service.record.deployment!.version))
  );
}

/** Whether a deployment is replacing instances, as opposed to starting the first ones. */
function isUpdating(service: Service): boolean {
  return isDeploying(service) && service.record.deployment!.minReadyMs !== undefined;
}

function isWanted({ record }: Instance): boolean {
  return record.stopReason === undefined;
}
