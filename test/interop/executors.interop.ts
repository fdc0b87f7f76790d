/** Executors written in other languages, and their tasks, survive the death of the leader and of their agent. */
import { readFile } from "node:fs/promises";
import test, { type ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { connectScheduler, type Offer, type SchedulerSession, scalarResource, TaskState, type TaskStatus } from "../../src/sdk/index.ts";
import type { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import { nextEvent } from "../support/fakes/fake-session.ts";
import type { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { Go, missingPrerequisites, Python } from "./host.ts";

class Executors {
  static readonly missingPymesos = missingPrerequisites("an executor of pymesos", {
    "run scripts/interop where pip and Debian's packages can be had": Python.has("pymesos"),
  });
  static readonly missingCook = missingPrerequisites("Cook's executor", {
    "run scripts/interop where pip and Debian's packages can be had": Python.has("cook.executor"),
  });
  static readonly missingGo = missingPrerequisites("an executor in Go", { "run scripts/interop where Go is installed": Go.isBuilt });
}

const ALL_BYTES = Uint8Array.from({ length: 256 }, (_, i) => i);

function tasksOn(command: string, offer: Offer, cluster: ProcessCluster, ids: readonly string[]): TaskInfo[] {
  const executor = { executorId: { value: "runner" }, command: { value: command, uris: [], arguments: [] }, resources: [scalarResource("mem", 64)] };
  return ids.map((id) => {
    const { command: witness, ...task } = cluster.witnesses.task(id);
    const variables = witness!.environment!.variables.map(({ name, value }) => `export ${name}='${value}'; `);
    return { ...task, agentId: offer.agentId, executor, data: Buffer.from(variables.join("") + witness!.value) };
  });
}

/** Cook gives each job its own executor, and passes the command as JSON. */
function cookJob(task: TaskInfo): TaskInfo {
  const data = Buffer.from(JSON.stringify({ command: Buffer.from(task.data!).toString() }));
  return { ...task, data, executor: { ...task.executor!, executorId: task.taskId } };
}

/** Acknowledges every update, and resolves with each task's first status in this state. */
async function reach(session: SchedulerSession, ids: readonly string[], state: TaskState): Promise<TaskStatus[]> {
  const reached = new Map<string, TaskStatus>();
  while (reached.size < ids.length) {
    const { status } = await nextEvent(session, "update");
    await session.acknowledge(status);
    const id = status.taskId!.value!;
    if (ids.includes(id) && status.state === state && !reached.has(id)) reached.set(id, status);
  }
  return ids.map((id) => reached.get(id)!);
}

/** Returns this field of the next message from Cook's executor that has it. */
async function nextField(session: SchedulerSession, name: string): Promise<unknown> {
  const { data } = await nextEvent(session, "message");
  const received = JSON.parse(Buffer.from(data).toString());
  return name in received ? received[name] : nextField(session, name);
}

async function echoes(t: ExecutionContext, session: SchedulerSession, agentId: string, data: Uint8Array): Promise<void> {
  await session.message(agentId, "runner", data);
  const received = await nextEvent(session, "message");
  t.is(Buffer.compare(received.data, data), 0);
}

async function servesManyTasks(t: ExecutionContext, command: string): Promise<void> {
  const [http] = await freePorts(1);
  const cluster = await ownCluster(t, { masters: 2, agents: 1, agentFlags: [`--http-port=${http}`] });
  const { witnesses } = cluster;
  await using session = await connectScheduler({ masters: cluster.addresses, framework: { name: "interop" } });
  const { offers } = await nextEvent(session, "offers");
  const ids = ["a", "b", "c", "d"];
  await session.launch(offers[0]!, tasksOn(command, offers[0]!, cluster, ids));
  const [{ agentId }] = (await reach(session, ids, TaskState.TASK_RUNNING)) as [TaskStatus];
  await witnesses.started(ids);
  await echoes(t, session, agentId!.value!, Buffer.alloc(2_000_000, ALL_BYTES));

  await session.kill("d");
  await reach(session, ["d"], TaskState.TASK_KILLED);

  await cluster.kill(await cluster.leader());
  witnesses.end("a");
  const [finished] = await reach(session, ["a"], TaskState.TASK_FINISHED);
  t.deepEqual([...finished!.data!], [...ALL_BYTES]);
  t.like(finished!.labels, { labels: [{ key: "code", value: "0" }] });

  // A task that ends while its agent is down is reported after the agent restarts.
  const agent = cluster.agents[0]!;
  await cluster.kill(agent);
  witnesses.end("b", 3);
  agent.start();
  const [failed] = await reach(session, ["b"], TaskState.TASK_FAILED);
  t.like(failed!.labels, { labels: [{ key: "code", value: "3" }] });
  await echoes(t, session, agentId!.value!, ALL_BYTES);
  t.deepEqual(await witnesses.disturbed(["c"]), []);

  await session.shutdownExecutor(agentId!.value!, "runner");
  await witnesses.ended(["c"]);
  const failure = await nextEvent(session, "failure");
  t.is(failure.executorId, "runner");
  await session.teardown();
}

test.serial.skipIf(Executors.missingPymesos)("pymesos: an executor of many tasks", (t) => servesManyTasks(t, Python.executor));

for (const mediaType of ["json", "x-protobuf"]) {
  test.serial.skipIf(Executors.missingGo)(`Go's standard library, ${mediaType}: an executor of many tasks`, (t) =>
    servesManyTasks(t, `exec ${Go.framework} ${mediaType}`),
  );
}

test.serial.skipIf(Executors.missingCook)("Cook's executor: its job survives an agent restart, and the exit code is reported", async (t) => {
  const [http] = await freePorts(1);
  const cluster = await ownCluster(t, { masters: 1, agents: 1, agentFlags: [`--http-port=${http}`] });
  await using session = await connectScheduler({ masters: cluster.addresses, framework: { name: "cook" } });
  const { offers } = await nextEvent(session, "offers");
  const tasks = tasksOn(Python.command("-m cook"), offers[0]!, cluster, ["job"]);
  await session.launch(offers[0]!, tasks.map(cookJob));
  const directory = await nextField(session, "sandbox-directory");
  await reach(session, ["job"], TaskState.TASK_RUNNING);
  await cluster.witnesses.started(["job"]);

  const agent = cluster.agents[0]!;
  await cluster.kill(agent);
  agent.start();
  // The executor reports the end of its job only once, and only while it is connected to an agent.
  await eventually("the executor subscribes again", async () => (await readFile(`${directory}/executor.log`, "utf8")).includes("re-registered"));
  cluster.witnesses.end("job", 3);
  t.is(await nextField(session, "exit-code"), 3);
  await reach(session, ["job"], TaskState.TASK_FAILED);
  t.is(cluster.witnesses.starts("job").length, 1);
  await session.teardown();
});
