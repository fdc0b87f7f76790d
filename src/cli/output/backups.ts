/** Describes the masters' scheduled backups, for `status` and `doctor`. */
import type { BackupStatus } from "../../wire/gen/mesarch/v1/backup.ts";
import { age } from "./render.ts";

export function isScheduled({ state }: BackupStatus): boolean {
  return state !== "unconfigured" && state !== "disabled";
}

export function describeBackups(masters: readonly BackupStatus[], nowMs: number): string {
  if (masters.every(({ state }) => state === "disabled")) return "off";
  if (!masters.some(isScheduled)) return "none are scheduled; see docs/recover/cluster-state.md";
  const each = masters.map((backup) => `${backup.master} ${latest(backup, nowMs)}`).join(", ");
  return masters.some(({ copies }) => copies) ? each : `${each}; no copy command`;
}

function latest(backup: BackupStatus, nowMs: number): string {
  if (!isScheduled(backup)) return "off";
  return backup.savedAtMs === undefined ? "none yet" : `${age(nowMs - backup.savedAtMs)} ago`;
}
