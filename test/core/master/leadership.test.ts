import test from "ava";
import type { LeaderRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent, running } from "./kit/scenes.ts";

test("5.2 a leadership writes its record, completes it later, and the next one takes the next place in the ring", (t) => {
  const { s } = running();
  s.step({ kind: "leaderRecord", record: record("crash") });
  s.step({ kind: "leaderRecord", record: { ...record("crash"), phases: { firstLaunchMs: 7 } } });
  t.is(s.tables.leaders.size, 1);
  t.like(s.tables.leaders.get("0"), { number: 0, tasksCarried: 1, agentsKnown: 1, phases: { firstLaunchMs: 7 } });
  s.failover();
  s.step({ kind: "leaderRecord", record: record("silence") });
  t.deepEqual([...s.tables.leaders.keys()], ["0", "1"]);
});

test("11.1 with or without a durable deadline, something is written every 5 s, so that the clock is durable", (t) => {
  const { s, agent } = running();
  s.step({ kind: "leaderRecord", record: record("bootstrap") });
  t.is(writes(s, 20_000), 4);
  agent.disconnect();
  s.advance(80_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
  t.is(writes(s, 20_000), 4);
});

test("5.1 promotion makes no write and says nothing", (t) => {
  const { s } = running();
  const before = [...s.tables.tasks.values()];
  s.failover();
  t.deepEqual(s.output, []);
  t.deepEqual([...s.tables.tasks.values()], before);
});

test("3.6 no offers while mute; they are made when the store answers again", (t) => {
  const { s, framework } = running();
  s.step({ kind: "stalled", on: true });
  s.advance(5_000);
  t.is(s.state.offers.size, 0);
  s.step({ kind: "stalled", on: false });
  s.settle();
  t.true(framework.receivedOffers.length > 0);
  t.is(s.state.offers.size, 1);
});

test("3.5 a full store voids the offers, and what is used is counted anew from the tables", (t) => {
  const { s, agent, framework } = running();
  s.advance(1_100);
  framework.launch(agent, "t2");
  // The launch was pending when the store refused it: the shell undid it.
  s.tables.apply({ table: "tasks", id: s.taskRow("t2")!.launchId, record: undefined });
  s.checking = false;
  s.step({ kind: "readOnly", on: true, reason: "full" });
  s.checking = true;
  s.advance(2_000);
  t.is(s.state.offers.size, 0);
  t.is(s.state.allocator.available(agent.id).scalar("cpus"), 7_000);
});

test("4.2 tasks of a gone agent go to history, and the agent is told to stop", (t) => {
  const { s, agent, framework } = running();
  s.step(operator("markAgentGone", { agentId: agent.id }));
  t.is(agent.received("refusal").length, 1);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "GONE_BY_OPERATOR"]);
  t.deepEqual(framework.receivedFailures, [agent.id]);
  s.advance(121_000);
  t.is(s.taskRow("t1"), undefined);
  t.is(s.historyRow("t1")!.state, TaskState.TASK_GONE_BY_OPERATOR);
  t.is(s.agentRow(agent).standing!.$case, "goneAt");
  agent.disconnect();
  agent.connectAndReport();
  t.is(agent.received("refusal").length, 1);
});

test("4.2, 4.5 tasks of a gone agent stay until their framework heard of it", (t) => {
  const { s, agent, framework } = running();
  framework.disconnect();
  s.step(operator("markAgentGone", { agentId: agent.id }));
  s.advance(120_000);
  t.not(s.taskRow("t1"), undefined);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["GONE_BY_OPERATOR"]);
  s.advance(59_000);
  t.not(s.taskRow("t1"), undefined);
  s.advance(61_000);
  t.is(s.taskRow("t1"), undefined);
});

test("4.2, 9.3 an agent unreachable for two weeks is forgotten with its tasks; if it comes back after all, they run on", (t) => {
  const { s, agent, framework } = running({ settings: { unreachableRetentionSeconds: 300 } });
  agent.disconnect();
  s.advance(80_000);
  s.advance(290_000);
  t.not(s.taskRow("t1"), undefined);
  s.advance(80_000);
  t.is(s.taskRow("t1"), undefined);
  t.false(s.tables.agents.has(agent.id));
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(agent.received("kill").length, 0);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "UNREACHABLE", "RUNNING"]);
});

test("1.4, 4.2 of removed frameworks the newest 50 are kept; older ones leave with their history, under the next leader wholly", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const first = s.subscribe({ ...AWARE, name: "f0" });
  first.launch(agent, "t1");
  agent.run("t1");
  agent.update("t1", TaskState.TASK_FINISHED);
  agent.forget("t1");
  first.teardown();
  s.advance(1_000);
  for (let i = 1; i <= 50; i++) s.subscribe({ ...AWARE, name: `f${i}` }).teardown();
  s.advance(61_000);
  t.is(s.tables.history.size, 0);
  s.failover();
  s.advance(61_000);
  t.is(s.tables.frameworks.size, 50);
  t.false(s.tables.frameworks.has(first.id));
});

test("an agent that is deactivated gets no offers until it is active again", (t) => {
  const { s, agent } = running();
  s.advance(1_100);
  s.step(operator("setAgentActive", { agentId: agent.id, active: false }));
  s.advance(10_000);
  t.is(s.state.offers.size, 0);
  s.failover();
  agent.connectAndReport();
  s.advance(1_000);
  t.is(s.state.offers.size, 0);
  s.step(operator("setAgentActive", { agentId: agent.id, active: true }));
  t.false(s.agentRow(agent).deactivated);
});

function operator($case: "markAgentGone" | "setAgentActive", value: { agentId: string; active?: boolean }) {
  const call = $case === "markAgentGone" ? { $case, value } : { $case, value: { ...value, active: value.active === true } };
  return { kind: "operator" as const, token: 1, caller: { principal: "op" }, request: { allowStale: false, call } };
}

/** Steps that write something while time passes. */
function writes(s: Scenario, ms: number): number {
  let count = 0;
  const end = s.now + ms;
  for (let next = s.machine.nextDeadline(); next !== undefined && next <= end; next = s.machine.nextDeadline()) {
    s.now = next;
    const { atoms } = s.machine.step({ kind: "deadline" }, s.now);
    if (atoms.length > 0) count += 1;
  }
  s.now = end;
  return count;
}

function record(cause: string): LeaderRecord {
  return {
    epoch: { generation: 1, revision: 100 },
    master: "m1",
    cause,
    previousMaster: "",
    electedAtMs: 0,
    tasksCarried: 0,
    agentsKnown: 0,
    traceparent: "",
    number: 0,
  };
}
