/** Connects the backups of volumes to the core. */
import type { Feature } from "../../machine/feature.ts";
import { parseTimedRecord } from "../../machine/past-times.ts";
import type { BackupRecord } from "./machine/backup-state.ts";
import { applyBackupChange, dropBackups, loadBackups, transferBackups } from "./machine/backup-tasks.ts";
import { backupViews, restoreWaits } from "./machine/backup-views.ts";
import { holdAddedIndexes } from "./machine/first-starts.ts";
import { awaitsRestore } from "./machine/restores.ts";
import { reviewBackups } from "./machine/review.ts";

export const backups: Feature = {
  loaders: { "backup/": (state, value) => loadBackups(state, parseTimedRecord<BackupRecord>(state, value)) },
  taskChanged: applyBackupChange,
  addIndexes: holdAddedIndexes,
  review: reviewBackups,
  awaitsData: awaitsRestore,
  serviceRemoving: dropBackups,
  transferred: transferBackups,
  view: (state, service) => ({ volumeBackups: backupViews(state, service) }),
  waits: restoreWaits,
};
