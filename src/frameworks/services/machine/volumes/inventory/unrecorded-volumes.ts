/** Compares the volumes that the agents have listed with the records (21.14). */
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { indexOfSet } from "../copies/sets.ts";
import { tokenOf } from "../volume-resources.ts";
import type { FoundVolume } from "./inventory-state.ts";

/** The listed volumes that may have data of this index, and that no record has. A plain volume does not show its index. */
export function unrecordedVolumes(state: State, { serviceId, owner, index }: Pick<VolumeRecord, "serviceId" | "owner" | "index">): FoundVolume[] {
  return state.copies.inventory.volumesOf(serviceId).filter((found) => {
    if (found.owner !== owner || state.volumes.releases.has(tokenOf(found.volumeId))) return false;
    if (found.lineage !== undefined && state.copies.byLineage.get(found.lineage).size > 0) return false;
    return found.name === undefined || indexOfSet(found.name) === index;
  });
}
