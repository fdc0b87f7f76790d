/**
 * The data of persistent volumes on this host. The agent's journal decides which volumes exist: an operation is journaled first, and
 * then applied here. Implemented by `src/agent/volumes` and, for tests, in memory; both pass one contract suite.
 *
 * Every call is idempotent and durable when it resolves, so the agent repeats whatever a crash or a rejection left unfinished.
 * Calls for one volume, or for one MOUNT disk, take effect in the order in which they were made.
 * They reject with a `MesarchError` whose message and remedy suit an operator.
 */
import type { VolumeSpec } from "../model/volumes/volume-spec.ts";

export interface Volumes {
  /**
   * Called once at the start, before any other call and before any task starts, with the volumes in the journal. Makes them usable
   * after a reboot. Data that is not listed is left alone. Never rejects: a volume that is unusable is logged, and fails its tasks.
   */
  recover(volumes: readonly VolumeSpec[]): Promise<void>;

  /**
   * Creates an empty volume, or keeps the data if it exists. Rejects if its disk is full or missing, or if other data is in its place.
   * The volume may stay in the journal after a rejection: each task that uses it tries again, and fails to start if that fails.
   */
  create(volume: VolumeSpec): Promise<void>;

  /** Sets the size to `volume.bytes`, and never removes data. After a rejection the next task that uses the volume tries again. */
  resize(volume: VolumeSpec): Promise<void>;

  /**
   * Removes the data, which can take minutes. Resolves if the volume does not exist. After a rejection the caller retries.
   *
   * The caller must not destroy a volume that a live task uses. It must also journal that a destroy has finished before it creates
   * a volume with the same role and id, or a repetition after a crash would remove the new data.
   */
  destroy(volume: VolumeSpec): Promise<void>;
}
