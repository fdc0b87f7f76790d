/**
 * Fills the volumes of an index from a backup. The request is stored first, and holds back the instance. The index's volumes are then set
 * aside, new ones are reserved, and a task fills them, which is repeated until it succeeds. So a restore never writes to an instance's data.
 */
import { isStateful } from "../../../definitions/app.ts";
import { predatesRestore } from "../../../machine/instances/task-ids.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { recordEvent } from "../../../machine/history/history.ts";
import { awaitsInventory } from "../../../machine/volumes/inventory/stage.ts";
import { hasData, stageOf } from "../../../machine/rules/lifecycle.ts";
import { giveUpVolume } from "../../../machine/volumes/set-aside.ts";
import { BackupState, type IndexBackups } from "./backup-state.ts";
import { requestBackupTask, taskOf, updateBackups } from "./backup-tasks.ts";
import { backupOf, retryAt } from "./due-times.ts";

/** A service whose image has the volumes gets them at its first launch, which its agent refuses; see tasks/images.ts. */
export function awaitsRestore(state: State, service: Service, index: number): boolean {
  return state.of(BackupState).get(service, index)?.record.restore !== undefined && isStateful(currentVersion(service).app);
}

/** Volumes that were filled in part can return to an index, after a removal or with `data restore kept`. Their restore begins again. */
export function resumeRestores(state: State, service: Service): void {
  for (const { index, token, restoreFrom: from } of service.volumes.values()) {
    if (from === undefined) continue;
    const entry = state.of(BackupState).getOrAdd(service, index);
    if (entry.record.restore === undefined) updateBackups(state, entry, { restore: { id: token, from, replaces: token } });
  }
}

export function advanceRestore(state: State, entry: IndexBackups, isWanted: boolean): void {
  const { service } = entry;
  const { index } = entry.record;
  const restore = entry.record.restore!;
  // The restore may have finished after etcd was backed up, and the instance may have written since. Only the owner can know.
  if (predatesRestore(state, restore.id)) return;
  const volume = service.volumes.get(index);
  if (volume !== undefined && awaitsInventory(state, volume)) return;
  if (restore.replaces !== undefined) {
    if (volume?.token === restore.replaces) giveUpVolume(state, service, index, hasData(volume) || predatesRestore(state, volume.token));
    return updateBackups(state, entry, { restore: { ...restore, replaces: undefined } });
  }
  if (restore.isProbe === true && backupOf(service) === undefined) return abandon(state, entry, "the service has no backups now");
  if (volume !== undefined && hasData(volume)) return abandon(state, entry, "the instance has returned to volumes with data");
  if (!isStateful(currentVersion(service).app) && service.readyCount > 0) return abandon(state, entry, "the service has no volumes");
  if (!isWanted || volume === undefined || stageOf(volume) !== "reserved" || taskOf(entry) !== undefined) return;
  const dueAt = Math.max(retryAt(entry) ?? 0, entry.pausedUntil ?? 0);
  if (dueAt > state.now) return state.deadlines.setEarlier(`service:${service.record.id}`, dueAt);
  requestBackupTask(state, entry, volume, restore.isProbe === true ? { action: "probe", index } : { action: "restore", index, from: restore.from });
  state.dirty.add(service);
}

function abandon(state: State, entry: IndexBackups, reason: string): void {
  const subject = entry.record.restore!.isProbe === true ? "the search for earlier backups" : "the restore";
  updateBackups(state, entry, { restore: undefined, attempt: undefined });
  recordEvent(state, entry.service, { kind: "move", message: `${subject} was given up, because ${reason}`, indexes: [entry.record.index] });
}
