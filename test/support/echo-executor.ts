/** An executor that reports each task as running until it is killed, and echoes messages. */
import { connectExecutor, TaskState } from "../../src/sdk/index.ts";

const executor = await connectExecutor();
for await (const event of executor.events) {
  if (event.type === "launch") await executor.update(event.task, TaskState.TASK_RUNNING);
  else if (event.type === "kill") await executor.update(event.taskId, TaskState.TASK_KILLED);
  else if (event.type === "message") await executor.message(event.data);
}
process.exit();
