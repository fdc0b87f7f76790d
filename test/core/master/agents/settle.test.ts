import test from "ava";
import { isDeliverable } from "../../../../src/core/registry/task-view.ts";
import { type HeldTask, Launch, Refusal_Kind, TaskUpdate } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { FrameworkInfo, TaskInfo, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Scenario } from "../kit/scenario.ts";
import { launched, running } from "../kit/scenes.ts";

const { TASK_RUNNING, TASK_FINISHED, TASK_STAGING, TASK_DROPPED, TASK_KILLING } = TaskState;
/** The restore of a backup from before the first leader of a scenario. */
const OLD_BACKUP = { generation: 2, lastEpochBefore: { generation: 1, revision: 50 } };

test("9.3 a started task that its agent no longer has is GONE, is told, and goes to history", (t) => {
  const { s, agent, framework } = running();
  agent.held.clear();
  agent.restartAndList();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "GONE"]);
  t.true(agent.confirmed);
  t.true(s.tables.agentIndex(agent.id).used.isEmpty);
  s.advance(61_000);
  t.is(s.taskRow("t1"), undefined);
  t.is(s.historyRow("t1")!.state, TaskState.TASK_GONE);
});

test("9.3 of a task that vanished its container and agent stay known", (t) => {
  const { s, agent, framework } = running();
  const containerStatus = { containerId: { value: "c1" }, networkInfos: [] };
  const { launchId } = s.taskRow("t1")!;
  const status = { state: TASK_KILLING, uuid: new Uint8Array(16), containerStatus };
  agent.sendUpdate({ ...TaskUpdate.fromPartial({ launchId, seq: 2, latestState: TASK_KILLING }), status });
  agent.held.clear();
  agent.restartAndList();
  t.like(framework.receivedUpdates("t1").at(-1), { state: TaskState.TASK_GONE, agentId: { value: agent.id }, executorId: { value: "t1" }, containerStatus });
  t.like(s.taskRow("t1")!.status, { containerStatus });
});

test("9.4 the agent hears of its confirmation only after its settlements are written and told", (t) => {
  const { s, agent } = running();
  agent.held.clear();
  s.clearOutput();
  agent.restartAndList();
  const kinds = s.output.map((word) => (word.kind === "agent" ? word.message.body!.$case : word.kind));
  t.true(kinds.indexOf("event") < kinds.indexOf("confirm"));
});

test("4.5 what the master ended stays in the registry until its framework heard of it", (t) => {
  const { s, agent, framework } = running();
  framework.disconnect();
  agent.held.clear();
  agent.restartAndList();
  s.advance(30_000);
  t.true(s.taskRow("t1")!.settled);
  s.failover();
  agent.connectAndReport();
  t.is(agent.received("listWanted").length, 0);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["GONE"]);
  s.advance(61_000);
  t.is(s.taskRow("t1"), undefined);
});

test("9.3 a task that ended and was forgotten while nobody listened goes to history, in silence", (t) => {
  const { s, agent, framework } = running();
  agent.update("t1", TASK_FINISHED);
  agent.held.clear();
  agent.restartAndList();
  t.is(s.historyRow("t1")!.state, TASK_FINISHED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "FINISHED"]);
});

test("9.3, 7.4 an end that only the leader knew of is told as it was, not as GONE", (t) => {
  const { agent, framework } = running();
  agent.resendUpdate(TASK_FINISHED);
  agent.disconnect();
  agent.held.clear();
  agent.restartAndList();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "RUNNING", "FINISHED"]);
});

test("6.3 a task accepted but not started before the agent's restart is started when its order still stands", (t) => {
  const { agent } = launched();
  const { launchId } = agent.hold("t1", TASK_STAGING, true);
  agent.disconnect();
  agent.restartAndList();
  t.deepEqual(agent.received("settle"), [{ start: [launchId], cancel: [], forget: [] }]);
  t.is(agent.received("launch").length, 0);
});

test("6.3, 6.4 a task killed before it was started is cancelled, and KILLED is said", (t) => {
  const { agent, framework } = launched();
  const { launchId } = agent.hold("t1", TASK_STAGING, true);
  agent.disconnect();
  framework.kill("t1");
  agent.restartAndList();
  t.deepEqual(agent.received("settle"), [{ start: [], cancel: [launchId], forget: [] }]);
  t.deepEqual(framework.receivedStates("t1"), ["KILLED"]);
});

test("6.2 what was announced unreachable never starts late: it is DROPPED when the agent is back", (t) => {
  const { s, agent, framework } = launched();
  agent.disconnect();
  s.advance(80_000);
  t.deepEqual(framework.receivedStates("t1"), ["UNREACHABLE"]);
  agent.connect();
  agent.report();
  agent.report({ listed: true });
  t.true(agent.confirmed);
  t.is(agent.received("launch").length, 0);
  t.deepEqual(framework.receivedStates("t1"), ["UNREACHABLE", "DROPPED"]);
});

test("6.2 an order stands for its term and its generation, and for an agent that is in", (t) => {
  const { s, agent } = launched();
  const { tables } = s;
  const order = s.taskRow("t1")!;
  const row = s.agentRow(agent);
  t.true(isDeliverable(tables, order, 1));
  t.false(isDeliverable(tables, order, 2));
  t.false(isDeliverable(tables, { ...order, kill: { graceMs: 0, at: 0 } }, 1));
  tables.apply({ table: "agents", id: agent.id, record: { ...row, term: row.term + 1 } });
  t.false(isDeliverable(tables, order, 1));
  tables.apply({ table: "agents", id: agent.id, record: { ...row, standing: { $case: "goneAt", value: 1 } } });
  t.false(isDeliverable(tables, order, 1));
});

test("6.2 a task accepted before its agent was announced unreachable goes on", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1");
  agent.disconnect();
  s.advance(80_000);
  agent.restartAndList();
  agent.update("t1", TASK_RUNNING);
  t.deepEqual(framework.receivedStates("t1"), ["UNREACHABLE", "STAGING", "RUNNING"]);
});

test("9.3 what the master ended and its agent runs after all is killed, with an alarm", (t) => {
  const { s, agent, framework } = running();
  const task = [...agent.held.values()][0]!;
  agent.held.clear();
  framework.disconnect();
  agent.restartAndList();
  agent.held.set(task.launch.launchId, task);
  s.clearOutput();
  agent.restartAndList();
  t.is(agent.received("kill")[0]!.launchId, task.launch.launchId);
  t.regex(s.alarms[0]!, /told that it had ended/);
});

test("9.3 a task of history that its agent still holds is forgotten", (t) => {
  const { agent } = running();
  agent.update("t1", TASK_FINISHED);
  const task = [...agent.held.values()][0]!;
  agent.forget("t1");
  agent.held.set(task.launch.launchId, { ...task, state: TASK_FINISHED });
  agent.disconnect();
  agent.restartAndList();
  t.deepEqual(agent.received("settle")[0]!.forget, [task.launch.launchId]);
});

test("13.2 after a restore, what the agents run beyond the backup is adopted, with its framework", (t) => {
  const { s, agent, framework } = running();
  loseRows(s, "t1", framework.id);
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  t.deepEqual(agent.received("listWanted"), [{ withInfos: true }]);
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(s.taskRow("t1")!.state, TASK_RUNNING);
  t.true(s.taskRow("t1")!.adopted);
  t.is(s.tables.frameworks.get(framework.id)!.standing!.$case, "disconnectedAt");
  framework.resubscribe();
  agent.update("t1", TASK_FINISHED);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "FINISHED"]);
});

test("13.2, 13.9 operators that follow the events hear of what is adopted", (t) => {
  const { s, agent, framework } = running();
  loseRows(s, "t1", framework.id);
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  s.clearOutput();
  agent.report({ listed: true }, true);
  const kinds = s.output.flatMap((word) => (word.kind === "notice" ? word.event.event!.$case : []));
  t.deepEqual(kinds.slice(0, 2), ["framework", "task"]);
});

test("13.2, 7.1 of a task adopted after its end the framework still hears what it had not acknowledged, in order", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1", TASK_FINISHED);
  loseRows(s, "t1", framework.id);
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.is(s.taskRow("t1")!.latestState, TASK_FINISHED);
  framework.resubscribe();
  agent.update("t1", TASK_RUNNING, {}, TASK_FINISHED);
  agent.update("t1", TASK_FINISHED);
  t.deepEqual(s.alarms, []);
  t.deepEqual(framework.receivedStates("t1").slice(-2), ["RUNNING", "FINISHED"]);
});

for (const kind of ["adopted", "in the backup", "running in the backup"]) {
  test(`13.2, 7.3 an end that was sent before a restore may be acknowledged after it, for a task that is ${kind}`, (t) => {
    const { s, agent, framework } = running();
    const end = { ...framework.receivedUpdates("t1").at(-1)!, state: TASK_FINISHED, uuid: new Uint8Array(16).fill(9) };
    if (kind === "running in the backup") agent.byTask("t1").state = TASK_FINISHED;
    else agent.resendUpdate(TASK_FINISHED);
    if (kind === "adopted") loseRows(s, "t1", framework.id);
    s.failover(OLD_BACKUP);
    agent.connect();
    agent.report();
    agent.report({ listed: true }, true);
    framework.resubscribe();
    const knowsEnd = kind !== "running in the backup";
    t.like(s.taskRow("t1"), { state: TASK_RUNNING, latestState: knowsEnd ? TASK_FINISHED : TASK_RUNNING });
    framework.acknowledge(end);
    t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, end.uuid);
    agent.forget("t1");
    t.is(framework.receivedStates("t1").at(-1), knowsEnd ? "FINISHED" : "GONE");
    t.deepEqual(s.alarms, []);
  });
}

test("7.3 without a restore, it is an alarm if an agent forgets an end that no leader has sent", (t) => {
  const { s, agent } = running();
  agent.resendUpdate(TASK_FINISHED);
  agent.forget("t1");
  t.regex(s.alarms.join(), /has forgotten launch/);
});

test("13.2, 7.1 a row that is behind what its framework acknowledged after the backup catches up, and the framework is told", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1", TASK_RUNNING);
  s.failover({ generation: 2 });
  agent.connect();
  agent.report({ listed: true });
  t.is(s.taskRow("t1")!.state, TASK_RUNNING);
  t.is(s.taskRow("t1")!.latestState, TASK_RUNNING);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1").slice(-1), ["RUNNING"]);
  framework.reconcile();
  t.deepEqual(framework.receivedStates("t1").slice(-1), ["RUNNING"]);
  agent.update("t1", TASK_FINISHED);
  t.deepEqual(framework.receivedStates("t1").slice(-1), ["FINISHED"]);
  t.deepEqual(s.alarms, []);
});

test("13.2, 7.1 nor is it ahead of what its framework hears again: no state is told after a later one", (t) => {
  const { s, agent, framework } = running();
  agent.byTask("t1").listedAs = { state: TASK_KILLING, toldState: TASK_RUNNING };
  s.failover({ generation: 2 });
  agent.connect();
  agent.report({ listed: true });
  t.like(s.taskRow("t1"), { state: TASK_RUNNING, latestState: TASK_KILLING });
  framework.resubscribe();
  agent.update("t1", TASK_RUNNING, {}, TASK_KILLING);
  agent.update("t1", TASK_KILLING);
  agent.update("t1", TaskState.TASK_KILLED);
  t.deepEqual(framework.receivedStates("t1").slice(-4), ["RUNNING", "RUNNING", "KILLING", "KILLED"]);
  t.deepEqual(s.alarms, []);
});

test("13.2, 7.1 the same holds for a task that is adopted", (t) => {
  const { s, agent, framework } = running();
  agent.byTask("t1").listedAs = { state: TASK_RUNNING, toldState: TaskState.TASK_STARTING };
  loseRows(s, "t1", framework.id);
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.like(s.taskRow("t1"), { state: TaskState.TASK_STARTING, latestState: TASK_RUNNING });
  framework.resubscribe();
  agent.update("t1", TaskState.TASK_STARTING, {}, TASK_RUNNING);
  agent.update("t1", TASK_RUNNING);
  t.deepEqual(framework.receivedStates("t1").slice(-3), ["STARTING", "STARTING", "RUNNING"]);
});

test("13.2 what an agent says that its framework was told counts only if a task can be in that state and go on", (t) => {
  for (const toldState of [TASK_FINISHED, TaskState.TASK_UNREACHABLE, 99, undefined]) {
    const { s, agent, framework } = running();
    agent.byTask("t1").listedAs = { state: TASK_KILLING, toldState };
    loseRows(s, "t1", framework.id);
    s.failover(OLD_BACKUP);
    agent.connect();
    agent.report();
    agent.report({ listed: true }, true);
    t.like(s.taskRow("t1"), { state: TASK_KILLING, latestState: TASK_KILLING }, String(toldState));
  }
});

test("13.2 a framework that is there before its agent hears of a row that catches up, once", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1", TASK_RUNNING);
  s.failover({ generation: 2 });
  framework.resubscribe();
  agent.connect();
  agent.report({ listed: true });
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  // Later lists are about updates that are still to come: those say what is new.
  const { state, agentTerm } = s.taskRow("t1")!;
  agent.hold("t1", TASK_KILLING);
  agent.disconnect();
  agent.connect();
  agent.report({ listed: true });
  t.is(s.taskRow("t1")!.state, state);
  t.is(s.taskRow("t1")!.agentTerm, agentTerm);
  agent.update("t1", TASK_KILLING);
  t.is(s.taskRow("t1")!.state, TASK_KILLING);
  t.deepEqual(s.alarms, []);
});

test("13.2 a task that its agent refused is adopted as that: nobody hears that it runs", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1", TASK_DROPPED);
  loseRows(s, "t1", framework.id);
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  framework.resubscribe();
  framework.reconcile();
  agent.update("t1", TASK_DROPPED);
  t.deepEqual(s.alarms, []);
  t.deepEqual([...new Set(framework.receivedStates("t1"))], ["DROPPED"]);
});

test("13.2, 1.4 a framework that the leadership of the backup registered after it keeps its tasks, and comes back", (t) => {
  const { s, agent, framework } = running();
  t.true(framework.id.startsWith("1-100-"));
  loseRows(s, "t1", framework.id);
  s.failover({ generation: 2 });
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.deepEqual(agent.received("kill"), []);
  t.is(s.taskRow("t1")!.state, TASK_RUNNING);
  const { id } = framework;
  framework.resubscribe();
  t.is(s.state.subscriptions.byFramework.get(id)?.id, String(framework.session));
});

test("13.2 an agent whose row the backup lacks keeps its id and its tasks", (t) => {
  const { s, agent, framework } = running();
  const { id } = agent;
  loseRows(s, "t1", framework.id);
  s.tables.apply({ table: "agents", id, record: undefined });
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.is(agent.id, id);
  t.is(s.taskRow("t1")!.agentId, id);
});

test("6.2, 13.2 rows of an older generation are never delivered", (t) => {
  const { s, agent, framework } = launched();
  s.failover({ generation: 2 });
  framework.resubscribe();
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.is(agent.received("launch").length, 0);
  t.deepEqual(framework.receivedStates("t1"), ["DROPPED"]);
});

test("9.3 what cannot be adopted is left running and counted as used; its agent joins all the same", (t) => {
  const { s, agent, framework } = running();
  loseRows(s, "t1", framework.id);
  agent.byTask("t1").listedAs = { framework: undefined };
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.regex(s.alarms[0]!, /cannot be adopted/);
  t.is(s.state.allocator.available(agent.id).scalar("cpus"), 7_000);
});

test("9.3 a task of a removed framework that the registry does not know is killed", (t) => {
  const { s, agent, framework } = running();
  framework.teardown();
  s.tables.apply({ table: "tasks", id: s.taskRow("t1")!.launchId, record: undefined });
  s.failover();
  agent.restartAndList();
  t.is(agent.received("kill").length, 1);
});

test("9.3 a task nobody knows is left running and counted as used, with an alarm, until it ends", (t) => {
  const { s, agent } = running();
  s.tables.apply({ table: "tasks", id: s.taskRow("t1")!.launchId, record: undefined });
  s.failover();
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(agent.received("kill").length, 0);
  t.regex(s.alarms[0]!, /not in the registry/);
  t.is(s.state.allocator.available(agent.id).scalar("cpus"), 7_000);
  agent.update("t1", TASK_FINISHED);
  t.is(agent.received("acknowledge").length, 1);
  t.is(s.state.allocator.available(agent.id).scalar("cpus"), 8_000);
});

test("9.3 what a journal that was stalled brings back after a power failure is forgotten or cancelled, and no alarm", (t) => {
  const { s, agent, framework } = running();
  s.tables.apply({ table: "tasks", id: s.taskRow("t1")!.launchId, record: undefined });
  agent.held.clear();
  const launch = (launchId: string, value: string) => Launch.fromPartial({ launchId, framework: framework.info, task: { taskId: { value } }, role: "*" });
  const held = [launch("a".repeat(32), "t1"), launch("b".repeat(32), "t2")];
  agent.holdLaunch(held[0]!, TaskState.TASK_GONE);
  agent.holdLaunch(held[1]!, TASK_STAGING, true);
  agent.restartAndList();
  t.deepEqual(agent.received("settle").map(({ forget, cancel }) => ({ forget, cancel })), [{ forget: [held[0]!.launchId], cancel: [held[1]!.launchId] }]);
  t.deepEqual(s.alarms, []);
  t.is(s.state.allocator.available(agent.id).scalar("cpus"), 8_000);
});

test("9.3 more than one vanished task on an agent is an alarm", (t) => {
  const { s, agent, framework } = running();
  s.advance(1_100);
  framework.launch(agent, "t2");
  agent.run("t2");
  agent.held.clear();
  agent.restartAndList();
  t.regex(s.alarms[0]!, /2 started tasks/);
});

test("3.9, 13.2 what is too large or is none is not adopted: it is left running, and its agent joins", (t) => {
  const strange: Partial<HeldTask>[] = [
    { info: TaskInfo.fromPartial({ taskId: { value: "t1" }, data: new Uint8Array(2_000_000) }) },
    { framework: FrameworkInfo.fromPartial({ name: "x".repeat(1_000_000) }) },
    { framework: FrameworkInfo.fromPartial({ failoverTimeout: Number.NaN }) },
    { state: 9_999 },
    { role: "a//b" },
    { taskId: "a/b" },
  ];
  for (const wrong of strange) {
    const { s, agent, framework } = running();
    loseRows(s, "t1", framework.id);
    const held = agent.byTask("t1");
    const named = wrong.framework === undefined ? {} : { framework: { ...wrong.framework, id: { value: framework.id } } };
    const info = wrong.taskId === undefined ? {} : { info: { ...held.launch.task!, taskId: { value: wrong.taskId } } };
    held.listedAs = { ...info, ...wrong, ...named };
    s.failover(OLD_BACKUP);
    agent.connect();
    agent.report();
    agent.report({ listed: true }, true);
    t.true(agent.confirmed);
    t.is(s.tables.tasks.size, 0);
    t.regex(s.alarms[0]!, /cannot be adopted/);
  }
});

test("9.3 a list of very many tasks nobody knows is one alarm", (t) => {
  const { s, agent } = running();
  const held = agent.byTask("t1");
  for (let i = 0; i < 500; i++) {
    const launchId = i.toString(16).padStart(32, "0");
    agent.held.set(launchId, { ...held, listedAs: { launchId, taskId: `s${i}` } });
  }
  agent.restartAndList();
  t.is(s.alarms.length, 1);
  t.regex(s.alarms[0]!, /task s0 .*not in the registry \(and 499 more like it\)/);
});

test("9.4, 13.8 a long list is settled some at a time, and its agent is back only when all of it is", (t) => {
  const { s, agent, framework } = restored(200);
  const known: number[] = [];
  s.betweenSteps = () => {
    known.push(s.tables.tasks.size);
    t.false(agent.confirmed);
    t.is(s.agentRow(agent).generation, 1);
  };
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(s.tables.tasks.size, 200);
  t.true(known.length > 2 && known.every((now, i) => now - (known[i - 1] ?? 0) <= 50), `${known}`);
  framework.resubscribe();
  framework.reconcile();
  t.is(framework.receivedStates("t199").at(-1), "RUNNING");
});

test("9.4 while a list is settled nobody else is taken for its agent, and of what is still to come nothing is said", (t) => {
  const { s, agent, framework } = restored(100);
  s.tables.apply({ table: "agents", id: agent.id, record: undefined });
  s.advance(80_000);
  framework.resubscribe();
  const clone = agent.copy();
  clone.incarnation = { starts: 7, nonce: "p7" };
  let tried = false;
  s.betweenSteps = () => {
    if (tried) return;
    tried = true;
    clone.connect();
    clone.report({ listed: true });
    framework.call({ type: Call_Type.RECONCILE, reconcile: { tasks: [{ taskId: { value: "t99" } }, { taskId: { value: "t99" }, agentId: { value: agent.id } }] } });
  };
  agent.report({ listed: true }, true);
  t.true(tried && agent.confirmed && !clone.confirmed);
  t.is(clone.received("refusal")[0]!.kind, Refusal_Kind.KIND_LATER);
  t.deepEqual(framework.receivedStates("t99"), ["RUNNING"]);
});

test("9.4 an agent whose stream ends while its list is settled is asked for it again", (t) => {
  const { s, agent } = restored(100);
  let ended = false;
  s.betweenSteps = () => {
    if (!ended) agent.disconnect();
    ended = true;
  };
  agent.report({ listed: true }, true);
  t.true(ended && !agent.confirmed);
  agent.connect();
  agent.report();
  t.deepEqual(agent.received("listWanted"), [{ withInfos: true }]);
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(s.tables.tasks.size, 100);
  t.deepEqual(s.alarms, []);
});

/** An agent that runs so many tasks, and is asked for its list by a registry that knows none of them. */
function restored(tasks: number) {
  const all = running();
  const { s, agent, framework } = all;
  loseRows(s, "t1", framework.id);
  const held = agent.byTask("t1");
  agent.held.clear();
  for (let i = 0; i < tasks; i++) {
    const launchId = i.toString(16).padStart(32, "0");
    const task = { ...held.launch.task!, taskId: { value: `t${i}` }, resources: [] };
    agent.held.set(launchId, { ...held, launch: { ...held.launch, launchId, task } });
  }
  s.failover(OLD_BACKUP);
  agent.connect();
  agent.report();
  return all;
}

/** As a backup that is older than the task would have it. */
function loseRows(s: Scenario, taskId: string, frameworkId: string): void {
  s.tables.apply({ table: "tasks", id: s.taskRow(taskId)!.launchId, record: undefined });
  s.tables.apply({ table: "frameworks", id: frameworkId, record: undefined });
}
