/** LAUNCH_GROUP (Mesos 7.2, 6.8): tasks that start together or not at all, under one executor. */
import { sameContent } from "../../../util/base/same-content.ts";
import {
  ExecutorInfo_Type as ExecutorType,
  type Offer_Operation_LaunchGroup as LaunchGroup,
  type TaskInfo,
  TaskStatus_Reason as Reason,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { labelledOwner, OWNER_LABEL } from "../../model/access/task-owner.ts";
import { groupExecutorError } from "../../validation/executor.ts";
import { groupTaskError, taskIdError } from "../../validation/task.ts";
import { place } from "../executors/placement.ts";
import type { LaunchTrace } from "../step/input.ts";
import type { MasterState, Subscription } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { authorizeLaunch, type LaunchGrants } from "./launch-authorization.ts";
import {
  answerTaken,
  book,
  checkedResources,
  type Grant,
  isSameTask,
  type NewTask,
  normalised,
  normalisedExecutor,
  refuse,
  say,
  stagingRecord,
  terminating,
} from "./launch.ts";

/** Bounded because every volume is authorized in the step that launches the group. */
const MAX_INHERITED_VOLUMES = 4_096;

/** Launches all tasks of a group, or rejects each of them with the reason. */
export function launchGroup(state: MasterState, tx: Tx, subscription: Subscription, operation: LaunchGroup, grant: Grant, trace: LaunchTrace): void {
  const { frameworkId } = subscription;
  const executor = normalisedExecutor(operation.executor ?? { executorId: undefined, resources: [] }, frameworkId);
  const tasks = (operation.taskGroup?.tasks ?? []).map((task) => ({ ...normalised(task, frameworkId), executor }));
  const refused = (why: string, reason: Reason = Reason.REASON_TASK_GROUP_INVALID): void => {
    for (const task of tasks) refuse(state, tx, subscription, { ...task, agentId: task.agentId ?? { value: grant.agentId } }, why, reason);
  };
  // For a repeated ACCEPT, report the current state of each task.
  const known = tasks.map((task) => state.tables.taskById(frameworkId, task.taskId?.value ?? ""));
  if (known.length > 0 && known.every((row, i) => row !== undefined && isSameTask(row, tasks[i]!))) {
    for (const [i, row] of known.entries()) answerTaken(state, tx, subscription, tasks[i]!, row!);
    return;
  }
  const checked = check(state, operation, tasks, grant);
  if (typeof checked === "string") return refused(checked);
  const inherited = executor.type === ExecutorType.DEFAULT ? executor : undefined;
  if (inherited !== undefined && (executor.container?.volumes.length ?? 0) * tasks.length > MAX_INHERITED_VOLUMES) {
    return refused(`The executor's volumes are mounted in every task of the group, which makes more than ${MAX_INHERITED_VOLUMES} mounts`);
  }
  if (tasks.some(({ labels }) => labelledOwner(labels) !== labelledOwner(executor.labels))) {
    return refused(`All tasks of a group and their executor must have the same label ${OWNER_LABEL}`);
  }
  if (tasks.some(({ priority }) => priority !== tasks[0]!.priority)) return refused("All tasks of a group must have the same priority");
  const grants: LaunchGrants[] = [];
  for (const [i, task] of tasks.entries()) {
    // The executor is the same for all tasks, so it is authorized only with the first.
    const authorized = authorizeLaunch(state, subscription, i === 0 ? task : { ...task, executor: undefined }, grant.role, checked[i]!, inherited);
    if (!authorized.ok) return refused(authorized.error, Reason.REASON_TASK_GROUP_UNAUTHORIZED);
    grants.push(authorized.value);
  }
  const staging = (info: TaskInfo): NewTask["record"] => stagingRecord(state, tx.now, info, grant, trace, grants[0]?.executor, tasks[0]?.priority);
  const error = groupExecutorError(executor);
  const host = error === undefined ? place(state, grant, executor, staging, checked) : undefined;
  if (host === undefined) return refused(error!);
  if (host.kind === "refused") {
    if (!host.isTerminating) return refused(host.why);
    for (const task of tasks) say(state, tx, subscription, task, terminating(host.why));
    return;
  }
  const rows = tasks.map((task, i) => stagingRecord(state, tx.now, task, grant, trace, grants[i]!.task));
  const group = { id: rows[0]!.launchId, size: rows.length };
  const all = rows.map((row, i) => ({ record: { ...row, runId: host.record.launchId, group }, resources: checked[i]! }));
  book(state, tx, all, host, grant, refused);
}

/** Returns the resources of each task, or the error of the first invalid task. */
function check(state: MasterState, operation: LaunchGroup, tasks: readonly TaskInfo[], grant: Grant): NewTask["resources"][] | string {
  const ids = new Set<string>();
  const allResources: NewTask["resources"][] = [];
  for (const [i, task] of tasks.entries()) {
    const given = operation.taskGroup!.tasks[i]!;
    const id = task.taskId?.value ?? "";
    const malformed = taskIdError(task);
    if (malformed !== undefined) return malformed;
    const named = (why: string): string => `Task '${id}' is invalid: ${why}`;
    if (ids.has(id)) return named("another task of the group has its id");
    ids.add(id);
    if (state.tables.taskById(grant.frameworkId, id) !== undefined) return named("its id is in use by another task");
    if (given.executor !== undefined && !sameContent(normalisedExecutor(given.executor, grant.frameworkId), task.executor)) {
      return named("'TaskInfo.executor' differs from the executor of the group");
    }
    const resources = checkedResources(state, task, given, grant);
    if (!resources.ok) return named(resources.error);
    const error = groupTaskError({ ...task, resources: given.resources }, resources.value, grant);
    if (error !== undefined) return named(error);
    allResources.push(resources.value);
  }
  return allResources;
}
