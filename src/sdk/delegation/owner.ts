/** Names the user that a trusted framework launches a task for. */
import { OWNER_LABEL, RIGHTS_LABEL } from "../../core/model/access/task-owner.ts";
import type { CommandInfo, Labels, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** Store it with a definition. It contains no credentials. */
export interface Owner {
  /** Empty on a cluster without authentication. The framework's own rights apply then. */
  readonly principal: string;
  /** The user for tasks that name none. Absent if they may run as the framework's user. */
  readonly defaultUser?: string | undefined;
  /** With `keepsRights`: the masters' id for the rights of the member who applied the definition. */
  readonly rights?: string | undefined;
}

/**
 * Returns the task as it is launched for this owner. The master judges it by the owner's current rights, and gives the owner access
 * to it. An owner that the task's labels named before is dropped.
 */
export function forOwner(task: TaskInfo, owner: Owner): TaskInfo {
  const { executor } = task;
  return { ...owned(task, owner), ...(executor && { executor: owned(executor, owner) }) };
}

function owned<T extends { readonly labels?: Labels | undefined; readonly command?: CommandInfo | undefined }>(run: T, owner: Owner): T {
  const { command, labels: given } = run;
  const labels = (given?.labels ?? []).filter(({ key }) => key !== OWNER_LABEL && key !== RIGHTS_LABEL);
  if (owner.principal !== "") labels.push({ key: OWNER_LABEL, value: owner.principal });
  if (owner.rights !== undefined) labels.push({ key: RIGHTS_LABEL, value: owner.rights });
  return {
    ...run,
    ...((given !== undefined || labels.length > 0) && { labels: { labels } }),
    ...(command !== undefined && !command.user && owner.defaultUser && { command: { ...command, user: owner.defaultUser } }),
  };
}
