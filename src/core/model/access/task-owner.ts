/** A trusted framework launches a task for one of its users by naming that principal in a label (6.11). */
import type { Labels, TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";

export const OWNER_LABEL = "mesarch.owner";
/** Selects among the rights that the owner's members have presented. */
export const RIGHTS_LABEL = "mesarch.rights";

/** Returns undefined if the task or executor runs for its framework's own principal. */
export function labelledOwner(labels: Labels | undefined): string | undefined {
  return labels?.labels.find(({ key }) => key === OWNER_LABEL)?.value || undefined;
}

export function labelledRights(labels: Labels | undefined): string | undefined {
  return labels?.labels.find(({ key }) => key === RIGHTS_LABEL)?.value;
}

/** Also for the row of an executor, whose TaskInfo has no labels of its own. */
export function ownerOfTask(info: Pick<TaskInfo, "labels" | "executor"> | undefined): string | undefined {
  return labelledOwner(info?.labels) ?? labelledOwner(info?.executor?.labels);
}

/** Returns the user that a task runs as, if the task specifies one. */
export function userOfTask(info: TaskInfo | undefined): string | undefined {
  return info?.command?.user ?? info?.executor?.command?.user;
}
