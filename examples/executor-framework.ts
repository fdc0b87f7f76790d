/**
 * Runs one task on the custom executor in `hello-executor.ts`, and a group of two tasks. The agents must be on this host, as
 * those of `mesarch dev` are, to find the executor's file.
 *
 *     scripts/mesarch dev                       # in one terminal
 *     node examples/executor-framework.ts       # in another; MESARCH_MASTERS names other masters
 */
import { join } from "node:path";
import { commandTask, connectScheduler, executorTask, fits, isTerminal, taskGroup, taskStateName } from "mesarch";

const masters = process.env["MESARCH_MASTERS"] ?? "127.0.0.1:6050,127.0.0.1:6051,127.0.0.1:6052";
const session = await connectScheduler({ masters, framework: { name: "executors" }, autoAcknowledge: true });

const command = [process.execPath, ...process.execArgv, join(import.meta.dirname, "hello-executor.ts")];
const task = executorTask({ id: "greet", name: "greet", executor: { id: "hello", command, mem: 256 } });
const group = taskGroup({ tasks: ["left", "right"].map((id) => commandTask({ id, command: `echo ${id}` })) });
const waiting = new Set([task, group]);
const open = new Set(["greet", "left", "right"]);

for await (const event of session.events) {
  if (event.type === "offers") {
    for (const offer of event.offers) {
      if (fits(offer, task) > 0 && waiting.delete(task)) await session.launch(offer, [task], { refuseSeconds: 1 });
      else if (fits(offer, group) > 0 && waiting.delete(group)) await session.launchGroup(offer, group);
      else await session.decline(offer);
    }
  } else if (event.type === "update") {
    const { taskId, state, message } = event.status;
    console.log(taskId?.value, taskStateName(state), message ?? "");
    if (isTerminal(state)) open.delete(taskId?.value ?? "");
    if (open.size === 0) break;
  }
}
await session.teardown();
