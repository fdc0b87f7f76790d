/** Reads the user's frameworks and their tasks from the leader. */
import type { OperatorClient } from "../../../src/sdk/index.ts";
import type { FrameworkView, TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";

const MAX_TASKS = 10_000;

/** The harness's own frameworks have their id as their name. */
export async function frameworksOf(operator: OperatorClient): Promise<FrameworkView[]> {
  return (await operator.frameworks()).filter(({ id, record }) => record?.info?.name !== id);
}

/** Includes the finished tasks. */
export async function tasksOf(operator: OperatorClient): Promise<TaskView[]> {
  const frameworks = await frameworksOf(operator);
  const lists = await Promise.all(frameworks.map(({ id }) => operator.tasks({ frameworkId: id, finished: true, limit: MAX_TASKS })));
  return lists.flatMap(({ tasks }) => tasks);
}
