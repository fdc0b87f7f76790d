/** Builds offer operations for three kinds of tasks: plain processes, groups of three, and tasks that share one executor. */
import { join } from "node:path";
import {
  Offer_Operation_Type as OperationType,
  scalarResource,
  type Offer,
  type Offer_Operation,
  type Resource,
  type TaskInfo,
} from "../../../src/sdk/index.ts";
import { ExecutorInfo_Type as ExecutorType } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { UNTIL_WE_END } from "./prober.ts";

/** The name of tasks that finish immediately. */
export const SHORT = "short";
export const PER_GROUP = 3;

/** Returns the operations that launch tasks with the given ids. */
export type Kind = (ids: readonly string[], offer: Offer, isShort: boolean) => Offer_Operation[];

/** The minimum resources that Mesos allows for the executor of a task group. */
const MIN_EXECUTOR_RESOURCES = [scalarResource("cpus", 0.01), scalarResource("mem", 32), scalarResource("disk", 1)];

export function kindsOf(build: string): Readonly<Record<"process" | "group" | "executor", Kind>> {
  const program = join(build, "scripts/bench/processes/executor-process.js");
  const executor = {
    executorId: { value: "many" },
    command: { value: `exec "${process.execPath}" "${program}"`, uris: [], arguments: [] },
    resources: MIN_EXECUTOR_RESOURCES,
  };
  return {
    process: (ids, offer, isShort) => [launch(ids.map((id) => ({ ...task(id, offer, isShort), ...command(isShort) })))],
    group: (ids, offer, isShort) =>
      Array.from({ length: ids.length / PER_GROUP }, (_, group) => {
        const tasks = ids.slice(group * PER_GROUP, (group + 1) * PER_GROUP).map((id) => ({ ...task(id, offer, isShort), ...command(isShort) }));
        const pod = { executorId: { value: `of-${tasks[0]!.taskId!.value}` }, type: ExecutorType.DEFAULT, resources: MIN_EXECUTOR_RESOURCES };
        return { type: OperationType.LAUNCH_GROUP, launchGroup: { executor: pod, taskGroup: { tasks } } };
      }),
    executor: (ids, offer, isShort) => [launch(ids.map((id) => ({ ...task(id, offer, isShort), executor })))],
  };
}

function launch(taskInfos: TaskInfo[]): Offer_Operation {
  return { type: OperationType.LAUNCH, launch: { taskInfos } };
}

function task(id: string, { agentId }: Offer, isShort: boolean): TaskInfo {
  const resources: Resource[] = [scalarResource("cpus", 0.01), scalarResource("mem", 1)];
  return { name: isShort ? SHORT : "long", taskId: { value: id }, agentId, resources, limits: {} };
}

function command(isShort: boolean): Pick<TaskInfo, "command"> {
  return { command: { value: isShort ? "true" : UNTIL_WE_END, uris: [], arguments: [] } };
}
