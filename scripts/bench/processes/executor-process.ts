/** A custom executor that runs many tasks. Tasks named `short` finish immediately; the others run until they are killed. */
import { connectExecutor, TaskState } from "../../../src/sdk/index.ts";
import { SHORT } from "../kit/kinds-of-tasks.ts";

const executor = await connectExecutor();
for await (const event of executor.events) {
  // Updates are not awaited, because waiting for the agent each time would serialize the tasks.
  if (event.type === "kill") void executor.update(event.taskId, TaskState.TASK_KILLED);
  if (event.type !== "launch") continue;
  void executor.update(event.task, TaskState.TASK_RUNNING);
  if (event.task.name === SHORT) void executor.update(event.task, TaskState.TASK_FINISHED);
}
process.exit();
