/** The views of the backups of a service. */
import { briefReason } from "../../../../common/waiting/brief-reason.ts";
import type { IndexBackupsView } from "../../../backup-views.ts";
import { backupProblemOf, EXIT } from "../backup-script.ts";
import type { Waiting } from "../../../views.ts";
import { predatesRestore } from "../../../machine/instances/task-ids.ts";
import type { Service, State } from "../../../machine/state.ts";
import { BackupState, type IndexBackups } from "./backup-state.ts";
import { taskOf } from "./backup-tasks.ts";
import { checkOf } from "./checks.ts";
import { attemptOf, backupOf, dueAt, obstacleOf, retryAt, scheduledTimes, successOf } from "./due-times.ts";

/** Most tasks get their offer before this. */
const QUIET_WAIT_MS = 10_000;
const RESTORING = "its volumes are being restored from a backup";
const PROBING = "its repository is being searched for earlier backups of it";

export function backupViews(state: State, service: Service): IndexBackupsView[] | undefined {
  const entries = service.record.indexes.flatMap((index) => state.of(BackupState).get(service, index) ?? []);
  if (backupOf(service) !== undefined) return entries.map((entry) => indexView(state, entry));
  const restoring = entries.filter(({ record }) => record.restore !== undefined);
  return restoring.length === 0 ? undefined : restoring.map((entry) => indexView(state, entry));
}

export function restoreWaits(state: State, service: Service): Waiting[] {
  const restoring = state
    .of(BackupState)
    .allOf(service)
    .filter(({ record }) => record.restore !== undefined && service.record.indexes.includes(record.index));
  return Array.from(
    Map.groupBy(restoring, (entry) => restoreProblem(state, entry) ?? (entry.record.restore!.isProbe === true ? PROBING : RESTORING)),
    ([message, entries]) => ({ code: "volume", message, indexes: entries.map(({ record }) => record.index) }),
  );
}

function indexView(state: State, entry: IndexBackups): IndexBackupsView {
  const { index, restore, attempt } = entry.record;
  const [backup, success, task] = [backupOf(entry.service), successOf(entry), taskOf(entry)];
  const isOld = success !== undefined && scheduledTimes(entry, backup!, success.at)[1] <= state.now;
  const obstacle = obstacleOf(state, entry);
  const next = restore !== undefined ? retryAt(entry) : obstacle === undefined ? dueAt(entry, backup!, false) : undefined;
  const isLongWait = entry.waiting !== undefined && state.now - entry.waiting.startedAt >= QUIET_WAIT_MS;
  const check = checkOf(entry);
  const damage = check?.isDamaged === true ? backupProblemOf(EXIT.damaged) : undefined;
  const { token: _token, version: _version, repository: _repository, failures: _failures, probe: _probe, ...lastAttempt } = attempt ?? {};
  return {
    index,
    state: success === undefined ? "missing" : isOld ? "old" : "current",
    lastSuccessAt: success?.at,
    activity: restore === undefined ? task && "backup" : "restore",
    probe: restore?.isProbe === true ? (predatesRestore(state, restore.id) ? "failed" : (attemptOf(entry)?.probe ?? "pending")) : undefined,
    taskId: entry.record.task?.taskId,
    waitsFor: isLongWait ? briefReason(state.tracker, entry.waiting!.taskId)?.message : undefined,
    nextAt: task !== undefined || next === Infinity ? undefined : next,
    problem: restore === undefined ? (backupProblem(state, entry) ?? damage) : restoreProblem(state, entry),
    lastCheckAt: check?.at,
    damage,
    lastAttempt: attempt && (lastAttempt as IndexBackupsView["lastAttempt"]),
  };
}

/** An obstacle counts only when it has prevented a backup. */
function backupProblem(state: State, entry: IndexBackups): string | undefined {
  const obstacle = obstacleOf(state, entry);
  const isPrevented = obstacle !== undefined && obstacle.isBrief !== true && dueAt(entry, backupOf(entry.service)!, true) <= state.now;
  return isPrevented ? obstacle.message : attemptOf(entry)?.problem;
}

function restoreProblem(state: State, entry: IndexBackups): string | undefined {
  const { serviceId, index, restore } = entry.record;
  const command = `mesarch data restore backup ${serviceId} ${index}`;
  if (restore!.isProbe === true) return probeProblem(state, entry, command);
  if (predatesRestore(state, restore!.id)) {
    return `etcd was restored, so it is unknown whether the restore of the volumes has finished. To repeat it, run ${command}. To use the volumes as they are, add --cancel`;
  }
  if (backupOf(entry.service) === undefined) return `the restore needs durability.backup. To start empty instead, run ${command} --cancel`;
  const attempt = attemptOf(entry);
  return attempt?.action === "restore" && attempt.problem !== undefined ? `the restore failed: ${attempt.problem}` : undefined;
}

function probeProblem(state: State, entry: IndexBackups, command: string): string | undefined {
  const { problem, probe } = attemptOf(entry) ?? {};
  if (probe === "found")
    return `it would start empty, but ${problem}. To start with the latest, run ${command}. To start empty, run ${command} --cancel`;
  const reason = predatesRestore(state, entry.record.restore!.id) ? "etcd was restored" : problem;
  return reason && `it is unknown whether it has earlier backups: ${reason}. To start without them, run ${command} --cancel`;
}
