/**
 * The snapshots of volume sets on this host (section 21). It decides nothing: `src/agent/copies` does. Implemented with Btrfs in
 * `src/agent/volumes` and, for the simulation, in memory.
 *
 * Every call is idempotent, and durable when it resolves. The caller makes one change to a set at a time, but `send` and `receive` may
 * run beside other calls. Calls reject with a `MesarchError`, whose code is `exhausted` if there is no room. A set ends when its
 * volumes are destroyed.
 */
import type { SetState, SnapshotId } from "../model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../model/volumes/volume-spec.ts";

/** The role of a set, and the id of its first volume. */
export type SetKey = Pick<VolumeSpec, "role" | "id">;

export interface StoredSet<State> {
  readonly key: SetKey;
  readonly state: State;
  /** Only complete ones, in any order. */
  readonly snapshots: readonly SnapshotId[];
  readonly hasLiveFiles: boolean;
  /** Its image could not be mounted, so it may have snapshots although none is known. */
  readonly isUnreadable?: boolean;
}

export interface Space {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** The part of `totalBytes` that history may fill. The rest is for the data that the set cannot give up. Default: all. */
  readonly budgetBytes?: number | undefined;
  /** The space of deleted data is not part of `freeBytes` yet. */
  readonly isFreeing?: boolean | undefined;
}

/** `State` is JSON, which the store keeps outside the set's file system, so that a full set can still change it. */
export interface SnapshotStore<State extends SetState = SetState> {
  /** Why this host cannot keep snapshots, with a remedy. Undefined if it can. */
  obstacle(): Promise<string | undefined>;
  /** The record of a set could not be read, so any volume may have snapshots although no set is known for it. */
  readonly hasUnreadableRecord?: boolean;
  /** The sets of this host. Valid after `Volumes.recover`. */
  list(): Iterable<StoredSet<State>>;
  /** The set to which this volume belongs. */
  find(volume: SetKey): StoredSet<State> | undefined;
  /** Whether any of these plain volumes has a file. */
  hasFiles(volumes: readonly VolumeSpec[]): Promise<boolean>;

  /**
   * Makes a set of volumes that no task uses. For a writer, their files become its live files, and a failure leaves them as they were.
   * For another role they must be empty, and the set has no live files. `onProgress` receives the bytes copied so far.
   */
  create(volumes: readonly VolumeSpec[], state: State, signal: AbortSignal, onProgress?: (bytes: number) => void): Promise<void>;
  /** Turns the live files of a set that no task uses into plain volumes again, and deletes its snapshots and state. */
  dissolve(set: SetKey, signal: AbortSignal): Promise<void>;
  saveState(set: SetKey, state: State): Promise<void>;
  /** For a change that a restart may forget. It takes effect even if the disk of the records fails or hangs. Default: `saveState`. */
  saveStateIfPossible?(set: SetKey, state: State): Promise<void>;

  /**
   * Captures the live files of all volumes at one instant, as a power cut would leave them or newer. `isIdle` states that no task uses
   * the set, which lets a file system that has turned read-only be mounted again.
   */
  takeSnapshot(set: SetKey, id: SnapshotId, isIdle?: boolean): Promise<void>;
  deleteSnapshot(set: SetKey, id: SnapshotId): Promise<void>;
  /** Only while no task uses the set. Replaces the live files, if any, by those of the snapshot in one step. */
  restore(set: SetKey, id: SnapshotId): Promise<void>;
  /** Only while no task uses the set. Its volumes are unusable until `restore`. */
  deleteLiveFiles(set: SetKey): Promise<void>;

  /** With a parent, which the receiver must have, it yields only the difference. */
  send(set: SetKey, id: SnapshotId, parent: SnapshotId | undefined, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** The snapshot exists only if this resolves. A stream that ends early rejects, and leaves nothing. */
  receive(set: SetKey, id: SnapshotId, stream: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;

  /** First adapts the set's room to its files and to the host's disk (21.11). */
  space(set: SetKey): Promise<Space>;
  /** Lets the set grow with its files, until the size of its volumes changes. Never rejects. A store of fixed sizes lacks these four calls. */
  allowGrowth?(set: SetKey): Promise<void>;
  /** The used bytes of the set, if it grows. */
  growingBytes?(set: SetKey): number | undefined;
  /** Lets a copy grow if its source does, whose `growingBytes` this receives. Never rejects. */
  matchSource?(set: SetKey, growingBytes: number | undefined): Promise<void>;
  /** Whether the set has turned read-only, and would work again once no task uses it. */
  needsRemount?(set: SetKey): Promise<boolean>;
  /** The read-only directories of a snapshot, one for each volume. */
  directoriesOf(set: SetKey, id: SnapshotId): readonly string[];
}
