/** Custom executors and task groups across agent restarts. */
import assert from "node:assert/strict";
import test from "ava";
import { amounts, connectScheduler, type Offer, type SchedulerSession, scalarResource, TaskState } from "../../../src/sdk/index.ts";
import { ExecutorInfo_Type as ExecutorType, Offer_Operation_Type as OperationType, type TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { nextEvent } from "../../support/fakes/fake-session.ts";
import { throughDeaths } from "./deaths.ts";
import { ECHO_EXECUTOR } from "./echo-executor.ts";

/** Much more memory than all other tasks use. */
const EXECUTOR_MEM = 1_024;

function executorTask(id: string, offer: Offer): TaskInfo {
  const command = { value: ECHO_EXECUTOR, uris: [], arguments: [] };
  const executor = { executorId: { value: "echo" }, command, resources: [scalarResource("cpus", 0.1), scalarResource("mem", EXECUTOR_MEM)] };
  return { name: id, taskId: { value: id }, agentId: offer.agentId, executor, resources: [scalarResource("cpus", 0.1)], limits: {} };
}

async function reaches(session: SchedulerSession, id: string, state: TaskState): Promise<void> {
  for (;;) {
    const { status } = await nextEvent(session, "update");
    await session.acknowledge(status);
    if (status.taskId?.value === id && status.state === state) return;
  }
}

test.serial(
  "an executor runs several tasks, which survive the failure of the leader and then of the agent",
  throughDeaths(async function* (cluster) {
    await using session = await connectScheduler({ masters: cluster.addresses, framework: { name: "echo" } });
    const { offers } = await nextEvent(session, "offers");
    await session.launch(offers[0]!, [executorTask("first", offers[0]!)]);
    // Other tests need offers, too.
    await session.suppress();
    await reaches(session, "first", TaskState.TASK_RUNNING);

    yield "the leader is dead";
    await nextEvent(session, "leaderChanged");
    await session.revive();
    const again = await nextEvent(session, "offers");
    assert.ok(amounts(again.offers[0]!)["mem"]! <= amounts(offers[0]!)["mem"]! - EXECUTOR_MEM, "the executor's memory is not offered");
    await session.launch(again.offers[0]!, [executorTask("second", again.offers[0]!)]);
    await reaches(session, "second", TaskState.TASK_RUNNING);

    yield "the agent is back";
    await session.kill("first");
    await reaches(session, "first", TaskState.TASK_KILLED);
    await session.kill("second");
    await reaches(session, "second", TaskState.TASK_KILLED);
    await session.teardown();
  }),
);

test.serial(
  "the tasks of a group start together and end together, even across an agent restart",
  throughDeaths(async function* (cluster) {
    await using session = await connectScheduler({ masters: cluster.addresses, framework: { name: "groups" } });
    const { offers } = await nextEvent(session, "offers");
    const [offer] = offers;
    const resources = [scalarResource("cpus", 0.1), scalarResource("mem", 32), scalarResource("disk", 1)];
    const executor = { executorId: { value: "pod" }, type: ExecutorType.DEFAULT, resources };
    const task = (id: string, value: string): TaskInfo => {
      const command = { value, uris: [], arguments: [] };
      return { name: id, taskId: { value: id }, agentId: offer!.agentId, command, resources: [scalarResource("cpus", 0.1)], limits: {} };
    };
    const tasks = [task("server", "sleep 1000"), task("job", "until [ -e go ]; do sleep 0.1; done; exit 3")];
    await session.accept([offer!.id!.value!], [{ type: OperationType.LAUNCH_GROUP, launchGroup: { executor, taskGroup: { tasks } } }]);
    await session.suppress();
    await reaches(session, "server", TaskState.TASK_RUNNING);
    yield "the agent is dead";
    await session.kill("job");
    yield "the agent is back";
    await reaches(session, "server", TaskState.TASK_KILLED);
    await session.teardown();
  }),
);
