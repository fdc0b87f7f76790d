/** Builders for tasks that run on a custom executor, and for task groups. */
import { randomUUID } from "node:crypto";
import { MesarchError } from "../../util/base/errors.ts";
import { type ExecutorInfo, ExecutorInfo_Type, type Offer_Operation_LaunchGroup, type TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, listOf, objectOf } from "../arguments.ts";
import { completeMessage, type DeepPartial } from "../messages.ts";
import { buildTask, type CommandTaskOptions } from "./tasks.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

type Amounts = "cpus" | "mem" | "disk" | "gpus";

/** The amounts are the executor's own, in addition to those of its tasks. */
export interface CustomExecutorOptions extends Pick<CommandTaskOptions, Amounts | "command" | "env" | "uris" | "user" | "container" | "labels"> {
  /** Tasks on one agent with the same executor id share one process, and must give the same executor options. */
  readonly id: string;
}

export interface ExecutorTaskOptions extends Pick<CommandTaskOptions, Amounts | "id" | "name" | "labels" | "killGraceMs"> {
  readonly executor: CustomExecutorOptions;
  /** The executor receives it as `task.data`. A string is encoded as UTF-8. */
  readonly data?: Uint8Array | string;
}

export interface TaskGroupOptions {
  /** From 1 to 100 tasks, usually from `commandTask`. */
  readonly tasks: readonly DeepPartial<TaskInfo>[];
  /**
   * The executor that the tasks share, with its network and volumes. Its amounts are in addition to those of the tasks.
   * Default: a random id, 0.1 cores, 32 MiB of memory and 32 MiB of disk.
   */
  readonly executor?: Pick<CommandTaskOptions, Amounts | "id" | "container" | "labels">;
}

export type TaskGroup = Offer_Operation_LaunchGroup;

/** The executor of a group must have some disk. */
const GROUP_EXECUTOR_DISK_MIB = 32;

/**
 * A task that a custom executor runs. The agent starts the executor with its first task.
 *
 *     executorTask({ name: "resize", data: "photo-17", executor: { id: "worker", command: "node worker.ts" } })
 */
export function executorTask(options: ExecutorTaskOptions): TaskInfo {
  checkOptions("executorTask", options, keys.EXECUTOR_TASK);
  const { executor: given, data, ...own } = objectOf("options", options);
  const id = idOf("executor", objectOf("executor", given).id);
  if (given.command === undefined && given.container?.image === undefined) throw invalidArgument("executor.command", "a command", undefined);
  const { resources, command, container, labels } = buildTask(given);
  const executor = { type: ExecutorInfo_Type.CUSTOM, executorId: { value: id }, resources, command, container, labels };
  const task = { ...buildTask(own), command: undefined, executor, data: typeof data === "string" ? Buffer.from(data) : data };
  return completeMessage("mesos.v1.TaskInfo", task, "");
}

/**
 * Tasks that start together on one agent, or not at all. If one fails, the others are killed. Pass it to `launchGroup`.
 *
 *     taskGroup({ tasks: [commandTask({ command: "./serve" }), commandTask({ command: "./ship-logs" })] })
 */
export function taskGroup(options: TaskGroupOptions): TaskGroup {
  checkOptions("taskGroup", options, keys.TASK_GROUP);
  const tasks = listOf("tasks", objectOf("options", options).tasks).map((task, i) =>
    completeMessage<TaskInfo>("mesos.v1.TaskInfo", task, `tasks[${i}]`),
  );
  if (tasks.length === 0) throw new MesarchError("invalid", "tasks is empty: a task group needs at least one task");
  const given = objectOf("executor", options.executor ?? {});
  const { resources, container, labels } = buildTask({ ...given, disk: given.disk ?? GROUP_EXECUTOR_DISK_MIB });
  const executorId = { value: idOf("executor", given.id ?? `group-${randomUUID().slice(0, 8)}`) };
  const executor: ExecutorInfo = { type: ExecutorInfo_Type.DEFAULT, executorId, resources, container, labels };
  return { executor, taskGroup: { tasks } };
}
