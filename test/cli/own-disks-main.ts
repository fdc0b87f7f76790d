/** Must run in its own mount namespace. Starts an agent with one file system per sandbox, and prints what it reports to the master. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunningAgent, startAgent } from "../../src/agent/assembly/start-agent.ts";
import { createLogger } from "../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../src/telemetry/off.ts";
import type { TaskUpdate } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState, type TaskStatus } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentMaster, type AgentSession, launchOrder, type Order } from "../agent/agent-master.ts";

const workDirectory = mkdtempSync(join(tmpdir(), "mesarch-agent-"));
const telemetry = telemetryOff(createLogger({ service: "a", role: "agent", name: "a", level: "silent" }));
const [full, patient, greedy] = ["a", "b", "c"].map((digit) => digit.repeat(32)) as [string, string, string];
const FILL = "head -c 67108864 /dev/zero > file";

/** Builds a launch instruction for a task with 4 MiB of disk. */
function launch(launchId: string, command: string): Order {
  const order = launchOrder(launchId, command) as Extract<Order, { $case: "launch" }>;
  order.value.task!.resources.push({ ...order.value.task!.resources[0]!, name: "disk", scalar: { value: 4 } });
  return order;
}

/** Waits for the task to reach `state`, and acknowledges each of its updates up to that one. */
async function waitForState(session: AgentSession, launchId: string, state: TaskState): Promise<TaskStatus> {
  for (;;) {
    const { body } = await session.heard.next(({ body: each }) => each?.$case === "update" && each.value.launchId === launchId);
    const update = body!.value as TaskUpdate;
    session.acknowledge(update);
    if (update.status?.state === state) return update.status;
  }
}

await using master = await AgentMaster.listen();
const start = (isEnforced: boolean): Promise<RunningAgent> =>
  startAgent(
    {
      ...{ masters: [master.address], ip: "127.0.0.1", listen: "127.0.0.1", port: 0, httpPort: 0, controlGroup: undefined, workDirectory },
      ...{ diskLimits: "loop", disk: { intervalMs: 100, isEnforced } },
    },
    { telemetry },
  );
const results: Record<string, unknown> = {};
{
  await using _agent = await start(false);
  const session = await master.greeted();
  results["limits"] = (await session.adopt(5)).limits;
  session.say(launch(patient, "echo here; until [ -e end ]; do sleep 0.05; done"));
  await waitForState(session, patient, TaskState.TASK_RUNNING);
  session.say(launch(full, `${FILL} || exit 7`));
  results["full"] = (await waitForState(session, full, TaskState.TASK_FAILED)).message;
}
await using agent = await start(true);
const session = await master.greeted();
await session.adopt(6);
results["goesOn"] = agent.state.runs.get(patient)?.phase;
session.say(launch(greedy, `${FILL}; exec sleep 1000`));
results["greedy"] = (await waitForState(session, greedy, TaskState.TASK_FAILED)).reason;
session.say({ $case: "kill", value: { launchId: patient, graceMs: 0 } });
await waitForState(session, patient, TaskState.TASK_KILLED);
results["patient"] = readdirSync(join(workDirectory, "sandboxes", patient)).sort();
await agent[Symbol.asyncDispose]();
// Unmount lazily, because processes that the agent left behind may still be exiting.
for (const runId of [full, patient, greedy]) execFileSync("umount", ["--lazy", join(workDirectory, "sandboxes", runId)]);
rmSync(workDirectory, { recursive: true });
process.stdout.write(JSON.stringify(results));
