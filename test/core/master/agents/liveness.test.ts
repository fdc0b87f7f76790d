import test from "ava";
import { stateName } from "../../../../src/core/model/task-state.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { confirmedAgent, running } from "../kit/scenes.ts";

test("5.5 an agent silent for a full window is unreachable: one write, the rest is derived (4.1)", (t) => {
  const { s, agent, framework } = running();
  const task = s.taskRow("t1");
  const { term } = s.agentRow(agent);
  agent.disconnect();
  s.advance(74_000);
  t.is(s.agentRow(agent).standing!.$case, "in");
  s.advance(2_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
  t.is(s.agentRow(agent).term, term + 1);
  t.is(s.taskRow("t1"), task);
  const status = framework.receivedUpdates("t1").at(-1)!;
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "UNREACHABLE"]);
  t.is(status.reason, Reason.REASON_AGENT_REMOVED);
  t.not(status.unreachableTime, undefined);
  t.deepEqual(framework.receivedFailures, [agent.id]);
});

test("Mesos 8.1 a framework without PARTITION_AWARE hears LOST", (t) => {
  const { s, agent } = running();
  const simple = s.subscribe({ name: "g", failoverTimeout: 3_600 });
  s.advance(1_100);
  simple.launch(agent, "s1");
  agent.run("s1");
  agent.disconnect();
  s.advance(76_000);
  t.deepEqual(simple.receivedStates("s1"), ["RUNNING", "LOST"]);
});

test("Mesos 8.1 nor does it hear of operators", (t) => {
  const { s, agent } = running();
  const simple = s.subscribe({ name: "g", failoverTimeout: 3_600 });
  s.advance(1_100);
  simple.launch(agent, "s1");
  s.step({ kind: "operator", token: 1, caller: { principal: "" }, request: { allowStale: false, call: { $case: "markAgentGone", value: { agentId: agent.id } } } });
  const { state, reason } = simple.receivedUpdates("s1").at(-1)!;
  t.deepEqual([state, reason], [TaskState.TASK_LOST, Reason.REASON_AGENT_REMOVED]);
});

test("5.5 an agent that answers pings stays; one whose stream is open and silent does not", (t) => {
  const { s, agent } = running();
  const silent = confirmedAgent(s, "b");
  for (let i = 0; i < 8; i++) {
    s.advance(15_000);
    agent.pong();
  }
  t.is(s.agentRow(agent).standing!.$case, "in");
  t.is(s.agentRow(silent).standing!.$case, "unreachableAt");
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === silent.session));
});

test("4.1, Mesos 10 an agent that returns is in again, and its tasks are told with AGENT_REREGISTERED", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(80_000);
  agent.connectAndReport();
  t.is(s.agentRow(agent).standing!.$case, "in");
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "UNREACHABLE", "RUNNING"]);
  const status = framework.receivedUpdates("t1").at(-1)!;
  t.is(status.reason, Reason.REASON_AGENT_REREGISTERED);
  t.is(status.uuid, undefined);
  s.advance(30_000);
  t.true(framework.receivedOffers.length > 0);
});

test("4.1, I25 operators hear of each task that its agent's absence made unreachable, and of each that is back", (t) => {
  const { s, agent } = running();
  const told = (): string[] =>
    s.output.flatMap((word) => (word.kind === "notice" && word.event.event?.$case === "task" ? [stateName(word.event.event.value.shownState as TaskState)] : []));
  agent.disconnect();
  s.advance(80_000);
  t.is(told().at(-1), "TASK_UNREACHABLE");
  agent.connectAndReport();
  t.is(told().at(-1), "TASK_RUNNING");
});

test("5.5, D10 a new leader gives every agent a full window of its own", (t) => {
  const { s, agent } = running();
  agent.disconnect();
  s.advance(70_000);
  s.failover();
  s.advance(74_000);
  t.is(s.agentRow(agent).standing!.$case, "in");
  s.advance(2_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
});

test("5.5, 3.6 time spent mute does not count as silence", (t) => {
  const { s, agent } = running();
  agent.disconnect();
  s.advance(30_000);
  s.step({ kind: "stalled", on: true });
  s.advance(100_000);
  s.step({ kind: "stalled", on: false });
  s.advance(44_000);
  t.is(s.agentRow(agent).standing!.$case, "in");
  s.advance(20_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
});

test("5.5 each agent is pinged once an interval, but not all at once: their answers come spread over it, too", (t) => {
  const { s } = running();
  const agents = Array.from({ length: 30 }, (_, i) => confirmedAgent(s, `many${i}`));
  const told = (): number => agents.reduce((sum, agent) => sum + agent.received("ping").length, 0);
  let most = 0;
  for (let second = 0, before = told(); second < 15; second += 1, before = told()) {
    s.advance(1_000);
    most = Math.max(most, told() - before);
  }
  t.deepEqual([...new Set(agents.map((agent) => agent.received("ping").length))], [1]);
  t.true(most <= 8, `${most} of 30 within a second`);
});

test("3.6 a mute leader pings nobody", (t) => {
  const { s, agent } = running();
  s.step({ kind: "stalled", on: true });
  s.advance(60_000);
  t.is(agent.received("ping").length, 0);
});

test("5.5 after a pause of our own process nobody is declared dead for what we could not hear", (t) => {
  const { s, agent } = running();
  s.advance(10_000);
  // Nothing ran for 100 s; the agent's answers are still in the sockets.
  s.now += 100_000;
  s.settle();
  t.is(s.agentRow(agent).standing!.$case, "in");
  agent.pong();
  s.advance(70_000);
  t.is(s.agentRow(agent).standing!.$case, "in");
});

test("5.5 a pause is counted once, however many deadlines waited for its end", (t) => {
  const s = new Scenario();
  s.checking = false;
  const agents = Array.from({ length: 600 }, (_, i) => confirmedAgent(s, `a${i}`));
  s.advance(1_000);
  s.now += 100_000;
  s.settle();
  t.true(s.state.listening.at(s.now) >= s.now - s.state.startedAt - 100_000);
  t.is(s.agentRow(agents[0]!).standing!.$case, "in");
});

test("5.5 the brake: one agent a minute in a small cluster, and none while more than a third are away", (t) => {
  const s = new Scenario();
  const agents = Array.from({ length: 9 }, (_, i) => confirmedAgent(s, `a${i}`));
  const unreachable = () => agents.filter((agent) => s.agentRow(agent).standing!.$case === "unreachableAt").length;
  const pass = (rest: AgentDouble[], ms: number) => {
    for (let left = ms; left > 0; left -= 15_000) {
      s.advance(15_000);
      for (const agent of rest) agent.pong();
    }
  };
  for (const agent of agents.slice(0, 4)) agent.disconnect();
  pass(agents.slice(4), 180_000);
  t.is(unreachable(), 0);
  t.regex(s.alarms[0]!, /4 of 9 agents are disconnected/);
  agents[0]!.connectAndReport();
  agents[1]!.connectAndReport();
  const alive = [...agents.slice(0, 2), ...agents.slice(4)];
  pass(alive, 30_000);
  t.is(unreachable(), 1);
  pass(alive, 75_000);
  t.is(unreachable(), 2);
});

test("agentsConfirmed is said once, when no member is left unconfirmed", (t) => {
  const s = new Scenario();
  const agents = [confirmedAgent(s, "a"), confirmedAgent(s, "b")];
  s.failover();
  agents[0]!.connectAndReport();
  t.deepEqual(s.milestones, []);
  agents[1]!.connectAndReport();
  t.deepEqual(s.milestones, ["agentsConfirmed"]);
  agents[1]!.connectAndReport();
  t.deepEqual(s.milestones, ["agentsConfirmed"]);
});

test("5.5 a verdict that was written only at the end of a mute spell holds the next one back for a whole minute from then on", (t) => {
  const s = new Scenario();
  const agents = Array.from({ length: 4 }, (_, i) => confirmedAgent(s, `a${i}`));
  const unreachable = () => agents.filter((agent) => s.agentRow(agent).standing!.$case === "unreachableAt").length;
  s.advance(75_000);
  t.is(unreachable(), 1);
  s.step({ kind: "stalled", on: true });
  s.advance(4_000);
  s.step({ kind: "stalled", on: false });
  s.advance(59_000);
  t.is(unreachable(), 1);
  s.advance(1_001);
  t.is(unreachable(), 2);
});

test("5.5 the brake lets one through at a time, though rounding may end its minute a moment early", (t) => {
  const s = new Scenario();
  // From here a minute after a full window is, by rounding, neither over nor left.
  s.now = 1_000.001;
  const agents = Array.from({ length: 4 }, (_, i) => confirmedAgent(s, `a${i}`));
  const unreachable = () => agents.filter((agent) => s.agentRow(agent).standing!.$case === "unreachableAt").length;
  s.advance(75_000);
  t.is(unreachable(), 1);
  s.advance(60_001);
  t.is(unreachable(), 2);
});
