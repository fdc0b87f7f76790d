/** Keeps the volumes of a removed service, until they are purged, return to their service, or reach the end of a retention. */
import type { RemovalView } from "../../views.ts";
import { resumeSet, suspendSet, watchKeptSet } from "./copies/kept-sets.ts";
import { predatesRestore } from "../instances/task-ids.ts";
import { uncountLocations } from "../placement/placement.ts";
import { keys, type RemovalRecord, type SetAside, type VolumeRecord } from "../records.ts";
import { withStoredRoutes } from "../versions/stored-versions.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { stageOf } from "../rules/lifecycle.ts";
import type { Destruction } from "./destruction.ts";
import { forgetLoss, moveLosses } from "./losses.ts";
import { volumesOf } from "./storage-changes.ts";
import type { Removal } from "./volume-state.ts";
import { beginRelease, detachVolume, retire, saveVolume } from "./volumes.ts";
import { readStamp, stampOf } from "../../../common/clock-stamps.ts";

/**
 * Moves the volumes of a service that is being removed or restored. Each takes one write, and the service's record is stored before
 * them, so the next term can finish the work by calling this again.
 */
export function transferVolumes(state: State, service: Service): void {
  if (isRemoving(service)) return keepVolumes(state, service);
  const removal = state.volumes.removals.get(service.record.deployment?.restores ?? "");
  if (removal === undefined) return;
  for (const volume of removal.volumes.values()) {
    const resumed = resumeSet(state, volume, service.record.id);
    detachVolume(state, removal, volume.index);
    saveVolume(state, service, { ...resumed, serviceId: service.record.id });
  }
  moveLosses(state, removal, service, service.record.id);
  uncountLocations(state, service);
  deleteRemoval(state, removal);
}

/** A volume that is not confirmed stays with its instance, whose end shows whether it exists. */
function keepVolumes(state: State, service: Service): void {
  const created = [...service.volumes.values()].filter((volume) => stageOf(volume) !== "creating");
  if (created.length + service.lostVolumes.size === 0) return;
  const removal = state.volumes.removals.get(removalKeyOf(service)) ?? storeRemoval(state, service);
  moveLosses(state, service, removal, removal.key);
  for (const volume of created) keepVolume(state, service, removal, volume);
}

export function keepVolume(state: State, service: Service, removal: Removal, volume: VolumeRecord): void {
  // A task that has not reported its start may still have written to the volume.
  const kept = { ...suspendSet(state, volume), serviceId: removal.key, isConfirmed: true };
  // After a recovery, the index has its new volume already.
  if (service.volumes.get(volume.index)?.token === volume.token) detachVolume(state, service, volume.index);
  saveVolume(state, removal, kept);
  beginRelease(state, kept);
  watchKeptSet(state, kept);
  uncountLocations(state, service);
}

/** For a service that is being removed. */
export function removalKeyOf({ record }: Service): string {
  return keys.removal(record.id, record.deployment!.version);
}

function storeRemoval(state: State, service: Service): Removal {
  const { owner, deployment } = service.record;
  const { id: deploymentId, version, removedIndexes: indexes } = deployment!;
  const record = { app: currentVersion(service).app, owner, deploymentId, version, indexes, keptUntil: endOfRetention(state) };
  return saveRemoval(state, record);
}

/** When a retention that begins now ends. Undefined unless the operator has set one. */
export function endOfRetention({ now, settings }: State): number | undefined {
  return Number.isFinite(settings.volumeRetentionMs) ? now + settings.volumeRetentionMs : undefined;
}

/** Continues a stored retention on this term's clock. If the cluster clock cannot show how much of it has passed, it begins again (11.3). */
export function resumeRetention(state: State, record: RemovalRecord): void {
  // Release 0.9.0 stored a deadline by default, and would still keep it if it took over.
  if (record.keptUntil !== undefined && endOfRetention(state) === undefined && !state.isStoreFull) {
    return void saveRemoval(state, { ...record, keptUntil: undefined });
  }
  const stored = expiryOf(state, record);
  if (stored === undefined) return;
  // The earlier term may have had a longer retention.
  const begunAt = record.setAside === undefined ? Date.parse(record.version) : state.now;
  const lengthMs = Math.max(state.settings.volumeRetentionMs, stored - begunAt);
  const known = readStamp(state.clockOffset, record.keptUntilStamp, stored);
  if (known === stored) return;
  const resumed = { ...record, keptUntil: known ?? state.now + lengthMs };
  if (state.clockOffset === undefined || state.isStoreFull) addRemoval(state, resumed);
  else saveRemoval(state, resumed);
}

export function saveRemoval(state: State, given: RemovalRecord): Removal {
  const record = { ...given, keptUntilStamp: given.keptUntil === undefined ? undefined : stampOf(state.clockOffset, given.keptUntil) };
  state.put(record.owner.principal, keys.removal(record.app.id, record.version), { ...record, app: withStoredRoutes(record.app) }, { secret: true });
  return addRemoval(state, record);
}

/** Replaces the record of a removal that is known already. */
export function addRemoval(state: State, record: RemovalRecord): Removal {
  const key = keys.removal(record.app.id, record.version);
  const removal: Removal = state.volumes.removals.get(key) ?? { key, record, volumes: new Map(), lostVolumes: new Map() };
  removal.record = record;
  state.volumes.removals.set(removal.key, removal);
  state.volumes.removalsById.add(record.app.id, removal);
  state.lastVersionAt = Math.max(state.lastVersionAt, Date.parse(record.version));
  const expiry = expiryOf(state, record);
  if (expiry !== undefined) state.deadlines.set(`removal:${removal.key}`, expiry);
  return removal;
}

/** Nothing expires without a retention. Nor does a removal in a backup, because its owner may have restored the service since. */
export function expiryOf(state: State, { deploymentId, keptUntil }: RemovalRecord): number | undefined {
  return endOfRetention(state) === undefined || predatesRestore(state, deploymentId) ? undefined : keptUntil;
}

/** Destroys the volumes that the removal still has, and deletes it. */
export function purgeRemoval(state: State, removal: Removal, destruction: Destruction): void {
  for (const volume of removal.volumes.values()) retire(state, removal, { ...volume, serviceId: removal.record.app.id }, destruction);
  deleteRemoval(state, removal);
}

/** For a removal that has no volumes left. */
export function deleteRemoval(state: State, removal: Removal): void {
  for (const index of removal.lostVolumes.keys()) forgetLoss(state, removal, index);
  state.volumes.removals.delete(removal.key);
  state.volumes.removalsById.delete(removal.record.app.id, removal);
  state.deadlines.clear(`removal:${removal.key}`);
  state.delete(removal.key);
}

export function removalView(state: State, removal: Removal): RemovalView {
  const { app, owner, version, setAside } = removal.record;
  const view = { id: app.id, owner, version, keptUntil: expiryOf(state, removal.record), volumes: volumesOf(removal) };
  if (setAside === undefined) return view;
  return { ...view, index: setAside.index, awaitsHost: setAside.awaitsHost, untilPurged: isKeptUntilPurged(state, setAside) || undefined };
}

/** Whether no retention begins when the host returns. */
export function isKeptUntilPurged(state: State, { untilPurged, awaitsHost }: SetAside): boolean {
  return untilPurged === true || (awaitsHost === true && endOfRetention(state) === undefined);
}
