/** What only a master can tell, told on a stream that turns out to be broken: nobody else would ever repeat it. */
import test from "ava";
import { TaskState, TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { AgentDouble } from "./kit/agent-double.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent, running } from "./kit/scenes.ts";

test("4.5 an end told on a stream that breaks soon after is told again on the next one, and stays until that was received", (t) => {
  const { s, agent, framework } = running();
  agent.held.clear();
  agent.restartAndList();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "GONE"]);
  s.advance(45_000);
  framework.disconnect();
  s.advance(120_000);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["GONE"]);
  s.advance(59_000);
  t.true(s.taskRow("t1")!.settled);
  s.advance(2_000);
  t.is(s.taskRow("t1"), undefined);
  t.is(s.state.endingsTold.waiting.size, 0);
});

test("4.5 the same when a newer subscription takes the place of a stream that nobody saw break", (t) => {
  const { s, agent, framework } = running();
  agent.held.clear();
  agent.restartAndList();
  s.advance(45_000);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["GONE"]);
  s.advance(45_000);
  t.true(s.taskRow("t1")!.settled);
});

for (const loss of ["vanished", "gone"] as const) {
  test(`4.5, 3.6 while the registry does not answer nothing is said: a task that ${loss === "gone" ? "went with its agent" : "vanished"} stays for a minute after that`, (t) => {
    const { s, agent, framework } = running();
    if (loss === "gone") {
      lose(s, agent, "gone");
    } else {
      agent.held.clear();
      agent.restartAndList();
    }
    s.step({ kind: "stalled", on: true });
    s.advance(200_000);
    t.not(s.taskRow("t1"), undefined);
    s.step({ kind: "stalled", on: false });
    s.advance(45_000);
    framework.disconnect();
    s.advance(120_000);
    framework.resubscribe();
    t.deepEqual(framework.receivedStates("t1"), [loss === "gone" ? "GONE_BY_OPERATOR" : "GONE"]);
    s.advance(61_000);
    t.is(s.taskRow("t1"), undefined);
  });
}

test("4.5 asking for it again and again does not keep what ended in the registry", (t) => {
  const { s, agent, framework } = running();
  agent.held.clear();
  agent.restartAndList();
  for (let i = 0; i < 7; i++) {
    s.advance(10_000);
    framework.reconcile();
  }
  t.is(s.taskRow("t1"), undefined);
});

test("4.5 with very many ends told at once, their rows leave in small batches", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s, "a", "cpus:1000;mem:1000000");
  const framework = s.subscribe(AWARE);
  framework.launch(agent, ...Array.from({ length: 250 }, (_, i) => `t${i}`));
  for (let i = 0; i < 250; i++) agent.run(`t${i}`);
  agent.held.clear();
  agent.restartAndList();
  s.advance(59_900);
  t.is(s.tables.tasks.size, 250);
  const left: number[] = [];
  for (let i = 0; i < 4; i++) {
    s.advance(100);
    left.push(s.tables.tasks.size);
  }
  t.deepEqual(left, [150, 50, 0, 0]);
});

test("7.5 UNREACHABLE lost with a stream is told again on the next one, by the same leader", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(76_000);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "UNREACHABLE"]);
  framework.disconnect();
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["UNREACHABLE"]);
});

test("4.2, 7.5 tasks of a gone agent stay until a stream that heard of it lasted: then nobody has to ask", (t) => {
  const { s, agent, framework } = running();
  lose(s, agent, "gone");
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING", "GONE_BY_OPERATOR"]);
  s.advance(45_000);
  framework.disconnect();
  s.advance(240_000);
  t.not(s.taskRow("t1"), undefined);
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["GONE_BY_OPERATOR"]);
  s.advance(122_000);
  t.is(s.taskRow("t1"), undefined);
});

for (const loss of ["gone", "unreachable"] as const) {
  test(`7.6 an end that the agent told, and that its framework missed, is told by the master once the agent is ${loss}`, (t) => {
    const { s, agent, framework } = running();
    framework.disconnect();
    agent.update("t1", TaskState.TASK_FINISHED);
    lose(s, agent, loss);
    framework.resubscribe();
    t.deepEqual(framework.receivedStates("t1"), ["FINISHED"]);
    t.is(framework.receivedUpdates("t1")[0]!.uuid, undefined);
  });

  test(`7.6 the same when the framework is here, and the agent is ${loss} before it could say it to this leader`, (t) => {
    const { s, agent, framework } = running();
    framework.disconnect();
    agent.update("t1", TaskState.TASK_FINISHED);
    s.failover();
    framework.resubscribe();
    t.deepEqual(framework.receivedStates("t1"), []);
    lose(s, agent, loss);
    t.deepEqual(framework.receivedStates("t1"), ["FINISHED"]);
  });
}

test("7.6 an agent that comes back says the end again, to be acknowledged", (t) => {
  const { s, agent, framework } = running();
  framework.disconnect();
  const end = agent.update("t1", TaskState.TASK_FINISHED);
  lose(s, agent, "unreachable");
  framework.resubscribe();
  agent.connectAndReport();
  agent.resendUpdate();
  t.deepEqual(framework.receivedStates("t1"), ["FINISHED", "FINISHED"]);
  t.deepEqual(framework.receivedUpdates("t1")[1]!.uuid, end.uuid);
});

test("10.3 the id of a task that is over with its agent is free at once, not only when its row has left", (t) => {
  const { s, agent, framework } = running();
  lose(s, agent, "gone");
  const other = confirmedAgent(s, "b");
  framework.launch(other, "t1");
  t.is(s.taskRow("t1")?.agentId, other.id);
  t.is(s.historyRow("t1")?.state, TaskState.TASK_GONE_BY_OPERATOR);
});

test("7.5 an agent returns while its framework is away: that it runs again is told when the framework is back", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(76_000);
  framework.disconnect();
  agent.connectAndReport();
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  t.is(framework.receivedUpdates("t1")[0]!.reason, Reason.REASON_AGENT_REREGISTERED);
});

test("7.5 a leader dies after it wrote that an agent returned, before anybody heard: the next one tells", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(76_000);
  agent.connectAndReport();
  s.failover();
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
});

test("7.5 of tasks whose agent was never given up the master says nothing, however often their framework subscribes", (t) => {
  const { s, framework } = running();
  for (let i = 0; i < 3; i++) {
    framework.disconnect();
    framework.resubscribe();
    t.deepEqual(framework.receivedStates("t1"), []);
  }
  s.failover();
  framework.resubscribe();
  t.deepEqual(framework.receivedStates("t1"), []);
});

function lose(s: Scenario, agent: AgentDouble, how: "gone" | "unreachable"): void {
  if (how === "gone") {
    s.operator({ $case: "markAgentGone", value: { agentId: agent.id } });
    return;
  }
  agent.disconnect();
  s.advance(76_000);
}
