/** How the master manages executors and task groups. */
import type { TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import test from "ava";
import {
  ContainerInfo_Type as ContainerType,
  type ExecutorInfo,
  ExecutorInfo_Type as ExecutorType,
  type Offer_Operation,
  Offer_Operation_Type as OperationType,
  type TaskInfo,
  TaskState,
  TaskStatus_Reason as Reason,
  TaskStatus_Source as Source,
  Value_Type as ValueType,
} from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type, Event_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { operationsOf } from "../../../support/operations.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { type FrameworkDouble, scalar, task } from "../kit/framework-double.ts";
import { queryLeader, list } from "../operator/mesos-queries.ts";
import { Scenario } from "../kit/scenario.ts";

const command = { value: "./run", uris: [], arguments: [] };
const CUSTOM: ExecutorInfo = { executorId: { value: "e" }, command, resources: [scalar("cpus", 1), scalar("mem", 64)] };
const DEFAULT: ExecutorInfo = { executorId: { value: "pod" }, type: ExecutorType.DEFAULT, resources: [scalar("cpus", 0.5), scalar("mem", 32), scalar("disk", 10)] };
const RESOURCES = "cpus:8;mem:4096;disk:1000";

function executorTask(id: string, agentId: string, executor = CUSTOM): TaskInfo {
  const { command: _, ...rest } = task(id, agentId);
  return { ...rest, executor };
}

function groupOf(tasks: TaskInfo[], executor = DEFAULT): Offer_Operation {
  return { type: OperationType.LAUNCH_GROUP, launchGroup: { executor, taskGroup: { tasks } } };
}

function started(): { s: Scenario; agent: AgentDouble; framework: FrameworkDouble } {
  const s = new Scenario();
  const agent = s.agent({ resources: RESOURCES });
  return { s, agent, framework: s.subscribe() };
}

/** Returns the task id, or the executor id, of each launch that the agent received. */
function launchedIds(agent: AgentDouble): (string | undefined)[] {
  return agent.of("launch").map(({ task: info }) => info?.taskId?.value ?? info?.executor?.executorId?.value);
}

test("6.8 a new executor is launched before its task, and holds its own resources until it ends", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id), executorTask("b", agent.id)], undefined, 0);
  t.deepEqual(launchedIds(agent), ["e", "a", "b"]);
  const [executor, a, b] = agent.of("launch");
  t.deepEqual([a!.runId, b!.runId], [executor!.launchId, executor!.launchId]);
  t.is(s.tables.taskCount, 2);
  s.advance(1_000);
  const cpus = (): number | undefined => framework.offer().resources.find(({ name }) => name === "cpus")?.scalar?.value;
  t.is(cpus(), 5);
  agent.update(undefined, TaskState.TASK_RUNNING);
  for (const id of ["a", "b"]) {
    agent.update(id, TaskState.TASK_FINISHED);
    framework.acknowledge();
  }
  t.is(s.tables.tasks.size, 1, "the idle executor remains");
  framework.decline(0);
  s.advance(1_000);
  t.is(cpus(), 7);
  framework.accept([executorTask("c", agent.id)], undefined, 0);
  t.deepEqual(launchedIds(agent).slice(3), ["c"]);
});

test("the operator API reports an executor's resources and their role", (t) => {
  const s = new Scenario();
  const agent = s.agent({ resources: RESOURCES });
  s.subscribe({ role: "web" }).accept([executorTask("a", agent.id)]);
  const [executor] = list(queryLeader(s, { about: "executors" }), "executors");
  t.like(executor, { agentId: { value: agent.id }, executorInfo: { executorId: { value: "e" } } });
  t.deepEqual(
    executor!.executorInfo!.resources.map(({ name, scalar: amount, allocationInfo }) => [name, amount?.value, allocationInfo?.role]),
    [
      ["cpus", 1, "web"],
      ["mem", 64, "web"],
    ],
  );
});

test("6.8 an executor's end is reported as FAILURE, and its row is deleted", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)]);
  agent.update("a", TaskState.TASK_FAILED);
  framework.acknowledge();
  const labels = { labels: [{ key: "mesarch.exit_status", value: "3" }] };
  agent.update(undefined, TaskState.TASK_FAILED, { labels });
  const [failure] = framework.of(Event_Type.FAILURE);
  t.like(failure!.failure, { agentId: { value: agent.id }, executorId: { value: "e" }, status: 3 << 8 });
  t.is(framework.updates.length, 1);
  t.is(s.tables.tasks.size, 0);
});

test("an executor is rejected if it differs from a running one with its id", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id, { ...CUSTOM, command: { ...command, value: "./other" } })], undefined, 0);
  t.deepEqual(framework.states, ["b ERROR"]);
  t.regex(framework.update().message!, /not compatible/);
});

test("an executor may map only its own ports and those of the tasks launched with it", (t) => {
  const s = new Scenario();
  const agent = s.agent({ resources: `${RESOURCES};ports:[31000-31001]` });
  const framework = s.subscribe();
  const port = (begin: number) => ({ name: "ports", type: ValueType.RANGES, ranges: { range: [{ begin: BigInt(begin), end: BigInt(begin) }] }, reservations: [] });
  const networkInfos = [31000, 31001].map((hostPort) => ({ name: `n${hostPort}`, portMappings: [{ hostPort, containerPort: 80 }], ipAddresses: [], groups: [] }));
  const container = { type: ContainerType.MESOS, volumes: [], networkInfos };
  const pod = { ...DEFAULT, resources: [...DEFAULT.resources, port(31000)], container };
  framework.operate([groupOf([task("a", agent.id)], pod)], [framework.offer().id!.value!], 0);
  t.like(framework.update(), { state: TaskState.TASK_ERROR, message: "Port 31001/tcp is mapped, but is not among the allocated resources" });
  const b = task("b", agent.id);
  s.advance(1_000);
  framework.operate([groupOf([{ ...b, resources: [...b.resources, port(31001)] }], pod)], [framework.offer().id!.value!]);
  t.deepEqual(launchedIds(agent), ["pod", "b"]);
});

test("SHUTDOWN kills an executor, and a task launched on it meanwhile is dropped", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  const shutdown = { executorId: { value: "e" }, agentId: { value: agent.id } };
  t.is(framework.call({ type: Call_Type.SHUTDOWN, shutdown }).code, 202);
  t.like(agent.of("kill")[0], { launchId: agent.of("launch")[0]!.launchId, graceMs: 5_000 });
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id)], undefined, 0);
  t.like(framework.update(), { taskId: { value: "b" }, state: TaskState.TASK_LOST, reason: Reason.REASON_EXECUTOR_TERMINATED });
});

test("a new leader recovers executors, and resends missing launches in their original order", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  const [executor] = agent.of("launch");
  agent.disconnect();
  agent.held.clear();
  s.failover();
  agent.connect();
  s.settle();
  t.deepEqual(launchedIds(agent).slice(2), ["e", "a"]);
  t.is(agent.of("launch")[2]!.launchId, executor!.launchId);
  t.is(s.tables.executorOn(agent.id, framework.id, "e")?.launchId, executor!.launchId);
});

/** Resets the tasks in the registry to `backup`, then reconnects the framework and the agent. */
function restore({ s, agent, framework }: ReturnType<typeof started>, backup: readonly TaskRecord[]): void {
  for (const table of ["tasks", "history"] as const) for (const id of [...s.tables[table].keys()]) s.tables.apply({ table, id, record: undefined });
  for (const record of backup) s.tables.apply({ table: "tasks", id: record.launchId, record });
  s.failover({ generation: 2 });
  framework.subscribe();
  agent.connect();
  s.settle();
}

test("13.2 after a restore, a running executor and task replace the backup's rows that have the same ids", (t) => {
  const all = started();
  const { s, agent, framework } = all;
  const begin = (): void => {
    framework.accept([executorTask("a", agent.id)], [...framework.offers.keys()], 0);
    for (const id of [undefined, "a"]) agent.update(id, TaskState.TASK_RUNNING);
    framework.acknowledge();
  };
  begin();
  const backup = [...s.tables.tasks.values()];
  agent.update("a", TaskState.TASK_FINISHED);
  framework.acknowledge();
  agent.update(undefined, TaskState.TASK_FINISHED);
  s.advance(1_000);
  begin();
  const runs = [...agent.held.keys()];
  restore(all, backup);
  t.deepEqual([...s.tables.tasks.keys()].sort(), runs.sort());
  t.deepEqual(s.said("alarm").map(({ message }) => message), [`agent ${agent.id}: 2 started tasks are no longer on it`]);
  t.is(framework.states.at(-1), "a RUNNING");
});

test("6.9 a group is stored and launched as a whole", (t) => {
  const { agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
  t.deepEqual(launchedIds(agent), ["pod", "a", "b"]);
  const [, a, b] = agent.of("launch");
  t.deepEqual([a!.group, b!.group], [{ id: a!.launchId, size: 2 }, { id: a!.launchId, size: 2 }]);
  t.is(a!.task!.executor!.type, ExecutorType.DEFAULT);
});

test("6.9 one invalid task causes the whole group to be rejected", (t) => {
  const { agent, framework } = started();
  const invalid = { ...task("b", agent.id), command: undefined };
  framework.operate([groupOf([task("a", agent.id), invalid])], [framework.offer().id!.value!]);
  t.deepEqual(framework.states, ["a ERROR", "b ERROR"]);
  t.true(framework.updates.every(({ reason }) => reason === Reason.REASON_TASK_GROUP_INVALID));
  t.deepEqual(launchedIds(agent), []);
});

test("6.9 if a task of a group is dropped, the members that the agent has not accepted are killed", (t) => {
  const { agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
  agent.update("a", TaskState.TASK_DROPPED, { source: Source.SOURCE_AGENT });
  t.deepEqual(agent.of("kill").map(({ launchId }) => launchId), [agent.of("launch")[2]!.launchId]);
});

test("6.9 a group never starts if one task is killed before the agent has accepted any", (t) => {
  const killed = (): ReturnType<typeof started> => {
    const all = started();
    const { agent, framework } = all;
    framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
    agent.held.clear();
    framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "a" } } });
    return all;
  };
  // The agent either responds to the kill of `a`, or reconnects and reports neither task.
  const answers = ({ s, agent }: ReturnType<typeof started>): void => s.step({ kind: "agentForgot", session: agent.session, launchIds: [agent.of("launch")[1]!.launchId] });
  const returns = ({ s, agent }: ReturnType<typeof started>): void => {
    agent.disconnect();
    agent.connect();
    s.settle();
  };
  for (const learns of [answers, returns]) {
    const all = killed();
    const { s, agent, framework } = all;
    const b = agent.of("launch")[2]!.launchId;
    learns(all);
    t.deepEqual(framework.states, ["a KILLED"]);
    t.is(agent.of("kill").at(-1)!.launchId, b);
    t.is(agent.of("launch").filter(({ launchId }) => launchId === b).length, 1);
    s.step({ kind: "agentForgot", session: agent.session, launchIds: [b] });
    t.deepEqual(framework.states, ["a KILLED", "b KILLED"]);
  }
});

test("6.8 an executor never starts if all its tasks are killed before the agent has accepted any", (t) => {
  const inGroup = (id: string): Offer_Operation => groupOf([task("a", id), task("b", id)]);
  const oneByOne = (id: string): Offer_Operation => ({ type: OperationType.LAUNCH, launch: { taskInfos: [executorTask("a", id), executorTask("b", id)] } });
  for (const operation of [inGroup, oneByOne]) {
    const { s, agent, framework } = started();
    framework.operate([operation(agent.id)], [framework.offer().id!.value!]);
    const [executor, ...tasks] = agent.of("launch").map(({ launchId }) => launchId);
    agent.held.clear();
    for (const [i, launchId] of tasks.entries()) {
      t.false(agent.of("kill").some((kill) => kill.launchId === executor), `${i} of its tasks are over`);
      framework.call({ type: Call_Type.KILL, kill: { taskId: { value: ["a", "b"][i]! } } });
      s.step({ kind: "agentForgot", session: agent.session, launchIds: [launchId] });
    }
    t.is(agent.of("kill").at(-1)!.launchId, executor);
    s.step({ kind: "agentForgot", session: agent.session, launchIds: [executor!] });
    t.false(s.tables.tasks.has(executor!));
    s.advance(60_000);
    t.is(agent.of("launch").length, 3);
  }
});

test("6.8 the default executor is killed if the agent accepted it but none of its tasks", (t) => {
  const kill = (framework: FrameworkDouble): void => void framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "a" } } });
  const ways: ((all: ReturnType<typeof started>, tasks: string[]) => void)[] = [
    ({ s, agent, framework }, tasks) => {
      kill(framework);
      for (const launchId of tasks) s.step({ kind: "agentForgot", session: agent.session, launchIds: [launchId] });
    },
    ({ s, agent, framework }, tasks) => {
      agent.disconnect();
      kill(framework);
      s.failover();
      agent.connect();
      s.settle();
      for (const launchId of tasks) s.step({ kind: "agentForgot", session: agent.session, launchIds: [launchId] });
    },
    ({ s, agent }) => {
      agent.disconnect();
      s.advance(600_000);
      agent.connect();
      s.settle();
    },
  ];
  for (const [i, way] of ways.entries()) {
    const all = started();
    const { s, agent, framework } = all;
    framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
    const [executor, ...tasks] = agent.of("launch").map(({ launchId }) => launchId);
    for (const launchId of tasks) agent.held.delete(launchId);
    agent.update(undefined, TaskState.TASK_RUNNING);
    way(all, tasks);
    t.is(agent.of("kill").at(-1)?.launchId, executor, `way ${i}`);
    t.true(tasks.every((launchId) => s.tables.tasks.get(launchId)?.settled !== false), `way ${i}`);
  }
});

test("13.2 after a restore, an executor whose backed-up tasks have ended keeps running its newer tasks", (t) => {
  const all = started();
  const { s, agent, framework } = all;
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  const a = agent.of("launch")[1]!.launchId;
  agent.held.delete(a);
  framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "a" } } });
  const backup = [...s.tables.tasks.values()];
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id)], undefined, 0);
  s.step({ kind: "agentForgot", session: agent.session, launchIds: [a] });
  for (const id of [undefined, "b"]) agent.update(id, TaskState.TASK_RUNNING);
  framework.acknowledge();
  const killCount = agent.of("kill").length;
  restore(all, backup);
  t.is(framework.states.at(-1), "b RUNNING");
  t.is(agent.of("kill").length, killCount);
});

test("13.2 after a restore, the default executor is not killed while it has tasks that cannot be adopted", (t) => {
  const all = started();
  const { s, agent, framework } = all;
  const launch = (id: string): void => framework.operate([groupOf([task(id, agent.id)])], [framework.offer().id!.value!], 0);
  launch("a");
  const [executor, a] = agent.of("launch").map(({ launchId }) => launchId);
  const backup = [...s.tables.tasks.values()];
  s.advance(1_000);
  launch("b");
  for (const id of [undefined, "b"]) agent.update(id, TaskState.TASK_RUNNING);
  agent.held.delete(a!);
  const b = agent.byTask("b");
  b.launch = { ...b.launch, role: "no/../role" };
  restore(all, backup);
  t.true(s.words.some((output) => output.kind === "alarm" && /task b .*cannot be adopted/.test(output.message)));
  t.false(agent.of("kill").some(({ launchId }) => launchId === executor));
  // A later task that never starts does not end the executor either.
  launch("c");
  const c = agent.of("launch").at(-1)!.launchId;
  agent.held.delete(c);
  framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "c" } } });
  s.step({ kind: "agentForgot", session: agent.session, launchIds: [c] });
  t.false(agent.of("kill").some(({ launchId }) => launchId === executor));
});

for (const owner of ["agent", "executor"]) {
  test(`13.8 ending a task that never started does not scan the other tasks of its ${owner}`, (t) => {
    const { s, agent, framework } = started();
    framework.accept([executorTask("a", agent.id), executorTask("b", agent.id)]);
    const row = s.tables.taskById(framework.id, "a")!;
    const runId = owner === "executor" ? row.runId : undefined;
    const costs = [0, 1_000].map((others) => {
      for (let i = 0; i < others; i += 1) {
        const info = { ...task(`other-${i}`, agent.id), resources: [] };
        const launchId = i.toString(16).padStart(32, "0");
        s.tables.apply({ table: "tasks", id: launchId, record: { ...row, launchId, info, runId, latestState: TaskState.TASK_RUNNING } });
      }
      const { launchId } = agent.byTask(others === 0 ? "a" : "b").launch;
      const status = { state: TaskState.TASK_DROPPED, source: Source.SOURCE_AGENT, uuid: new Uint8Array(16) };
      const update = { launchId, seq: 1, status, latestState: status.state, traceparent: "" };
      return operationsOf(() => s.machine.step({ kind: "agentUpdate", session: agent.session, update }, s.now));
    });
    t.true(costs[1]! < costs[0]! + 500, costs.join(" "));
  });
}

test("6.9, 13.8 ending a group that never started does not scan the other tasks of its executor", (t) => {
  const { s, agent, framework } = started();
  const groups = ["a", "b", "c"].map((name) => groupOf([task(`${name}1`, agent.id), task(`${name}2`, agent.id)]));
  framework.operate(groups, [framework.offer().id!.value!]);
  const row = s.tables.taskById(framework.id, "c1")!;
  const costs = ["a", "b"].map((name, i) => {
    for (let n = 0; n < 1_000 * i; n += 1) {
      const launchId = n.toString(16).padStart(32, "0");
      const info = { ...row.info!, taskId: { value: `other-${n}` }, resources: [] };
      s.tables.apply({ table: "tasks", id: launchId, record: { ...row, launchId, info, group: { id: launchId, size: 1 } } });
    }
    const { launchId } = agent.byTask(`${name}1`).launch;
    const status = { state: TaskState.TASK_DROPPED, source: Source.SOURCE_AGENT, uuid: new Uint8Array(16) };
    const update = { launchId, seq: 1, status, latestState: status.state, traceparent: "" };
    const cost = operationsOf(() => s.machine.step({ kind: "agentUpdate", session: agent.session, update }, s.now));
    t.not(s.tables.taskById(framework.id, `${name}2`)!.kill, undefined);
    return cost;
  });
  t.true(costs[1]! < costs[0]! + 500, costs.join(" "));
});

test("6.9, 13.2 after a restore, a group's remaining task continues, unless it waits for a member that never arrived", (t) => {
  for (const hasHadBoth of [true, false]) {
    const all = started();
    const { s, agent, framework } = all;
    framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
    const [, a, b] = agent.of("launch").map(({ launchId }) => launchId);
    const backup = [...s.tables.tasks.values()];
    if (hasHadBoth) {
      for (const state of [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED]) {
        agent.update("a", state);
        framework.acknowledge();
      }
    } else agent.held.delete(a!);
    t.deepEqual([...agent.held.keys()].slice(1), [b!]);
    restore(all, backup);
    t.deepEqual(agent.of("kill").map(({ launchId }) => launchId), hasHadBoth ? [] : [b!]);
  }
});

test("4.1 a removed framework's group is killed once, without a kill recorded in its rows", (t) => {
  for (const isDisconnected of [false, true]) {
    const { s, agent, framework } = started();
    framework.operate([groupOf(["a", "b", "c"].map((id) => task(id, agent.id)))], [framework.offer().id!.value!]);
    const [, ...group] = agent.of("launch").map(({ launchId }) => launchId);
    agent.held.clear();
    if (isDisconnected) agent.disconnect();
    framework.call({ type: Call_Type.TEARDOWN });
    const killCount = agent.of("kill").length;
    if (isDisconnected) agent.connect();
    else s.step({ kind: "agentForgot", session: agent.session, launchIds: group.slice(0, 2) });
    s.settle();
    t.is(s.tables.tasks.get(group[0]!)?.state, TaskState.TASK_KILLED);
    t.deepEqual(group.filter((launchId) => s.tables.tasks.get(launchId)?.kill !== undefined), []);
    t.is(agent.of("kill").length, killCount);
  }
});

test("6.9 a group is rejected if it exceeds its offer, or if its executor has too few resources", (t) => {
  const { s, agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id, { cpus: 5 }), task("b", agent.id, { cpus: 5 })])], [framework.offer().id!.value!], 0);
  t.regex(framework.update().message!, /more resources/);
  s.advance(1_000);
  framework.operate([groupOf([task("a", agent.id)], { ...DEFAULT, resources: [scalar("cpus", 1)] })], [framework.offer().id!.value!], 0);
  t.regex(framework.update().message!, /less mem/);
});

test("operators and frameworks see executors, and task lists exclude them", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  agent.update(undefined, TaskState.TASK_RUNNING);
  s.advance(1_000);
  t.deepEqual(framework.offer().executorIds, [{ value: "e" }]);
  const rows = queryLeader(s, { about: "state" });
  t.deepEqual(list(rows, "executors").map(({ executorInfo, agentId }) => [executorInfo!.executorId!.value, agentId!.value]), [["e", agent.id]]);
  t.deepEqual(list(rows, "tasks").map(({ taskId }) => taskId!.value), ["a"]);
});

test("13.8 a long message for an executor is sent in parts, one per step", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)]);
  const data = new Uint8Array(1_300_000).map((_, i) => i % 251);
  const steps = s.steps.length;
  const message = { agentId: { value: agent.id }, executorId: { value: "e" }, data };
  t.is(framework.call({ type: Call_Type.MESSAGE, message }).code, 202);
  const parts = agent.of("executorMessage");
  t.deepEqual(parts.map(({ part }) => part), [{ number: 1, goesOn: true }, { number: 1, goesOn: true }, { number: 1, goesOn: false }]);
  t.true(Buffer.concat(parts.map((part) => part.data)).equals(data));
  t.true(s.steps.length - steps >= 3);
});
