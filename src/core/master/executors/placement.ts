/** Finds the executor for a task: one that already runs on the agent, or a new one that is launched with the task (6.8). */
import { sameContent } from "../../../util/base/same-content.ts";
import { limits } from "../../model/bounds/limits.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { ExecutorInfo, TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { executorError } from "../../validation/executor.ts";
import { portMappingError } from "../../validation/port-mappings.ts";
import type { MasterState } from "../state/state.ts";

export type Placement =
  | { readonly kind: "placed"; readonly record: TaskRecord; readonly isNew: boolean; readonly resources: Resources }
  /** If `isTerminating` is set, the task itself is valid and may be launched again. */
  | { readonly kind: "refused"; readonly why: string; readonly isTerminating: boolean };

/** @param staging creates the row for a launch on this grant. @param taskResources the resources of the tasks launched with the executor. */
export function place(
  state: MasterState,
  { frameworkId, agentId }: { readonly frameworkId: string; readonly agentId: string },
  executor: ExecutorInfo,
  staging: (info: TaskInfo) => TaskRecord,
  taskResources: readonly Resources[],
): Placement {
  const { tables } = state;
  const id = executor.executorId?.value ?? "";
  const error = executorError(executor, frameworkId);
  if (error !== undefined) return refused(error);
  const known = tables.executorOn(agentId, frameworkId, id);
  if (known === undefined) {
    if (tables.frameworkIndex(frameworkId).executors.size >= limits.liveTasksPerFramework) {
      return refused(`The framework has ${limits.liveTasksPerFramework} executors already`);
    }
    const info: TaskInfo = {
      name: executor.name ?? id,
      taskId: undefined,
      agentId: { value: agentId },
      resources: executor.resources,
      executor,
      limits: {},
    };
    const resources = Resources.fromMesos(executor.resources);
    if (!resources.ok) return refused(resources.error);
    const mappingError = executor.container && portMappingError(executor.container, Resources.sum([resources.value, ...taskResources]));
    return mappingError === undefined ? { kind: "placed", record: staging(info), isNew: true, resources: resources.value } : refused(mappingError);
  }
  if (!sameContent(known.info?.executor, executor)) {
    return refused(`ExecutorInfo is not compatible with that of the executor '${id}', which runs on this agent already`);
  }
  if (known.kill !== undefined) return { kind: "refused", why: `The executor '${id}' is terminating`, isTerminating: true };
  return { kind: "placed", record: known, isNew: false, resources: Resources.none };
}

function refused(why: string): Placement {
  return { kind: "refused", why, isTerminating: false };
}
