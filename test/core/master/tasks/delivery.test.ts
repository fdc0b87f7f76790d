import test from "ava";
import { violations } from "../../../../src/core/master/invariants.ts";
import { confirmedStream } from "../../../../src/core/master/state/state.ts";
import { MasterMessage } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent, launched } from "../kit/scenes.ts";
import { task } from "../kit/framework-double.ts";

test("6.1 a launch without word for 30 s on a live session is said again", (t) => {
  const { s, agent } = launched();
  s.advance(29_000);
  t.is(agent.received("launch").length, 1);
  s.advance(2_000);
  t.is(agent.received("launch").length, 2);
  agent.run("t1");
  s.advance(60_000);
  t.is(agent.received("launch").length, 2);
});

test("6.1 a launch that was lost with its session is delivered in the next one", (t) => {
  const { agent } = launched();
  agent.disconnect();
  agent.connect();
  agent.report();
  t.is(agent.received("listWanted").length, 1);
  agent.report({ listed: true });
  t.deepEqual(agent.received("launch").map(({ task }) => task!.taskId!.value), ["t1"]);
});

test("6.1 a launch committed by a leader that died is delivered by the next one", (t) => {
  const { s, agent, framework } = launched();
  s.failover();
  framework.resubscribe();
  agent.connect();
  agent.report();
  agent.report({ listed: true });
  t.is(agent.received("launch").length, 1);
  agent.run("t1");
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
});

test("6.1 a launch the agent holds without word is not said at once, but watched", (t) => {
  const { s, agent } = launched();
  agent.hold("t1");
  agent.disconnect();
  agent.connectAndReport();
  t.is(agent.received("listWanted").length, 0);
  t.is(agent.received("launch").length, 0);
  s.advance(31_000);
  t.is(agent.received("launch").length, 1);
});

test("6.4 a kill is marked, sent, and sent again on every session until the task ended", (t) => {
  const { s, agent, framework } = launched();
  agent.run("t1");
  framework.kill("t1");
  t.is(agent.received("kill").length, 1);
  t.not(s.taskRow("t1")!.kill, undefined);
  agent.disconnect();
  agent.connectAndReport();
  t.is(agent.received("kill").length, 1);
  agent.update("t1", TaskState.TASK_KILLED);
  agent.disconnect();
  agent.connectAndReport();
  t.is(agent.received("kill").length, 0);
});

test("6.4, 6.1 a kill of a launch that its agent never took is said again, and ends it when the agent shows that it lacks it", (t) => {
  for (const order of ["kill", "teardown"] as const) {
    const { s, agent, framework } = launched();
    const { launchId } = s.taskRow("t1")!;
    s.advance(5_000);
    if (order === "kill") framework.kill("t1");
    else framework.teardown();
    t.is(agent.received("kill").length, 1);
    s.advance(65_000);
    agent.pong();
    t.is(agent.received("kill").length, 3, "once more each 30 s");
    t.is(agent.received("launch").length, 1);
    s.step({ kind: "agentForgot", session: agent.session, launchIds: [launchId] });
    t.is(s.taskRow("t1")!.state, TaskState.TASK_KILLED);
    t.deepEqual(framework.receivedStates("t1"), order === "kill" ? ["KILLED"] : []);
    t.deepEqual(s.alarms, []);
    t.true(s.tables.agentIndex(agent.id).used.isEmpty);
    s.advance(65_000);
    t.is(agent.received("kill").length, 3);
    t.is(s.taskRow("t1"), undefined);
  }
});

test("6.4, 6.1 the same for a kill that waited for its agent and meets a launch it holds without word", (t) => {
  const { s, agent, framework } = launched();
  agent.hold("t1");
  agent.disconnect();
  framework.kill("t1");
  agent.connectAndReport();
  t.is(agent.received("kill").length, 1);
  s.advance(31_000);
  t.is(agent.received("kill").length, 2);
  agent.update("t1", TaskState.TASK_KILLED);
  s.advance(61_000);
  t.is(agent.received("kill").length, 2);
});

test("8.14 a kill for an unconfirmed agent is only marked; KILLED is said once the agent showed that it lacks the task", (t) => {
  const { agent, framework } = launched();
  agent.disconnect();
  framework.kill("t1");
  t.deepEqual(framework.receivedStates("t1"), []);
  agent.connect();
  t.deepEqual(framework.receivedStates("t1"), []);
  agent.report();
  agent.report({ listed: true });
  t.deepEqual(framework.receivedStates("t1"), ["KILLED"]);
  t.is(agent.received("launch").length, 0);
});

test("4.1 the tasks of a removed framework are killed on agents that come back later", (t) => {
  const { s, agent, framework } = launched();
  agent.run("t1");
  agent.disconnect();
  framework.teardown();
  t.is(s.taskRow("t1")!.kill, undefined);
  agent.connectAndReport();
  t.is(agent.received("kill").length, 1);
});

const MIB = 1024 * 1024;

/** An agent that has missed all launches of a framework with a FrameworkInfo of 200 KiB, and is back. */
function missed(count: number, taskBytes = 0) {
  const s = new Scenario();
  s.checking = false;
  const agent = confirmedAgent(s, "a", `cpus:${count};mem:${128 * count}`);
  const framework = s.subscribe({ ...AWARE, labels: { labels: [{ key: "l", value: "x".repeat(200 * 1024) }] } });
  agent.disconnect();
  agent.connect();
  agent.report();
  const ids = Array.from({ length: count }, (_, n) => `t${n}`);
  s.advance(1_100);
  framework.accept(
    ids.map((id) => task(id, agent.id, { data: new Uint8Array(taskBytes) })),
    undefined,
    0,
  );
  s.failover();
  agent.connect();
  agent.report();
  const bytes = (): number =>
    s.output.reduce((sum, word) => sum + (word.kind === "agent" ? MasterMessage.encode(word.message).finish().length : 0), 0);
  return { s, agent, ids, bytes };
}

test("8.14 a FrameworkInfo is said once in a session", (t) => {
  const { agent, ids, bytes } = missed(300);
  agent.report({ listed: true });
  const launches = agent.received("launch");
  t.is(launches.length, ids.length);
  t.is(launches.filter(({ framework }) => framework !== undefined).length, 1);
  t.is(new Set(launches.map(({ frameworkId }) => frameworkId)).size, 1);
  t.true(bytes() < MIB);
});

test("8.14 large launches are sent as fast as the agent reads them", (t) => {
  const { s, agent, ids, bytes } = missed(100, 200 * 1024);
  agent.report({ listed: true });
  for (let turns = 0; agent.received("launch").length < ids.length; turns += 1) {
    t.true(bytes() < 5 * MIB, `in turn ${turns}`);
    const said = agent.received("launch").length;
    t.true(said > 0 && turns < 20);
    ids.splice(0, said);
    s.clearOutput();
    s.step({ kind: "agentRead", session: agent.session });
  }
});

test("6.1 the invariant accepts a launch without a timer only while it waits for the agent to read", (t) => {
  const { s, agent } = missed(100, 200 * 1024);
  agent.report({ listed: true });
  const rejected = () => new Set(violations(s.state).flatMap(({ invariant, detail }) => (invariant.startsWith("6.1") ? [detail] : [])));
  const stream = confirmedStream(s.state, agent.id)!;
  const [lost, ...queued] = stream.backlog;
  t.true(queued.length > 0);
  for (const launchId of stream.backlog) s.state.deadlines.clear(`launch/${launchId}`);
  t.deepEqual(rejected(), new Set());
  const sent = agent.received("launch")[0].launchId;
  s.state.deadlines.clear(`launch/${sent}`);
  stream.backlog.delete(lost);
  t.deepEqual(rejected(), new Set([sent, lost]));
  stream.unread = 0;
  t.deepEqual(rejected(), new Set([sent, lost, ...queued]));
});
