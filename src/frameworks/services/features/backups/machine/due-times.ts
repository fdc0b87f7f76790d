/** Decides when an index is backed up next, and what prevents that. */
import { backoffMs } from "../../../../../util/base/backoff.ts";
import { type Backup, backupSchedule } from "../../../definitions/backup.ts";
import { isWriter } from "../../../machine/volumes/copies/copy-state.ts";
import { isTransferring, isVerified, isWriterAway } from "../../../machine/volumes/copies/sets.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { isHeld, isImporting } from "../../../machine/volumes/losses.ts";
import type { Attempt, BackupRecord, IndexBackups } from "./backup-state.ts";
import { absenceOf } from "../../../machine/instances/failed-disks.ts";

const FIRST_RETRY_MS = 15_000;
const MAX_RETRY_MS = { backup: 3_600_000, restore: 300_000 } as const;

export interface Obstacle {
  readonly message: string;
  /** It is part of a start, a move or a restore, and ends by itself. */
  readonly isBrief?: true;
}

export function backupOf(service: Service): Backup | undefined {
  return currentVersion(service).app.durability?.backup;
}

/** Returns why the index cannot be backed up now. */
export function obstacleOf(state: State, { service, record }: IndexBackups): Obstacle | undefined {
  const volume = service.volumes.get(record.index);
  if (record.restore !== undefined) return { message: "it is being restored", isBrief: true };
  if (isHeld(service, record.index) || isImporting(service, record.index)) return { message: "the data of its volume has not been accepted" };
  if (service.volumes.size === 0 && service.readyCount > 0) return { message: "the service has no persistent volumes" };
  if (!isWriter(volume)) return { message: "it has not started with snapshots yet", isBrief: true };
  if (volume.set.isGone === true || isWriterAway(state, volume)) return { message: `its host ${absenceOf(state, volume)}` };
  if (volume.set.isRolledBack === true) return { message: "its volume has returned to an earlier state" };
  if (isTransferring(volume) || volume.set.from !== undefined) return { message: "it is being moved or recovered", isBrief: true };
  if (state.placement.vacatedAgents.has(volume.agentId)) return { message: `its host ${volume.host} is being drained` };
  if (!isVerified(state, volume)) return { message: "its newest data has not been found since the restore of etcd" };
  if (volume.set.address !== undefined) return undefined;
  if (volume.set.problem !== undefined) return { message: volume.set.problem.message };
  return service.instances.get(volume.set.launch?.taskId ?? "")?.phase === "running"
    ? { message: `the agent on ${volume.host} takes no snapshots. Upgrade it, and restart the service` }
    : { message: "it has not started with snapshots yet", isBrief: true };
}

/** The latest backup of the data that the index has now, in the repository that the definition names now. */
export function successOf({ service, record: { index, success } }: IndexBackups): BackupRecord["success"] {
  const isCurrent = success?.lineage === service.volumes.get(index)?.set?.lineage && success?.repository === backupOf(service)?.repository;
  return isCurrent ? success : undefined;
}

/** The latest attempt, unless the volumes or the repository have changed since. */
export function attemptOf({ service, record: { index, attempt } }: IndexBackups): Attempt | undefined {
  const isOtherRepository = attempt?.repository !== undefined && attempt.repository !== backupOf(service)?.repository;
  return attempt?.token === service.volumes.get(index)?.token && !isOtherRepository ? attempt : undefined;
}

/** When the latest attempt is repeated, if it has failed. A new definition may have corrected the failure, so it is tried immediately. */
export function retryAt(entry: IndexBackups): number | undefined {
  const attempt = attemptOf(entry);
  if (attempt?.isSuccess !== false) return undefined;
  if (attempt.version !== entry.service.record.version) return attempt.endedAt;
  return attempt.endedAt + backoffMs(attempt.failures - 1, FIRST_RETRY_MS, MAX_RETRY_MS[attempt.action]);
}

/** The first two scheduled times after the latest backup. However many were missed, one backup makes up for them. */
export function scheduledTimes(entry: IndexBackups, backup: Backup, after: number): readonly [number, number] {
  const key = `${after} ${backup.timeZone} ${backup.schedule}`;
  if (entry.scheduled?.key !== key) {
    const next = backupSchedule(backup);
    const first = next(after) ?? Infinity;
    entry.scheduled = { key, times: [first, (first === Infinity ? undefined : next(first)) ?? Infinity] };
  }
  return entry.scheduled.times;
}

/** The first backup waits until the instance is ready, because a database may still be initializing its files. */
export function dueAt(entry: IndexBackups, backup: Backup, isReady: boolean): number {
  const success = successOf(entry);
  const planned = success === undefined ? (isReady ? 0 : Infinity) : scheduledTimes(entry, backup, success.at)[0];
  return Math.max(entry.record.requestedAt ?? retryAt(entry) ?? planned, entry.pausedUntil ?? 0);
}

/** Includes those whose instance has exited with 0. */
export function readyIndexes({ instances, ended }: Service): Set<number> {
  const ready = instances.values().flatMap(({ isReady, record }) => (isReady ? [record.index] : []));
  return new Set([...ready, ...ended.values().map(({ index }) => index)]);
}
