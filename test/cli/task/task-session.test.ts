import test from "ava";
import { execIn, locateTask } from "../../../src/cli/task/task-session.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import type { OperatorClient, TaskView } from "../../../src/sdk/index.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { runCliInProcess } from "../../support/cli-in-process.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const containerId = { value: "c1" };

function operator(task: Partial<TaskView>): OperatorClient {
  const record = { agentId: "S1", launchId: "l1", info: { taskId: { value: "web-1" } }, status: { containerStatus: { containerId } } };
  const view = { record, shownState: TaskState.TASK_RUNNING, agentAddress: "10.0.0.7:6051", ...task } as TaskView;
  return { task: async () => view } as unknown as OperatorClient;
}

test("a task is located at its agent's HTTP port", async (t) => {
  const location = { taskId: "web-1", agent: "10.0.0.7:5052", containerId, hasTerminal: false };
  t.deepEqual(await locateTask(operator({ agentHttpPort: 5052 }), "web"), location);
});

test("locating an unreachable task fails with the reason", async (t) => {
  await t.throwsAsync(locateTask(operator({ shownState: TaskState.TASK_FAILED }), "web"), { message: "task web-1 has ended (TASK_FAILED)" });
  await t.throwsAsync(locateTask(operator({ agentAddress: "" }), "web"), { message: /is not running yet/ });
  await t.throwsAsync(locateTask(operator({ agentHttpPort: 0 }), "web"), { message: /agent S1 has its HTTP API disabled/ });
});

test("exec -t fails before anything runs if standard input is not a terminal", async (t) => {
  const location = { taskId: "web-1", agent: "invalid.invalid:1", containerId };
  await t.throwsAsync(
    execIn(location, async () => t.fail() as never, { argv: ["sh"], interactive: true, tty: true }, memoryIo()),
    { message: /requires standard input to be a terminal/ },
  );
});

test("an option after the task id is rejected instead of being run as the command under the default identity", async (t) => {
  const [port] = await freePorts(1);
  const { code, err } = await runCliInProcess([`127.0.0.1:${port}`], "task", "exec", "web-1", "--identity", "bob.pem", "--", "id");
  t.is(code, 64);
  t.regex(err, /"--identity" would be run as the command: put options of mesarch before the task's id/);
});
