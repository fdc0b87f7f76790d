import test from "ava";
import { KNOCK_DELAY_MS } from "../../../src/core/agent/knock.ts";
import { JournalRecord } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { type Call, Call_Type as CallType } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import {
  ContainerStatus,
  ExecutorInfo_Type as ExecutorType,
  type TaskInfo,
  TaskState,
  type TaskStatus,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, exited, type FakeLink, launchId, RUNNING } from "./agent-world.ts";

const CUSTOM = { executorId: { value: "e" }, type: ExecutorType.CUSTOM, command: { value: "run", uris: [], arguments: [] }, resources: [] };
const DEFAULT = { executorId: { value: "e" }, type: ExecutorType.DEFAULT, resources: [] };

/** A fake custom executor, which is launch 9. Each subscription uses the next connection number, from 1. */
class Executor {
  readonly world: AgentWorld;
  connection = 0;
  #uuids = 0;

  constructor(world: AgentWorld) {
    this.world = world;
  }

  subscribe(tasks: readonly number[] = [], updates: readonly Call["update"][] = []): void {
    this.connection += 1;
    const unacknowledgedTasks = tasks.map((n) => ({ taskId: { value: `task-${n}` } }) as TaskInfo);
    this.world.step({
      kind: "executorSubscribed",
      connection: this.connection,
      call: this.#call(CallType.SUBSCRIBE, { subscribe: { unacknowledgedTasks, unacknowledgedUpdates: updates.map((each) => each!) } }),
    });
  }

  update(n: number, state: TaskState, uuid = ++this.#uuids, more: Partial<TaskStatus> = {}): NonNullable<Call["update"]> {
    const update = { status: { ...more, taskId: { value: `task-${n}` }, state, uuid: new Uint8Array(16).fill(uuid) } };
    this.world.step({ kind: "executorCall", token: 0, call: this.#call(CallType.UPDATE, { update }) });
    return update;
  }

  #call(type: CallType, part: Partial<Call>): Call {
    return { type, frameworkId: { value: "framework-1" }, executorId: { value: "e" }, ...part };
  }
}

function withExecutor(): { world: AgentWorld; link: FakeLink; executor: Executor } {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(9, { task: { taskId: undefined, command: undefined, executor: CUSTOM } });
  link.launch(1, { run: 9, task: { command: undefined, executor: CUSTOM } });
  return { world, link, executor: new Executor(world) };
}

test("an executor is started once, and receives its tasks when it subscribes", (t) => {
  const { world, link, executor } = withExecutor();
  t.deepEqual(world.take(), ["start 9"]);
  world.run(9, RUNNING);
  t.deepEqual(world.take(), ["update 9.1 TASK_RUNNING"], "only the executor reports that its task is running");
  executor.subscribe();
  t.deepEqual(world.take(), ["SUBSCRIBED", "LAUNCH task-1"]);
  link.launch(2, { run: 9, task: { command: undefined, executor: CUSTOM } });
  t.deepEqual(world.take(), ["LAUNCH task-2"]);
  executor.update(1, TaskState.TASK_RUNNING);
  t.deepEqual(world.take(), ["update 1.1 TASK_RUNNING", "ACKNOWLEDGED task-1", "reply 202"]);
  const status = world.machine.state.tasks.get(launchId(1))!.updates[0]!.status!;
  t.is(status.containerStatus!.containerId!.value, launchId(9));
  t.is(status.executorId!.value, "e");
});

test("an executor cannot write a report about copies (21.9)", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const own = { key: "own", value: "1" };
  executor.update(1, TaskState.TASK_RUNNING, 1, { labels: { labels: [{ key: "mesarch.copy", value: "{}" }, own] } });
  t.deepEqual(world.machine.state.tasks.get(launchId(1))!.updates[0]!.status!.labels, { labels: [own] });
});

test("an executor may send updates without a stream once it has subscribed, but must resubscribe after an agent restart", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  world.take();
  executor.update(1, TaskState.TASK_RUNNING);
  t.deepEqual(world.take(), ["reply 403"]);
  executor.subscribe();
  world.step({ kind: "executorClosed", connection: 1 });
  world.take();
  executor.update(1, TaskState.TASK_RUNNING);
  t.deepEqual(world.take(), ["update 1.1 TASK_RUNNING", "reply 202"]);
  world.restart({ 9: RUNNING });
  world.take();
  executor.update(1, TaskState.TASK_FINISHED);
  t.deepEqual(world.take(), ["reply 503"], "the executor must retry");
  world.confirmed().kill(9);
  world.take();
  executor.update(1, TaskState.TASK_FINISHED);
  t.deepEqual(world.take(), ["reply 202"], "an executor that is shutting down need not resubscribe");
  t.true(world.machine.state.tasks.get(launchId(1))!.ended);
});

test("the agent keeps a reported container id only if it is nested in the executor's, and fills in missing fields", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const storedStatus = (sent: object): ContainerStatus => {
    executor.update(1, TaskState.TASK_RUNNING, undefined, { containerStatus: ContainerStatus.fromPartial(sent) });
    return world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status!.containerStatus!;
  };
  const own = { value: launchId(9) };
  const addresses = ({ networkInfos }: ContainerStatus): unknown => networkInfos.map(({ ipAddresses }) => ipAddresses[0]!.ipAddress);
  const inside = storedStatus({ containerId: { value: "a", parent: own }, executorPid: 7 });
  t.like(inside, { containerId: { value: "a", parent: own }, executorPid: 7 });
  t.deepEqual(addresses(inside), ["10.0.0.1"], "some frameworks read the first address without checking");
  t.deepEqual(addresses(storedStatus({ networkInfos: [{ ipAddresses: [{ ipAddress: "10.1.0.2" }] }] })), ["10.1.0.2"]);
  t.like(storedStatus({ containerId: { value: "a", parent: { value: launchId(8) } } }), { containerId: own });
});

test("an executor's container is sized for the executor and its active tasks", (t) => {
  const { world, link, executor } = withExecutor();
  const cpus = (): (number | undefined)[] =>
    world.outputs.flatMap((output) =>
      output.kind === "resize" ? output.launches.reduce((sum, { resources }) => sum + (resources[0]?.scalar?.value ?? 0), 0) : [],
    );
  t.deepEqual(cpus(), [2]);
  world.run(9, RUNNING);
  executor.subscribe();
  world.take();
  link.launch(2, { run: 9, task: { command: undefined, executor: CUSTOM } });
  executor.update(1, TaskState.TASK_FINISHED);
  t.deepEqual(cpus(), [3, 2]);
});

test("a duplicate update is stored once, and the first terminal state wins", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  executor.update(1, TaskState.TASK_RUNNING, 1);
  world.take();
  executor.update(1, TaskState.TASK_RUNNING, 1);
  t.deepEqual(world.take(), ["ACKNOWLEDGED task-1", "reply 202"]);
  executor.update(1, TaskState.TASK_FINISHED, 7);
  world.take();
  executor.update(1, TaskState.TASK_FAILED);
  t.deepEqual(world.take(), ["ACKNOWLEDGED task-1", "reply 202"]);
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status!.state, TaskState.TASK_FINISHED);
});

test("8.11 once a restarted agent is confirmed, it sends the executor its missing tasks, except outdated ones", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const late = { run: 9, task: { command: undefined, executor: CUSTOM } };
  world.confirmed().launch(2, late);
  world.restart({ 9: RUNNING });
  world.take();
  executor.subscribe([1]);
  t.deepEqual(world.take(), ["SUBSCRIBED"], "the leader may have declared task 2 lost in the meantime");
  const link = world.confirmed();
  t.true(world.machine.state.tasks.get(launchId(2))!.given);
  link.launch(3, late);
  world.restart({ 9: RUNNING });
  executor.subscribe([1, 2]);
  world.term += 1;
  world.confirmed();
  t.is(world.machine.state.tasks.get(launchId(3))!.updates[0]!.status!.state, TaskState.TASK_DROPPED);
});

test("the data of a task's updates is released with the last acknowledgement, even if the task is still referenced", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const task = world.machine.state.tasks.get(launchId(1))!;
  for (const state of [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED]) {
    executor.update(1, state, undefined, { data: new Uint8Array(9) });
    t.is(world.update().status!.data!.length, 9);
    link.acknowledge(world.update());
  }
  t.false(world.machine.state.tasks.has(launchId(1)));
  const left = [task.acknowledged, ...task.updates].map((update) => [update!.status!.state, update!.status!.data]);
  t.deepEqual(left, [
    [TaskState.TASK_RUNNING, undefined],
    [TaskState.TASK_FINISHED, undefined],
  ]);
});

test("a duplicate update is recognized after many others, and after a restart", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const first = executor.update(1, TaskState.TASK_RUNNING);
  for (let i = 0; i < 5; i += 1) {
    link.acknowledge(world.update());
    executor.update(1, TaskState.TASK_RUNNING);
  }
  const { updates } = world.machine.state.tasks.get(launchId(1))!;
  const before = updates.length;
  world.journal = world.machine.snapshot().map((record) => JournalRecord.encode(record).finish());
  world.restart({ 9: RUNNING });
  executor.subscribe([], [first]);
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.length, before);
});

test("unacknowledged updates are delivered with the next SUBSCRIBE", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  const known = executor.update(1, TaskState.TASK_RUNNING);
  world.restart({ 9: RUNNING });
  world.confirmed();
  const unknown = { status: { taskId: { value: "task-1" }, state: TaskState.TASK_FINISHED, uuid: new Uint8Array(16).fill(77) } };
  executor.subscribe([], [known, unknown]);
  t.deepEqual(world.take(), ["SUBSCRIBED", "ACKNOWLEDGED task-1", "ACKNOWLEDGED task-1"]);
  t.deepEqual(
    world.machine.state.tasks.get(launchId(1))!.updates.map(({ status }) => status!.state),
    [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED],
  );
});

test("a repeated terminal update does not affect a new task with the same id", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  link.acknowledge(world.update());
  executor.subscribe();
  world.step({ kind: "executorClosed", connection: 1 });
  const end = executor.update(1, TaskState.TASK_FINISHED);
  link.acknowledge(world.update());
  link.launch(2, { run: 9, task: { taskId: { value: "task-1" }, command: undefined, executor: CUSTOM } });
  world.take();
  executor.subscribe([1], [end]);
  t.deepEqual(world.take(), ["SUBSCRIBED", "ACKNOWLEDGED task-1", "LAUNCH task-1"]);
  t.false(world.machine.state.tasks.get(launchId(2))!.ended);
});

test("the terminal updates in a SUBSCRIBE are stored even if the executor is being shut down", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  world.restart({ 9: RUNNING });
  world.confirmed().kill(9);
  world.take();
  const end = { status: { taskId: { value: "task-1" }, state: TaskState.TASK_FINISHED, uuid: new Uint8Array(16).fill(7) } };
  executor.subscribe([1], [end]);
  t.deepEqual(world.take(), ["update 1.1 TASK_FINISHED", "SHUTDOWN", "close executor 2"]);
});

test("a kill is forwarded to the executor, unless the executor never received the task", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  world.take();
  executor.subscribe();
  world.take();
  link.kill(1, 1_000);
  t.deepEqual(world.take(), ["KILL task-1"]);
  link.launch(2, { run: 9, task: { command: undefined, executor: CUSTOM } });
  world.step({ kind: "executorClosed", connection: 1 });
  link.launch(3, { run: 9, task: { command: undefined, executor: CUSTOM } });
  world.take();
  link.kill(3);
  t.deepEqual(world.take(), ["update 3.1 TASK_KILLED"]);
  link.kill(2);
  t.deepEqual(world.take(), []);
  executor.subscribe([1, 2]);
  t.deepEqual(world.take(), ["SUBSCRIBED", "KILL task-1", "KILL task-2"]);
});

test("KILL carries a grace period only if the request specified one, also after an agent restart", (t) => {
  const { world, link, executor } = withExecutor();
  const sentGracePeriods = (): unknown[] =>
    world.outputs.flatMap((output) =>
      output.kind === "toExecutor" && output.event.kill !== undefined ? [output.event.kill.killPolicy?.gracePeriod?.nanoseconds] : [],
    );
  world.run(9, RUNNING);
  executor.subscribe();
  link.say({ $case: "kill", value: { launchId: launchId(1), graceMs: 3_000, ownGrace: true } });
  t.deepEqual(sentGracePeriods(), [undefined]);
  world.restart({ 9: RUNNING });
  const next = world.confirmed();
  executor.subscribe([1]);
  t.deepEqual(sentGracePeriods(), [undefined]);
  // An older master always specifies the grace period.
  next.kill(1, 1_000);
  t.deepEqual(sentGracePeriods(), [undefined, 1_000_000_000n]);
});

test("an executor never starts if its only task is killed first", (t) => {
  const { world, link } = withExecutor();
  world.take();
  link.kill(1);
  t.deepEqual(world.take(), ["update 1.1 TASK_KILLED", "cancel 9"]);
  world.step({ kind: "cancelled", runId: launchId(9), won: true });
  t.deepEqual(world.take(), ["update 9.1 TASK_KILLED"]);
});

test("1.6 the end of an executor ends its tasks, and their updates are sent first", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  link.acknowledge(world.update());
  executor.subscribe();
  executor.update(1, TaskState.TASK_RUNNING);
  link.acknowledge(world.update());
  world.take();
  world.run(9, exited(3));
  t.deepEqual(world.take(), ["update 1.2 TASK_FAILED", "update 9.2 TASK_FAILED"]);
  link.launch(2, { run: 9, task: { command: undefined, executor: CUSTOM } });
  t.deepEqual(world.take(), ["update 2.1 TASK_DROPPED"]);
});

test("an executor receives SHUTDOWN, and is killed after its grace period", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  world.take();
  link.kill(9, 5_000);
  t.deepEqual(world.take(), ["SHUTDOWN"]);
  world.pass(4_999);
  t.deepEqual(world.take(), []);
  world.pass(1);
  t.deepEqual(world.take(), ["kill 9 0"]);
});

test("an executor that does not subscribe in time is killed, and its tasks end", (t) => {
  const { world } = withExecutor();
  world.run(9, RUNNING);
  world.pass(59_999);
  world.take();
  world.pass(1);
  t.deepEqual(world.take(), ["kill 9 0"]);
  world.run(9, exited(137, true));
  t.regex(world.machine.state.tasks.get(launchId(1))!.updates[0]!.status!.message!, /did not subscribe in time/);
});

test("an executor may run without a stream until one of its tasks is to be killed", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  executor.update(1, TaskState.TASK_RUNNING);
  world.step({ kind: "executorClosed", connection: 1 });
  world.pass(3_600_000);
  t.false(world.take().includes("kill 9 0"));
  world.confirmed().kill(1);
  world.pass(59_999);
  executor.subscribe([1]);
  t.deepEqual(world.take().slice(-2), ["SUBSCRIBED", "KILL task-1"]);
  world.pass(120_000);
  t.false(world.take().includes("kill 9 0"), "the executor is subscribed and has received the kill");
  world.step({ kind: "executorClosed", connection: 2 });
  world.pass(59_999);
  t.false(world.take().includes("kill 9 0"));
  world.pass(1);
  t.true(world.take().includes("kill 9 0"), "otherwise its task would never end");
  world.run(9, exited(137, true));
  t.regex(world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status!.message!, /did not subscribe again in time/);
});

test("an idle executor that has had tasks survives an agent restart", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  link.acknowledge(world.update());
  executor.subscribe();
  executor.update(1, TaskState.TASK_FINISHED);
  link.acknowledge(world.update());
  t.false(world.machine.state.tasks.has(launchId(1)));
  const rewritten = world.machine.snapshot().map((record) => JournalRecord.encode(record).finish());
  world.journal.splice(0, Infinity, ...rewritten);
  world.restart({ 9: RUNNING });
  executor.subscribe();
  world.take();
  world.pass(120_000);
  t.deepEqual(world.take(), []);
});

test("an executor that closed its stream before its first task arrived is not killed", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  const executor = new Executor(world);
  link.launch(9, { task: { taskId: undefined, command: undefined, executor: CUSTOM } });
  world.run(9, RUNNING);
  executor.subscribe();
  world.step({ kind: "executorClosed", connection: 1 });
  link.launch(1, { run: 9, task: { command: undefined, executor: CUSTOM } });
  world.take();
  world.pass(70_000);
  t.false(world.take().includes("kill 9 0"));
  executor.subscribe();
  t.deepEqual(world.take(), ["SUBSCRIBED", "LAUNCH task-1"]);
});

test("an executor that has the agent's old address keeps running until one of its tasks is to be killed", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  executor.update(1, TaskState.TASK_RUNNING);
  world.httpPort += 1;
  world.restart({ 9: RUNNING });
  world.pass(3_600_000);
  t.deepEqual(world.take(), []);
  world.confirmed().kill(1);
  world.pass(59_999);
  t.false(world.take().includes("kill 9 0"));
  world.pass(1);
  t.true(world.take().includes("kill 9 0"));
});

test("an executor that is not subscribed still gets its whole shutdown grace period", (t) => {
  const { world, link } = withExecutor();
  world.run(9, RUNNING);
  link.kill(9, 300_000);
  t.true(world.take().includes("kill 9 300000"));
  world.pass(120_000);
  t.false(world.take().includes("kill 9 0"));
});

test("an agent that was paused until just before the subscription timeout keeps waiting", (t) => {
  const { world, executor } = withExecutor();
  world.run(9, RUNNING);
  executor.subscribe();
  executor.update(1, TaskState.TASK_RUNNING);
  world.restart({ 9: RUNNING });
  world.take();
  world.now += 60_000;
  world.pass(0);
  t.deepEqual(world.take(), [], "the executor's SUBSCRIBE may be waiting to be read");
});

test("an agent that was paused beyond the subscription timeout restarts it", (t) => {
  const { world } = withExecutor();
  world.run(9, RUNNING);
  world.restart({ 9: RUNNING });
  world.take();
  world.now += 70_000;
  world.pass(59_999);
  t.deepEqual(world.take(), []);
  world.pass(1);
  t.deepEqual(world.take(), ["kill 9 0"]);
});

function group(world: AgentWorld, link: FakeLink, tasks: readonly number[], size = tasks.length): void {
  if (!world.machine.state.tasks.has(launchId(9))) link.launch(9, { task: { taskId: undefined, command: undefined, executor: DEFAULT } });
  for (const n of tasks) link.launch(n, { run: 9, group: { id: launchId(1), size }, task: { executor: DEFAULT } });
}

test("a group starts as a whole, with one process per task", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  group(world, link, [1, 2], 3);
  t.deepEqual(world.take(), ["update 9.1 TASK_RUNNING"], "one task is still missing");
  group(world, link, [3]);
  t.deepEqual(
    world.take(),
    ["start 1", "start 2", "start 3"].map((each) => each),
    "all tasks start together",
  );
});

test("executor calls in the name of the default executor are rejected", (t) => {
  const world = AgentWorld.started();
  group(world, world.confirmed(), [1, 2]);
  const executor = new Executor(world);
  world.take();
  executor.subscribe();
  executor.update(1, TaskState.TASK_FINISHED);
  t.deepEqual(world.take(), ["close executor 1 400", "reply 400"]);
});

test("the container of a task in a group is nested in its executor's container", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  group(world, link, [1, 2]);
  world.run(1, RUNNING);
  const { containerStatus, executorId } = world.update().status!;
  t.deepEqual(containerStatus!.containerId, { value: launchId(1), parent: { value: launchId(9) } });
  t.deepEqual(executorId, { value: "e" });
});

test("a failed task ends its group, and then the default executor", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  group(world, link, [1, 2, 3]);
  for (const n of [1, 2, 3]) world.run(n, RUNNING);
  world.run(1, exited(0));
  world.take();
  world.run(2, exited(1));
  t.deepEqual(world.take(), ["kill 3 3000"]);
  world.run(3, exited(143, true));
  const ends = [1, 2, 3, 9].map((n) => world.machine.state.tasks.get(launchId(n))!.updates.at(-1)!.status!.state);
  t.deepEqual(ends, [TaskState.TASK_FINISHED, TaskState.TASK_FAILED, TaskState.TASK_KILLED, TaskState.TASK_FINISHED]);
});

test("a group never starts if one of its tasks is rejected", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(9, { task: { taskId: undefined, command: undefined, executor: DEFAULT } });
  link.launch(1, { run: 9, group: { id: launchId(1), size: 2 }, task: { executor: DEFAULT } });
  link.launch(2, { run: 9, group: { id: launchId(1), size: 2 }, resources: "cpus:100", task: { executor: DEFAULT } });
  t.false(world.take().some((each) => each.startsWith("start")));
  world.step({ kind: "cancelled", runId: launchId(1), won: true });
  t.true([1, 2, 9].every((n) => world.machine.state.tasks.get(launchId(n))!.ended));
});

test("a group never starts if its first task is rejected", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(9, { task: { taskId: undefined, command: undefined, executor: DEFAULT } });
  link.launch(5, { run: 9, group: { id: launchId(5), size: 1 }, task: { executor: DEFAULT } });
  world.run(5, RUNNING);
  link.launch(1, { run: 9, group: { id: launchId(1), size: 2 }, resources: "cpus:100", task: { executor: DEFAULT } });
  world.take();
  link.launch(2, { run: 9, group: { id: launchId(1), size: 2 }, task: { executor: DEFAULT } });
  t.deepEqual(world.take(), ["cancel 2"]);
});

test("a group that its custom executor has not received ends when one of its tasks ends", (t) => {
  const { world, link, executor } = withExecutor();
  const launchGroup = (tasks: readonly number[], id: number): void => {
    for (const n of tasks) link.launch(n, { run: 9, group: { id: launchId(id), size: 2 }, task: { command: undefined, executor: CUSTOM } });
  };
  launchGroup([2, 3], 2);
  world.take();
  link.kill(2);
  t.deepEqual(world.take(), ["update 2.1 TASK_KILLED", "update 3.1 TASK_KILLED"]);
  world.run(9, RUNNING);
  executor.subscribe();
  launchGroup([4, 5], 4);
  world.take();
  executor.update(4, TaskState.TASK_FAILED);
  t.false(world.machine.state.tasks.get(launchId(5))!.ended, "the executor is responsible for a group that it has received");
});

test("a restarted agent starts the rest of a partly started group", (t) => {
  const world = AgentWorld.started();
  group(world, world.confirmed(), [1, 2]);
  world.restart({ 1: RUNNING });
  const link = world.confirmed();
  world.take();
  link.say({ $case: "settle", value: { start: [launchId(2)], cancel: [], forget: [] } });
  t.deepEqual(world.take(), ["start 2"]);
});

test("a restarted agent does not wait for a group member that has ended and was forgotten", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  group(world, link, [1, 2]);
  world.run(1, exited(0));
  for (let i = 0; i < 2; i += 1) link.acknowledge(world.update());
  t.false(world.machine.state.tasks.has(launchId(1)));
  world.restart({});
  const next = world.confirmed();
  world.take();
  next.say({ $case: "settle", value: { start: [launchId(2)], cancel: [], forget: [] } });
  t.deepEqual(world.take(), ["start 2"]);
});

test("a cancelled group ends as a whole, and then its executor ends", (t) => {
  const world = AgentWorld.started();
  group(world, world.confirmed(), [1, 2, 3]);
  world.restart({ 3: RUNNING });
  const link = world.confirmed();
  link.say({ $case: "settle", value: { start: [], cancel: [launchId(1), launchId(2)], forget: [] } });
  world.take();
  world.step({ kind: "cancelled", runId: launchId(1), won: true });
  t.deepEqual(world.take(), ["forgotten 1", "collect 1", "kill 3 3000"]);
  world.step({ kind: "cancelled", runId: launchId(2), won: true });
  t.deepEqual(world.take(), ["forgotten 2", "collect 2"]);
  world.run(3, exited(143, true));
  t.true(world.machine.state.tasks.get(launchId(9))!.ended);
});

test("5.3 an agent that has dropped an executor's message knocks until it is confirmed", (t) => {
  const { world, link, executor } = withExecutor();
  const knocks = () => world.knocks.splice(0).map(({ message }) => message.body.value.hasNews);
  world.run(9, RUNNING);
  link.acknowledge(world.update());
  executor.subscribe();
  const standby = world.link();
  link.close();
  t.deepEqual(knocks(), []);
  const call = { type: CallType.MESSAGE, frameworkId: { value: "framework-1" }, executorId: { value: "e" }, message: { data: new Uint8Array(1) } };
  world.step({ kind: "executorCall", token: 1, call });
  t.deepEqual(knocks(), [true]);
  standby.lead(6);
  standby.confirm();
  world.pass(KNOCK_DELAY_MS);
  t.deepEqual(knocks(), [false]);
});

test("messages are forwarded in both directions, and dropped if the executor is not subscribed", (t) => {
  const { world, link, executor } = withExecutor();
  world.run(9, RUNNING);
  const data = new Uint8Array([1, 2]);
  const message = { frameworkId: "framework-1", executorId: "e", data };
  link.say({ $case: "executorMessage", value: message });
  world.take();
  executor.subscribe();
  world.take();
  link.say({ $case: "executorMessage", value: message });
  const call = { type: CallType.MESSAGE, frameworkId: { value: "framework-1" }, executorId: { value: "e" }, message: { data } };
  world.step({ kind: "executorCall", token: 1, call });
  t.deepEqual(world.said("frameworkMessage"), [message]);
  t.deepEqual(world.take(), ["MESSAGE", "frameworkMessage", "reply 202"]);
  for (const [piece, number, goesOn] of [
    [1, 1, true],
    [7, 2, true],
    [2, 1, false],
  ] as const) {
    link.say({ $case: "executorMessage", value: { ...message, data: new Uint8Array([piece]), part: { number, goesOn } } });
  }
  const sent = world.outputs.flatMap((output) => (output.kind === "toExecutor" ? [output.event.message!.data!] : []));
  t.deepEqual(sent, [data], "the parts are reassembled although another message is interleaved");
  t.deepEqual(world.machine.state.messages, { valid: 3, invalid: 1 });
});
