/**
 * Decides how long an instance is kept whose agent answers, but has lost the disk of its work directory. Such an agent obeys kills (8.23).
 * It cannot send statuses, so the masters' report of its host names the tasks that it has killed.
 *
 *   the instance                                 is kept
 *   is not being stopped                         until another one serves its index
 *   is being stopped                             until it is reported as killed
 *   the same, with daemons of release 0.7.0      until its grace period and `REPORT_MS` have passed
 */
import type { State } from "../state.ts";
import type { Instance } from "./instance-state.ts";

/** An agent's report reaches the framework within this time, also after a failover. */
export const REPORT_MS = 15_000;

/** Returns until when the instance is not given up. Giving it up would kill it, and let another instance start beside it. */
export function keptUntil(instance: Instance): number {
  const { record, failedDisk, isSuperseded, diskDoubtUntil = -Infinity } = instance;
  if (record.stopReason === undefined && failedDisk !== undefined) return isSuperseded === true ? -Infinity : Infinity;
  if (record.stopReason === undefined) return diskDoubtUntil;
  return Math.min(killDeadline(instance), failedDisk?.isWorkDisk === true ? Infinity : diskDoubtUntil);
}

/** A new leader does not know of an unreachable agent's disk before that agent has answered it. So a missing report proves nothing at first. */
export function noteDiskReport(state: State, instance: Instance, failedDisk: Instance["failedDisk"]): void {
  if (instance.failedDisk?.isWorkDisk === true && failedDisk === undefined) instance.diskDoubtUntil = state.now + REPORT_MS;
}

function killDeadline({ app, failedDisk, killAt, killedAt = -Infinity }: Instance): number {
  if (failedDisk?.isTaskKilled === true) return -Infinity;
  return killAt === undefined ? killedAt + (app.taskKillGracePeriodSeconds ?? 0) * 1_000 + REPORT_MS : Infinity;
}
