/** An executor's backlog and its number of tasks cost its agent linear time, in short steps (13.7, 13.8). */
import test from "ava";
import { CHUNK_ITEMS } from "../../src/core/agent/executor/replay.ts";
import type { Input } from "../../src/core/agent/input.ts";
import type { StepResult } from "../../src/core/agent/step.ts";
import { Call, Call_Type as CallType, Event_Type as EventType } from "../../src/wire/gen/mesos/v1/executor/executor.ts";
import { ExecutorInfo_Type as ExecutorType, TaskState, TaskStatus } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, CLUSTER, exited, launchId, launchOrder, type Order, RUNNING } from "../core/agent/agent-world.ts";
import { superlinearCost } from "../support/growth.ts";

const EXECUTOR = { executorId: { value: "e" }, type: ExecutorType.CUSTOM, command: { value: "run", uris: [], arguments: [] }, resources: [] };
const RUN = 1_000_000;
const ids = { frameworkId: { value: "framework-1" }, executorId: EXECUTOR.executorId };

/** An agent with one running executor. Its steps skip the invariant checks of `AgentWorld`, which read all tasks. */
class Rig {
  readonly world = new AgentWorld();
  readonly steps: StepResult[] = [];

  constructor() {
    this.world.resources = "cpus:1000;mem:1024";
    this.world.restart();
    this.world.confirmed().launch(RUN, { task: { taskId: undefined, command: undefined, executor: EXECUTOR } });
    this.world.run(RUN, RUNNING);
  }

  step(input: Input): StepResult {
    this.steps.push(this.world.machine.step(input, this.world.now, this.world.now));
    return this.steps.at(-1)!;
  }

  order(orders: readonly Order[]): StepResult {
    const messages = orders.map((body) => ({ body: body.$case === "launch" ? { ...body, value: { ...body.value, agentTerm: 0 } } : body }));
    const batch = { clusterId: CLUSTER, epoch: { generation: 1, revision: 5 }, session: 1, messages };
    return this.step({ kind: "fromMaster", link: 1, batch });
  }

  finishReplay(): void {
    while (this.world.machine.state.replays.size > 0) {
      this.world.now += 1;
      this.step({ kind: "deadline" });
    }
  }

  events(type: EventType): number {
    return this.steps.flatMap(({ outputs }) => outputs).filter((output) => output.kind === "toExecutor" && output.event.type === type).length;
  }
}

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Each task is a group of its own. */
const launches = (count: number): Order[] =>
  range(count).map((n) =>
    launchOrder(n, { run: RUN, resources: "cpus:0.01", group: { id: `g${n}`, size: 1 }, task: { command: undefined, executor: EXECUTOR } }),
  );

function status(task: number, serial: number, state: TaskState = TaskState.TASK_RUNNING): TaskStatus {
  const uuid = Buffer.from(String(serial).padStart(16, "0"));
  return TaskStatus.fromPartial({ taskId: { value: `task-${task}` }, state, uuid, message: String(serial) });
}

function subscription(statuses: readonly TaskStatus[], taskIds: readonly string[] = [], connection = 1): Input {
  const subscribe = {
    unacknowledgedUpdates: statuses.map((each) => ({ status: each })),
    unacknowledgedTasks: taskIds.map((value) => ({ taskId: { value } })),
  };
  return { kind: "executorSubscribed", connection, call: Call.fromPartial({ ...ids, type: CallType.SUBSCRIBE, subscribe }) };
}

test("13.8 a backlog is stored in chunks and in order, before the executor's later updates and its exit", (t) => {
  const rig = new Rig();
  rig.order(launches(2));
  const tasks = range(2).map((n) => rig.world.machine.state.tasks.get(launchId(n))!);
  rig.steps.length = 0;
  rig.step(subscription([...range(500).map((i) => status(0, i)), status(1, 500, TaskState.TASK_FINISHED)]));
  const update = { status: status(0, 501, TaskState.TASK_FINISHED) };
  t.deepEqual(rig.step({ kind: "executorCall", token: 7, call: { ...ids, type: CallType.UPDATE, update } }).outputs, []);
  rig.step({ kind: "runChanged", runId: launchId(RUN), state: exited(0) });
  t.like(rig.step(subscription([], [], 2)).outputs, [{ kind: "closeExecutor", connection: 2, code: 503 }]);
  const other = rig.order([launchOrder(RUN + 1)]);
  t.like(other.outputs, [{ kind: "start" }], "other work does not wait");
  rig.finishReplay();

  t.is(Math.max(...rig.steps.map(({ writes }) => writes.length)), CHUNK_ITEMS);
  const messages = tasks.map(({ updates }) => updates.map((each) => Number(each.status!.message)));
  t.deepEqual(messages, [[...range(500), 501], [500]]);
  t.deepEqual([rig.events(EventType.ACKNOWLEDGED), rig.events(EventType.LAUNCH_GROUP)], [502, 0]);
  t.true(rig.steps.at(-1)!.outputs.some((output) => output.kind === "executorReply" && output.token === 7 && output.code === 202));
  t.true(rig.world.machine.state.tasks.get(launchId(RUN))!.ended);
});

test("13.8 large repeated updates get a step each", (t) => {
  const rig = new Rig();
  rig.order(launches(1));
  rig.steps.length = 0;
  rig.step(subscription(range(3).map((i) => ({ ...status(0, i), data: new Uint8Array(300_000) }))));
  rig.finishReplay();
  t.deepEqual(
    rig.steps.map(({ writes }) => writes.length),
    [1, 1, 1],
  );
});

test("13.7 long task ids in a SUBSCRIBE take linear time", (t) => {
  const cost = superlinearCost(1_000, (count) => {
    const taskIds = range(count).map((n) => Buffer.from(String(n).padStart(17_000, "a")).toString());
    const [rig, input] = [new Rig(), subscription([], taskIds)];
    return () => rig.step(input);
  });
  t.is(cost, undefined);
});

test("13.7 launching and ending the tasks of one executor takes linear time", (t) => {
  const lifetime = (count: number): (() => Rig) => {
    const [rig, orders] = [new Rig(), launches(count)];
    const failures = subscription(
      range(count).map((n) => status(n, n, TaskState.TASK_FAILED)),
      [],
      2,
    );
    return () => {
      rig.step(subscription([]));
      rig.order(orders);
      rig.step(failures);
      rig.finishReplay();
      rig.order(range(count).map((n) => ({ $case: "acknowledge", value: { launchId: launchId(n), uuid: Buffer.from(status(n, n).uuid!) } })));
      return rig;
    };
  };
  const rig = lifetime(100)();
  t.deepEqual([rig.events(EventType.LAUNCH_GROUP), rig.events(EventType.ACKNOWLEDGED)], [100, 100]);
  const resizes = rig.steps.flatMap(({ outputs }) => outputs.flatMap((output) => (output.kind === "resize" ? output.launches.length : [])));
  t.deepEqual(resizes, [101, 101 - CHUNK_ITEMS, 1]);
  const { members, livingMembers, groups } = rig.world.machine.state.runs.get(launchId(RUN))!;
  t.deepEqual([members.size, livingMembers.size, groups.size], [0, 0, 0]);
  t.is(superlinearCost(4_000, lifetime, 25), undefined);
});
