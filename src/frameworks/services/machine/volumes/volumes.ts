/**
 * The life of the volumes of an index: stored, then created with the first launch, confirmed when a task starts, kept after
 * its service is removed, and finally retired and destroyed.
 *
 * destruction.ts decides what may be retired.
 */
import type { Offer } from "../../../../sdk/index.ts";
import { isWriter } from "./copies/copy-state.ts";
import { copyVolumes, isLatestWriter, orphansOn } from "./copies/sets.ts";
import { endWatch } from "./copies/task-slots.ts";
import { diskConditionOf } from "../instances/failed-disks.ts";
import type { Instance } from "../instances/instance-state.ts";
import { predatesRestore } from "../instances/task-ids.ts";
import { uncountLocations } from "../placement/placement.ts";
import { needRole } from "../placement/roles.ts";
import { keys, type VolumeRecord } from "../records.ts";
import type { Service, State } from "../state.ts";
import { isCreated, stageOf } from "../rules/lifecycle.ts";
import { asRetired, type Destruction, mayDestroy } from "./destruction.ts";
import { offeredVolumes, releaseOperations } from "./volume-resources.ts";
import type { VolumeHolder } from "./volume-state.ts";

/** One offer can lack a volume that exists: its task may still be ending, or another offer may hold it. */
const ABSENCE_MS = 60_000;
/** A release is given up after this long without an offer of its agent. That is also how long the masters remember an agent. */
const RELEASE_TIMEOUT_MS = 14 * 86_400_000;

export function saveVolume(state: State, holder: VolumeHolder, record: VolumeRecord): void {
  attachVolume(state, holder, record);
  state.put(record.owner, keys.volume(record.token), record);
}

export function confirmVolume(state: State, { service, record }: Instance): void {
  const volume = service.volumes.get(record.index);
  if (volume !== undefined && stageOf(volume) === "creating") saveVolume(state, service, { ...volume, isConfirmed: true });
}

/**
 * Whether the end of its first task can show that a volume or a copy was never created. An unconfirmed record alone does not show that,
 * and one from a backup of etcd may lack the confirmation of a volume that has data by now.
 */
export function awaitsFirstReport(state: State, { isConfirmed, token }: Pick<VolumeRecord, "isConfirmed" | "token">): boolean {
  return !isConfirmed && !predatesRestore(state, token);
}

/** Returns false if the record is a leftover. Load the services, their instances and the removals first. */
export function loadVolume(state: State, stored: VolumeRecord): boolean {
  const record = { ...stored, isConfirmed: !awaitsFirstReport(state, stored) };
  const holder = state.services.get(record.serviceId) ?? state.volumes.removals.get(record.serviceId);
  switch (stageOf(record)) {
    case "retired":
      beginRelease(state, record);
      return true;
    case "kept":
      if (holder === undefined) return true;
      attachVolume(state, holder, record);
      beginRelease(state, record);
      return true;
    case "creating":
      // A launch is sent only after its instance is stored, so without one the volume was never created.
      if (!hasInstance(state, record)) return false;
      break;
    case "reserved":
    case "active":
    case "importing":
      break;
    case "lost":
      return false;
  }
  if (holder !== undefined && isLatestWriter(state, holder, record)) attachVolume(state, holder, record);
  return true;
}

function hasInstance(state: State, { serviceId, index }: VolumeRecord): boolean {
  const instances = state.services.get(serviceId)?.instances.values() ?? [];
  return Iterator.from(instances).some(({ record }) => record.index === index);
}

function attachVolume(state: State, holder: VolumeHolder, record: VolumeRecord): void {
  detachVolume(state, holder, record.index);
  holder.volumes.set(record.index, record);
  state.volumes.byAgent.add(record.agentId, record);
  state.volumes.count(record, 1);
  state.copies.add(record);
}

/** The caller stores or deletes the record. */
export function detachVolume(state: State, holder: VolumeHolder, index: number): void {
  const record = holder.volumes.get(index);
  if (record === undefined) return;
  holder.volumes.delete(index);
  state.volumes.byAgent.delete(record.agentId, record);
  state.volumes.count(record, -1);
  state.copies.delete(record);
  for (const { token } of [record, ...(record.set?.copies ?? [])]) {
    if (state.volumes.releases.get(token)?.record.isRetired !== true) endRelease(state, token);
  }
}

/** Call it when an instance has ended. The operations of its launch may not have been applied, so an unconfirmed volume cannot be waited for. */
export function retireIfUncreated(state: State, service: Service, index: number): void {
  const destruction = { reason: "firstLaunchEnded", isConfirmed: isCreated(service.volumes.get(index)) } as const;
  if (mayDestroy(destruction)) retireVolume(state, service, index, destruction);
}

export function retireVolume(state: State, service: Service, index: number, destruction: Destruction): void {
  const record = service.volumes.get(index);
  if (record === undefined) return;
  retire(state, service, record, destruction);
  uncountLocations(state, service);
}

export function retire(state: State, holder: VolumeHolder, volume: VolumeRecord, destruction: Destruction): void {
  detachVolume(state, holder, volume.index);
  retireCopies(state, volume, destruction);
  if (volume.set?.isGone === true) state.delete(keys.volume(volume.token));
  else retireRecord(state, volume, destruction);
}

/** For a volume that no holder has. */
export function retireRecord(state: State, volume: VolumeRecord, destruction: Destruction): void {
  const record = asRetired(volume, destruction);
  state.put(record.owner, keys.volume(record.token), record);
  beginRelease(state, record);
}

export function beginRelease(state: State, record: VolumeRecord): void {
  const { token, agentId, role } = record;
  if (record.set?.isGone === true) return;
  const earlier = state.volumes.releases.get(token);
  if (earlier?.record.isRetired === true) return;
  if (earlier !== undefined) endRelease(state, token);
  const release = { record, absentSince: undefined };
  state.volumes.releases.set(token, release);
  state.volumes.releasesByAgent.add(agentId, release);
  state.deadlines.set(`release:${token}`, state.now + RELEASE_TIMEOUT_MS);
  needRole(state, role);
  // The tracker suppresses offers while no task waits. This one keeps them coming, and accepts none.
  state.tracker.add({ key: token, owner: record.owner, resources: [], role, agentId, placement: () => false, build: () => ({}) });
}

/** Uses the offer to release what kept and retired volumes no longer need. Returns false if it has nothing of that. */
export function releaseOffered(state: State, offer: Offer): boolean {
  const operations = [];
  for (const release of state.volumes.releasesByAgent.get(offer.agentId?.value ?? "")) {
    const { record } = release;
    if (record.role !== offer.allocationInfo?.role || isStillInUse(state, record)) continue;
    const needed = releaseOperations(record, offer, state.copies.writers.has(record.token));
    operations.push(...needed);
    // Offers leave out the volumes on a failed disk.
    const mayExist = needed.length > 0 || diskConditionOf(state, record) !== undefined;
    release.absentSince = mayExist ? undefined : (release.absentSince ?? state.now);
    if (release.absentSince === undefined) continue;
    const isDone = stageOf(record) === "retired" ? state.now - release.absentSince >= ABSENCE_MS : offeredVolumes(record, offer) !== undefined;
    if (isDone) endRelease(state, record.token);
  }
  if (operations.length > 0) state.calls.push({ type: "accept", offerId: offer.id?.value ?? "", operations, refuseSeconds: 1 });
  return operations.length > 0;
}

/** An instance that was wiped or removed uses its volumes until its grace period is over. An orphan may use purged ones for much longer. */
function isStillInUse(state: State, volume: VolumeRecord): boolean {
  if (orphansOn(state, volume).length > 0) return true;
  const { agentId, serviceId, index } = volume;
  const instances = state.instances.byAgent.get(agentId).values();
  return instances.some(({ record }) => record.serviceId === serviceId && record.index === index && record.stopReason !== undefined);
}

export function endRelease(state: State, token: string): void {
  const release = state.volumes.releases.get(token);
  if (release === undefined) return;
  state.volumes.releases.delete(token);
  state.volumes.releasesByAgent.delete(release.record.agentId, release);
  state.deadlines.clear(`release:${token}`);
  state.tracker.remove(token);
  if (stageOf(release.record) === "retired") state.delete(keys.volume(token));
}

/** Call it before the writer itself is retired. */
export function retireCopies(state: State, volume: VolumeRecord, destruction: Destruction): void {
  if (!isWriter(volume)) return;
  for (const each of [volume, ...volume.set.copies]) {
    endWatch(state, each);
    state.copies.inventory.forget(volume.set.lineage, each.token);
  }
  for (const copy of copyVolumes(volume)) retireRecord(state, copy, destruction);
}
