/** Decides which instances discovery lists. */
import { TaskState } from "../../../../sdk/index.ts";
import { healthChecksOf } from "../../launch/checks.ts";
import { isYetToListen } from "../rules/rollout-rules.ts";
import type { State } from "../state.ts";
import type { Instance } from "./instance-state.ts";
import { parseTaskId, predatesRestore } from "./task-ids.ts";

/**
 * A service without a ready instance keeps those that may still serve. Clients may reach a host that is silent for the masters,
 * and one failed health check is often a slow response.
 */
export function isListed(instance: Instance): boolean {
  const { isReady, isPassing, service } = instance;
  if (isReady) return instance.isCutOff !== true && (service.hasListener !== true || !awaitsPort(instance));
  if (survivesDisk(instance)) return instance.isSuperseded !== true;
  return service.readyCount === 0 && service.hasSurvivor !== true && (isPassing || hasRetriesLeft(instance));
}

/** Whether it is listed although its host is silent, and only a restored backup may say that it runs. Its address may have another task (28.6). */
export function isUnverified(state: State, instance: Instance): boolean {
  if (state.settings.isRestored !== true || instance.silence === undefined || instance.failedDisk !== undefined) return false;
  return isListed(instance) && predatesRestore(state, parseTaskId(instance.record.taskId).uuid);
}

/** Whether one of its disks has failed, but its host answers and it passes its checks. An unreachable task has no status that shows that. */
export function survivesDisk({ failedDisk, phase, isPassing, hasPassed, hold, record }: Instance): boolean {
  if (failedDisk?.isTaskFailing !== false) return false;
  return phase === "unreachable" ? hasPassed && hold === undefined && record.stopReason === undefined : isPassing;
}

/** Without a check, a new instance is ready before it listens. While the update waits for its port, clients use the other instances. */
export function awaitsPort(instance: Instance): boolean {
  const { app, isAvailable } = instance;
  return !isAvailable && app.healthChecks.length + app.readinessChecks.length === 0 && isYetToListen(instance);
}

/** Whether the instance has served, and only a health check fails that has not reached its limit. A check without a limit has no retries. */
export function hasRetriesLeft(instance: Instance): boolean {
  const { app, record, status, hasPassed, isHealthy, isCheckPassed, healthFailures } = instance;
  if (instance.isPassing || !hasPassed || instance.needsRestart || record.stopReason !== undefined) return false;
  if (instance.hold !== undefined || instance.phase !== "running" || status?.state !== TaskState.TASK_RUNNING) return false;
  if (app.readinessChecks.length > 0 && isCheckPassed !== true) return false;
  const { primary, secondary } = healthChecksOf(app);
  if (secondary?.maxConsecutiveFailures === 0 && isCheckPassed !== true) return false;
  return primary !== undefined && (isHealthy === true || healthFailures < primary.maxConsecutiveFailures);
}

/** Proxies use every running task that has no failing health check, so an unlisted instance on a silent host is shown as unreachable. */
export function appearsUnreachable(instance: Instance): boolean {
  return instance.silence !== undefined && !isListed(instance);
}
