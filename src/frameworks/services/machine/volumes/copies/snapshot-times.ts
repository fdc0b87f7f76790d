/** Dates snapshots by the framework's clock. The id of a snapshot has the time of the writer's host, which may be wrong. */
import { generationOf, type SnapshotId, takenAtOf } from "../../../../../core/model/volumes/copy-tasks.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import type { CopyRecord, SetRecord, Writer } from "./set-records.ts";
import { updateCopy } from "./set-updates.ts";
import { isDue, isWriterUp, newestOf } from "./sets.ts";
import { pastTime } from "../../past-times.ts";

/** A copy counts as old after this many intervals without a snapshot. */
const OLD_AFTER_INTERVALS = 3;
/** A smaller difference between the clocks is not corrected. */
const TOLERANCE_MS = 2_000;
/** After a clock was set back, an id can be 1 ms after the last one. Ids that are this close show no time, until the clock has caught up. */
const COUNTED_IDS_MS = 10;
/** How long a round may take without reporting progress or a problem. */
const QUIET_ROUND_MS = 120_000;
/** The loss of a host is noticed within this time, during which its copy may become old. */
const DETECTION_MS = 60_000;

/** When the snapshot was taken. `copy` is the one that has it, if any. */
export function timeOf(snapshot: SnapshotId, set: SetRecord | undefined, copy?: CopyRecord): number {
  const copies = set?.copies ?? [];
  const holder = copy ?? copies.find(({ snapshots }) => snapshots.includes(snapshot));
  const clock = [holder, ...copies].find((each) => each?.clock?.generation === generationOf(snapshot))?.clock;
  return takenAtOf(snapshot) + (clock?.offsetMs ?? 0);
}

/** The time from which the copy counts as old. Undefined if it has no snapshot. */
export function oldAt(state: State, writer: Writer, copy: CopyRecord): number | undefined {
  const snapshot = newestOf(copy);
  return snapshot === undefined
    ? undefined
    : pastTime(state, timeOf(snapshot, writer.set, copy)) + OLD_AFTER_INTERVALS * intervalOf(state, writer) + 1;
}

/**
 * Call it for each snapshot that the copy's task reports as fetched. The offset stays while it gives a possible time. Otherwise the snapshot
 * gets the earliest possible time, and not that of the report, which may have been delayed.
 */
export function measureClock(state: State, writer: Writer, copy: CopyRecord, snapshot: SnapshotId, isHealthy: boolean): CopyRecord["clock"] {
  const { now } = state;
  const { launchedAt, snapshot: previous } = copy.task!;
  const intervalMs = intervalOf(state, writer);
  const watch = state.copies.watch(copy.token);
  // Delayed reports arrive close together. Otherwise this round began at about the time of the previous report, or later.
  const isSteady = isHealthy && previous !== undefined && now - (watch.fetchedAt ?? now) >= intervalMs / 2;
  const begunAt = isSteady ? watch.fetchedAt! : -Infinity;
  watch.fetchedAt = now;
  // An offset is only an estimate, and may be too early. If it got the benefit of a slow round, the copy could stay old forever.
  const isEstimated = (copy.clock?.offsetMs ?? 0) !== 0;
  const earliest = Math.max(launchedAt - TOLERANCE_MS, begunAt - (isEstimated ? TOLERANCE_MS : intervalMs + QUIET_ROUND_MS));
  const afterPrevious = previous === undefined ? launchedAt : timeOf(previous, writer.set, copy) + intervalMs;
  const isCounted = previous !== undefined && Math.abs(takenAtOf(snapshot) - takenAtOf(previous)) <= COUNTED_IDS_MS;
  const candidates = isCounted ? [] : [timeOf(snapshot, writer.set, copy), takenAtOf(snapshot)];
  const possible = candidates.find((time) => time >= earliest && time <= now + TOLERANCE_MS);
  const time = possible ?? Math.min(now, Math.max(afterPrevious, begunAt));
  return { generation: generationOf(snapshot), offsetMs: Math.floor(time - takenAtOf(snapshot)) };
}

/** Stores that a copy is old although its writer is up. It also has the service reviewed when a copy becomes old, which queries rely on. */
export function markOldCopies(state: State, service: Service, given: Writer): void {
  let writer = given;
  for (const copy of given.set.copies) {
    const watch = state.copies.watch(copy.token);
    const at = oldAt(state, writer, copy);
    const isBehind = at !== undefined && isDue(state, writer, at) && isWriterUp(state, service, writer);
    watch.behindSince = isBehind ? (watch.behindSince ?? state.now) : undefined;
    if (watch.behindSince === undefined || state.subscribedAt === undefined || wasLeftBehind(copy)) continue;
    if (isDue(state, writer, Math.max(watch.behindSince, state.subscribedAt) + DETECTION_MS)) {
      writer = updateCopy(state, writer, copy.token, { leftBehindAt: newestOf(copy) });
    }
  }
}

/** Whether the writer kept running after the copy had become old. */
export function wasLeftBehind(copy: CopyRecord): boolean {
  return copy.leftBehindAt !== undefined && copy.leftBehindAt === newestOf(copy);
}

function intervalOf(state: State, { serviceId }: Writer): number {
  const service = state.services.get(serviceId);
  return ((service && currentVersion(service).app.durability?.everySeconds) ?? 0) * 1_000;
}
