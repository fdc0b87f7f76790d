/**
 * Detects a set whose host has returned to an earlier state, such as a snapshot of its machine (21.15).
 *
 *   the writer   7-10   7-20   | machine snapshot |   7-30   7-40   | restored |   knows 7-20
 *   its copy                                                 7-40                  has 7-40
 *
 * The writer's next snapshot would be later than 7-40, and lack its writes. So the comparison precedes every snapshot and every start.
 */
import { compareSnapshots, generationOf, latestOf, type SnapshotId, snapshotId } from "../model/volumes/copy-tasks.ts";
import { type Follower, historyOf, MAX_FOLLOWERS, type Refusal, type SetRecord, type VolumeSet } from "./set-record.ts";

/** Earlier releases reject a report with an unknown code, so this is a flag. */
const ROLLED_BACK: Refusal = {
  kind: "refuse",
  problem: { code: "outdated", isRolledBack: true, message: "the volumes have returned to an earlier state, and lack later writes" },
};

/** @param reached the newest snapshot that the framework knows the set to have had. */
export function requireReached(set: VolumeSet | undefined, reached: SnapshotId | undefined): Refusal | undefined {
  if (reached === undefined) return undefined;
  return set === undefined || compareSnapshots(reached, positionOf(set)) > 0 ? ROLLED_BACK : undefined;
}

/** Refuses a copy whose newest snapshot this writer never took. Other copies may have fetched later ones, so each has its own bound. */
export function requireTaken(set: VolumeSet, followerId: string, snapshots: readonly SnapshotId[]): Refusal | undefined {
  const { generation, followers = [], unrecorded } = set.state;
  const newest = latestOf(snapshots);
  if (newest === undefined || generationOf(newest) !== generation || set.snapshots.includes(newest)) return undefined;
  // A full list may have dropped this copy, whose last round then preceded that of the first entry.
  const follower = followers.find(({ id }) => id === followerId) ?? (followers.length < MAX_FOLLOWERS ? undefined : followers[0]);
  const bound = latestOf([...(follower?.snapshots ?? []), unrecorded, unrecordedOf(set)]);
  return bound === undefined || compareSnapshots(newest, bound) > 0 ? ROLLED_BACK : requireReached(set, newest);
}

/** The newest snapshot whose writes the set is known to have. A writer may have deleted it for space. */
export function positionOf(set: VolumeSet): SnapshotId {
  const { role, generation, followers, unrecorded, lastRead } = set.state;
  if (role !== "writer" || isImageBehindRecord(set)) return historyOf(set).at(-1) ?? snapshotId(0, 0);
  return latestOf([snapshotId(generation, 0), ...historyOf(set), ...offeredTo(followers), unrecorded, lastRead])!;
}

/** A writer's newest snapshot, if a restart has lost the record of its round (21.3). */
export function unrecordedOf(set: VolumeSet): SnapshotId | undefined {
  const offered = offeredTo(set.state.followers);
  const newest = latestOf([...historyOf(set), ...offered]);
  return newest === undefined || offered.includes(newest) || generationOf(newest) !== set.state.generation ? undefined : newest;
}

/** The record to store before a writer drops its newest snapshot for space, which would otherwise look like a restore. */
export function beforeDropping(set: VolumeSet, snapshot: SnapshotId): SetRecord | undefined {
  const { role, followers, unrecorded } = set.state;
  const isNewest = snapshot === latestOf([...historyOf(set), ...offeredTo(followers), unrecorded]);
  return role === "writer" && isNewest && snapshot !== unrecorded ? { ...set.state, unrecorded: snapshot } : undefined;
}

/** The image may be on another disk than its record. It lacks the last round, but has a snapshot that an earlier round has deleted. */
export function isImageBehindRecord(set: VolumeSet): boolean {
  const offered = offeredTo(set.state.followers);
  const [last, history] = [latestOf(offered), historyOf(set)];
  const known = latestOf([...history, set.state.unrecorded]);
  if (last === undefined || known === undefined || compareSnapshots(known, last) >= 0) return false;
  return history.some((id) => generationOf(id) === set.state.generation && !offered.includes(id));
}

function offeredTo(followers: readonly Follower[] = []): SnapshotId[] {
  return followers.flatMap(({ snapshots }) => snapshots);
}
