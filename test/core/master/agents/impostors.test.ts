/** Somebody who knows what an operator may see of an agent, or even all that it is, and says to be that agent. */
import { ANONYMOUS } from "../../../../src/core/model/access/caller.ts";
import test from "ava";
import { dumpPage, jsonOf } from "../../../../src/core/views/registry-dump.ts";
import { read } from "../../../../src/core/views/queries.ts";
import { Refusal_Kind as Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, passiveAgent } from "../kit/scenes.ts";

const TASKS = ["t1", "t2", "t3"];

function threeRunning(boot?: string) {
  const s = new Scenario();
  const agent = passiveAgent(s);
  agent.reported.bootId = boot;
  agent.connectAndReport();
  const framework = s.subscribe(AWARE);
  framework.resubscribe();
  for (const id of TASKS) {
    s.advance(1_100);
    framework.launch(agent, id);
    agent.run(id);
  }
  const states = () => TASKS.map((id) => s.taskRow(id)?.state);
  /** Who has read its disk: the same id, incarnation and nonce, and none of its tasks. */
  const impostor = (): AgentDouble => Object.assign(agent.copy(), { storedEpoch: undefined });
  return { s, agent, states, impostor, intact: TASKS.map(() => TaskState.TASK_RUNNING) };
}

test("8.13 what is shown of an agent does not show who it is", (t) => {
  const { s, agent } = threeRunning();
  const { rows } = dumpPage(s.tables, { kinds: ["a"], limit: 0, after: "" }, true);
  const listed = read(s.tables, { $case: "listAgents", value: {} }, { policy: {}, caller: ANONYMOUS });
  for (const text of [rows[0]!.json, jsonOf(listed), jsonOf(s.output.filter(({ kind }) => kind === "notice"))]) {
    t.false(text.includes(agent.nonce));
    t.false(text.includes(agent.incarnation.nonce));
  }
  t.is((JSON.parse(rows[0]!.json) as { incarnation: { starts: number } }).incarnation.starts, 1);
});

test("8.13 nobody is taken for a registered agent without its nonce", (t) => {
  const { s, agent, states, impostor, intact } = threeRunning();
  agent.disconnect();
  const stranger = Object.assign(impostor(), { nonce: "guessed" });
  stranger.restart();
  stranger.connect();
  stranger.report({ listed: true });
  t.is(stranger.received("refusal")[0]?.kind, Kind.KIND_INVALID);
  t.deepEqual(states(), intact);
  agent.connectAndReport();
  t.true(agent.confirmed);
  t.deepEqual(s.alarms, []);
});

test("8.6 a newer session that says to be the same process is not led while that answers where it is", (t) => {
  const { s, agent, states, impostor, intact } = threeRunning();
  const other = impostor();
  other.connect();
  other.report({ listed: true });
  agent.pong();
  s.advance(60_000);
  other.report({ listed: true });
  t.deepEqual(s.output.filter((word) => "session" in word && word.session === other.session), []);
  t.deepEqual(states(), intact);
  t.is(s.state.agents.confirmed.get(agent.id)!.session, agent.session);
  // It is of use when the first one ends: an agent may know a master by two addresses.
  agent.disconnect();
  t.is(other.received("lead").length, 1);
});

test("8.6 nor does it get through by greeting without a name", (t) => {
  const { agent, states, impostor, intact } = threeRunning();
  const other = impostor();
  const { id } = other;
  Object.assign(other, { id: "", incarnation: undefined }).connect();
  Object.assign(other, { id, incarnation: agent.incarnation });
  other.report({ listed: true });
  agent.pong();
  t.is(other.received("refusal")[0]?.kind, Kind.KIND_DUPLICATE);
  t.deepEqual(states(), intact);
});

for (const boot of [undefined, "boot-1"]) {
  test(`8.12 first after a failover with none of many running tasks: refused and reported, never settled (${boot ?? "the same process"})`, (t) => {
    const { s, agent, states, impostor, intact } = threeRunning(boot);
    s.failover();
    const other = impostor();
    if (boot !== undefined) other.restart();
    other.connect();
    other.report({ listed: true });
    t.is(other.received("refusal")[0]?.kind, Kind.KIND_INVALID);
    t.regex(s.alarms[0]!, /reports none of its 3 running tasks.*restart the machine/);
    t.deepEqual(states(), intact);
    other.disconnect();
    agent.connectAndReport();
    t.true(agent.confirmed);
  });
}

test("8.12, 9.3 after a restart of its host an agent may have lost what ran, and it is told as gone", (t) => {
  const { agent, states } = threeRunning("boot-1");
  agent.held.clear();
  agent.reported.bootId = "boot-2";
  agent.restartAndList();
  t.true(agent.confirmed);
  t.deepEqual(states(), TASKS.map(() => TaskState.TASK_GONE));
});

test("8.12, 13.2 after a restore an agent may have none of the tasks that ran when the backup was made", (t) => {
  const { s, agent, states } = threeRunning("boot-1");
  agent.held.clear();
  s.failover({ generation: 2 });
  agent.connect();
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.deepEqual(states(), TASKS.map(() => TaskState.TASK_GONE));
  t.false(s.alarms.some((alarm) => alarm.includes("is not accepted")));
});

test("8.6 who was asked for its list while another session says to be it gives the list again", (t) => {
  const { s, agent, states, impostor, intact } = threeRunning();
  s.failover();
  agent.restart();
  agent.connect();
  agent.report();
  t.is(agent.received("listWanted").length, 1);
  const other = impostor();
  other.connect();
  agent.report({ listed: true });
  agent.pong();
  t.is(agent.received("listWanted").length, 2);
  agent.report({ listed: true });
  t.true(agent.confirmed);
  t.deepEqual(states(), intact);
});
