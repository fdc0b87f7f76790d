/** Decides which snapshots a set keeps, and which it gives up when it is short of space (21.3). */
import type { SourceSet } from "../interfaces/copy-transport.ts";
import type { Space } from "../interfaces/snapshot-store.ts";
import { generationOf, type Retention, type SnapshotId, takenAtOf } from "../model/volumes/copy-tasks.ts";
import { ancestryOfWriter, contains } from "./ancestry.ts";
import { isImageBehindRecord, unrecordedOf } from "./rollback.ts";
import { historyOf, type SetRecord, type VolumeSet } from "./set-record.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const MEBIBYTE = 1024 * 1024;
export const MAX_REPLACED = 5;

/** A set that is being written is assumed to fill no faster than this. */
const BYTES_PER_MS = 200_000;
export const CHECK_MS = { min: 1_000, max: 60_000 } as const;

/**
 * Returns the first snapshot of each of the newest hours and days that have any. `history` is oldest first. Without `now`, periods
 * are only counted, so that a copy keeps its history however long its writer is unreachable. With it, older periods expire too.
 */
export function thinned(history: readonly SnapshotId[], { hourly, daily }: Retention, now?: number): Set<SnapshotId> {
  const firstOfEach = (periodMs: number, count: number): SnapshotId[] => {
    const firsts = new Map<number, SnapshotId>();
    const earliest = now === undefined ? -Infinity : Math.floor(now / periodMs) - count + 1;
    for (const id of history) {
      const period = Math.floor(takenAtOf(id) / periodMs);
      if (period >= earliest && !firsts.has(period)) firsts.set(period, id);
    }
    return [...firsts.values()].slice(Math.max(0, firsts.size - count));
  };
  return new Set([...firstOfEach(HOUR_MS, hourly), ...firstOfEach(DAY_MS, daily)]);
}

/** The snapshots that a set no longer needs. The caller spares those that are being sent or read. */
export function surplusOf(set: VolumeSet, wall: number): SnapshotId[] {
  const { role, keep, generation, replaced = [], followers = [] } = set.state;
  if (role === "sealed" || keep === undefined || isImageBehindRecord(set)) return [];
  const history = historyOf(set);
  const inherited = history.filter((id) => generationOf(id) < generation);
  // Until a copy has called, the newest inherited snapshot is the most likely one to have in common with it.
  const common = followers.length === 0 ? inherited.slice(-1) : followers.flatMap(({ snapshots }) => snapshots);
  const needed =
    role === "copy" ? [...thinned(history, keep), ...history.slice(-1)] : [...thinned(inherited, keep, wall), ...common, unrecordedOf(set)];
  const kept = new Set([...needed, ...replaced]);
  return history.filter((id) => !kept.has(id));
}

export function withReplaced(replaced: readonly SnapshotId[] = [], id: SnapshotId): SnapshotId[] {
  return [...replaced.filter((other) => other !== id), id].slice(-MAX_REPLACED);
}

/**
 * Returns the copy's newest snapshot, unless the writer provably has its writes: in its data, or in a snapshot that it keeps (21.12).
 *
 * Example: the copy has 1-30, but was out of contact, so generation 2 began with 1-10 on another copy. The writer has nothing between
 * 1-10 and generation 2, so 1-30 is returned.
 */
export function leftBehindBy({ state, snapshots, began, ancestry }: SourceSet, copy: VolumeSet): SnapshotId | undefined {
  const newest = historyOf(copy).at(-1);
  if (newest === undefined) return undefined;
  return contains([...ancestryOfWriter(state.generation, ancestry, began), ...snapshots], newest) ? undefined : newest;
}

/** The replaced data of a copy that begins a task. The ids of a generation that was rolled back do not show which writes follow which (21.15). */
export function replacedAfterRollback(copy: VolumeSet, rolledBackIn: number = -1): SetRecord["replaced"] {
  const newest = historyOf(copy).at(-1);
  return newest !== undefined && generationOf(newest) <= rolledBackIn ? withReplaced(copy.state.replaced, newest) : copy.state.replaced;
}

/** The record of a copy that is about to receive a snapshot of this writer. Afterwards it would delete its previous one. */
export function beforeReceiving(copy: VolumeSet, source: SourceSet): SetRecord {
  const id = leftBehindBy(source, copy);
  const replaced = id === undefined ? copy.state.replaced : withReplaced(copy.state.replaced, id);
  return { ...copy.state, replaced, ancestry: ancestryOfWriter(source.state.generation, source.ancestry, source.began) };
}

export function isShort(space: Space): boolean {
  return space.freeBytes < reserveOf(space);
}

function isOverBudget({ freeBytes, totalBytes, budgetBytes = Infinity }: Space): boolean {
  return isShort({ freeBytes: budgetBytes - (totalBytes - freeBytes), totalBytes: budgetBytes });
}

/**
 * The snapshots that a set drops for space, in this order. There are none while it has enough. Beyond its budget it drops only history
 * that no round needs. Replaced data goes only when it is almost full.
 */
export function expendableOf(set: VolumeSet, space: Space): SnapshotId[] {
  const { role, replaced = [], followers = [], readers = {} } = set.state;
  if (role === "sealed" || !(isShort(space) || isOverBudget(space))) return [];
  const history = role === "copy" ? historyOf(set).slice(0, -1) : historyOf(set);
  const common = new Set(followers.flatMap(({ snapshots }) => snapshots));
  const ordinary = history.filter((id) => !replaced.includes(id));
  if (!isShort(space)) return ordinary.filter((id) => !common.has(id));
  return [
    ...ordinary.filter((id) => !common.has(id)),
    ...ordinary.filter((id) => common.has(id)),
    ...Object.values(readers).filter((id) => set.snapshots.includes(id)),
    ...(space.freeBytes < reserveOf(space) / 2 ? history.filter((id) => replaced.includes(id)) : []),
  ];
}

/** After a snapshot did not fit, a copy drops the older half of its history, because each attempt repeats the transfer. */
export function expendableAfterFailure(set: VolumeSet): SnapshotId[] {
  const older = historyOf(set).slice(0, -1);
  const ordinary = older.filter((id) => set.state.replaced?.includes(id) !== true);
  return ordinary.length === 0 ? older.slice(0, 1) : ordinary.slice(0, Math.ceil(ordinary.length / 2));
}

/** The milliseconds until a writer with snapshots measures its space again. */
export function nextSpaceCheckMs(space: Space): number {
  return Math.min(Math.max((space.freeBytes - reserveOf(space)) / BYTES_PER_MS, CHECK_MS.min), CHECK_MS.max);
}

function reserveOf({ totalBytes }: Space): number {
  return Math.max(64 * MEBIBYTE, totalBytes / 10);
}
