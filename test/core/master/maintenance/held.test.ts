import test from "ava";
import { agentMaintenancePage } from "../../../../src/core/views/maintenance.ts";
import { statusView } from "../../../../src/core/views/records.ts";
import { viewFilterFor } from "../../../../src/core/views/view-filter.ts";
import { drainRequest } from "../../../../src/sdk/operator/maintenance.ts";
import { down, drain, grpc, HOST, inverseOffers, running, schedule, windowOf, type World } from "./kit.ts";

const ACCEPT = { $case: "acceptMaintenance", value: {} };
const MACHINE = { windows: [{ machines: [{ ...HOST, ip: "", down: true }], unavailability: { start: { nanoseconds: 1n } } }], updatedMs: 0 };
const DRAIN = { markGone: true, drained: true, startedMs: 0, deadlineMs: 1 };

/** The backup has a drain or a machine that is down, which ended before the task `t` started. */
function restored(backup: "drain" | "machine"): World {
  const world = running();
  const { s, agent, framework } = world;
  s.tables.apply({ table: "meta", id: "", record: { ...s.tables.meta, format: 3, holdsMaintenance: true } });
  if (backup === "machine") s.tables.apply({ table: "maintenance", id: "schedule", record: MACHINE });
  else s.tables.apply({ table: "agents", id: agent.id, record: { ...s.tables.agents.get(agent.id), deactivated: true, drain: DRAIN } });
  s.failover({ generation: 2 });
  agent.connect();
  agent.report({ listed: true }, true);
  framework.subscribe();
  return world;
}

function killsAfter({ s, agent }: World, ms: number): number {
  s.advance(ms);
  return agent.of("kill").length;
}

const isReported = ({ s }: World): boolean => statusView(s.tables).faults.warnings.some(({ kind }) => kind === "heldMaintenance");

for (const backup of ["drain", "machine"] as const) {
  test(`17.10 a restored ${backup} stops no task until it is accepted, also under another leader`, (t) => {
    const world = restored(backup);
    const { s, agent, framework } = world;
    t.is(killsAfter(world, 5_000), 0);
    s.failover();
    agent.connect();
    framework.subscribe();
    t.is(killsAfter(world, 5_000), 0);
    t.deepEqual(inverseOffers(framework), []);
    t.true(isReported(world));
    t.like(agentMaintenancePage(s.tables, { agentId: "" }, viewFilterFor(s.tables, s.state.policy, { principal: "op" }), undefined).agents, [
      { isHeld: true },
    ]);
    grpc(s, ACCEPT);
    t.is(killsAfter(world, 1_000), 1);
    t.false(isReported(world));
  });
}

test("17.10 a new drain takes effect with its own terms", (t) => {
  const world = restored("drain");
  grpc(world.s, drainRequest(world.agent.id, { safe: true, deadlineMs: 5_000 }));
  t.is(killsAfter(world, 3_000), 0);
  t.is(killsAfter(world, 4_000), 1);
  t.false(world.s.tables.agents.get(world.agent.id).drain.markGone);
  t.false(isReported(world));
});

test("17.10 a new window does not take a restored machine down, but a new command does", (t) => {
  const world = restored("machine");
  const { s, agent } = world;
  schedule(s, windowOf([HOST]));
  drain(s, agent.id, { deadlineMs: 60_000 });
  t.is(killsAfter(world, 2_000), 0);
  t.regex(down(s, HOST), /^400/);
  grpc(s, { $case: "setMachinesDown", value: { machines: [HOST], down: true } });
  t.is(killsAfter(world, 1_000), 1);
});
