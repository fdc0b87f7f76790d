/** Dangerous situations that take too many steps to arise often by chance. A story varies the waits of its outline, and inserts random steps. */

export type OutlineStep = readonly [action: string, seconds: number];

/** After this wait, the copy has a stand-in. */
const COPY_IS_AWAY: OutlineStep = ["switch off a copy", 45];
/** The framework answers requests again after this wait. */
const RESTORE: OutlineStep = ["restore etcd", 15];
const BACK_UP: OutlineStep = ["back up etcd", 0];

const RECOVERY: readonly OutlineStep[] = [
  ["switch off the writer", 1],
  ["recover", 12],
];
/** The first host then keeps the data that the recovery has replaced. */
const DIVERGENCE: readonly OutlineStep[] = [...RECOVERY, ["switch all on", 6]];

export const OUTLINES: readonly (readonly OutlineStep[])[] = [
  // Only a replaced copy is in contact.
  [COPY_IS_AWAY, ["swap the hosts", 45]],
  // A recovery begins with the older of two copies, and the newer one has the last trace of some writes.
  [COPY_IS_AWAY, ["crash the instance", 12], ["lose the writer's disk", 1], ["swap the hosts", 3], ["recover", 12], ["switch all on", 45]],
  // The writer is on a host that the backup does not name.
  [BACK_UP, COPY_IS_AWAY, ...RECOVERY, ["switch all on", 0], ["cycle the power", 0], RESTORE],
  // The user gives up waiting for the host with the newest data, which then returns.
  [BACK_UP, ...RECOVERY, ["swap the hosts", 1], RESTORE, ["follow an advice", 45], ["switch all on", 45]],
  // The backup shows the live volume as kept.
  [...DIVERGENCE, BACK_UP, ["switch back", 12], RESTORE],
  // An instance that the backup lacks runs out of contact, and the user asks for other data.
  [...DIVERGENCE, BACK_UP, ["move", 12], ["cut off the writer", 1], RESTORE, ["switch back", 12]],
  [BACK_UP, ...DIVERGENCE, ["cut off the writer", 1], RESTORE, ["accept", 12]],
  // An instance outlives the wipe of its data, and only its host is in contact after the restore.
  [["cut off the writer", 12], BACK_UP, ["wipe", 3], ["switch all off", 0], RESTORE, ["end the partitions", 45], ["crash the instance", 12]],
];

/** The backup has a plain volume, and the host of the one that has replaced it is off. */
export const OUTDATED_VOLUME: readonly OutlineStep[] = [
  ["switch copies off", 12],
  BACK_UP,
  ["switch off the writer", 1],
  ["wipe", 12],
  ["swap the hosts", 1],
  ["restore etcd", 45],
];
