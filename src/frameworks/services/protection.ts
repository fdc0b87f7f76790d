/** Decides from a service's view whether its volumes have the copies and backups that it asks for. */
import type { ProtectionReport, ProtectionWarning, VolumeProtection } from "../../core/model/volumes/volume-protection.ts";
import { systemClock } from "../../sdk/index.ts";
import { pacer } from "../common/machine-runner.ts";
import type { IndexBackupsView } from "./backup-views.ts";
import type { CopyView, IndexCopiesView } from "./copy-views.ts";
import { copyRecommendation, wantsCopy } from "./definitions/durability.ts";
import type { ServiceView } from "./views.ts";
import { mebibytesText, usageText } from "./volume-views.ts";

type Facts = Pick<ServiceView, "id" | "app" | "copies" | "volumeBackups" | "volumeUsage">;

const MAX_LISTED = 10;
const MAX_RECOMMENDED = 3;
const NO_COPY: CopyView = { host: undefined, state: "missing", takenAt: undefined };

export function protectionOf({ id, app, copies = [], volumeBackups = [], volumeUsage = [] }: Facts): VolumeProtection[] {
  const usages = Map.groupBy(volumeUsage, ({ index }) => index);
  const backups = new Map(volumeBackups.map((backup) => [backup.index, backup]));
  return copies.map((view) => {
    const { index, host } = view;
    const best = view.copies[0] ?? NO_COPY;
    const copy = wantsCopy(app) ? best : undefined;
    const backup = backups.get(index);
    return {
      service: id,
      index,
      host,
      copy: copy && { state: copy.state, takenAt: copy.takenAt, host: copy.host },
      usage: usages
        .get(index)
        ?.map((usage) => `${usage.containerPath} holds ${usage.grows ? mebibytesText(usage.usedBytes) : usageText(usage)}`)
        .join(", "),
      backup: backup && { state: backup.state, takenAt: backup.lastSuccessAt },
      warnings: [copy && copyWarning(copy), backup && backupWarning(backup), divergedWarning(id, view)].filter((each) => each !== undefined),
    };
  });
}

function copyWarning({ state, problem, progress, isUnreachable }: CopyView): ProtectionWarning | undefined {
  if (state === "current" && isUnreachable === true) return { code: "copy_unreachable", message: `it has no reachable copy: ${problem}` };
  if (state === "current") return undefined;
  const share = progress?.totalBytes ? ` (${Math.min(99, Math.floor((100 * progress.bytes) / progress.totalBytes))} %)` : "";
  return state === "old"
    ? { code: "copy_old", message: `its copy is old: ${problem ?? `the next snapshot has not arrived${share}`}` }
    : { code: "copy_missing", message: `it has no copy: ${problem ?? `the first one is not complete yet${share}`}` };
}

/** A first backup that is not due yet is no fault. */
function backupWarning({ state, problem, damage }: IndexBackupsView): ProtectionWarning | undefined {
  if (damage !== undefined && problem === damage && state !== "old") return { code: "backup_failed", message: `its backups are at risk: ${damage}` };
  if (state === "old") return { code: "backup_old", message: `its backup is old: ${problem ?? "the scheduled ones have not completed"}` };
  if (problem === undefined) return undefined;
  return { code: "backup_failed", message: `${state === "missing" ? "it has no backup" : "its latest backup failed"}: ${problem}` };
}

function divergedWarning(id: string, { divergedOn: hosts = [], hostState, isRolledBack }: IndexCopiesView): ProtectionWarning | undefined {
  if (hosts.length === 0) return undefined;
  let step = `To delete them, run mesarch data purge ${id}`;
  if (isRolledBack === true) step = "Keep them, because the instance's own volume has returned to an earlier state";
  if (hostState !== "up") step = "Keep them while the instance's own host is out of contact";
  const remedy = `See mesarch data copies ${id}. ${step}`;
  return { code: "diverged", message: `the volumes on ${hosts.join(", ")} may have writes that its recovery lacks. ${remedy}` };
}

/** The size of the result is bounded. `views` are read in slices. */
export async function surveyProtection(views: Iterable<Facts>): Promise<ProtectionReport> {
  const counts = { total: 0, withoutCopy: 0, watched: 0, withWarnings: 0 };
  const [urgent, others, recommended]: [VolumeProtection[], VolumeProtection[], string[]] = [[], [], []];
  const pace = pacer(systemClock);
  for (const view of views) {
    if (!view.copies?.length) continue;
    if (recommended.length < MAX_RECOMMENDED && copyRecommendation(view.app) !== undefined) recommended.push(view.id);
    for (const volumes of protectionOf(view)) {
      const hasWarnings = volumes.warnings.length > 0;
      counts.total += 1;
      if (volumes.copy === undefined) counts.withoutCopy += 1;
      if (!isWatched(volumes) && volumes.usage === undefined) continue;
      counts.watched += 1;
      if (hasWarnings) counts.withWarnings += 1;
      const list = hasWarnings ? urgent : others;
      if (list.length < MAX_LISTED) list.push(volumes);
    }
    await pace();
  }
  return { ...counts, listed: [...urgent, ...others].slice(0, MAX_LISTED), recommended };
}

export function isWatched({ copy, backup, warnings }: VolumeProtection): boolean {
  return copy !== undefined || backup !== undefined || warnings.length > 0;
}
