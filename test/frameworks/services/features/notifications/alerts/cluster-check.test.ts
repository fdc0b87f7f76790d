/** The check of the cluster, with scripted answers of the leader. */
import test from "ava";
import { ClusterCheck } from "../../../../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { MesarchError } from "../../../../../../src/sdk/index.ts";
import { SimulatedCluster } from "../../../driver.ts";
import { Rig } from "./rig.ts";

function checkOf(clock, leader) {
  const { machine, now } = new SimulatedCluster(0);
  const state = {
    services: new Map(),
    ...machine.command(now, (real) => ({ of: (kind) => real.of(kind), orphans: real.orphans })),
    roster: { agents: () => leader.agents.map(({ id }) => ({ agentId: id, hostname: "b" })) },
  };
  const operator = {
    call: async () => {
      if (leader.error !== undefined) throw leader.error;
      const { length } = leader.agents;
      const missingMasters = { masters: leader.missing, isComplete: true };
      return {
        answer: {
          value: { warnings: [], agentsIn: length, agentsConfirmed: 0, agentsUnreachable: 0, missingMasters, overview: { warnings: [], etcd: [] } },
        },
      };
    },
    masters: async () => [],
    searchAgents: () => [leader.agents],
  };
  return new ClusterCheck({ operator, clock, services: { isCutOff: false, machine: { read: (use) => use(state) } } });
}

test("an agent that is marked as gone and a master that is removed each end their incident", async (t) => {
  const rig = new Rig(t);
  const leader = {
    agents: [{ id: "S1", silence: "silent", record: { info: { hostname: "b" } } }],
    missing: [{ name: "b", address: "10.0.0.2" }],
  };
  const cluster = checkOf(rig.clock, leader);
  rig.check = (incidents) => cluster.check(incidents);
  t.deepEqual(await rig.titles(60), ["Host b is lost"]);
  leader.agents = [];
  t.deepEqual(await rig.titles(300), ["Host b was removed", "Master b is missing"]);
  leader.missing = [];
  t.deepEqual(await rig.titles(60), ["Master b was removed"]);
});

test("a refusal by the masters is logged, and an outage is not", async (t) => {
  const rig = new Rig(t);
  const leader = { error: new MesarchError("unavailable", "no leader") };
  const cluster = checkOf(rig.clock, leader);
  rig.check = (incidents) => cluster.check(incidents);
  await rig.run(60);
  t.deepEqual(rig.warnings, []);
  leader.error = new MesarchError("refused", "not allowed");
  await rig.run(10);
  t.regex(rig.warnings.join(), /not allowed/);
});
