/** Compares the volumes that the agents have listed with the records (21.14). */
import { predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { indexOfSet } from "../copies/sets.ts";
import { labelledOwnerOf, tokenOf } from "../volume-resources.ts";
import type { FoundVolume } from "./inventory-state.ts";

/**
 * The volumes of `unrecordedOfAnyOwner` that count for this owner. If the backup has volumes of the service, its id can have passed to
 * another owner only by a transfer or a removal, so all count. Otherwise an unrelated tenant may have used the id, so only those count
 * that name this owner, or one from whom the service has got volumes.
 */
export function unrecordedVolumes(state: State, { serviceId, owner, index }: Pick<VolumeRecord, "serviceId" | "owner" | "index">): FoundVolume[] {
  const all = unrecordedOfAnyOwner(state, serviceId, index);
  if (all.every((found) => found.owner === owner) || hasVolumesInBackup(state, serviceId)) return all;
  const earlierOwners = new Set(state.services.get(serviceId)?.volumes.values().map(labelledOwnerOf));
  return all.filter((found) => found.owner === owner || earlierOwners.has(found.owner));
}

/** The listed volumes that may have data of this index, and that no record has. A plain volume does not show its index. */
export function unrecordedOfAnyOwner(state: State, serviceId: string, index: number): FoundVolume[] {
  return state.copies.inventory.volumesOf(serviceId).filter((found) => {
    if (state.volumes.releases.has(tokenOf(found.volumeId))) return false;
    if (found.lineage !== undefined && state.copies.byLineage.get(found.lineage).size > 0) return false;
    return found.name === undefined || indexOfSet(found.name) === index;
  });
}

/** The unrecorded sets of this index whose reservations name another owner than the volume's. The inventory neither uses nor keeps them. */
export function setsOfOtherOwners(state: State, volume: VolumeRecord): FoundVolume[] {
  return unrecordedVolumes(state, volume).filter(({ lineage, owner }) => lineage !== undefined && owner !== labelledOwnerOf(volume));
}

function hasVolumesInBackup(state: State, serviceId: string): boolean {
  const volumes = state.services.get(serviceId)?.volumes.values();
  return volumes?.some(({ token }) => predatesRestore(state, token)) === true;
}
