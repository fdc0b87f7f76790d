import test from "ava";
import { agentRow } from "../../../../src/cli/output/views.ts";
import { agentView, statusView } from "../../../../src/core/views/records.ts";
import { Refusal_Kind as Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent, passiveAgent, running } from "../kit/scenes.ts";

test("8.7 a registration whose answer was lost yields the same id", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const { id } = agent;
  agent.disconnect();
  agent.id = "";
  agent.connectAndReport();
  t.is(agent.id, id);
  t.is(s.tables.agents.size, 1);
});

test("8.15 what an agent's host cannot do is told beside it, as its newest process found it", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  for (const shortcomings of ["limits are not kept", undefined]) {
    agent.reported.shortcomings = shortcomings;
    agent.restartAndList();
    t.is(agentRow(agentView(s.tables, agent.id, s.agentRow(agent))).shortcomings, shortcomings ?? "");
  }
});

test("the version of an agent follows upgrades and rollbacks, and is counted for the status", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  for (const [reported, shown] of [["0.10.0+1a2b3c4d", "0.10.0+1a2b3c4d"], ["1.0.0", "1.0.0"], ["x".repeat(1000), "x".repeat(64)], ["0.9.0", "0.9.0"]]) {
    agent.reported.version = reported;
    agent.restartAndList();
    t.is(agentRow(agentView(s.tables, agent.id, s.agentRow(agent))).version, shown);
    t.deepEqual([...s.tables.agents.versions], [[shown, 1]]);
  }
});

test("an agent whose certificate expires says so with each pong, until it has a new one", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const { state } = s.machine;
  const said = (certificateDoubt?: string): unknown[] => {
    s.step({ kind: "agentPong", session: agent.session, sequence: 0, certificateDoubt });
    const row = agentRow(agentView(s.tables, agent.id, s.agentRow(agent), state));
    return [row.certificateDoubt, statusView(s.tables, state).warnings.length];
  };
  t.deepEqual(said(), ["", 0]);
  t.deepEqual(said("it expires"), ["it expires", 1]);
  t.deepEqual(said(), ["", 0]);
});

test("9.2 equal digests: confirmed without a write", (t) => {
  const { s, agent } = runningWithOffer();
  const row = s.agentRow(agent);
  s.failover();
  agent.connectAndReport();
  t.true(agent.confirmed);
  t.is(s.agentRow(agent), row);
  t.is(agent.received("listWanted").length, 0);
});

test("13.1 an agent of a release before 0.9.0 is refused with the remedy, and keeps its tasks until it is upgraded", (t) => {
  for (const version of ["0.8.12+1a2b3c4d", undefined]) {
    const { s, agent } = runningWithOffer();
    agent.reported.version = version;
    agent.restartAndList();
    t.false(agent.confirmed);
    t.like(agent.received("refusal").at(-1), { kind: Kind.KIND_INVALID });
    t.regex(agent.received("refusal").at(-1)!.reason, /runs mesarch 0\.(8\.12|1\.0), .* Upgrade every host to 0\.9\.0 first/);
    agent.reported.version = "0.9.0";
    agent.restartAndList();
    t.deepEqual([agent.confirmed, s.tables.tasks.size], [true, 1]);
  }
});

test("an AgentInfo is validated whenever it would be stored, and ignored in a report that only repeats the row", (t) => {
  const { s, agent } = runningWithOffer();
  const row = s.agentRow(agent);
  agent.reported.info = undefined;
  s.failover();
  agent.connectAndReport();
  t.true(agent.confirmed);
  agent.reported.version = "0.10.0";
  s.failover();
  agent.connectAndReport();
  t.is(agent.received("refusal").at(-1)?.reason, "the report has no AgentInfo");
  t.is(s.agentRow(agent), row);
});

test("9.1 updates under way and kills that were lost ask for no list, and the kill is ordered again", (t) => {
  const { s, agent, framework } = runningWithOffer();
  agent.disconnect();
  framework.kill("t1");
  agent.update("t1", TaskState.TASK_KILLING);
  s.failover();
  agent.connectAndReport();
  t.true(agent.confirmed);
  t.is(agent.received("listWanted").length, 0);
  t.is(agent.received("kill").length, 1);
});

test("9.3 a new process of an agent is listed, and the registry remembers its incarnation", (t) => {
  const { s, agent } = runningWithOffer();
  agent.disconnect();
  agent.restart();
  agent.connect();
  agent.report();
  t.deepEqual(agent.received("listWanted"), [{ withInfos: false }]);
  agent.report({ listed: true });
  t.true(agent.confirmed);
  t.like(s.agentRow(agent).incarnation, { starts: 2, nonce: agent.incarnation.nonce });
});

test("5.5 a broken agent stream withdraws its offers, nothing else", (t) => {
  const { s, agent, framework } = runningWithOffer();
  t.is(s.state.offers.size, 1);
  agent.disconnect();
  t.is(s.state.offers.size, 0);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  s.advance(60_000);
  t.is(s.agentRow(agent).standing!.$case, "in");
  agent.connectAndReport();
  s.settle();
  t.is(s.state.offers.size, 1);
});

test("8.2 a newer session of the same process replaces the older one, once that does not answer", (t) => {
  const { s, agent } = runningWithOffer();
  const old = agent.session;
  agent.connect();
  t.deepEqual(agent.received("lead"), []);
  s.advance(5_000);
  t.is(agent.received("lead").length, 1);
  agent.report();
  t.true(agent.confirmed);
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === old));
  t.is(s.state.agents.open.size, 1);
});

test("8.2 the late report of an older session settles nothing: the newer one is the process's by now", (t) => {
  const { s, agent, framework } = runningWithOffer();
  // A new process: its first session hangs in a slow connection after it was led, and it dials again.
  agent.update("t1", TaskState.TASK_FINISHED);
  agent.forget("t1");
  agent.disconnect();
  agent.restart();
  agent.connect();
  const slow = agent.session;
  agent.connect();
  const live = agent.session;
  s.advance(5_000);
  agent.report({ listed: true });
  t.true(agent.confirmed);
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === slow));
  s.advance(1_100);
  framework.launch(agent, "t2");
  agent.run("t2");
  agent.held.clear();
  agent.session = slow;
  agent.report({ listed: true });
  t.is(s.taskRow("t2")!.state, TaskState.TASK_RUNNING);
  t.is(s.state.agents.confirmed.get(agent.id)!.session, live);
});

test("8.2 what an older session reports before the newer one was heard at all is too late as well", (t) => {
  const { s, agent } = runningWithOffer();
  agent.disconnect();
  agent.restart();
  agent.connect();
  const slow = agent.session;
  agent.connect();
  const live = agent.session;
  const { held } = agent;
  const tasks = [...held];
  held.clear();
  agent.session = slow;
  agent.report({ listed: true });
  t.deepEqual(agent.received("confirm"), []);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  s.advance(5_000);
  agent.session = live;
  for (const [launchId, task] of tasks) held.set(launchId, task);
  agent.report({ listed: true });
  t.true(agent.confirmed);
});

test("8.7, 8.2 the late first registration of an older session does not end what was launched in the newer one", (t) => {
  const s = new Scenario();
  const agent = passiveAgent(s);
  const framework = s.subscribe(AWARE);
  agent.connect();
  const slow = agent.session;
  agent.connect();
  const live = agent.session;
  agent.report();
  const { id } = agent;
  s.settle();
  framework.launch(agent, "t1");
  agent.run("t1");
  Object.assign(agent, { session: slow, id: "", storedEpoch: undefined });
  agent.held.clear();
  agent.report({ listed: true }, true);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  t.is(s.state.agents.confirmed.get(id)!.session, live);
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === slow));
});

test("8.6 a probe asks the known process where it can hear it, and in its newest session at last", (t) => {
  const { s, agent } = runningWithOffer();
  s.failover();
  agent.connect();
  const slow = agent.session;
  agent.connect();
  const clone = cloneOf(agent);
  clone.connect();
  clone.report({ listed: true });
  t.true(agent.received("ping", slow).length > 0);
  s.advance(5_000);
  t.deepEqual(clone.received("refusal"), []);
  agent.pong();
  t.is(clone.received("refusal")[0]!.kind, Kind.KIND_DUPLICATE);
});

test("8.6 while the known process answers, another one with its id is refused", (t) => {
  const { s, agent } = runningWithOffer();
  const clone = cloneOf(agent);
  clone.connect();
  clone.report({ listed: true });
  t.deepEqual(clone.received("refusal"), []);
  agent.pong();
  t.is(clone.received("refusal")[0]!.kind, Kind.KIND_DUPLICATE);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  t.like(s.agentRow(agent).incarnation, agent.incarnation);
});

test("8.6 after a failover the known process is asked before a clone is believed", (t) => {
  const { s, agent } = runningWithOffer();
  const clone = cloneOf(agent);
  s.failover();
  clone.connect();
  agent.connect();
  clone.report({ listed: true });
  t.deepEqual(clone.received("refusal"), []);
  agent.report();
  t.true(agent.confirmed);
  agent.pong();
  t.is(clone.received("refusal")[0]!.kind, Kind.KIND_DUPLICATE);
});

test("8.6 only an answer to the probe shows that the known process lives: what it wrote before may arrive late", (t) => {
  const { s, agent } = runningWithOffer();
  const next = cloneOf(agent);
  s.failover();
  agent.connect();
  next.connect();
  next.report({ listed: true });
  agent.report();
  t.deepEqual(next.received("refusal"), []);
  s.advance(5_000);
  t.true(next.received("confirm").length > 0);
});

test("8.6 nobody becomes an agent by greeting as it: the report has to say the same", (t) => {
  const { s, agent } = runningWithOffer();
  const row = s.agentRow(agent);
  for (const nonce of ["of its own", agent.nonce]) {
    const thief = passiveAgent(s, "thief");
    thief.nonce = nonce;
    thief.id = nonce === agent.nonce ? "nobody" : agent.id;
    thief.connect();
    thief.id = "";
    thief.report({ listed: true });
    t.is(thief.received("refusal")[0]!.kind, Kind.KIND_INVALID);
    thief.disconnect();
  }
  t.is(s.agentRow(agent), row);
  t.is(s.tables.agents.size, 1);
});

test("8.7 a nonce stays its first owner's, whoever shows it later", (t) => {
  const { s, agent } = runningWithOffer();
  const other = passiveAgent(s, "other");
  Object.assign(other, { nonce: agent.nonce, id: "other" });
  other.connect();
  other.report({ listed: true }, true);
  t.is(other.id, "other");
  t.is(s.tables.agents.byNonce(agent.nonce), agent.id);
});

test("13.4 of names that nobody has nothing is kept", (t) => {
  const { s } = runningWithOffer();
  for (const id of ["nobody", "x".repeat(100_000), "a/b", ".."]) {
    const stranger = passiveAgent(s, "stranger");
    stranger.id = id;
    stranger.connect();
    stranger.disconnect();
  }
  const { agents } = s.state;
  t.deepEqual([...agents.claimed].filter((id) => !s.tables.agents.has(id)), []);
  t.is(agents.lastHeard("nobody"), 0);
});

test("13.2 an agent without a row that lists everything unasked has its tasks adopted", (t) => {
  const { s, agent } = runningWithOffer();
  const { launchId } = s.taskRow("t1")!;
  s.tables.apply({ table: "tasks", id: launchId, record: undefined });
  s.tables.apply({ table: "agents", id: agent.id, record: undefined });
  s.failover();
  agent.connect();
  agent.report({ listed: true }, true);
  t.true(agent.confirmed);
  t.is(s.taskRow("t1")?.agentId, agent.id);
});

test("8.6 a known process that does not answer is taken for dead, and the higher start counter wins", (t) => {
  const { s, agent } = runningWithOffer();
  const next = cloneOf(agent);
  next.connect();
  next.report({ listed: true });
  s.advance(5_000);
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === agent.session));
  t.true(next.received("confirm").length > 0);
  t.like(s.agentRow(agent).incarnation, next.incarnation);
});

test("8.6 a pause of the leader takes no time from the known process to answer", (t) => {
  const { s, agent } = runningWithOffer();
  const clone = cloneOf(agent);
  clone.connect();
  clone.report({ listed: true });
  s.now += 20_000;
  s.settle();
  s.advance(1_000);
  agent.pong();
  t.is(clone.received("refusal")[0]?.kind, Kind.KIND_DUPLICATE);
  t.true(s.state.agents.open.has(agent.session));
  const next = cloneOf(agent);
  next.connect();
  next.report({ listed: true });
  s.step({ kind: "stalled", on: true });
  s.advance(20_000);
  t.deepEqual(next.received("confirm"), []);
  s.step({ kind: "stalled", on: false });
  s.advance(5_000);
  t.true(next.received("confirm").length > 0);
});

test("8.6 a contest ends at once when the stream of the known process closes", (t) => {
  const { s, agent } = runningWithOffer();
  const next = cloneOf(agent);
  next.held.set([...agent.held.keys()][0]!, [...agent.held.values()][0]!);
  next.connect();
  next.report({ listed: true });
  agent.disconnect();
  t.true(next.received("confirm").length > 0);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
});

test("8.6 an equal or lower start counter never replaces the known process", (t) => {
  const { agent } = runningWithOffer();
  agent.disconnect();
  const twin = cloneOf(agent);
  twin.incarnation = { ...twin.incarnation, starts: agent.incarnation.starts };
  twin.connect();
  twin.report({ listed: true });
  t.is(twin.received("refusal")[0]!.kind, Kind.KIND_DUPLICATE);
});

test("a report that makes no sense is refused, and a better one taken in the same session", (t) => {
  const s = new Scenario();
  const agent = passiveAgent(s);
  agent.connect();
  const { session } = agent;
  s.step({
    kind: "agentReport",
    session,
    report: { agentId: "", clusterId: "", address: "", registrationNonce: "", version: "0.9.0", listed: false, held: [] },
  });
  t.is(agent.received("refusal")[0]!.kind, Kind.KIND_INVALID);
  agent.report();
  t.true(agent.confirmed);
});

test("12.2 an agent of another cluster is refused", (t) => {
  const s = new Scenario();
  const agent = passiveAgent(s);
  agent.connect();
  const report = { agentId: "", clusterId: "c2", address: "", registrationNonce: "n", listed: false, held: [] };
  s.step({ kind: "agentReport", session: agent.session, report });
  t.is(agent.received("refusal")[0]!.kind, Kind.KIND_OTHER_CLUSTER);
});

test("9.5 an agent that obeys a later generation leads to the advice to join that cluster", (t) => {
  const { s, agent } = runningWithOffer();
  s.failover();
  agent.connect();
  s.step({ kind: "agentEpochRefused", session: agent.session, storedGeneration: 2, storedRevision: 1 });
  t.regex(s.alarms[0]!, /restored elsewhere.*mesarch join HOST --master/);
  t.notRegex(s.alarms[0]!, /registry restore/);
});

test("9.5 an agent that obeys a higher epoch is left alone, behind a barrier and with an alarm", (t) => {
  const { s, agent } = runningWithOffer();
  s.failover();
  agent.connect();
  s.step({ kind: "agentEpochRefused", session: agent.session, storedGeneration: 1, storedRevision: 999 });
  t.is(agent.received("refusal")[0]!.kind, Kind.KIND_LATER);
  t.regex(s.alarms[0]!, /registry restore/);
  s.advance(1_000);
  t.is(agent.received("confirm").length, 0);
});

test("9.5 a confirmed agent that obeys a higher epoch is offered no more; with a good report it is taken again", (t) => {
  const { s, agent } = runningWithOffer();
  t.is(s.state.offers.size, 1);
  s.step({ kind: "agentEpochRefused", session: agent.session, storedGeneration: 1, storedRevision: 999 });
  t.is(s.state.offers.size, 0);
  s.advance(10_000);
  t.is(s.state.offers.size, 0);
  t.is(s.state.agents.confirmed.size, 0);
  t.is(s.taskRow("t1")!.state, TaskState.TASK_RUNNING);
  agent.report();
  s.settle();
  t.is(s.state.offers.size, 1);
});

test("I14 an agent that comes back smaller than what it runs is over-committed: nothing of it is offered until enough ended", (t) => {
  const { s, agent, framework } = runningWithOffer();
  agent.disconnect();
  agent.configure({ resources: "cpus:0.5;mem:8192" });
  agent.restartAndList();
  s.settle();
  t.is(s.state.offers.size, 0);
  t.deepEqual(framework.receivedStates("t1"), ["RUNNING"]);
  agent.update("t1", TaskState.TASK_FINISHED);
  s.advance(2_000);
  t.is(s.state.offers.size, 1);
});

test("3.5 with a full store an agent is confirmed if that needs no write, else told to come later", (t) => {
  const { s, agent } = runningWithOffer();
  s.step({ kind: "readOnly", on: true, reason: "full" });
  agent.disconnect();
  agent.connectAndReport();
  t.true(agent.confirmed);
  const fresh = passiveAgent(s, "b");
  fresh.connect();
  fresh.report();
  t.like(fresh.received("refusal")[0], { kind: Kind.KIND_LATER, retryMs: 5_000 });
  s.step({ kind: "readOnly", on: false, reason: "" });
  fresh.report();
  t.true(fresh.confirmed);
});

test("3.5 an agent whose registration was undone with the full store has to come again", (t) => {
  const s = new Scenario();
  const agent = passiveAgent(s);
  agent.connect();
  agent.report();
  s.tables.apply({ table: "agents", id: agent.id, record: undefined });
  s.step({ kind: "readOnly", on: true, reason: "full" });
  t.true(s.output.some((word) => word.kind === "closeAgent" && word.session === agent.session));
});

/** Another process over a copy of the agent's work directory, started later. */
function cloneOf(agent: AgentDouble): AgentDouble {
  const clone = agent.copy();
  clone.incarnation = { starts: agent.incarnation.starts + 1, nonce: "clone" };
  return clone;
}

function runningWithOffer() {
  const { s, agent, framework } = running();
  // What was not used is offered again after a second.
  s.advance(1_100);
  return { s, agent, framework };
}
