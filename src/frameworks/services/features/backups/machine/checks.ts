/** Decides which backups also check their repository, and how much of it they read. */
import { EXIT } from "../backup-script.ts";
import type { CheckPlan } from "../backup-task.ts";
import type { BackupRecord, BackupTask, IndexBackups, RepositoryCheck } from "./backup-state.ts";
import { backupOf } from "./due-times.ts";

const DAY_MS = 24 * 3_600_000;
/** Less than a day, so that each daily backup has a check. */
const CHECK_INTERVAL_MS = 20 * 3_600_000;
/** Any number of parts is a power of two up to this. So this many rounds read all data, even if the number changes between them. */
const MAX_PARTS = 32;
const PASSED: ReadonlySet<number> = new Set([0, EXIT.otherData, EXIT.retention, EXIT.retentionLocked, EXIT.misdated]);

/** The latest check of the repository that the definition names now. */
export function checkOf({ service, record: { check } }: IndexBackups): RepositoryCheck | undefined {
  return check?.repository === backupOf(service)?.repository ? check : undefined;
}

export function planCheck(entry: IndexBackups, now: number): CheckPlan {
  const { at = now, rounds = 0, isDamaged = false, hasFallenBehind = false } = checkOf(entry) ?? {};
  const isRequested = entry.record.requestedAt !== undefined;
  // Only all of the data can show that a repair has worked. That is too much to read on a schedule.
  if (isDamaged) return { isDamaged, read: isRequested ? { round: rounds, maxParts: 1 } : undefined };
  if (rounds > 0 && !isRequested && now - at < CHECK_INTERVAL_MS) return { isDamaged };
  // Rarer checks read more, so that a cycle takes about a month. After a check that did not finish, reading more would fail again.
  const days = hasFallenBehind ? 1 : 2 ** Math.round(Math.log2(Math.max(1, (now - at) / DAY_MS)));
  return { isDamaged, read: { round: rounds, maxParts: Math.max(1, MAX_PARTS / days) } };
}

/** Returns the record's check after a backup has ended with this status. */
export function checkAfter({ check }: BackupRecord, task: BackupTask, exitStatus: number | undefined): RepositoryCheck | undefined {
  const { repository, startedAt: at, checks = false } = task;
  const isDamaged = exitStatus === EXIT.damaged;
  if (checks && exitStatus === EXIT.unchecked) return check && { ...check, hasFallenBehind: true };
  if (!checks || exitStatus === undefined || !(isDamaged || PASSED.has(exitStatus))) return check;
  return { repository, at, rounds: (check?.repository === repository ? check.rounds : 0) + 1, isDamaged };
}
