/** Somebody who knows what an operator may see of an agent, or even all that it is, and says to be that agent. */
import { ANONYMOUS } from "../../../../src/core/model/caller.ts";
import test from "ava";
import { dumpPage, jsonOf } from "../../../../src/core/views/registry-dump.ts";
import { read } from "../../../../src/core/views/queries.ts";
import { Refusal_Kind as Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Agent, Cluster } from "../kit/cluster.ts";

const TASKS = ["t1", "t2", "t3"];

function running(boot?: string) {
  const cluster = new Cluster();
  const agent = new Agent(cluster, "a");
  agent.boot = boot;
  agent.reconnect();
  const framework = cluster.framework();
  framework.subscribe();
  for (const id of TASKS) {
    cluster.advance(1_100);
    framework.launch(agent, id);
    agent.run(id);
  }
  const states = () => TASKS.map((id) => cluster.task(id)?.state);
  /** Who has read its disk: the same id, incarnation and nonce, and none of its tasks. */
  const impostor = (): Agent => Object.assign(new Agent(cluster, "a"), { id: agent.id, boot });
  return { cluster, agent, states, impostor, intact: TASKS.map(() => TaskState.TASK_RUNNING) };
}

test("8.13 what is shown of an agent does not show who it is", (t) => {
  const { cluster, agent } = running();
  const { rows } = dumpPage(cluster.tables, { kinds: ["a"], limit: 0, after: "" }, true);
  const listed = read(cluster.tables, { $case: "listAgents", value: {} }, { policy: {}, caller: ANONYMOUS });
  for (const text of [rows[0]!.json, jsonOf(listed), jsonOf(cluster.words.filter(({ kind }) => kind === "notice"))]) {
    t.false(text.includes(agent.nonce));
    t.false(text.includes(agent.process));
  }
  t.is((JSON.parse(rows[0]!.json) as { incarnation: { starts: number } }).incarnation.starts, 1);
});

test("8.13 nobody is taken for a registered agent without its nonce", (t) => {
  const { cluster, agent, states, impostor, intact } = running();
  agent.disconnect();
  const stranger = Object.assign(impostor(), { nonce: "guessed", starts: 2, process: "p2" });
  stranger.connect();
  stranger.report(true);
  t.is(stranger.told("refusal")[0]?.kind, Kind.KIND_INVALID);
  t.deepEqual(states(), intact);
  agent.reconnect();
  t.true(agent.confirmed);
  t.deepEqual(cluster.alarms, []);
});

test("8.6 a newer session that says to be the same process is not led while that answers where it is", (t) => {
  const { cluster, agent, states, impostor, intact } = running();
  const other = impostor();
  other.connect();
  other.report(true);
  agent.answer();
  cluster.advance(60_000);
  other.report(true);
  t.deepEqual(other.cluster.words.filter((word) => "session" in word && word.session === other.session), []);
  t.deepEqual(states(), intact);
  t.is(cluster.machine.state.agents.confirmed.get(agent.id)!.session, agent.session);
  // It is of use when the first one ends: an agent may know a master by two addresses.
  agent.disconnect();
  t.is(other.told("lead").length, 1);
});

test("8.6 nor does it get through by greeting without a name", (t) => {
  const { agent, states, impostor, intact } = running();
  const other = impostor();
  const { id } = other;
  other.id = "";
  other.connect();
  other.id = id;
  other.report(true);
  agent.answer();
  t.is(other.told("refusal")[0]?.kind, Kind.KIND_DUPLICATE);
  t.deepEqual(states(), intact);
});

for (const [boot, process] of [[undefined, "p1"], ["boot-1", "p2"]] as const) {
  test(`8.12 first after a failover with none of many running tasks: refused and reported, never settled (${boot ?? "the same process"})`, (t) => {
    const { cluster, agent, states, impostor, intact } = running(boot);
    cluster.failover();
    const other = Object.assign(impostor(), { process, starts: process === "p1" ? 1 : 2 });
    other.connect();
    other.report(true);
    t.is(other.told("refusal")[0]?.kind, Kind.KIND_INVALID);
    t.regex(cluster.alarms[0]!, new RegExp(`reports none of its 3 running tasks.*mesarch agent gone ${agent.id}`));
    t.deepEqual(states(), intact);
    other.disconnect();
    agent.reconnect();
    t.true(agent.confirmed);
  });
}

test("8.12, 9.3 after a restart of its host an agent may have lost what ran, and it is told as gone", (t) => {
  const { agent, states } = running("boot-1");
  agent.held.clear();
  agent.boot = "boot-2";
  agent.restart();
  t.true(agent.confirmed);
  t.deepEqual(states(), TASKS.map(() => TaskState.TASK_GONE));
});

test("8.12, 13.2 after a restore an agent may have none of the tasks that ran when the backup was made", (t) => {
  const { cluster, agent, states } = running("boot-1");
  agent.held.clear();
  cluster.failover(true);
  agent.connect();
  agent.report(true, true);
  t.true(agent.confirmed);
  t.deepEqual(states(), TASKS.map(() => TaskState.TASK_GONE));
  t.false(cluster.alarms.some((alarm) => alarm.includes("is not accepted")));
});

test("8.6 who was asked for its list while another session says to be it gives the list again", (t) => {
  const { cluster, agent, states, impostor, intact } = running();
  cluster.failover();
  agent.starts = 2;
  agent.process = "p2";
  agent.connect();
  agent.report();
  t.is(agent.told("listWanted").length, 1);
  const other = Object.assign(impostor(), { starts: 2, process: "p2" });
  other.connect();
  agent.report(true);
  agent.answer();
  t.is(agent.told("listWanted").length, 2);
  agent.report(true);
  t.true(agent.confirmed);
  t.deepEqual(states(), intact);
});
