/** Decides when a revision of etcd must have been compacted (13.3). */

/** The leader compacts after five minutes. An unplanned failover can double that. */
const MAX_HISTORY_MS = 12 * 60_000;
/** Five minutes, and a margin for the leader's housekeeping. */
const ONE_LEADER_MS = 7 * 60_000;

/**
 * A new leader knows only the revisions at which its predecessors queued. If leaderships are short, it therefore learns the age of a
 * revision only after one failover for each master.
 *
 * For example, with three masters and failovers in minutes 4, 8, 12 and 16, the leader of minute 0 queues in minute 4. It leads again
 * in minute 12, and compaction reaches the revision of minute 0 five minutes later.
 */
export function compactionDeadline(seenAt: number, failoverTimes: readonly number[], masters: number): number {
  let dueAt = seenAt + ONE_LEADER_MS;
  for (const at of failoverTimes.filter((each) => each > seenAt).slice(0, masters)) {
    // A leader that has lasted until then has compacted.
    if (at < dueAt) dueAt = at + ONE_LEADER_MS;
  }
  return Math.max(seenAt + MAX_HISTORY_MS, dueAt);
}
