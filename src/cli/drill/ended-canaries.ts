/** Leaves the ended canaries out of a list of tasks. Each drill adds more than ten, which would push the user's own tasks out of view. */
import { DRILL_FRAMEWORK } from "../../core/model/labels.ts";
import type { OperatorClient, TaskFilter } from "../../sdk/operator/operator.ts";
import { isTerminal } from "../../sdk/tasks/tasks.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";

/** The default and the maximum of the masters. */
const DEFAULT_LIMIT = 1_000;
const MAX_LIMIT = 10_000;

/** Canaries do not count toward the filter's limit. `omitted` counts those among the tasks that were read. */
export async function tasksWithoutEndedCanaries(
  operator: Pick<OperatorClient, "tasks">,
  filter: TaskFilter,
): Promise<{ tasks: TaskView[]; truncated: boolean; omitted: number }> {
  const wanted = filter.limit || DEFAULT_LIMIT;
  for (let limit = wanted; ; limit = Math.max(4 * limit, DEFAULT_LIMIT)) {
    const { tasks, truncated } = await operator.tasks({ ...filter, limit });
    const kept = tasks.filter((task) => !isEndedCanary(task));
    // An answer can also be cut off by its size.
    const isLast = !truncated || kept.length >= wanted || tasks.length < limit || limit >= MAX_LIMIT;
    if (isLast) return { tasks: kept.slice(0, wanted), truncated: truncated || kept.length > wanted, omitted: tasks.length - kept.length };
  }
}

function isEndedCanary({ frameworkName, finished, shownState }: TaskView): boolean {
  return frameworkName === DRILL_FRAMEWORK && (finished || isTerminal(shownState));
}
