/** Task ids have Marathon's form: `shop_web.<uuid>` belongs to `/shop/web`. The UUID begins with the lineage of the store. */
import { LINEAGE_LENGTH } from "../../../routing/feed.ts";
import { segmentsOf } from "../../definitions/ids.ts";
import type { State } from "../state.ts";

export function newTaskId(state: State, serviceId: string): string {
  return `${segmentsOf(serviceId).join("_")}.${state.newId()}`;
}

export const ONE_OFF_MARK = "_.run-";

/** A one-off command can take the place of an instance, so its id is accepted too. */
export function parseTaskId(given: string): { readonly serviceId: string; readonly uuid: string } {
  const taskId = given.replace(ONE_OFF_MARK, ".");
  const dot = taskId.lastIndexOf(".");
  return { serviceId: `/${taskId.slice(0, dot).replaceAll("_", "/")}`, uuid: taskId.slice(dot + 1) };
}

/** In `shop_web_.release-<uuid>`, release 0.2.0 finds neither a service nor its own lineage, so it leaves the task running. */
const STEP_MARK = "_.release-";

export function newStepTaskId(state: State, serviceId: string): string {
  return `${segmentsOf(serviceId).join("_")}${STEP_MARK}${state.newId()}`;
}

export function parseStepTaskId(taskId: string): ReturnType<typeof parseTaskId> | undefined {
  return taskId.includes(STEP_MARK) ? parseTaskId(taskId.replace(STEP_MARK, ".")) : undefined;
}

export function newOneOffTaskId(state: State, serviceId: string): string {
  return `${segmentsOf(serviceId).join("_")}${ONE_OFF_MARK}${state.newId()}`;
}

/** Returns the id of the service, or undefined for any other kind of task. */
export function parseOneOffTaskId(taskId: string): string | undefined {
  return taskId.includes(ONE_OFF_MARK) ? parseTaskId(taskId).serviceId : undefined;
}

const COPY_MARK = "_.copy-";

export function newCopyTaskId(state: State, serviceId: string): string {
  return `${segmentsOf(serviceId).join("_")}${COPY_MARK}${state.newId()}`;
}

export function parseCopyTaskId(taskId: string): ReturnType<typeof parseTaskId> | undefined {
  return taskId.includes(COPY_MARK) ? parseTaskId(taskId.replace(COPY_MARK, ".")) : undefined;
}

const BACKUP_MARK = "_.backup-";

export function newBackupTaskId(state: State, serviceId: string): string {
  return `${segmentsOf(serviceId).join("_")}${BACKUP_MARK}${state.newId()}`;
}

export function isBackupTaskId(taskId: string): boolean {
  return taskId.includes(BACKUP_MARK);
}

/** For every kind of task. */
export function serviceIdOfTask(taskId: string): string {
  return parseTaskId(taskId.replace(/_\.[a-z]+-/, ".")).serviceId;
}

/** Whether the store may have lost writes since this id was created. */
export function predatesRestore(state: State, uuid: string): boolean {
  return !uuid.startsWith(currentLineage(state));
}

export function currentLineage({ settings }: State): string {
  return settings.idPrefix.slice(0, LINEAGE_LENGTH);
}
