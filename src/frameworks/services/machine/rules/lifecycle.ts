/**
 * The named states of a volume.
 *
 * Only `retired` leads to the DESTROY of a writer:
 *
 *   creating --its task starts--> active --service removed, or set aside--> kept --expiry, purge--> retired --> destroyed
 *      |   |                      ^ | | |  <----- restore, switch back -----                         ^  ^
 *      |   +--> reserved --launch-+ | | +------------------ wipe on a reachable host ----------------+  |
 *      |                            | +--import--> importing --accept--> active                         |
 *      |                            +--agent gone--> lost --accept, refill--> record deleted            |
 *      +------------------------------- its task never started -----------------------------------------+
 *
 * While an index has a lost volume, the instance on its replacement is held: it runs, but is not ready.
 */
import type { VolumeRecord } from "../records.ts";

export type VolumeStage =
  /** Its operations were sent with a launch. It may not exist, and has no data. */
  | "creating"
  /** It was created ahead of its first instance, so that peers can be given its address. It has no data. */
  | "reserved"
  /** It has the data of its index, whether or not an instance runs on it now. */
  | "active"
  /** An operator is copying files into it, so no instance may start. */
  | "importing"
  /** Its agent is gone. The record only holds back the instance on its replacement; see losses.ts. */
  | "lost"
  /** It belongs to a removal, which can return it to its service. */
  | "kept"
  /** It is destroyed when it is next offered. */
  | "retired";

export function stageOf({ serviceId, isConfirmed, isUnused, isImporting, isLost, isRetired }: VolumeRecord): VolumeStage {
  if (isLost === true) return "lost";
  if (isRetired === true) return "retired";
  // The id of a service begins with a slash, and the key of a removal does not.
  if (!serviceId.startsWith("/")) return "kept";
  if (!isConfirmed) return "creating";
  if (isImporting === true) return "importing";
  return isUnused === true ? "reserved" : "active";
}

export function hasData(volume: VolumeRecord): boolean {
  // A volume that was only reserved can also be kept.
  return stageOf(volume) !== "creating" && volume.isUnused !== true;
}

/** Whether the volume is known to exist. */
export function isCreated(volume: VolumeRecord | undefined): boolean {
  return volume !== undefined && stageOf(volume) !== "creating";
}
