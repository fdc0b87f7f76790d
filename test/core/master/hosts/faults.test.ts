import test from "ava";
import { clusterProblems } from "../../../../src/core/model/problems/cluster.ts";
import { faultsOf } from "../../../../src/core/views/faults.ts";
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
    .filter(({ kind }) => kind === "host")
    .map(({ cause }) => cause);
}

test("5.9 a host with a failed disk counts as lost although its agent answers, and returns by itself", (t) => {
  const { world, s, agent } = faulty(HUNG);
  world.run(100_000);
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
    s.step({ kind: "agentPong", session: agent.session, sequence: 0, fault: HUNG });
    if (confirms) agent.report();
    world.framework.subscribe({ watchHosts: true });
    world.run(100_000);
    t.is(s.state.agents.confirmed.has(agent.id), confirms);
    t.deepEqual([world.reports(), s.state.offers.size], [["h0 OVERDUE", "complete"], 0]);
  });
}
