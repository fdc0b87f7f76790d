/** The responses and events of the Mesos operator API, tested on the leader's state machine. */
import test from "ava";
import { responseOf } from "../../../../src/api/master/mesos-responses.ts";
import { runQuery, type ClusterQuery, type Row } from "../../../../src/core/views/mesos/queries.ts";
import { DiscoveryInfo, FrameworkInfo_Capability_Type as Capability, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { MesosSubscriber } from "../../../support/mesos-subscriber.ts";
import { operationsOf } from "../../../support/operations.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { type FrameworkDouble, task } from "../kit/framework-double.ts";
import { queryLeader, list, newSubscriber } from "./mesos-queries.ts";
import { Scenario } from "../kit/scenario.ts";

const namesOf = (tasks: readonly { taskId?: { value?: string | undefined } | undefined }[]) => tasks.map(({ taskId }) => taskId!.value!);

function launch(framework: FrameworkDouble, agent: AgentDouble, ...names: readonly string[]): void {
  const offer = [...framework.offers.values()].find(({ agentId }) => agentId!.value === agent.id)!;
  framework.accept(
    names.map((name) => task(name, agent.id, { cpus: 0.01, mem: 1 })),
    [offer.id!.value!],
    0,
  );
}

function end(framework: FrameworkDouble, agent: AgentDouble, name: string): void {
  agent.update(name, TaskState.TASK_FINISHED);
  framework.acknowledge();
}

const partitionAware = { capabilities: [{ type: Capability.PARTITION_AWARE }], failoverTimeout: 60 };

test("13.15 each task appears in the right Mesos list, with the states that it went through", (t) => {
  const s = new Scenario();
  const [near, far] = [s.agent(), s.agent()];
  const framework = s.subscribe({
    ...partitionAware,
    capabilities: [...partitionAware.capabilities, { type: Capability.MULTI_ROLE }],
    roles: ["web"],
  });
  launch(framework, near, "over", "here");
  launch(framework, far, "lost");
  near.update("here", TaskState.TASK_RUNNING);
  near.update("over", TaskState.TASK_RUNNING);
  framework.acknowledge();
  end(framework, near, "over");
  far.disconnect();
  s.advance(80_000);
  const rows = queryLeader(s, { about: "tasks" });
  t.deepEqual(namesOf(list(rows, "tasks")), ["here"]);
  t.deepEqual(namesOf(list(rows, "unreachableTasks")), ["lost"]);
  t.deepEqual(namesOf(list(rows, "completedTasks")), ["over"]);
  const [over] = list(rows, "completedTasks");
  t.deepEqual(
    over!.statuses.map(({ state }) => state),
    [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED],
  );
  t.is(over!.state, TaskState.TASK_FINISHED);
  t.is(over!.resources[0]!.allocationInfo?.role, "web");
  const [lost] = list(rows, "unreachableTasks");
  t.like(lost!.statuses.at(-1), { state: TaskState.TASK_UNREACHABLE, agentId: { value: far.id } });
  s.operator({ $case: "markAgentGone", value: { agentId: near.id } });
  const [gone] = list(queryLeader(s, { about: "tasks" }), "completedTasks").filter(({ taskId }) => taskId!.value === "here");
  t.is(gone!.state, TaskState.TASK_GONE_BY_OPERATOR);
});

test("13.15 a snapshot read in parts shows the state at its start, and later changes follow as events", (t) => {
  const s = new Scenario();
  const agents = Array.from({ length: 4 }, () => s.agent());
  const framework = s.subscribe(partitionAware);
  const removed = s.subscribe({ ...partitionAware, name: "removed" }, { suppressedRoles: ["*"] });
  for (const [n, agent] of agents.entries()) launch(framework, agent, ...Array.from({ length: 200 }, (_, i) => `${n}-${i}`));
  for (const agent of agents) agent.update(`${agents.indexOf(agent)}-0`, TaskState.TASK_RUNNING);
  s.advance(2_000);
  const before = newSubscriber(s).known;
  const subscriber = new MesosSubscriber();
  let parts = 0;
  const start = s.words.length;
  const rows = queryLeader(s, { about: "snapshot" }, () => {
    parts += 1;
    end(framework, agents[0]!, `0-${parts}`);
    if (parts === 1) launch(framework, agents[1]!, "new");
    if (parts === 2) s.agent();
    if (parts === 2) agents[3]!.disconnect();
    if (parts === 3)
      s.step({
        kind: "mesosOrder",
        token: s.token(),
        caller: { principal: "" },
        call: { type: 31, teardown: { frameworkId: { value: removed.id } } },
      });
    if (parts === 3) s.advance(80_000);
  });
  t.true(parts >= 3);
  subscriber.snapshot(responseOf("state", rows).getState!);
  t.deepEqual(subscriber.known, before);
  for (const output of s.words.slice(start)) if (output.kind === "mesosEvent") subscriber.receive(output.event);
  t.deepEqual(subscriber.known, newSubscriber(s).known);
});

test("13.15 after a failover all agents are listed immediately, and a framework is recovered until it resubscribes", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe(partitionAware);
  s.failover({ leaderlessMs: 100 });
  const [first] = list(queryLeader(s, { about: "agents" }), "agents");
  t.like(first, { active: true, agentInfo: { id: { value: agent.id } } });
  t.like(list(queryLeader(s, { about: "frameworks" }), "frameworks")[0], { active: false, connected: false, recovered: true });
  agent.connect();
  framework.subscribe();
  const [back] = list(queryLeader(s, { about: "agents" }), "agents");
  t.true(back!.reregisteredTime!.nanoseconds! >= back!.registeredTime!.nanoseconds!);
  t.like(list(queryLeader(s, { about: "frameworks" }), "frameworks")[0], { active: true, connected: true, recovered: false });
  agent.disconnect();
  t.false(list(queryLeader(s, { about: "agents" }), "agents")[0]!.active);
});

test("labels and discovery of a task, and labels of its statuses, are shown as they were given", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe(partitionAware);
  const labels = {
    labels: [
      { key: "team", value: "web" },
      { key: "team", value: "db" },
    ],
  };
  const discovery = { visibility: 2 as const, name: "t1.web", ports: { ports: [{ number: 31_000, name: "http", protocol: "tcp" }] } };
  framework.accept([task("t1", agent.id, { labels, discovery })]);
  agent.update("t1", TaskState.TASK_RUNNING, { labels });
  t.deepEqual(framework.update().labels, labels);
  const [shown] = list(queryLeader(s, { about: "tasks" }), "tasks");
  t.deepEqual([shown!.labels, shown!.discovery, shown!.statuses.at(-1)!.labels], [labels, DiscoveryInfo.fromPartial(discovery), labels]);
});

test("13.15 a task of a torn-down framework is listed in its actual state until it ends", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe(partitionAware);
  launch(framework, agent, "t1");
  agent.update("t1", TaskState.TASK_RUNNING);
  s.operator({ $case: "teardownFramework", value: { frameworkId: framework.id } });
  const rows = queryLeader(s, { about: "state" });
  t.is(list(rows, "completedFrameworks")[0]!.frameworkInfo!.id!.value, framework.id);
  t.is(list(rows, "tasks")[0]!.state, TaskState.TASK_RUNNING);
  agent.update("t1", TaskState.TASK_KILLED);
  t.deepEqual(
    list(queryLeader(s, { about: "state" }), "completedTasks").map(({ state }) => state),
    [TaskState.TASK_KILLED],
  );
});

test("13.15 a health change causes an event although the state is unchanged", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe(partitionAware);
  launch(framework, agent, "t1");
  agent.update("t1", TaskState.TASK_RUNNING);
  framework.acknowledge();
  newSubscriber(s);
  const start = s.words.length;
  agent.update("t1", TaskState.TASK_RUNNING, { healthy: false });
  const updates = s.words.slice(start).flatMap((output) => (output.kind === "mesosEvent" ? output.event.taskUpdated : []));
  t.deepEqual(
    updates.map((update) => [update?.state, update?.status?.healthy]),
    [[TaskState.TASK_RUNNING, false]],
  );
});

test("13.15 no event is sent for an already completed task when its agent returns without it", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const framework = s.subscribe(partitionAware);
  launch(framework, agent, "t1");
  agent.update("t1", TaskState.TASK_RUNNING, {}, TaskState.TASK_FINISHED);
  agent.disconnect();
  s.advance(80_000);
  const subscriber = newSubscriber(s);
  const start = s.words.length;
  agent.held.clear();
  agent.connect();
  for (const output of s.words.slice(start)) if (output.kind === "mesosEvent") subscriber.receive(output.event);
  t.deepEqual(subscriber.known, newSubscriber(s).known);
  t.is(list(queryLeader(s, { about: "tasks" }), "completedTasks")[0]!.state, TaskState.TASK_FINISHED);
});

test("roles come from frameworks, weights and reservations, and include the resources of their descendants", (t) => {
  const s = new Scenario();
  const agent = s.agent({ resources: "cpus:4;mem:1024;cpus(ads):1" });
  const framework = s.subscribe({ capabilities: [{ type: Capability.MULTI_ROLE }], roles: ["eng/web"] });
  s.operator({ $case: "setWeight", value: { role: "eng", weight: 2 } });
  s.settle();
  launch(framework, agent, "t1");
  const roles = list(queryLeader(s, { about: "roles" }), "roles").map(({ role }) => role);
  t.deepEqual(
    roles.map(({ name, weight }) => [name, weight]),
    [
      ["ads", 1],
      ["eng", 2],
      ["eng/web", 1],
    ],
  );
  const cpus = roles.map(({ resources }) => resources.find(({ name }) => name === "cpus")?.scalar?.value);
  t.deepEqual([cpus[0], cpus[1]], [undefined, cpus[2]]);
  t.deepEqual(roles[2]!.frameworks, [{ value: framework.id }]);
});

const shown = (rows: readonly Row[]): string[] =>
  namesOf(rows.flatMap((row) => (row.list.endsWith("asks") ? [row.value as { taskId?: { value?: string } }] : [])));

test("launches in any state are listed in launch order, from any offset", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const one = s.subscribe({ ...partitionAware, name: "one" });
  const launches = Array.from({ length: 12 }, (_, n) => `t${n}`);
  const run = (framework: FrameworkDouble, names: readonly string[]): void => {
    for (const name of names) {
      s.advance(2_000);
      launch(framework, agent, name);
      if (Number(name.slice(1)) % 2 === 0) end(framework, agent, name);
    }
  };
  run(one, launches.slice(0, 8));
  one.disconnect();
  const two = s.subscribe({ ...partitionAware, name: "two" });
  run(two, launches.slice(8));
  const page = (more: Partial<Extract<ClusterQuery, { about: "launches" }>>, between?: () => void) =>
    shown(queryLeader(s, { about: "launches", isOldestFirst: false, offset: 0, limit: Infinity, ...more }, between));
  t.deepEqual(page({}), launches.toReversed());
  t.deepEqual(page({ isOldestFirst: true }), launches);
  t.deepEqual(page({ offset: 3, limit: 4 }), launches.toReversed().slice(3, 7));
  t.deepEqual(page({ isOldestFirst: true, offset: 10, limit: 5 }), launches.slice(10));
  t.deepEqual(page({ frameworkId: two.id, isOldestFirst: true }), launches.slice(8));
  t.deepEqual(page({ taskId: "t4" }), ["t4"]);
  t.deepEqual(page({ taskId: "t4", frameworkId: two.id }), []);
});

test("each framework is followed by its tasks, and can be selected by id", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const one = s.subscribe({ ...partitionAware, name: "one" });
  launch(one, agent, "a", "b");
  end(one, agent, "a");
  const two = s.subscribe({ ...partitionAware, name: "two" });
  const order = (rows: readonly Row[]) => rows.map(({ list: name }) => name);
  t.deepEqual(order(queryLeader(s, { about: "tasksByFramework" })), ["frameworks", "tasks", "completedTasks", "frameworks"]);
  t.deepEqual(order(queryLeader(s, { about: "tasksByFramework", frameworkId: two.id })), ["frameworks"]);
  s.settle();
  const offered =
    list(queryLeader(s, { about: "offers", frameworkId: one.id }), "offers").length +
    list(queryLeader(s, { about: "offers", frameworkId: two.id }), "offers").length;
  t.is(offered, s.state.offers.size);
});

test("Mesos 14.4: tasks are consistent with the agents in the same response, even if agents register meanwhile", (t) => {
  const s = new Scenario();
  const near = s.agent();
  const one = s.subscribe({ ...partitionAware, name: "one" });
  launch(one, near, ...Array.from({ length: 300 }, (_, i) => `t${i}`));
  one.call({ type: Call_Type.SUPPRESS });
  const far = s.agent();
  const two = s.subscribe({ ...partitionAware, name: "two" });
  launch(two, far, "lost");
  far.disconnect();
  s.advance(80_000);
  let late: AgentDouble | undefined;
  const rows = queryLeader(s, { about: "tasksByFramework", withAgents: true }, () => {
    if (late !== undefined) return;
    far.connect();
    late = s.agent();
    launch(two, late, "new");
  });
  t.not(late, undefined);
  t.deepEqual(
    list(rows, "agents").map(({ agentInfo }) => agentInfo!.id!.value),
    [near.id],
  );
  t.is(list(rows, "tasks").length, 300);
  t.deepEqual(namesOf(list(rows, "unreachableTasks")), ["lost"]);
  t.deepEqual(namesOf(list(queryLeader(s, { about: "tasksByFramework", frameworkId: two.id }), "tasks")), ["lost", "new"]);
});

test("Mesos 14.3: task counts per framework and agent are computed without scanning the tasks", (t) => {
  const s = new Scenario();
  const [near, far] = [s.agent(), s.agent()];
  const framework = s.subscribe(partitionAware);
  const many = Array.from({ length: 200 }, (_, i) => `t${i}`);
  launch(framework, near, ...many);
  near.update("t0", TaskState.TASK_RUNNING);
  framework.acknowledge();
  end(framework, near, "t0");
  end(framework, near, "t1");
  launch(framework, far, "lost");
  far.disconnect();
  s.advance(80_000);
  const operations = operationsOf(() => void [...runQuery(s.state.tables, s.state, { about: "taskCounts" })]);
  t.true(operations < many.length, `${operations} operations`);
  const counts = list(queryLeader(s, { about: "taskCounts" }), "taskCounts").map(({ agentId, states }) => [agentId, Object.fromEntries(states)]);
  t.deepEqual(Object.fromEntries(counts), {
    [near.id]: { [TaskState.TASK_STAGING]: many.length - 2, [TaskState.TASK_FINISHED]: 2 },
    [far.id]: { [TaskState.TASK_UNREACHABLE]: 1 },
  });
  framework.call({ type: Call_Type.TEARDOWN });
  const left = list(queryLeader(s, { about: "taskCounts" }), "taskCounts").filter(({ agentId }) => agentId === near.id);
  t.deepEqual([...left[0]!.states], [[TaskState.TASK_STAGING, many.length - 2]]);
});
