/**
 * Proves that a copy can be destroyed without a request (21.12). It changes nothing.
 *
 * Example: h2 has the snapshots of 8:00 and 9:00, and is off from 9:30 to 11:10. Its stand-in h3 has those of 9:40, 10:00 and 11:00. When
 * h2 has fetched again, both have a snapshot of the hours 9 and 11. But only h3 has one of the hour 10, so it stays until that hour expires.
 */
import { thinned } from "../../../../../core/copies/retention.ts";
import { compareSnapshots, generationOf, type Retention, type SnapshotId, takenAtOf } from "../../../../../core/model/volumes/copy-tasks.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { byHistory, byNewest, isGood, isSound, newestOf } from "./sets.ts";

const HOUR_MS = 3_600_000;

/** Why a copy that is not the best one stays. */
export type KeptFor = "history" | "writes";

/** Whether the writer is in contact and has all of the copy's data, and another copy in contact has its history and its writes. */
export function isContained(state: State, service: Service, writer: Writer, copy: CopyRecord): boolean {
  if (!isSound(state, service, writer) || copy.isUnlisted === true || !copy.isConfirmed) return false;
  // The reports of an earlier generation's task may still be on their way.
  if (copy.task !== undefined && copy.task.generation !== writer.set.generation) return false;
  if (copy.snapshots.length === 0) return true;
  const keepers = writer.set.copies.filter((other) => other.token !== copy.token && isGood(state, writer, other));
  // The writer may have returned to an earlier state since its last round (21.15), so the other copy must have those writes too.
  return keepers.some((keeper) => byNewest(keeper, copy) <= 0 && keptFor(state, service, writer, copy, keeper) === undefined);
}

/** Returns undefined if the writer and `keeper` make the copy unnecessary. */
export function keptFor(state: State, service: Service, writer: Writer, copy: CopyRecord, keeper: CopyRecord): KeptFor | undefined {
  // An agent marks its newest snapshot as replaced before it fetches one that does not descend from it.
  if ((copy.replaced ?? []).length > 0) return "writes";
  const newest = newestOf(copy);
  if (newest === undefined) return undefined;
  if (generationOf(newest) !== writer.set.generation) return "writes";
  const keep = currentVersion(service).app.durability?.keep ?? { hourly: 0, daily: 0 };
  // As on the agents, a period expires only when newer ones take its place, so a jump of a clock does not expire them all (11.3).
  const current = periodsOf([...copy.snapshots, ...keeper.snapshots].sort(compareSnapshots), keep);
  const promised = periodsOf(copy.snapshots, keep).intersection(current);
  // Of two equal copies, the one with the longer history stays.
  if (byHistory(keeper, copy) > 0) return promised.size > 0 || isGood(state, writer, copy) ? "history" : undefined;
  return promised.isSubsetOf(periodsOf(keeper.snapshots, keep)) ? undefined : "history";
}

/** The newest hours and days of which there is a snapshot. */
function periodsOf(snapshots: readonly SnapshotId[], { hourly, daily }: Retention): Set<string> {
  const hours = Array.from(thinned(snapshots, { hourly, daily: 0 }), (id) => `hour ${Math.floor(takenAtOf(id) / HOUR_MS)}`);
  const days = Array.from(thinned(snapshots, { hourly: 0, daily }), (id) => `day ${Math.floor(takenAtOf(id) / (24 * HOUR_MS))}`);
  return new Set([...hours, ...days]);
}
