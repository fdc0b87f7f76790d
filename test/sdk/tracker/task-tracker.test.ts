import test from "ava";
import {
  commandTask,
  type DesiredTask,
  executorTask,
  type Offer,
  Offer_Operation_Type,
  scalarResource,
  type SchedulerEvent,
  TaskState,
  TaskTracker,
  type TaskTrackerOptions,
  type TrackerCall,
  type TrackerOutput,
} from "../../../src/sdk/index.ts";
import { superlinearCost } from "../../support/growth.ts";
import { cpus, desired, disconnected, launchedIds, launchedIn, offered, ports, reconciled, subscribed, typesOf, updated } from "./fixtures.ts";

const { TASK_DROPPED, TASK_FAILED, TASK_FINISHED, TASK_GONE, TASK_KILLED, TASK_RUNNING, TASK_STARTING, TASK_UNKNOWN, TASK_UNREACHABLE } = TaskState;

function step(tracker: TaskTracker, ...events: readonly SchedulerEvent[]): TrackerOutput {
  for (const event of events) tracker.handle(event);
  return tracker.take(0);
}

function trackerOf(tasks: readonly Parameters<TaskTracker["add"]>[0][], options?: TaskTrackerOptions): TaskTracker {
  const tracker = new TaskTracker(options);
  for (const task of tasks) tracker.add(task);
  tracker.take(0);
  return tracker;
}

/** A tracker that has launched the task `t` on agent `a`. */
function launched(task: Partial<DesiredTask> = {}, options?: TaskTrackerOptions): TaskTracker {
  const tracker = trackerOf([desired("t", task)], options);
  step(tracker, offered("a", [cpus(1)]));
  return tracker;
}

test("the status of a running task does not keep its network buffer in memory", (t) => {
  const tracker = launched();
  const uuid = Buffer.alloc(65_536, 7).subarray(100, 116);
  const event = updated("t", TASK_RUNNING);
  step(tracker, { ...event, status: { ...event.status, uuid } });
  const kept = tracker.get("t").status.uuid;
  t.deepEqual([kept, kept.buffer.byteLength], [uuid, 16]);
});

test("an offer is filled with the oldest tasks that fit, and offers are suppressed when none waits", (t) => {
  const tracker = trackerOf([desired("large", { resources: [cpus(3)] }), desired("x"), desired("y"), desired("z")]);
  const first = step(tracker, offered("a", [cpus(2)]));
  t.deepEqual(launchedIds(first.calls), ["x", "y"]);
  t.like(first.changes[0], { type: "launched", task: { key: "x", taskId: "x", agentId: "a", hostname: "host-a", attempt: 1 } });
  t.deepEqual(typesOf(step(tracker, offered("a", [cpus(4)])).calls), ["accept", "suppress"]);
  t.like(step(tracker, offered("a", [cpus(4)])).calls, [{ type: "decline", refuseSeconds: 3_600 }]);
  for (const key of ["p", "q"]) tracker.add(desired(key));
  t.deepEqual(step(tracker).calls, [{ type: "revive" }]);
});

test("a new tracker revives offers, because an earlier process may have declined them", (t) => {
  const tracker = new TaskTracker();
  tracker.add(desired("t"));
  t.deepEqual(step(tracker).calls, [{ type: "revive" }]);
});

test("ports are assigned in rotation, around the fixed ones, and passed to build", (t) => {
  const build: DesiredTask["build"] = (context) => ({ name: context.ports.join() });
  const tracker = trackerOf(["x", "y", "z"].map((key) => desired(key, { ports: key === "x" ? [0, 100] : [0], build })));
  const first = launchedIn(step(tracker, offered("a", [cpus(2), ports(100, 103)])).calls);
  const second = launchedIn(step(tracker, offered("b", [cpus(1), ports(100, 103)])).calls);
  t.like([...first, ...second], [{ name: "101,100" }, { name: "102" }, { name: "103" }]);
  t.like(first[0].resources, [{ name: "cpus" }, { name: "ports", ranges: { range: [{ begin: 100n, end: 101n }] } }]);
});

test("a placement function sees the earlier placements on the same offer", (t) => {
  const placement: DesiredTask["placement"] = (_, planned) => planned.length === 0 || "one per agent";
  const tracker = trackerOf(["x", "y"].map((key) => desired(key, { placement })));
  t.deepEqual(launchedIds(step(tracker, offered("a", [cpus(4)])).calls), ["x"]);
  t.deepEqual(tracker.whyWaiting("y"), { code: "placement", message: "host-a: one per agent", rejected: { placement: 1 } });
});

test("whyWaiting names the latest obstacle and counts all of them", (t) => {
  const tracker = trackerOf([desired("t", { role: "web", ports: [0] })]);
  const inRole = (role: string): Partial<Offer> => ({ allocationInfo: { role } });
  t.like(tracker.whyWaiting("t"), { code: "no_offers" });
  step(tracker, offered("a", [cpus(1)], inRole("db")), offered("a", [cpus(0.5)], inRole("web")), offered("b", [cpus(1)], inRole("web")));
  const rejected = { role: 1, cpus: 1, ports: 1 };
  t.deepEqual(tracker.whyWaiting("t"), { code: "resources", message: "not enough ports in the offer of host-b", rejected });
  step(tracker, disconnected);
  t.like(tracker.whyWaiting("t"), { code: "disconnected" });
});

test("a task that is pinned to a volume waits for it, and no other task takes the volume", (t) => {
  const disk = { persistence: { id: "data" }, volume: { containerPath: "data", mode: 1 as const } };
  const volume = { ...scalarResource("disk", 10), role: "db", reservation: { principal: "db" }, disk };
  const tracker = trackerOf([desired("other", { resources: [scalarResource("disk", 10)] }), desired("db", { agentId: "b", resources: [volume] })]);
  t.deepEqual(typesOf(step(tracker, offered("a", [volume]), offered("b", [cpus(1)])).calls), ["decline", "decline"]);
  t.like(launchedIn(step(tracker, offered("b", [volume])).calls), [{ taskId: { value: "db" }, resources: [{ disk }] }]);
  t.is(tracker.waiting, 1);
});

test("the operations of a plan precede the launch, whose resources are sent as given", (t) => {
  const reserved = cpus(1, { role: "db", reservation: { principal: "db" } });
  const operations = [{ type: Offer_Operation_Type.RESERVE, reserve: { resources: [reserved] } }];
  const tracker = trackerOf([desired("t", { resources: [cpus(1, { role: "*" })], build: () => ({ operations, task: { resources: [reserved] } }) })]);
  const { calls } = step(tracker, offered("a", [cpus(1)]));
  t.like(calls[0], { operations: [{ type: Offer_Operation_Type.RESERVE }, { launch: { taskInfos: [{ resources: [{ role: "db" }] }] } }] });
});

test("an executor's resources are counted once, and not at all where it runs", (t) => {
  const executor = { id: "e", command: "run", cpus: 1 };
  const tracker = trackerOf(["u", "v", "w", "x", "y"].map((id) => executorTask({ id, cpus: 1, executor })));
  const resources = [cpus(3), scalarResource("mem", 1_000)];
  t.deepEqual(launchedIds(step(tracker, offered("a", resources)).calls), ["u", "v"]);
  t.deepEqual(launchedIds(step(tracker, offered("a", resources, { executorIds: [{ value: "e" }] })).calls), ["w", "x", "y"]);
});

test("kinds of tasks take turns, so a long queue does not starve another", (t) => {
  const tracker = trackerOf([desired("x"), desired("y"), desired("other", { resources: [cpus(0.9)] })]);
  t.deepEqual(launchedIds(step(tracker, ...["a", "b", "c"].map((agent) => offered(agent, [cpus(1)]))).calls), ["x", "other", "y"]);
});

test("10.3 a dropped task is launched again with a new id, and a repeat of the drop changes nothing", (t) => {
  const tracker = launched();
  t.deepEqual(typesOf(step(tracker, reconciled("t", TASK_DROPPED)).changes), ["relaunching"]);
  t.deepEqual(launchedIds(step(tracker, offered("a", [cpus(1)])).calls), ["t.attempt-2"]);
  t.deepEqual(step(tracker, reconciled("t", TASK_DROPPED)), { changes: [], calls: [], wakeAt: undefined });
});

test("repeated drops are followed by backoff", (t) => {
  const tracker = launched();
  for (let drop = 0; drop < 4; drop++) step(tracker, reconciled(tracker.get("t").taskId, TASK_DROPPED), offered("a", [cpus(1)]));
  t.like(tracker.whyWaiting("t"), { code: "backoff" });
  t.deepEqual(tracker.take(249), { changes: [], calls: [], wakeAt: 250 });
  t.deepEqual(tracker.take(250).calls, [{ type: "revive" }]);
  t.deepEqual(launchedIds(step(tracker, offered("a", [cpus(1)])).calls), ["t.attempt-5"]);
});

for (const [relaunch, states, expected] of [
  ["never_started", [TASK_UNKNOWN], "unknown"],
  ["never_started", [TASK_GONE], "unknown"],
  ["never_started", [TASK_RUNNING, TASK_DROPPED], "unknown"],
  ["never", [TASK_DROPPED], "never_started"],
  ["unconfirmed", [TASK_UNKNOWN], "relaunching"],
  ["unconfirmed", [TASK_RUNNING, TASK_UNKNOWN], "unknown"],
  ["unconfirmed", [TASK_FAILED], "failed"],
  ["unconfirmed", [TaskState.TASK_ERROR], "never_started"],
] as const) {
  const names = states.map((state) => Object.keys(TaskState).find((name) => TaskState[name] === state)).join(" and ");
  test(`with relaunch ${relaunch}, ${names} results in ${expected}`, (t) => {
    const last = step(launched({ relaunch }), ...states.map((state) => reconciled("t", state))).changes.at(-1);
    t.is(last.type === "ended" ? last.outcome : last.type, expected);
  });
}

test("every update is acknowledged, but repeated and overtaken ones are not reported", (t) => {
  const running = updated("t", TASK_RUNNING);
  const healthy = updated("t", TASK_RUNNING, { healthy: true });
  const finished = updated("t", TASK_FINISHED);
  const tracker = launched({}, { orphans: "kill" });
  const { changes, calls } = step(tracker, running, running, updated("t", TASK_STARTING), healthy, finished, finished, healthy);
  t.deepEqual(typesOf(changes), ["updated", "updated", "ended"]);
  t.deepEqual(typesOf(calls), Array(7).fill("acknowledge"));
  t.is(tracker.size, 0);
});

test("after a new subscription, reconciliation is repeated until it is answered, but not while disconnected", (t) => {
  const tracker = launched({}, { retryMs: 10 });
  const calls = [{ type: "reconcile", tasks: [{ taskId: "t", agentId: "a" }] }];
  t.deepEqual(step(tracker, disconnected, subscribed), { changes: [], calls, wakeAt: 10 });
  t.deepEqual(tracker.take(10), { changes: [], calls, wakeAt: 30 });
  tracker.handle(disconnected);
  t.deepEqual(tracker.take(1_000), { changes: [], calls: [], wakeAt: undefined });
  t.deepEqual(step(tracker, subscribed).calls, calls);
  t.is(step(tracker, reconciled("t", TASK_UNREACHABLE)).wakeAt, 10);
  t.is(step(tracker, reconciled("t", TASK_RUNNING)).wakeAt, undefined);
});

test("a kill is repeated until the task has ended, and a killed task is not launched again", (t) => {
  const tracker = launched({}, { retryMs: 10 });
  tracker.kill("t", { graceMs: 5 });
  const calls = [{ type: "kill", taskId: "t", graceMs: 5 }];
  t.like(step(tracker, reconciled("t", TASK_UNREACHABLE)), { calls, wakeAt: 10 });
  t.deepEqual(tracker.take(10).calls, [{ ...calls[0], agentId: "a" }]);
  t.deepEqual(step(tracker, subscribed).calls, calls);
  const last = step(tracker, reconciled("t", TASK_DROPPED));
  t.like(last, { changes: [{ type: "ended", outcome: "never_started" }], wakeAt: undefined });
});

test("a removed task is killed without reports, and its key can be used again", (t) => {
  const tracker = launched();
  tracker.remove("t");
  tracker.add(desired("t"));
  const { calls } = step(tracker, offered("a", [cpus(1)]));
  t.like(calls[0], { type: "kill", taskId: "t" });
  t.deepEqual(launchedIds(calls), ["t.attempt-2"]);
  t.deepEqual(step(tracker, updated("t", TASK_KILLED)).changes, []);
  t.is(tracker.get("t").phase, "launched");
});

test("after a takeover, stored tasks are reconciled and the others are killed", (t) => {
  const tracker = new TaskTracker({ orphans: "kill" });
  tracker.adopt("t", { taskId: "t-7", agentId: "a" });
  t.like(step(tracker, subscribed).calls, [{ tasks: [] }, { tasks: [{ taskId: "t-7" }] }]);
  const { changes, calls } = step(tracker, reconciled("t-7", TASK_RUNNING), reconciled("old", TASK_RUNNING), reconciled("old", TASK_RUNNING));
  t.deepEqual(typesOf(changes), ["updated", "orphan"]);
  t.deepEqual(calls, [{ type: "kill", taskId: "old", graceMs: undefined }]);
  t.deepEqual(step(new TaskTracker({ suppress: false }), subscribed, reconciled("old", TASK_RUNNING)).calls, []);
});

test("a failed launch call is reconciled instead of repeated, because it may have taken effect", (t) => {
  const tracker = trackerOf([desired("x"), desired("y")]);
  const error = new Error("timed out");
  tracker.callFailed(step(tracker, offered("a", [cpus(2)])).calls[0], error);
  t.deepEqual(typesOf(step(tracker).calls), ["decline", "reconcile"]);
  const { changes } = step(tracker, reconciled("x", TASK_RUNNING), reconciled("y", TASK_GONE));
  t.like(changes, [{ type: "updated" }, { type: "ended", outcome: "unknown", error }]);
});

test("a failed revive is repeated", (t) => {
  const tracker = trackerOf([desired("t")], { retryMs: 10 });
  tracker.callFailed({ type: "revive" }, new Error("exhausted"));
  t.is(tracker.take(0).wakeAt, 10);
  t.deepEqual(tracker.take(10).calls, [{ type: "revive" }]);
});

test("an error in build ends that task only", (t) => {
  const tracker = trackerOf([desired("bad", { build: () => commandTask({ cpus: NaN }) }), desired("good")]);
  const { changes, calls } = step(tracker, offered("a", [cpus(1)]));
  t.like(changes[0], { type: "ended", outcome: "never_started", error: { code: "invalid" } });
  t.deepEqual(launchedIds(calls), ["good"]);
});

test("invalid tasks and used keys are rejected without a trace", (t) => {
  const tracker = trackerOf([desired("t")]);
  t.throws(() => tracker.add(desired("t")), { code: "conflict" });
  for (const wrong of [{ key: "" }, { ports: [70_000] }, { resources: undefined }, { build: undefined }, { resources: [{ name: "cpus" }] }]) {
    t.throws(() => tracker.add(desired("u", wrong)), { code: "invalid" });
  }
  t.like(tracker, { size: 1, waiting: 1 });
});

test("an offer is compared once with 10,000 tasks of one kind, and not at all with tasks pinned elsewhere", (t) => {
  let checks = 0;
  const placement = (): boolean => ++checks < 0;
  const tasks = Array.from({ length: 10_000 }, (_, i) => desired(`t${i}`, { placement, agentId: i % 2 === 0 ? undefined : `agent-${i}` }));
  step(trackerOf(tasks), offered("a", [cpus(1)]));
  t.is(checks, 1);
});

test("the cost of a task's life does not grow with the number of tasks", (t) => {
  const cost = superlinearCost(10_000, (size) => () => {
    const tracker = trackerOf(Array.from({ length: size }, (_, i) => desired(`t${i}`, { placement: () => true })));
    for (let i = 0; i < size; i++) step(tracker, offered("a", [cpus(1)]));
    step(tracker, subscribed);
    for (let i = 0; i < size; i++) step(tracker, updated(`t${i}`, TASK_RUNNING), updated(`t${i}`, TASK_FINISHED));
    t.is(tracker.size, 0);
  });
  t.is(cost, undefined);
});

function adoptMany(tracker: TaskTracker, count: number): string[] {
  const ids = Array.from({ length: count }, (_, i) => `task-${i}`);
  for (const taskId of ids) tracker.adopt(taskId, { taskId });
  return ids;
}

const reconciledIn = (calls: readonly TrackerCall[]): string[] =>
  calls.flatMap((call) => (call.type === "reconcile" ? call.tasks.map(({ taskId }) => taskId) : []));

test("thousands of tasks are reconciled in batches, without a delay", (t) => {
  const tracker = new TaskTracker();
  const ids = adoptMany(tracker, 1_200);
  tracker.handle(subscribed);
  const outputs = [tracker.take(0), tracker.take(0), tracker.take(0)];
  t.deepEqual(
    outputs.map(({ calls, wakeAt }) => [reconciledIn(calls).length, wakeAt]),
    [
      [500, 0],
      [500, 0],
      [200, 15_000],
    ],
  );
  t.deepEqual(
    outputs.flatMap(({ calls }) => reconciledIn(calls)),
    ids,
  );
});

test("of thousands of tasks, only those that the implicit reconciliation leaves out are reconciled explicitly", (t) => {
  const tracker = new TaskTracker({ orphans: "kill" });
  const ids = adoptMany(tracker, 2_000);
  tracker.handle(subscribed);
  t.deepEqual(tracker.take(0).calls[0], { type: "reconcile", tasks: [] });
  for (const [i, id] of ids.slice(0, 1_300).entries()) {
    tracker.handle(reconciled(id, TASK_RUNNING));
    if (reconciledIn(tracker.take(i).calls).length > 0) t.fail(`a reconciliation was sent after ${i} replies`);
  }
  const { wakeAt } = tracker.take(1_300);
  t.is(wakeAt, 1_399);
  t.deepEqual([...reconciledIn(tracker.take(wakeAt!).calls), ...reconciledIn(tracker.take(wakeAt!).calls)], ids.slice(1_300));
});

test("one offer launches at most 50 tasks, and its rest is not filtered", (t) => {
  const tracker = new TaskTracker();
  for (let i = 0; i < 70; i += 1) tracker.add(desired(`task-${i}`));
  tracker.handle(offered("a", [cpus(1_000)]));
  const { calls } = tracker.take(0);
  t.is(launchedIds(calls).length, 50);
  t.like(calls[0], { type: "accept", refuseSeconds: 0 });
  tracker.handle(offered("a", [cpus(900)]));
  t.is(launchedIds(tracker.take(1).calls).length, 20);
});
