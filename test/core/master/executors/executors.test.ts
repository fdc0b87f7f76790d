/** Executors of frameworks, and task groups, as a master keeps them. */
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
import { ask, list } from "../operator/mesos-questions.ts";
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
  const agent = s.agent({ protocol: 4, resources: RESOURCES });
  return { s, agent, framework: s.subscribe() };
}

/** Launch orders as task ids; an executor is called by its own. */
function ordered(agent: AgentDouble): (string | undefined)[] {
  return agent.of("launch").map(({ task: info }) => info?.taskId?.value ?? info?.executor?.executorId?.value);
}

test("6.8 a new executor is ordered before its task, and takes its own resources until it ends", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id), executorTask("b", agent.id)], undefined, 0);
  t.deepEqual(ordered(agent), ["e", "a", "b"]);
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
  t.is(s.tables.tasks.size, 1, "it waits for more");
  framework.decline(0);
  s.advance(1_000);
  t.is(cpus(), 7);
  framework.accept([executorTask("c", agent.id)], undefined, 0);
  t.deepEqual(ordered(agent).slice(3), ["c"]);
});

test("operators are told what an executor has, and in which role", (t) => {
  const s = new Scenario();
  const agent = s.agent({ protocol: 4, resources: RESOURCES });
  s.subscribe({ role: "web" }).accept([executorTask("a", agent.id)]);
  const [executor] = list(ask(s, { about: "executors" }), "executors");
  t.like(executor, { agentId: { value: agent.id }, executorInfo: { executorId: { value: "e" } } });
  t.deepEqual(
    executor!.executorInfo!.resources.map(({ name, scalar: amount, allocationInfo }) => [name, amount?.value, allocationInfo?.role]),
    [
      ["cpus", 1, "web"],
      ["mem", 64, "web"],
    ],
  );
});

test("6.8 its end is told as FAILURE, and leaves no row", (t) => {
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

test("an executor of the same id and another content is refused, as is one that an older agent would not know", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id, { ...CUSTOM, command: { ...command, value: "./other" } })], undefined, 0);
  t.deepEqual(framework.states, ["b ERROR"]);
  t.regex(framework.update().message!, /not compatible/);
  const old = new Scenario();
  const older = old.agent({ protocol: 3 });
  const other = old.subscribe();
  other.accept([executorTask("a", older.id)]);
  t.regex(other.update().message!, /older version/);
});

test("the networks of an executor lead only to ports that it holds, or a task that comes with it", (t) => {
  const s = new Scenario();
  const agent = s.agent({ protocol: 4, resources: `${RESOURCES};ports:[31000-31001]` });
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
  t.deepEqual(ordered(agent), ["pod", "b"]);
});

test("SHUTDOWN ends an executor, and a task that meets its end is dropped", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  const shutdown = { executorId: { value: "e" }, agentId: { value: agent.id } };
  t.is(framework.call({ type: Call_Type.SHUTDOWN, shutdown }).code, 202);
  t.like(agent.of("kill")[0], { launchId: agent.of("launch")[0]!.launchId, graceMs: 5_000 });
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id)], undefined, 0);
  t.like(framework.update(), { taskId: { value: "b" }, state: TaskState.TASK_LOST, reason: Reason.REASON_EXECUTOR_TERMINATED });
});

test("a new leader knows executors, and orders what an agent lacks in its order", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  const [executor] = agent.of("launch");
  agent.disconnect();
  agent.held.clear();
  s.failover();
  agent.connect();
  s.settle();
  t.deepEqual(ordered(agent).slice(2), ["e", "a"]);
  t.is(agent.of("launch")[2]!.launchId, executor!.launchId);
  t.is(s.tables.executorOn(agent.id, framework.id, "e")?.launchId, executor!.launchId);
});

/** The registry has these tasks again, and nothing that came after them; then everybody comes back. */
function restore({ s, agent, framework }: ReturnType<typeof started>, backup: readonly TaskRecord[]): void {
  for (const table of ["tasks", "history"] as const) for (const id of [...s.tables[table].keys()]) s.tables.apply({ table, id, record: undefined });
  for (const record of backup) s.tables.apply({ table: "tasks", id: record.launchId, record });
  s.failover({ generation: 2 });
  framework.subscribe();
  agent.connect();
  s.settle();
}

test("13.2 an executor and a task whose ids others had at the time of the backup are taken over in their place", (t) => {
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

test("6.9 a group is written and ordered as a whole", (t) => {
  const { agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
  t.deepEqual(ordered(agent), ["pod", "a", "b"]);
  const [, a, b] = agent.of("launch");
  t.deepEqual([a!.group, b!.group], [{ id: a!.launchId, size: 2 }, { id: a!.launchId, size: 2 }]);
  t.is(a!.task!.executor!.type, ExecutorType.DEFAULT);
});

test("6.9 one task that is not in order refuses the whole group", (t) => {
  const { agent, framework } = started();
  const wrong = { ...task("b", agent.id), command: undefined };
  framework.operate([groupOf([task("a", agent.id), wrong])], [framework.offer().id!.value!]);
  t.deepEqual(framework.states, ["a ERROR", "b ERROR"]);
  t.true(framework.updates.every(({ reason }) => reason === Reason.REASON_TASK_GROUP_INVALID));
  t.deepEqual(ordered(agent), []);
});

test("6.9 if one never starts, what its agent has not taken of the group does not either", (t) => {
  const { agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
  agent.update("a", TaskState.TASK_DROPPED, { source: Source.SOURCE_AGENT });
  t.deepEqual(agent.of("kill").map(({ launchId }) => launchId), [agent.of("launch")[2]!.launchId]);
});

test("6.9 a group of which one task is killed before its agent has taken any never starts", (t) => {
  const killed = (): ReturnType<typeof started> => {
    const all = started();
    const { agent, framework } = all;
    framework.operate([groupOf([task("a", agent.id), task("b", agent.id)])], [framework.offer().id!.value!]);
    agent.held.clear();
    framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "a" } } });
    return all;
  };
  // It answers the kill of `a`, or comes back and shows that it has neither.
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

test("6.8 an executor all of whose tasks are killed before its agent has taken any never starts", (t) => {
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

test("6.8 nor is the default executor kept that its agent has taken without any of its tasks", (t) => {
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

test("13.2 an executor whose tasks of the backup are over is left to those that it has had since", (t) => {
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
  const orders = agent.of("kill").length;
  restore(all, backup);
  t.is(framework.states.at(-1), "b RUNNING");
  t.is(agent.of("kill").length, orders);
});

test("13.2 nor does the default executor end with those of the backup while it has others that cannot be adopted", (t) => {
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
  t.true(s.words.some((word) => word.kind === "alarm" && /task b .*cannot be adopted/.test(word.message)));
  t.false(agent.of("kill").some(({ launchId }) => launchId === executor));
  // Nor with a later one that never starts.
  launch("c");
  const c = agent.of("launch").at(-1)!.launchId;
  agent.held.delete(c);
  framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "c" } } });
  s.step({ kind: "agentForgot", session: agent.session, launchIds: [c] });
  t.false(agent.of("kill").some(({ launchId }) => launchId === executor));
});

for (const whose of ["agent", "executor"]) {
  test(`13.8 the end of a task that never started costs no look at the others of its ${whose}`, (t) => {
    const { s, agent, framework } = started();
    framework.accept([executorTask("a", agent.id), executorTask("b", agent.id)]);
    const row = s.tables.taskById(framework.id, "a")!;
    const runId = whose === "executor" ? row.runId : undefined;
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

test("6.9, 13.8 a group that never starts costs no look at the others of its executor", (t) => {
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

test("6.9, 13.2 who is left of a group of the backup goes on, and who waits for another that never came does not", (t) => {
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

test("4.1 a group of a removed framework ends without a mark in its rows, and is told so once", (t) => {
  for (const isAway of [false, true]) {
    const { s, agent, framework } = started();
    framework.operate([groupOf(["a", "b", "c"].map((id) => task(id, agent.id)))], [framework.offer().id!.value!]);
    const [, ...group] = agent.of("launch").map(({ launchId }) => launchId);
    agent.held.clear();
    if (isAway) agent.disconnect();
    framework.call({ type: Call_Type.TEARDOWN });
    const orders = agent.of("kill").length;
    if (isAway) agent.connect();
    else s.step({ kind: "agentForgot", session: agent.session, launchIds: group.slice(0, 2) });
    s.settle();
    t.is(s.tables.tasks.get(group[0]!)?.state, TaskState.TASK_KILLED);
    t.deepEqual(group.filter((launchId) => s.tables.tasks.get(launchId)?.kill !== undefined), []);
    t.is(agent.of("kill").length, orders);
  }
});

test("6.9 so does a group that is larger than its offer, or whose executor has too little", (t) => {
  const { s, agent, framework } = started();
  framework.operate([groupOf([task("a", agent.id, { cpus: 5 }), task("b", agent.id, { cpus: 5 })])], [framework.offer().id!.value!], 0);
  t.regex(framework.update().message!, /more resources/);
  s.advance(1_000);
  framework.operate([groupOf([task("a", agent.id)], { ...DEFAULT, resources: [scalar("cpus", 1)] })], [framework.offer().id!.value!], 0);
  t.regex(framework.update().message!, /less mem/);
});

test("operators and frameworks see executors, and no list of tasks has them", (t) => {
  const { s, agent, framework } = started();
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  agent.update(undefined, TaskState.TASK_RUNNING);
  s.advance(1_000);
  t.deepEqual(framework.offer().executorIds, [{ value: "e" }]);
  const rows = ask(s, { about: "state" });
  t.deepEqual(list(rows, "executors").map(({ executorInfo, agentId }) => [executorInfo!.executorId!.value, agentId!.value]), [["e", agent.id]]);
  t.deepEqual(list(rows, "tasks").map(({ taskId }) => taskId!.value), ["a"]);
});

test("13.1 executors wait until all masters know them, and from the first one on no older master may lead", (t) => {
  const { s, agent, framework } = started();
  s.step({ kind: "compatibility", compatibility: { format: 1, canSeal: false } });
  framework.accept([executorTask("a", agent.id)], undefined, 0);
  t.regex(framework.update().message!, /upgrade all masters/);
  t.is(s.tables.meta!.format, 1);
  s.step({ kind: "compatibility", compatibility: { format: 2, canSeal: false } });
  s.advance(1_000);
  framework.accept([executorTask("b", agent.id)], undefined, 0);
  t.is(s.tables.meta!.format, 2);
  t.truthy(s.tables.executorOn(agent.id, framework.id, "e"));
});

test("13.8 a long message for an executor goes in parts, a step for each", (t) => {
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
