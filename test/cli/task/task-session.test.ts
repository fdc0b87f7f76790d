import test from "ava";
import { execIn, placeOf } from "../../../src/cli/task/task-session.ts";
import { freePorts } from "../../../src/dev/free-ports.ts";
import type { AgentView, OperatorClient, TaskView } from "../../../src/sdk/index.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { commandHere } from "../../support/command-here.ts";
import { memoryIo } from "../../support/memory-io.ts";

const containerId = { value: "c1" };

function operator(task: Partial<TaskView>, port?: number): OperatorClient {
  const record = { agentId: "S1", launchId: "l1", info: { taskId: { value: "web-1" } }, status: { containerStatus: { containerId } } };
  const agent = { id: "S1", record: { info: { port } } } as AgentView;
  const view = { record, shownState: TaskState.TASK_RUNNING, agentAddress: "10.0.0.7:6051", ...task } as TaskView;
  return { task: async () => view, agents: async () => [agent] } as unknown as OperatorClient;
}

test("a task is reached at the HTTP port of its agent, which older masters tell with the agent only", async (t) => {
  const place = { taskId: "web-1", agent: "10.0.0.7:5052", containerId };
  t.deepEqual(await placeOf(operator({ agentHttpPort: 5052 }), "web"), place);
  t.deepEqual(await placeOf(operator({}, 5052), "web"), place);
});

test("a task that cannot be reached is told with what is in the way", async (t) => {
  await t.throwsAsync(placeOf(operator({ shownState: TaskState.TASK_FAILED }), "web"), { message: "task web-1 has ended (TASK_FAILED)" });
  await t.throwsAsync(placeOf(operator({ agentAddress: "" }), "web"), { message: /is not running yet/ });
  await t.throwsAsync(placeOf(operator({ agentHttpPort: 0 }), "web"), { message: /agent S1 has its HTTP API disabled/ });
});

test("without a terminal here there is none there, which is said before anything runs", async (t) => {
  const place = { taskId: "web-1", agent: "invalid.invalid:1", containerId };
  await t.throwsAsync(
    execIn(place, async () => t.fail() as never, { words: ["sh"], interactive: true, tty: true }, memoryIo()),
    { message: /requires standard input to be a terminal/ },
  );
});

test("an option after the task's id is refused, and not run as the command under the default identity", async (t) => {
  const [port] = await freePorts(1);
  const { code, err } = await commandHere([`127.0.0.1:${port}`], "task", "exec", "web-1", "--identity", "bob.pem", "--", "id");
  t.is(code, 64);
  t.regex(err, /"--identity" would be run as the command: put options of mesarch before the task's id/);
});
