/** Launches the task of a backup or a restore, follows it across takeovers, and stores its result. An index has one at a time. */
import { reportIn } from "../../../../../core/model/volumes/copy-labels.ts";
import type { CopyInstruction } from "../../../../../core/model/volumes/copy-tasks.ts";
import { wasDroppedByAgent } from "../../../../../core/model/task-state.ts";
import { exitStatus, type TaskChange, TaskState, TaskStatus_Reason as Reason, taskStateName } from "../../../../../sdk/index.ts";
import { noteRead, reachedBy } from "../../../machine/volumes/copies/rollbacks.ts";
import { backupProblemOf, EXIT, isSaved } from "../backup-script.ts";
import { backupAppOf, type BackupJob, backupPaths, backupTaskOf } from "../backup-task.ts";
import { guestsOf } from "../../../machine/volumes/guests/holders.ts";
import { resourcesOn } from "../../../machine/tasks/launches.ts";
import { isBackupTaskId, newBackupTaskId } from "../../../machine/instances/task-ids.ts";
import { originOf, requestSingleTask } from "../../../machine/tasks/task-requests.ts";
import type { VolumeRecord } from "../../../machine/records.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { recordEvent } from "../../../machine/history/history.ts";
import { forgetLoss } from "../../../machine/volumes/losses.ts";
import { persistenceId } from "../../../machine/volumes/volume-resources.ts";
import { saveVolume } from "../../../machine/volumes/volumes.ts";
import { backupKey, type BackupRecord, BackupState, type BackupTask, type IndexBackups } from "./backup-state.ts";
import { checkAfter } from "./checks.ts";

interface Result {
  readonly isSuccess: boolean;
  readonly problem?: string | undefined;
  readonly exitStatus?: number | undefined;
}

const MAX_MESSAGE_LENGTH = 500;
const RELAUNCH_DELAY_MS = 1_000;
/** The S3 server may be a service of the same `apply`, so the first probes may fail in these ways. */
const MAY_BE_STARTING: ReadonlySet<number | undefined> = new Set([EXIT.address, EXIT.bucket, EXIT.server]);
const EARLY_PROBES = 3;

export function taskOf({ waiting, record }: IndexBackups): BackupTask | undefined {
  return waiting ?? record.task;
}

export function updateBackups(state: State, entry: IndexBackups, changes: Partial<BackupRecord>): void {
  setRecord(state, entry, { ...entry.record, ...changes });
  const { service, record } = entry;
  state.put(service.record.owner.principal, backupKey(record.serviceId, record.index), record, { secret: true });
}

/** Release 0.3.0 would start an instance that awaits a restore, so it must not take over meanwhile. */
function setRecord(state: State, entry: IndexBackups, record: BackupRecord): void {
  entry.record = record;
  if (record.restore === undefined) return void state.of(BackupState).restoring.delete(entry);
  state.of(BackupState).restoring.add(entry);
}

/** Returns the owner, or undefined if the record is a leftover. */
export function loadBackups(state: State, record: BackupRecord): string | undefined {
  const service = state.services.get(record.serviceId);
  if (service === undefined || service.record.createdAt !== record.createdAt) return undefined;
  const entry = state.of(BackupState).getOrAdd(service, record.index);
  setRecord(state, entry, record);
  if (record.task !== undefined) {
    const { taskId, agentId, origin } = record.task;
    state.tracker.adopt(taskId, { taskId, agentId, origin });
    register(state, entry, record.task);
  }
  return service.record.owner.principal;
}

/** For a service that is being removed. */
export function dropBackups(state: State, service: Service): void {
  for (const entry of state.of(BackupState).allOf(service)) {
    forgetTask(state, entry);
    state.of(BackupState).restoring.delete(entry);
    state.delete(backupKey(service.record.id, entry.record.index));
  }
  state.of(BackupState).byService.delete(service.record.id);
  state.of(BackupState).queued.delete(service.record.owner.principal, service);
}

export function requestBackupTask(state: State, entry: IndexBackups, volume: VolumeRecord, job: BackupJob & { readonly index: number }): void {
  const { service } = entry;
  const { app: definition, version } = currentVersion(service);
  const { repository, timeoutSeconds } = definition.durability!.backup!;
  const { token, agentId, index, set } = volume;
  const action = job.action === "backup" ? "backup" : "restore";
  const taskId = newBackupTaskId(state, definition.id);
  const checks = job.action === "backup" && job.check?.read !== undefined;
  const task: BackupTask = { taskId, action, token, agentId, lineage: set?.lineage, repository, version, startedAt: state.now, checks };
  const base = backupAppOf(definition, job, guestsOf(state, definition.id, service.record.owner.principal).length > 0);
  // A restore runs in the reservation of the instance, so it always has room.
  const { cpus = base.cpus, mem = base.mem } = action === "restore" ? volume.amounts : {};
  const resourceLimits = { cpus: Math.max(cpus, Number(base.resourceLimits!.cpus)), mem: Math.max(mem, Number(base.resourceLimits!.mem)) };
  const app = { ...base, cpus, mem, resourceLimits };
  entry.waiting = task;
  register(state, entry, task);
  requestSingleTask(state, service, {
    taskId,
    app,
    version: () => version,
    terms: {
      agentId,
      placement: () => !state.isStoreFull || "the framework's store is full",
      ...(action === "restore" && { resources: resourcesOn(volume, app) }),
    },
    build: (launch, _location, { offer }) => {
      const current = service.volumes.get(index);
      if (current?.token !== token) throw new Error("the instance has other volumes now");
      const info = backupTaskOf({ ...launch, index }, action, timeoutSeconds, action === "backup" ? readInstruction(service, current) : undefined);
      if ("from" in job) saveVolume(state, service, { ...current, restoreFrom: job.from });
      entry.waiting = undefined;
      updateBackups(state, entry, { task: { ...task, startedAt: state.now, origin: originOf(offer) } });
      return info;
    },
  });
}

function readInstruction(service: Service, volume: VolumeRecord): CopyInstruction {
  const { lineage, generation } = volume.set!;
  return {
    action: "read",
    ...(volume.reservedFor !== undefined && { reservedFor: volume.reservedFor }),
    lineage,
    generation,
    reached: reachedBy(volume.set!),
    volumeId: persistenceId(volume, 0),
    paths: backupPaths(currentVersion(service).app),
  };
}

/** A launched task keeps its place until it has ended, so that no second one runs beside it. */
export function interruptTask(state: State, entry: IndexBackups, reason: string): void {
  if (entry.waiting !== undefined) return forgetTask(state, entry);
  if (entry.record.task === undefined || entry.interruption !== undefined) return;
  entry.interruption = reason;
  state.tracker.kill(entry.record.task.taskId);
}

/** Returns false if the change is about another kind of task. */
export function applyBackupChange(state: State, change: TaskChange): boolean {
  const taskId = change.type === "orphan" ? (change.status.taskId?.value ?? "") : change.task.key;
  if (!isBackupTaskId(taskId)) return false;
  const entry = state.of(BackupState).byTaskId.get(taskId);
  if (entry === undefined) {
    // It was given up, or a restore of etcd has lost its record.
    if (change.type === "orphan" && state.tracker.get(taskId) === undefined) state.tracker.adopt(taskId, { taskId });
    state.tracker.remove(taskId);
  } else if (change.type === "updated" && change.status.state === TaskState.TASK_UNREACHABLE) {
    endTask(state, entry, { isSuccess: false, problem: "its host became unreachable" });
  } else if (change.type === "ended" && change.status?.state === TaskState.TASK_DROPPED && !wasDroppedByAgent(change.status)) {
    forgetTask(state, entry);
    entry.pausedUntil = state.now + RELAUNCH_DELAY_MS;
    updateBackups(state, entry, { task: undefined });
  } else if (change.type === "ended") {
    const [volume, report] = [entry.service.volumes.get(entry.record.index), reportIn(change.status)];
    if (report !== undefined && volume?.token === taskOf(entry)!.token) noteRead(state, volume, report);
    endTask(state, entry, resultOf(entry, change));
  }
  return true;
}

function resultOf({ interruption }: IndexBackups, { outcome, status, error, task }: Extract<TaskChange, { type: "ended" }>): Result {
  const code = status && exitStatus(status);
  if (interruption !== undefined && outcome !== "finished") return { isSuccess: false, problem: `it was interrupted, because ${interruption}` };
  if (outcome === "finished" || code === EXIT.otherData) return { isSuccess: true, exitStatus: code ?? 0 };
  if (status === undefined) return { isSuccess: false, problem: error instanceof Error ? error.message : "its task could not be built" };
  if (status.reason === Reason.REASON_MAX_COMPLETION_TIME_REACHED)
    return { isSuccess: false, problem: "it timed out; durability.backup.timeoutSeconds sets the limit" };
  if (status.reason === Reason.REASON_CONTAINER_LIMITATION_MEMORY)
    return { isSuccess: false, problem: "restic ran out of memory; durability.backup.mem sets the limit" };
  const message = (status.message || `its task ended as ${taskStateName(status.state)}`).slice(0, MAX_MESSAGE_LENGTH);
  const other = code === undefined ? (reportIn(status)?.problem?.message ?? message) : `${message}; see mesarch task logs ${task.key} --stderr`;
  return { isSuccess: isSaved(code), exitStatus: code, problem: backupProblemOf(code) ?? other };
}

export function endTask(state: State, entry: IndexBackups, { isSuccess, problem, exitStatus: code }: Result): void {
  const { service, record, waiting, interruption } = entry;
  const task = taskOf(entry)!;
  const { taskId, action, token, lineage = "", repository, version, startedAt } = task;
  const { index, restore, requestedAt = Infinity } = record;
  forgetTask(state, entry);
  const volume = service.volumes.get(index);
  const isWanted = restore !== undefined && restore.replaces === undefined && interruption === undefined && volume?.token === token;
  if (action === "restore" && !isWanted) return updateBackups(state, entry, { task: undefined });
  const failures = isSuccess ? 0 : (record.attempt?.failures ?? 0) + 1;
  const launched = waiting === undefined ? taskId : undefined;
  const attempt = { action, taskId: launched, token, version, repository, startedAt, endedAt: state.now, isSuccess, problem, failures };
  const note = (message: string): void => recordEvent(state, service, { kind: "move", message, indexes: [index], taskId: launched });
  if (action === "restore" && restore!.isProbe === true) {
    if (isSuccess) return updateBackups(state, entry, { task: undefined, attempt: undefined, restore: undefined });
    if (problem !== record.attempt?.problem) note(`it does not start empty: ${problem}`);
    const probe = code === EXIT.hasBackups ? "found" : MAY_BE_STARTING.has(code) && failures < EARLY_PROBES ? "pending" : "failed";
    return updateBackups(state, entry, { task: undefined, attempt: { ...attempt, probe } });
  }
  if (problem !== undefined) note(isSuccess ? problem : `the ${action} failed: ${problem}`);
  if (action === "backup") {
    const isFirst = record.success?.lineage !== lineage && record.restored?.lineage !== lineage;
    if (code === EXIT.otherData && isFirst)
      note(`the repository also has backups of other data of this instance; see mesarch data backups ${service.record.id}`);
    const success = isSuccess ? { at: startedAt, lineage, repository } : record.success;
    const pending = requestedAt > startedAt ? record.requestedAt : undefined;
    return updateBackups(state, entry, { task: undefined, attempt, success, check: checkAfter(record, task, code), requestedAt: pending });
  }
  if (!isSuccess) return updateBackups(state, entry, { task: undefined, attempt });
  // The request is removed last, so a takeover in between only repeats the restore.
  forgetLoss(state, service, index);
  saveVolume(state, service, { ...volume!, restoreFrom: undefined });
  updateBackups(state, entry, { task: undefined, attempt, restore: undefined, restored: { requestId: restore!.requestId, token } });
  note("its volumes were restored from a backup");
}

/** A running backup counts for the new owner from now on. */
export function transferBackups(state: State, service: Service, from: string): void {
  const { byService, active, queued } = state.of(BackupState);
  queued.delete(from, service);
  for (const entry of byService.get(service.record.id)?.values() ?? []) {
    if (!active.get(from).has(entry)) continue;
    active.delete(from, entry);
    active.add(service.record.owner.principal, entry);
  }
}

function register(state: State, entry: IndexBackups, { taskId, action }: BackupTask): void {
  state.of(BackupState).byTaskId.set(taskId, entry);
  if (action === "backup") state.of(BackupState).active.add(entry.service.record.owner.principal, entry);
}

/** The tracker kills the task if it is alive, now or when its agent returns. The next service in the owner's queue gets its turn. */
function forgetTask(state: State, entry: IndexBackups): void {
  const task = taskOf(entry);
  if (task === undefined) return;
  const { principal } = entry.service.record.owner;
  state.tracker.remove(task.taskId);
  state.of(BackupState).byTaskId.delete(task.taskId);
  state.of(BackupState).active.delete(principal, entry);
  entry.waiting = entry.interruption = undefined;
  for (const service of state.of(BackupState).queued.get(principal).values().take(4)) state.dirty.add(service);
  state.dirty.add(entry.service);
}
