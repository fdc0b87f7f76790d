/**
 * Remembers the volumes that were lost with their agents. An empty database passes its checks, so the instance on a replacement is held:
 * it runs, but is not ready and not in discovery, until its owner accepts the replacement.
 */
import { LINEAGE_LENGTH } from "../../../routing/feed.ts";
import { isStateful } from "../../definitions/app.ts";
import type { Launch } from "../../launch/launch.ts";
import type { Instance } from "../instances/instance-state.ts";
import { keys, type VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { hasData, stageOf } from "../rules/lifecycle.ts";
import type { VolumeHolder } from "./volume-state.ts";

/** If a replacement is lost too, the first loss stays, because its disk has the data that the owner may import. */
export function recordLoss(state: State, holder: VolumeHolder, volume: VolumeRecord): void {
  if (holder.lostVolumes.has(volume.index)) return;
  const record = { ...volume, isLost: true };
  holder.lostVolumes.set(record.index, record);
  state.put(record.owner, keys.lostVolume(record.token), record);
}

export function forgetLoss(state: State, holder: VolumeHolder, index: number): void {
  const record = holder.lostVolumes.get(index);
  if (record === undefined) return;
  holder.lostVolumes.delete(index);
  state.delete(keys.lostVolume(record.token));
}

/** `serviceId` is the id or key of the new holder. Each loss takes one write. */
export function moveLosses(state: State, from: VolumeHolder, to: VolumeHolder, serviceId: string): void {
  for (const record of from.lostVolumes.values()) recordLoss(state, to, { ...record, serviceId });
  from.lostVolumes.clear();
}

/** Returns false if the record is a leftover. */
export function loadLoss(state: State, record: VolumeRecord): boolean {
  const holder = state.services.get(record.serviceId) ?? state.volumes.removals.get(record.serviceId);
  if (holder === undefined || holder.lostVolumes.has(record.index)) return false;
  holder.lostVolumes.set(record.index, record);
  return true;
}

export function isHeld(service: Service, index: number): boolean {
  if (!service.lostVolumes.has(index)) return false;
  const { app } = currentVersion(service);
  return isStateful(app) && app.refillsVolumes !== true;
}

/** Whether the index is held on a volume from before a restore of etcd. The hold of an empty volume has the same lineage as that volume. */
export function mayBeOutdated({ volumes, lostVolumes }: Service, index: number): boolean {
  const [volume, loss] = [volumes.get(index), lostVolumes.get(index)];
  if (volume === undefined || loss?.isUnrecorded !== true || loss.isInferred !== true) return false;
  return !volume.token.startsWith(loss.token.slice(0, LINEAGE_LENGTH));
}

export function isImporting({ volumes }: Service, index: number): boolean {
  const volume = volumes.get(index);
  return volume !== undefined && stageOf(volume) === "importing";
}

/** The wanted indexes that cannot become ready until the owner acts. */
export function indexesAwaitingOwner(service: Service): number[] {
  if (service.volumes.size + service.lostVolumes.size === 0) return [];
  const isRolledBack = (index: number): boolean => service.volumes.get(index)?.set?.isRolledBack === true;
  return service.record.indexes.filter((index) => isHeld(service, index) || isImporting(service, index) || isRolledBack(index));
}

/** A service that refills its volumes has done so when the instance is ready. */
export function finishRefill(state: State, { service, record, isReady }: Instance): void {
  const volume = service.volumes.get(record.index);
  // The instance on the lost volume may still count as ready.
  const isOnReplacement = volume !== undefined && volume.token !== service.lostVolumes.get(record.index)?.token;
  if (isReady && isOnReplacement) forgetLoss(state, service, record.index);
}

/** Call it before the launch changes the volume's record. */
export function volumeStateOf(service: Service, index: number): NonNullable<Launch["volumeState"]> {
  if (service.lostVolumes.has(index) && !mayBeOutdated(service, index)) return "replaced";
  const volume = service.volumes.get(index);
  return volume !== undefined && hasData(volume) ? "kept" : "new";
}
