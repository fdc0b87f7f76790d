/** Starts the backups of a service that are due, and ends the tasks that are in the way. */
import { briefReason } from "../../../../common/waiting/brief-reason.ts";
import type { Backup } from "../../../definitions/backup.ts";
import type { Service, State } from "../../../machine/state.ts";
import { saveVolume } from "../../../machine/volumes/volumes.ts";
import { BackupState, type IndexBackups } from "./backup-state.ts";
import { endTask, interruptTask, requestBackupTask, taskOf, updateBackups } from "./backup-tasks.ts";
import { checkOf, planCheck } from "./checks.ts";
import { backupOf, dueAt, obstacleOf, readyIndexes } from "./due-times.ts";
import { advanceRestore, resumeRestores } from "./restores.ts";

const MAX_BACKUPS_PER_OWNER = 2;
/** A task that finds no room gives up its turn after this time. */
const MAX_WAIT_MS = 120_000;
/** A service in the queue is usually woken before this. */
const QUEUE_POLL_MS = 60_000;

export function reviewBackups(state: State, service: Service): void {
  const { id, indexes, owner } = service.record;
  const backup = backupOf(service);
  resumeRestores(state, service);
  if (backup === undefined && !state.of(BackupState).byService.has(id)) return;
  if (backup !== undefined) for (const index of indexes) state.of(BackupState).getOrAdd(service, index);
  const [wanted, ready] = [new Set(indexes), readyIndexes(service)];
  let next: { readonly entry: IndexBackups; readonly at: number } | undefined;
  for (const entry of state.of(BackupState).allOf(service)) {
    const isWanted = backup !== undefined && wanted.has(entry.record.index);
    noteRestoredData(state, entry);
    noteRestoredLineage(state, entry);
    reviewTask(state, entry, isWanted);
    if (entry.record.restore !== undefined) advanceRestore(state, entry, isWanted);
    if (!isWanted || taskOf(entry) !== undefined || obstacleOf(state, entry) !== undefined) continue;
    const at = dueAt(entry, backup, ready.has(entry.record.index));
    if (at < (next?.at ?? Infinity)) next = { entry, at };
  }
  if (next !== undefined && next.at <= state.now && !hasTurn(state, owner.principal, backup!)) {
    state.of(BackupState).queued.add(owner.principal, service);
    return state.deadlines.setEarlier(`service:${id}`, state.now + QUEUE_POLL_MS);
  }
  state.of(BackupState).queued.delete(owner.principal, service);
  if (next === undefined) return;
  if (next.at > state.now) state.deadlines.setEarlier(`service:${id}`, next.at);
  else startBackup(state, next.entry);
}

/** Retention locks the whole repository, so the backups into one repository take turns. */
function hasTurn(state: State, principal: string, { repository }: Backup): boolean {
  const active = state.of(BackupState).active.get(principal);
  return active.size < MAX_BACKUPS_PER_OWNER && active.values().every((entry) => taskOf(entry)!.repository !== repository);
}

function startBackup(state: State, entry: IndexBackups): void {
  const { index, restored } = entry.record;
  const volume = entry.service.volumes.get(index)!;
  const { lineage } = volume.set!;
  // Another instance may have found damage in a part that this one has not read.
  const siblings = state.of(BackupState).byService.get(entry.service.record.id)!.values();
  const check = { ...planCheck(entry, state.now), isDamaged: siblings.some((each) => checkOf(each)?.isDamaged === true) };
  requestBackupTask(state, entry, volume, { action: "backup", index, lineage, isRestored: restored?.lineage === lineage, check });
  state.dirty.add(entry.service);
}

/** A backup never holds up a move, a drain or a removal. An update does not concern it, because it reads a snapshot. */
function reviewTask(state: State, entry: IndexBackups, isWanted: boolean): void {
  const { service, record, waiting } = entry;
  const task = taskOf(entry);
  if (task === undefined) return;
  if (!isWanted) return interruptTask(state, entry, "the definition no longer asks for it");
  if (service.volumes.get(record.index)?.token !== task.token) return interruptTask(state, entry, "the instance has left these volumes");
  if (task.action === "backup" && state.placement.vacatedAgents.has(task.agentId)) return interruptTask(state, entry, "its host is being drained");
  if (waiting === undefined) return;
  const isObstructed = task.action === "backup" && obstacleOf(state, entry) !== undefined;
  if (isObstructed || task.version !== service.record.version) return interruptTask(state, entry, "the service has changed");
  if (state.now < task.startedAt + MAX_WAIT_MS) return state.deadlines.setEarlier(`service:${service.record.id}`, task.startedAt + MAX_WAIT_MS);
  const reason = briefReason(state.tracker, task.taskId)?.message ?? "it got no offer";
  endTask(state, entry, { isSuccess: false, problem: `its task could not be placed on ${service.volumes.get(record.index)!.host}: ${reason}` });
}

/** An unused volume would be replaced with an empty one if its host were lost, and its first instance would be told that it is new. */
function noteRestoredData(state: State, { service, record }: IndexBackups): void {
  const volume = service.volumes.get(record.index);
  if (volume?.isUnused === true && volume.token === record.restored?.token) saveVolume(state, service, { ...volume, isUnused: undefined });
}

function noteRestoredLineage(state: State, entry: IndexBackups): void {
  const { restored, index } = entry.record;
  const volume = entry.service.volumes.get(index);
  if (restored === undefined || restored.lineage !== undefined || volume?.token !== restored.token || volume.set === undefined) return;
  updateBackups(state, entry, { restored: { ...restored, lineage: volume.set.lineage } });
}
