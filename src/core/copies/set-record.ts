/** The record that an agent stores for a volume set, and the names of its snapshots (21.1). */
import type { StoredSet } from "../interfaces/snapshot-store.ts";
import {
  compareSnapshots,
  type CopyProblem,
  type CopyReport,
  generationOf,
  type Retention,
  type SetState,
  type SnapshotId,
  snapshotId,
  takenAtOf,
} from "../model/volumes/copy-tasks.ts";
import { type Ancestry, ancestryOfWriter, branch } from "./ancestry.ts";

/** Far enough below the largest valid id that another agent cannot use up the rest. */
const MAX_TIME = 1e14;

/** A writer has one copy, or two while one replaces the other. Each follower keeps up to two snapshots alive. */
export const MAX_FOLLOWERS = 3;

/** For each copy, a writer keeps the newest common snapshot, and the one that it has offered since. */
export interface Follower {
  readonly id: string;
  /** That of its agent, if callers are authenticated. */
  readonly principal?: string | undefined;
  readonly snapshots: readonly SnapshotId[];
}

export interface SetRecord extends SetState {
  readonly name?: string | undefined;
  readonly keep?: Retention | undefined;
  /** The snapshots with data that a recovery replaced, oldest first. */
  readonly replaced?: readonly SnapshotId[] | undefined;
  /** Where the data of a writer comes from. A copy has that of the writer from which it last fetched (21.12). */
  readonly ancestry?: Ancestry | undefined;
  /** The snapshots of `read` tasks, by run id. */
  readonly readers?: Readonly<Record<string, SnapshotId>> | undefined;
  /** The set was created for a seed that has not been restored yet. */
  readonly isSeeding?: boolean | undefined;

  /** For a writer: the snapshot with which its generation began. */
  readonly began?: SnapshotId | undefined;
  /** For a writer: its copies, the most recent caller last. */
  readonly followers?: readonly Follower[] | undefined;
  /** For a writer: the highest serial to which it has sent a snapshot in this generation. */
  readonly leaseSerial?: number | undefined;
  /** For a writer: the last snapshot whose round it had forgotten or that it has dropped for space, and that of its last `read` task (21.15). */
  readonly unrecorded?: SnapshotId | undefined;
  readonly lastRead?: SnapshotId | undefined;

  /** For a copy: the writer that it last reached. */
  readonly source?: CopyReport["source"];
  /** For a copy that was the writer of this generation: its last snapshot. */
  readonly handedOver?: SnapshotId | undefined;
}

export type VolumeSet = StoredSet<SetRecord>;

export interface Refusal {
  readonly kind: "refuse";
  readonly problem: CopyProblem;
}

export function outdated(message: string): Refusal {
  return { kind: "refuse", problem: { code: "outdated", message } };
}

export function stateOf({ lineage, generation, role }: SetState): SetState {
  return { lineage, generation, role };
}

/** The snapshots that others may ask for, oldest first. Those of `read` tasks are private. */
export function historyOf({ snapshots, state }: VolumeSet): SnapshotId[] {
  const read = new Set(Object.values(state.readers ?? {}));
  return snapshots.filter((id) => !read.has(id)).sort(compareSnapshots);
}

/** Those of its snapshots that keep replaced data. */
export function replacedOf(set: VolumeSet): SnapshotId[] {
  return historyOf(set).filter((id) => set.state.replaced?.includes(id) === true);
}

export function ancestryOf({ role, generation, ancestry, began }: SetRecord): Ancestry {
  return role === "writer" ? ancestryOfWriter(generation, ancestry, began) : (ancestry ?? []);
}

/** The ancestry of a generation that begins with a snapshot of this set. */
export function ancestryAfter(state: SetRecord, generation: number, from: SnapshotId): Ancestry {
  return branch(ancestryOf(state), from, generation);
}

/** Returns an id that follows those of the set and `others`, even if the clock was set back. */
export function nextSnapshotId({ snapshots, state }: VolumeSet, wall: number, others: readonly SnapshotId[] = []): SnapshotId {
  const offered = (state.followers ?? []).flatMap((follower) => follower.snapshots);
  const remembered = [state.unrecorded, state.lastRead].filter((id) => id !== undefined);
  const taken = [...snapshots, ...offered, ...remembered, ...others.filter((id) => takenAtOf(id) < MAX_TIME)].filter(
    (id) => generationOf(id) === state.generation,
  );
  return snapshotId(state.generation, Math.max(wall, ...taken.map((id) => takenAtOf(id) + 1)));
}
