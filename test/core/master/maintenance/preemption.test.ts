import test from "ava";
import { TaskState, TaskStatus_Reason as Reason } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { drain, failover, grpc, inverseOffers, running } from "./kit.ts";

function report({ s, agent }, deadlineMs) {
  s.step({ kind: "agentPreemption", session: agent.session, deadlineMs });
  s.settle();
}

const rowOf = ({ s, agent }) => s.tables.agents.get(agent.id);
const deactivate = ({ s, agent }) => grpc(s, { $case: "setAgentActive", value: { agentId: agent.id, active: false } });

test("17.7 a notice drains its agent only, and the next leader kills the remaining tasks at the deadline", (t) => {
  const world = running();
  const { s, agent, framework } = world;
  const other = s.agent({ hostname: "host2" });
  report(world, 15_000);
  t.is(inverseOffers(framework).length, 1);
  t.false(s.tables.agents.get(other.id).deactivated);
  failover(world);
  s.advance(14_000);
  t.deepEqual(agent.of("kill"), []);
  s.advance(3_000);
  t.is(agent.of("kill").length, 1);
  agent.update("t", TaskState.TASK_KILLED);
  t.is(framework.update().reason, Reason.REASON_AGENT_DRAINING);
});

test("17.7 a repeated report writes nothing", (t) => {
  const world = running();
  const before = rowOf(world);
  report(world, undefined);
  t.is(rowOf(world), before);
  report(world, 15_000);
  const draining = rowOf(world);
  world.s.advance(2_000);
  report(world, 13_000);
  t.is(rowOf(world), draining);
});

test("17.7 an agent that returns without a notice is offered again, and its task is not killed", (t) => {
  const world = running();
  report(world, 15_000);
  t.is(world.framework.offers.size, 0);
  failover(world);
  report(world, undefined);
  world.s.advance(20_000);
  t.like(rowOf(world), { deactivated: false, drain: undefined });
  t.is(world.framework.offers.size, 1);
  t.deepEqual(world.agent.of("kill"), []);
});

for (const [name, command] of Object.entries({ deactivate, drain: ({ s, agent }) => drain(s, agent.id, { deadlineMs: 3_600_000 }) })) {
  for (const order of ["before", "after"]) {
    test(`17.7 an agent cannot undo a ${name} command given ${order} its notice`, (t) => {
      const world = running();
      if (order === "before") command(world);
      report(world, 15_000);
      if (order === "after") command(world);
      report(world, 5_000);
      report(world, undefined);
      t.true(rowOf(world).deactivated);
      world.s.advance(7_000);
      t.is(world.agent.of("kill").length, 1);
    });
  }
}

test("17.7 a notice keeps the options of an operator's drain", (t) => {
  const world = running();
  drain(world.s, world.agent.id, { deadlineMs: 3_600_000, markGone: true, maxGraceMs: 1_000 });
  report(world, 15_000);
  t.like(rowOf(world).drain, { markGone: true, maxGraceMs: 1_000 });
});
