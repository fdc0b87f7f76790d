/** Checks that the masters save backups. A failing or overdue backup is also a warning of the cluster, which sets the exit code. */
import type { BackupStatus } from "../../wire/gen/mesarch/v1/backup.ts";
import { describeBackups, isScheduled } from "../output/backups.ts";
import { type Finding, ok, someOf, warning } from "./finding.ts";

const SCHEDULE = "Run mesarch snapshot schedule on each master's host, or set the masters' backup-dir. See docs/recover/cluster-state.md.";

/** `masters` is empty if the leader is of a release without scheduled backups. */
export function checkBackupStates(masters: readonly BackupStatus[], nowMs: number): Finding[] {
  if (masters.length === 0 || masters.some(({ state }) => state === "failing")) return [];
  const unconfigured = masters.filter(({ state }) => state === "unconfigured").map(({ master }) => master);
  if (unconfigured.length > 0) return [warning("backups", `no backups are scheduled on ${someOf(unconfigured)}`, SCHEDULE)];
  const finding = ok("backups", describeBackups(masters, nowMs));
  const uncopied = masters.filter((backup) => isScheduled(backup) && !backup.copies).map(({ master }) => master);
  if (uncopied.length === 0) return [finding];
  return [{ ...finding, remedy: `To copy them off ${someOf(uncopied)}, run mesarch snapshot schedule --backup-copy COMMAND there.` }];
}
