import test from "ava";
import { TaskUpdate } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { RegistryWriter } from "../../../../src/master/registry-writer.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent, running } from "../kit/scenes.ts";

test("6.1, 7.1, 7.3 a task is launched, runs, ends and is forgotten; its row goes to history", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const framework = s.subscribe(AWARE);
  framework.launch(agent, "t1");
  t.is(agent.received("launch").length, 1);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_STAGING);

  agent.run("t1");
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  t.deepEqual(s.milestones, ["agentsConfirmed", "firstLaunch"]);
  const status = agent.update("t1", TaskState.TASK_FINISHED);
  framework.acknowledge(status);
  t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, status.uuid!);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_FINISHED, "the agent forgets first");

  agent.forget("t1");
  t.is(s.taskRow("t1"), undefined);
  t.is(s.historyRow("t1")!.state, TaskState.TASK_FINISHED);
});

test("13.4 the data of a status reaches the framework and never the registry", (t) => {
  const { s, agent, framework } = running();
  agent.update("t1", TaskState.TASK_FINISHED, { data: new Uint8Array([1, 2]) });
  t.deepEqual(framework.receivedUpdates("t1").at(-1)!.data, new Uint8Array([1, 2]));
  t.is(s.taskRow("t1")!.status!.data, undefined);
});

test("7.2 a status speaks of the task its launch is, by its agent; none of them speaks as a master", (t) => {
  const { s, agent, framework } = running();
  const { launchId } = s.taskRow("t1")!;
  const status = { taskId: { value: "other" }, agentId: { value: "else" }, state: TaskState.TASK_FINISHED, source: 0 as const, uuid: new Uint8Array(16) };
  agent.sendUpdate({ ...TaskUpdate.fromPartial({ launchId, seq: 2, latestState: TaskState.TASK_FINISHED }), status });
  const told = framework.receivedUpdates("t1").at(-1)!;
  t.like(told, { state: TaskState.TASK_FINISHED, agentId: { value: agent.id }, source: 1 });
  t.deepEqual(told.executorId, { value: "t1" }, "a command task is its own executor, also where its agent does not say so");
  t.like(s.taskRow("t1")!.status, { taskId: { value: "t1" }, agentId: { value: agent.id } });
});

test("3.9 of a status too large for a row its gist is kept; its framework hears all of it", (t) => {
  const { s, agent, framework } = running();
  const { launchId } = s.taskRow("t1")!;
  const labels = { labels: [{ key: "k", value: "x".repeat(2_000_000) }] };
  const status = { taskId: { value: "t1" }, state: TaskState.TASK_FAILED, message: "y".repeat(2_000_000), labels, uuid: new Uint8Array(16) };
  agent.sendUpdate({ ...TaskUpdate.fromPartial({ launchId, seq: 2, latestState: TaskState.TASK_FAILED }), status });
  const row = s.taskRow("t1")!;
  t.is(row.state, TaskState.TASK_FAILED);
  t.true(new RegistryWriter().sizeOf({ table: "tasks", id: launchId, record: row }) < 10_000);
  t.true(row.status!.message!.startsWith("yyy"));
  t.is(framework.receivedUpdates("t1").at(-1)!.message!.length, 2_000_000);
});

test("3.9 a uuid that is none is not taken; the alarm belongs to the trace of the launch", (t) => {
  const { s, agent, framework } = running();
  const row = s.taskRow("t1")!;
  s.tables.apply({ table: "tasks", id: row.launchId, record: { ...row, traceparent: "trace" } });
  agent.update("t1", TaskState.TASK_FINISHED, { uuid: new Uint8Array(100) });
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  t.regex(s.alarms[0]!, /uuid/);
  t.like(s.output.find(({ kind }) => kind === "alarm"), { traceparent: "trace" });
});

test("7.2 an update said twice is forwarded twice and written once", (t) => {
  const { s, agent, framework } = running();
  const before = s.taskRow("t1");
  // The next update has the sequence number of the first.
  agent.byTask("t1").seq = 0;
  const update = agent.update("t1", TaskState.TASK_RUNNING);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "RUNNING"]);
  t.is(s.taskRow("t1"), before);
  t.deepEqual(framework.receivedUpdates("t1").at(-1)!.uuid, update.uuid);
});

test("7.2 while its framework is away an update is committed, and said again when it is back (7.1)", (t) => {
  const { s, agent, framework } = running();
  framework.disconnect();
  agent.update("t1", TaskState.TASK_FINISHED);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_FINISHED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  framework.resubscribe();
  t.deepEqual(agent.received("resendUpdates").at(-1)!.frameworkId, framework.id);
});

test("7.1 a later end that a repeated head tells of frees the resources, before anybody acknowledges it", (t) => {
  const { s, agent, framework } = running();
  t.false(s.tables.agentIndex(agent.id).used.isEmpty);
  agent.resendUpdate(TaskState.TASK_FINISHED);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  t.true(s.tables.agentIndex(agent.id).used.isEmpty);
  t.is(framework.receivedStates("t1").at(-1), "RUNNING");
});

test("7.2 the updates of a removed framework are committed and acknowledged by the leader", (t) => {
  const { s, agent, framework } = running();
  framework.teardown();
  t.is(agent.received("kill").length, 1);
  const status = agent.update("t1", TaskState.TASK_KILLED);
  t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, status.uuid!);
  t.true(s.tables.agentIndex(agent.id).used.isEmpty);
  agent.forget("t1");
  t.is(s.taskRow("t1"), undefined);
});

test("7.2, 7.1 with the removal of a framework agents are asked at once for what it did not acknowledge", (t) => {
  const { agent, framework } = running();
  agent.update("t1", TaskState.TASK_RUNNING, {}, TaskState.TASK_KILLED);
  const before = agent.received("resendUpdates").length;
  framework.teardown();
  t.deepEqual(agent.received("resendUpdates").slice(before).map(({ frameworkId }) => frameworkId), [framework.id]);
});

test("7.2 an update of a task in history is acknowledged by the leader", (t) => {
  const { s, agent } = running();
  const update = agent.update("t1", TaskState.TASK_FINISHED);
  agent.forget("t1");
  agent.resendUpdate();
  t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, update.uuid!);
  t.is(s.taskRow("t1"), undefined);
});

test("7.4 the first end stands: a later one is acknowledged by the leader and not forwarded", (t) => {
  const { s, agent, framework } = running();
  agent.update("t1", TaskState.TASK_FINISHED);
  const late = agent.update("t1", TaskState.TASK_FAILED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "FINISHED"]);
  t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, late.uuid!);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_FINISHED);
});

test("12.2 the words of an unconfirmed agent, and of one that does not hold the task, change nothing", (t) => {
  const { s, agent, framework } = running();
  const other = confirmedAgent(s, "b");
  const held = [...agent.held.values()][0]!;
  other.held.set(held.launch.launchId, { ...held, seq: 8 });
  other.update("t1", TaskState.TASK_FAILED);
  t.regex(s.alarms.at(-1)!, /agent .* sent an update of launch .*, which belongs to/);
  agent.disconnect();
  agent.connect();
  agent.update("t1", TaskState.TASK_FAILED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
});

test("7.3 an acknowledgement for another agent or an unknown task is dropped", (t) => {
  const { s, agent, framework } = running();
  const other = confirmedAgent(s, "b");
  framework.acknowledge({ agentId: { value: other.id }, taskId: { value: "t1" }, uuid: new Uint8Array(16) });
  framework.acknowledge({ agentId: { value: agent.id }, taskId: { value: "t9" }, uuid: new Uint8Array(16) });
  t.is(agent.received("acknowledge").length + other.received("acknowledge").length, 0);
});

test("7.3 a task forgotten before its framework heard of its end is ended by the master's word", (t) => {
  const { s, agent, framework } = running();
  agent.forget("t1");
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "GONE"]);
  t.is(framework.receivedUpdates("t1").at(-1)!.uuid, undefined);
  t.is(s.alarms.length, 1);
});

test("3.5 with a full store no update is taken that would have to be written; with room again the agent is asked to say it", (t) => {
  const { s, agent, framework } = running();
  s.step({ kind: "readOnly", on: true, reason: "full" });
  agent.update("t1", TaskState.TASK_FINISHED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  const asked = agent.received("resendUpdates").length;
  s.step({ kind: "readOnly", on: false, reason: "" });
  t.deepEqual(agent.received("resendUpdates").slice(asked), [{ frameworkId: framework.id }]);
  agent.resendUpdate();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "FINISHED"]);
});

test("3.5, 7.3 what an agent forgot while the store was full leaves the registry once it takes writes", (t) => {
  const { s, agent } = running();
  agent.update("t1", TaskState.TASK_FINISHED);
  s.step({ kind: "readOnly", on: true, reason: "full" });
  agent.forget("t1");
  t.truthy(s.taskRow("t1"));
  s.step({ kind: "readOnly", on: false, reason: "" });
  t.is(s.taskRow("t1"), undefined);
  t.is(s.tables.history.size, 1);
});

test("4.2 history is a ring: the keyspace of a framework's finished tasks is bounded", (t) => {
  const { s, agent, framework } = running();
  const record = s.taskRow("t1")!;
  s.tables.apply({ table: "history", id: `${framework.id}/999`, record: { task: { ...record, launchId: "f".repeat(32) }, at: 1, number: 999 } });
  agent.update("t1", TaskState.TASK_FINISHED);
  agent.forget("t1");
  t.is(s.tables.history.get(`${framework.id}/0`)!.number, 1000);
});
