/** Authorizes a task together with its executor (6.10). */
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { containerInGroup } from "../../model/containers/group-container.ts";
import type { Resources } from "../../model/resources/resources.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { ContainerInfo, TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { authorizeRun, memoryLimitDenial } from "../../authorization/run-grant.ts";
import type { MasterState, Subscription } from "../state/state.ts";
import { foreignReservationDenial } from "./owned-reservations.ts";
import { launcherOf } from "./task-owners.ts";
import { priorityDenial } from "../../authorization/priority.ts";

/** A grant is undefined if the run is unrestricted. */
export interface LaunchGrants {
  readonly task: RunGrant | undefined;
  readonly executor: RunGrant | undefined;
}

/** `resources` are those of the task; `group` is given for a task of the default executor. The error is the message of its TASK_ERROR. */
export function authorizeLaunch(
  state: MasterState,
  subscription: Subscription,
  info: TaskInfo,
  role: string,
  resources: Resources,
  group?: { readonly container?: ContainerInfo | undefined },
): Checked<LaunchGrants> {
  const { policy } = state;
  const found = launcherOf(state, subscription, info, role);
  if (!found.ok) return refuse(`Not authorized: ${found.error}`);
  const launcher = found.value;
  const foreign = foreignReservationDenial(
    state.tables,
    subscription.frameworkId,
    [...info.resources, ...(info.executor?.resources ?? [])],
    launcher.owner,
  );
  if (foreign !== undefined) return refuse(`Not authorized: ${foreign}`);
  const tooHigh = priorityDenial(policy, state.tables.meta, launcher.caller, role, info.priority);
  if (tooHigh !== undefined) return refuse(`Not authorized: ${tooHigh}`);
  const task = authorizeRun(policy, launcher, group ? { ...info, container: containerInGroup(info.container, group.container) } : info);
  if (!task.ok) return refuse(`Not authorized: ${task.error}`);
  const executor = info.executor === undefined ? accept(undefined) : authorizeRun(policy, launcher, info.executor);
  if (!executor.ok) return refuse(`Not authorized: ${executor.error}`);
  const unlimited = memoryLimitDenial(policy, task.value, resources, info.limits);
  if (unlimited !== undefined) return refuse(`Not authorized: ${unlimited}`);
  return accept({ task: task.value, executor: executor.value });
}
