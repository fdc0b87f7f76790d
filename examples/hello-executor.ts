/**
 * A minimal executor: one process that runs all of a framework's tasks on an agent. It is unaffected if the agent restarts.
 * A task specifies it as follows, and `executor-framework.ts` launches such tasks:
 *
 *     executorTask({ name: "greet", executor: { id: "hello", command: "node /path/to/hello-executor.ts", mem: 128 } })
 */
import { connectExecutor, TaskState } from "mesarch";

const executor = await connectExecutor();
for await (const event of executor.events) {
  if (event.type !== "launch") continue;
  await executor.update(event.task, TaskState.TASK_RUNNING);
  console.log("hello from", event.task.name);
  await executor.update(event.task, TaskState.TASK_FINISHED);
}
process.exit();
