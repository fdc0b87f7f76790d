/**
 * A framework in a few lines: runs a command five times, wherever there is room, and tells how each went. Masters may die
 * meanwhile; it does not notice.
 *
 *     scripts/mesarch dev                         # in one terminal
 *     node examples/hello-framework.ts [COMMAND]  # in another; MESARCH_MASTERS names other masters
 */
import { commandTask, connectScheduler, fits, isTerminal, TaskState, taskStateName } from "mesarch";

const masters = process.env["MESARCH_MASTERS"] ?? "127.0.0.1:6050,127.0.0.1:6051,127.0.0.1:6052";
const session = await connectScheduler({ masters, framework: { name: "hello" }, autoAcknowledge: true });

const command = process.argv[2] ?? "echo hello; sleep 1";
let count = 0;
const newTask = () => commandTask({ id: `hello-${(count += 1)}`, command });
const waiting = Array.from({ length: 5 }, newTask);
// By their ids, as an update may come more than once.
const open = new Set(waiting.map(({ taskId }) => taskId?.value));

for await (const event of session.events) {
  if (event.type === "offers") {
    for (const offer of event.offers) {
      const launched = waiting.splice(0, waiting[0] === undefined ? 0 : fits(offer, waiting[0]));
      if (launched.length > 0) await session.launch(offer, launched);
      else await session.decline(offer, { refuseSeconds: 60 });
    }
  } else if (event.type === "update") {
    const { taskId, state, message } = event.status;
    console.log(taskId?.value, taskStateName(state), message ?? "");
    if (isTerminal(state) && open.delete(taskId?.value) && state === TaskState.TASK_DROPPED) {
      // Its offer was gone, so it never started: another one takes its place, on the next offer.
      const task = newTask();
      open.add(task.taskId?.value);
      waiting.push(task);
      await session.revive();
    }
    if (open.size > 0) continue;
    await session.acknowledge(event.status); // the loop does that when it goes on, not when it is left
    break;
  } else if (event.type === "leaderChanged") {
    console.log(`${event.to.name} leads now`);
  }
}
await session.teardown();
