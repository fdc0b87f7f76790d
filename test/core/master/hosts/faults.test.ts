import test from "ava";
import { clusterProblems } from "../../../../src/core/model/problems/cluster.ts";
import { faultsOf } from "../../../../src/core/views/faults.ts";
import { AWARE } from "../kit/scenes.ts";
import { World } from "./world.ts";

const HUNG = { cause: "the disk of /work hangs", isDiskFailed: true };
const IMPAIRED = { cause: "it has no free descriptors", isDiskFailed: false };

function faulty(fault) {
  const world = new World(1);
  const [agent] = world.agents;
  world.run(2_000);
  world.report(agent, fault);
  world.run(1_100);
  return { world, s: world.s, agent };
}

function problems({ tables, state }) {
  return clusterProblems({ warnings: [], faults: faultsOf(tables, state, []) })
    .filter(({ kind }) => kind === "host" || kind === "disk")
    .map(({ cause }) => cause);
}

test("5.9 a host with a failed disk counts as lost although its agent answers, and returns by itself", (t) => {
  const { world, s, agent } = faulty(HUNG);
  world.run(70_000);
  t.deepEqual(world.reports(), ["complete", "h0 OVERDUE"]);
  t.true(s.output.findLast(({ event }) => event?.hosts).event.hosts.hosts[0].diskFailed);
  t.deepEqual(problems(s), ["h0 counts as lost, because the disk of /work hangs"]);
  t.is(s.state.offers.size, 0);
  world.report(agent, undefined);
  world.run(5_000);
  t.deepEqual([world.verdicts, problems(s), s.state.offers.size], [["h0 diskFailed", "h0 responding"], [], 1]);
});

test("5.9 an impaired host gets no offers and is listed, but is not lost", (t) => {
  const { world, s, agent } = faulty(IMPAIRED);
  t.deepEqual([world.reports(), s.state.offers.size], [["complete"], 0]);
  t.deepEqual(problems(s), ["h0 gets no new tasks, because it has no free descriptors"]);
  world.report(agent, undefined);
  world.run(5_000);
  t.deepEqual([problems(s), s.state.offers.size], [[], 1]);
});

test("5.9 a host with a failed disk falls silent when it is switched off, and has been lost since the failure", (t) => {
  const { world, s, agent } = faulty(HUNG);
  const { since } = s.state.hosts.silences.get(agent.id);
  world.set(agent, "unanswered");
  world.run(3_000);
  t.like(s.state.hosts.silences.get(agent.id), { kind: "silent", since });
  t.deepEqual(problems(s), ["neither h0 nor its agent answers"]);
});

test("5.9 an accepted connection does not clear a failed disk", (t) => {
  const { world, agent } = faulty(HUNG);
  for (const outcome of ["accepted", "unanswered", "accepted"]) {
    world.set(agent, outcome);
    world.run(4_000);
  }
  t.deepEqual(world.verdicts, ["h0 diskFailed", "h0 silent", "h0 diskFailed"]);
});

for (const confirms of [true, false]) {
  test(`5.9 a new leader never reports a host with a failed disk as responding, if its agent ${confirms ? "confirms" : "cannot confirm"}`, (t) => {
    const { world, s, agent } = faulty(HUNG);
    s.failover();
    agent.connect();
    s.step({ kind: "agentPong", session: agent.session, sequence: 0, fault: HUNG, disks: { volumeDisks: [], failingLaunchIds: [] } });
    if (confirms) agent.report();
    world.framework.subscribe({ watchHosts: true });
    world.run(70_000);
    t.is(s.state.agents.confirmed.has(agent.id), confirms);
    t.deepEqual([world.reports(), s.state.offers.size], [["h0 OVERDUE", "complete"], 0]);
  });
}

const lastHost = (s) => s.output.findLast(({ event }) => event?.hosts).event.hosts.hosts[0];
const agentStates = ({ s, agents }) => agents.map(({ id }) => s.tables.agents.get(id).standing.$case);

test("5.9 a failed disk for volumes is listed and left out of offers, and the rest of its host is offered", (t) => {
  const world = new World(1, {}, "cpus:2;mem:512;disk:100;disk[path /a]:100;disk[mount /b]:100");
  const { s, agents } = world;
  const offered = () =>
    [...s.state.offers.values()].flatMap(({ resources }) => resources.entries.map(({ name, traits }) => traits?.source.root ?? name)).sort();
  world.report(agents[0], undefined, { volumeDisks: [{ root: "/a", directory: "/a", failure: "hangs" }], failingLaunchIds: [] });
  world.run(100_000);
  t.deepEqual([offered(), problems(s), world.verdicts], [["/b", "cpus", "disk", "mem"], ["the disk of /a on h0 hangs"], []]);
  t.deepEqual(lastHost(s).diskFailure.roots, ["/a"]);
  world.report(agents[0], undefined);
  world.run(5_000);
  t.deepEqual([offered(), problems(s), lastHost(s).diskFailure], [["/a", "/b", "cpus", "disk", "mem"], [], undefined]);
});

test("10.11 only its own framework learns that a task on a failed disk fails", (t) => {
  const world = new World(1);
  const { s, agents, framework } = world;
  framework.launch(agents[0], "t1");
  s.subscribe({ ...AWARE, name: "other" }, { watchHosts: true });
  world.run(2_000);
  world.report(agents[0], HUNG, { volumeDisks: [], failingLaunchIds: [...s.tables.agentIndex(agents[0].id).launches, "unknown"] });
  world.run(1_100);
  const reports = s.output.flatMap(({ event }) => event?.hosts?.hosts ?? []).map(({ diskFailure }) => diskFailure.failingTasks);
  t.deepEqual(reports, [[{ value: "t1" }], []]);
});

test("5.9 a host with a failed disk is unreachable from the ping timeout until its disk works, and the other host stays", (t) => {
  const world = new World(2);
  const { s, agents } = world;
  world.run(30_000);
  world.report(agents[0], HUNG);
  world.run(74_000);
  t.deepEqual(agentStates(world), ["in", "in"]);
  world.run(3_000);
  agents[0].report();
  world.run(60_000);
  t.deepEqual([agentStates(world), lastHost(s).diskFailed], [["unreachableAt", "in"], true]);
  t.deepEqual(problems(s), ["h0 counts as lost, because the disk of /work hangs"]);
  world.report(agents[0], undefined);
  world.run(1_100);
  agents[0].connectAndReport();
  world.run(100_000);
  t.deepEqual([agentStates(world), problems(s), lastHost(s).diskFailed], [["in", "in"], [], undefined]);
});

test("5.9 an agent of release 0.6.0 stays registered, because its failed disk may be one for volumes", (t) => {
  const world = new World(2);
  world.reportWithoutDisks(world.agents[0], { cause: "the disk of /archive is read-only", isDiskFailed: true });
  world.run(160_000);
  t.deepEqual([agentStates(world), world.verdicts], [["in", "in"], ["h0 diskFailed"]]);
});

test("5.9 the failed disk of an unreachable agent is reported only while the agent answers", (t) => {
  const { world, s, agent } = faulty(HUNG);
  world.run(90_000);
  world.set(agent, "unanswered");
  world.run(8_000);
  t.deepEqual([problems(s), lastHost(s).diskFailed], [["the agent on h0 is unreachable"], undefined]);
});

test("5.5 after a long stall of all disks no agent is unreachable, although one disk returns later", (t) => {
  const world = new World(3);
  for (const agent of world.agents) world.report(agent, HUNG);
  world.run(200_000);
  for (const agent of world.agents.slice(1)) world.report(agent, IMPAIRED);
  world.run(20_000);
  t.deepEqual(agentStates(world), ["in", "in", "in"]);
  t.deepEqual(
    world.verdicts.filter((verdict) => verdict.startsWith("h0")),
    ["h0 diskFailed"],
  );
});

const killsIn = (s) => s.output.filter(({ message }) => message?.body?.$case === "kill").length;

function withTask() {
  const world = new World(2);
  const [agent] = world.agents;
  world.framework.launch(agent, "t1");
  agent.run("t1");
  world.report(agent, HUNG);
  return { world, s: world.s, agent };
}

test("8.23 an unreachable agent with a failed disk gets a kill, and its framework learns when that is done", (t) => {
  const { world, s, agent } = withTask();
  world.run(80_000);
  t.is(agentStates(world)[0], "unreachableAt");
  world.framework.kill("t1");
  const killedLaunchIds = [s.taskRow("t1").launchId];
  world.report(agent, HUNG, { volumeDisks: [], failingLaunchIds: killedLaunchIds, killedLaunchIds });
  world.run(3_000);
  t.deepEqual([killsIn(s), lastHost(s).diskFailure.killedTasks], [1, [{ value: "t1" }]]);
});

test("8.23 a new leader sends the earlier kills to an agent that cannot report", (t) => {
  const { world, s, agent } = withTask();
  agent.disconnect();
  world.framework.kill("t1");
  s.failover();
  agent.connect();
  t.is(killsIn(s), 0);
  world.run(5_000);
  t.deepEqual([killsIn(s), s.state.agents.confirmed.has(agent.id)], [1, false]);
});

test("8.21 a host on which containers fail is listed, and is still offered, with an attribute", (t) => {
  const world = new World(1);
  const { s, agents } = world;
  const attributes = () => s.output.findLast(({ event }) => event?.offers).event.offers.offers[0].attributes.map(({ name }) => name);
  world.reportRuntime(agents[0], "no namespaces");
  world.run(5_000);
  t.deepEqual(
    [problems(s), attributes(), s.state.offers.size],
    [["not even an empty container starts on h0: no namespaces"], ["mesarch.containers_fail"], 1],
  );
  world.reportRuntime(agents[0], undefined);
  world.run(5_000);
  t.deepEqual([problems(s), attributes(), s.state.offers.size], [[], [], 1]);
});
