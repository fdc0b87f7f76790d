/** The commands for backups. Each throws `MesarchError` before it changes anything. The caller checks permissions. */
import { MesarchError } from "../../../../../sdk/index.ts";
import type { App } from "../../../definitions/app.ts";
import { type BackupChoice, isBackupId } from "../../../definitions/backup.ts";
import type { Definitions } from "../../../definitions/read-definitions.ts";
import type { ChangeOptions, ChangeResult } from "../../../views.ts";
import type { Steps } from "../../../../common/steps.ts";
import { apply, type ApplyOptions } from "../../../machine/commands/apply.ts";
import { liveService } from "../../../machine/commands/commands.ts";
import { predatesRestore } from "../../../machine/instances/task-ids.ts";
import { isRemoving, type Service, type State } from "../../../machine/state.ts";
import { recordEvent } from "../../../machine/history/history.ts";
import { giveUpVolume, stopIndex } from "../../../machine/volumes/set-aside.ts";
import { saveVolume } from "../../../machine/volumes/volumes.ts";
import { BackupState, type IndexBackups } from "./backup-state.ts";
import { interruptTask, updateBackups } from "./backup-tasks.ts";
import { backupOf, obstacleOf } from "./due-times.ts";
import { advanceRestore } from "./restores.ts";

/** Returns the time of the request. The first attempt that starts at or after it is its result. */
export function requestBackup(state: State, id: string, index: number): number {
  const entry = entryOf(state, id, index);
  const obstacle = obstacleOf(state, entry);
  if (obstacle !== undefined) {
    throw new MesarchError("conflict", `instance ${index} of ${id} cannot be backed up now: ${obstacle.message}`, {
      remedy: `See mesarch service status ${id}.`,
    });
  }
  if (entry.waiting !== undefined) return entry.waiting.startedAt;
  updateBackups(state, entry, { requestedAt: state.now });
  state.dirty.add(entry.service);
  return state.now;
}

/** Stops the instance, keeps its volumes until they are purged, and fills new ones. */
export function restoreBackup(state: State, id: string, index: number, from: BackupChoice, { requestId, author }: ChangeOptions): void {
  const entry = entryOf(state, id, index);
  const { restore, restored } = entry.record;
  if (requestId !== undefined && [restore?.requestId, restored?.requestId].includes(requestId)) return;
  beginRestore(state, entry, from, requestId);
  recordEvent(state, entry.service, { kind: "move", message: `a restore from the backup ${from} has begun`, indexes: [index], author });
}

/** The instance starts with empty volumes. After a restore of etcd it keeps those that it has, because they may be in use. */
export function cancelRestore(state: State, id: string, index: number, { author }: ChangeOptions): void {
  const service = liveService(state, id);
  const entry = state.of(BackupState).get(service, index);
  const restore = entry?.record.restore;
  if (entry === undefined || restore === undefined) throw new MesarchError("not_found", `instance ${index} of ${id} is not being restored`);
  interruptTask(state, entry, "the restore was cancelled");
  const volume = service.volumes.get(index);
  if (volume?.restoreFrom !== undefined) {
    if (predatesRestore(state, restore.id)) saveVolume(state, service, { ...volume, restoreFrom: undefined });
    else giveUpVolume(state, service, index, false);
  }
  updateBackups(state, entry, { restore: undefined, attempt: undefined });
  recordEvent(state, service, { kind: "move", message: "the restore was cancelled", indexes: [index], author });
  state.dirty.add(service);
}

/** Like `apply`, but the new instances that have a backup start with its data. Restores that have not finished begin again. */
export function* applyFromBackup(state: State, definitions: Definitions, from: BackupChoice, given: ApplyOptions): Steps<ChangeResult> {
  const options = { ...given, usesKeptVolumes: (app: App) => app.durability?.backup === undefined && given.usesKeptVolumes?.(app) === true };
  const planned = yield* apply(state, definitions, { ...options, dryRun: true });
  const apps = planned.changes.flatMap(({ after }) => (after?.durability?.backup === undefined ? [] : [after]));
  if (apps.length === 0)
    throw new MesarchError("invalid", "no service has durability.backup", { remedy: "Add it, with the repository to restore from." });
  const existing = apps.flatMap(({ id }) => state.services.get(id) ?? []);
  const removing = existing.find(isRemoving)?.record.id;
  if (removing !== undefined)
    throw new MesarchError("conflict", `${removing} is still being removed`, { remedy: "Repeat the command when it is gone." });
  const created = apps.filter(({ id }) => !state.services.has(id));
  const unfinished = existing.flatMap((service) => state.of(BackupState).allOf(service)).filter(({ record }) => record.restore !== undefined);
  const added = apps.map(({ id, instances }) => Math.max(0, instances - (state.services.get(id)?.record.indexes.length ?? 0)));
  if (isBackupId(from) && added.reduce((sum, count) => sum + count, unfinished.length) > 1) {
    throw new MesarchError("invalid", "the id of a backup fits only one instance", { remedy: "Name a time instead." });
  }
  const suspended = created.find(({ instances }) => instances === 0)?.id;
  if (suspended !== undefined) throw new MesarchError("invalid", `${suspended} has no instance to restore`, { remedy: "Set its instances." });
  const warnings = existing.filter((service) => !isFilledBy(state, service, options)).map(keepsDataWarning);
  if (options.dryRun === true) return { ...planned, warnings: [...planned.warnings, ...warnings] };

  const { requestId } = options;
  const result = yield* apply(state, definitions, { ...options, fromBackup: from });
  for (const entry of unfinished) {
    if (requestId === undefined || entry.record.restore!.requestId !== requestId) beginRestore(state, entry, from, requestId);
  }
  return { ...result, warnings: [...result.warnings, ...warnings] };
}

function isFilledBy(state: State, service: Service, { requestId }: ChangeOptions): boolean {
  const isOwn = ({ record }: IndexBackups): boolean => requestId !== undefined && record.restored?.requestId === requestId;
  return state
    .of(BackupState)
    .allOf(service)
    .some((entry) => entry.record.restore !== undefined || isOwn(entry));
}

function keepsDataWarning({ record: { id } }: Service): string {
  return `${id} exists already, and keeps its data. To replace that, run mesarch data restore backup ${id}`;
}

function beginRestore(state: State, entry: IndexBackups, from: BackupChoice, requestId: string | undefined): void {
  const { service, record } = entry;
  const restore = { id: state.newId(), requestId, from, replaces: service.volumes.get(record.index)?.token };
  interruptTask(state, entry, "a restore has begun");
  updateBackups(state, entry, { restore, attempt: undefined, requestedAt: undefined });
  stopIndex(state, service, record.index);
  advanceRestore(state, entry, false);
}

function entryOf(state: State, id: string, index: number): IndexBackups {
  const service = liveService(state, id);
  if (backupOf(service) === undefined) throw noBackups(id);
  if (!service.record.indexes.includes(index)) throw new MesarchError("not_found", `${id} has no instance ${index}`);
  return state.of(BackupState).getOrAdd(service, index);
}

export function noBackups(id: string): MesarchError {
  return new MesarchError("invalid", `${id} has no backups`, { remedy: "Add durability.backup to its definition. See docs/data/volume-backups.md." });
}
