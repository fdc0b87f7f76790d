/** Agents that take no tasks although their hosts are not lost: what the list, the exit codes and notifications make of them. */
import test from "ava";
import { checkCluster } from "../../../src/cli/diagnostics/cluster-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { fails, problemSeries } from "../../../src/core/model/problems/problem.ts";
import { agentView } from "../../../src/core/views/records.ts";
import { findClusterProblems } from "../../../src/frameworks/services/features/notifications/alerts/cluster-problems.ts";
import { FailedLinks } from "../../../src/wire/gen/mesarch/v1/links.ts";
import { Rig } from "../../frameworks/services/features/notifications/alerts/rig.ts";
import { World } from "../master/hosts/world.ts";
import { down, drain, grpc, schedule, up, windowOf } from "../master/maintenance/kit.ts";
import { leaderReport } from "../model/problems/scenes.ts";

function watch(t, count: number = 2, links?: FailedLinks) {
  const world = new World(count);
  const { s } = world;
  world.run(11_000);
  const status = () => leaderReport(s, { agents: count, links, ledForMs: s.now - s.state.startedAt }).status();
  const agents = () => Array.from(s.tables.agents, ([id, record]) => agentView(s.tables, id, record, s.state));
  const agentsOn = (name) => agents().flatMap(({ id, record }) => (record.info.hostname === name && record.standing.$case === "in" ? [id] : []));
  const rig = new Rig(t);
  rig.sources = [];
  rig.find = (findings, incidents) => findClusterProblems(findings, { status: status(), masters: [], agents: agents(), agentsOn }, incidents);
  const problems = () => clusterProblems(status());
  const doctor = () => checkCluster({ status: status(), masters: [], agents: agents(), probes: [] }, 0).filter(({ check }) => check === "agents");
  return {
    world,
    s,
    status,
    problems,
    doctor,
    listed: () => problems().map(({ code, subject }) => `${code} ${subject}`),
    setActive: ({ id }, active) => grpc(s, { $case: "setAgentActive", value: { agentId: id, active } }),
    /** Passes time, and returns the notifications. */
    async run(seconds: number): Promise<string[]> {
      const sent = [];
      for (let passed = 0; passed < seconds; passed += 3) {
        world.run(3_000);
        sent.push(...(await rig.run(3)));
      }
      return sent.flatMap(({ event, items }) => items.map(({ code, subject }) => `${event} ${code} ${subject}`));
    },
  };
}

test("a stopped agent is listed immediately, and its restart sends no notification", async (t) => {
  const { world, listed, status, doctor, run } = watch(t);
  world.agents[0].disconnect();
  t.deepEqual([listed(), status().warnings], [["agent_disconnected h0"], []]);
  t.like(doctor(), { length: 1, 0: { status: "warning", problem: { code: "agent_disconnected" } } });
  t.deepEqual(await run(60), []);
  world.agents[0].connectAndReport();
  t.deepEqual([listed(), await run(120)], [[], []]);
});

test("a hung agent is listed without a gap until it answers, and is notified once its host is lost", async (t) => {
  const { world, listed, run } = watch(t);
  world.set(world.agents[0], "accepted");
  t.deepEqual([await run(6), listed()], [[], []]);
  t.deepEqual([await run(6), listed()], [[], ["agent_disconnected h0"]]);
  t.deepEqual([await run(60), listed()], [[], ["agent_disconnected h0"]]);
  t.deepEqual([await run(30), listed()], [["problem host_lost h0"], ["host_lost h0"]]);
});

test("an agent that is only disconnected is not in the metric of problems, whose alerts would take its host for lost", (t) => {
  const { world, listed, problems } = watch(t);
  world.set(world.agents[0], "accepted");
  world.run(12_000);
  t.deepEqual([listed(), problemSeries(problems())], [["agent_disconnected h0"], []]);
  world.run(90_000);
  t.deepEqual(problemSeries(problems()), [{ kind: "host", subject: "h0", severity: "warning" }]);
});

test("a failover lists no agent, unless one stays away", async (t) => {
  const { world, s, listed, run } = watch(t);
  s.failover();
  t.deepEqual([listed(), await run(6), listed()], [[], [], []]);
  world.agents[1].connectAndReport();
  t.deepEqual([await run(6), listed()], [[], ["agent_disconnected h0"]]);
});

test("deactivated agents are a problem only when no other agent can take a task", async (t) => {
  const { world, listed, problems, status, setActive, run } = watch(t);
  const [first, second] = world.agents;
  setActive(first, false);
  t.deepEqual(listed(), []);
  setActive(second, false);
  t.like(problems(), { length: 1, 0: { code: "no_agent_active", severity: "failure", commands: [`mesarch agent activate ${first.id}`] } });
  t.deepEqual([status().warnings, fails(problems()[0], "status")], [["no agent can take a task: 2 deactivated"], true]);
  t.deepEqual([await run(285), await run(30)], [[], ["problem no_agent_active agents"]]);
  setActive(first, true);
  t.deepEqual([listed(), await run(45)], [[], ["recovery no_agent_active agents"]]);
});

test("a host that is down for maintenance is no loss, however long that lasts", async (t) => {
  const { world, s, listed, problems, doctor, run } = watch(t);
  schedule(s, windowOf([{ hostname: "h0" }]));
  down(s, { hostname: "h0" });
  world.agents[0].disconnect();
  world.set(world.agents[0], "unanswered");
  t.deepEqual([await run(120), s.agentRow(world.agents[0]).standing.$case], [[], "unreachableAt"]);
  t.like(problems(), { length: 1, 0: { code: "host_in_maintenance", isExpected: true, commands: ["mesarch maintenance up h0"] } });
  t.deepEqual(doctor().filter(affectsExitCode), []);
  up(s, { hostname: "h0" });
  t.deepEqual(listed(), ["host_lost h0"]);
});

test("the planned restart of the only host sends no notification", async (t) => {
  const { world, s, listed, setActive, run } = watch(t, 1);
  const [agent] = world.agents;
  drain(s, agent.id);
  t.deepEqual([await run(330), listed()], [[], ["no_agent_active agents"]]);
  agent.disconnect();
  t.deepEqual([await run(120), listed()], [[], ["no_agent_active agents", "host_in_maintenance h0"]]);
  agent.connectAndReport();
  setActive(agent, true);
  t.deepEqual([await run(60), listed()], [[], []]);
});

test("the status names a bounded number of disconnected agents, and counts the rest", (t) => {
  const { world, problems } = watch(t, 26);
  for (const agent of world.agents.slice(1)) agent.disconnect();
  t.like(problems(), { length: 21, 20: { subject: "other hosts", cause: "further agents that are not connected: at least 5" } });
});

test("a failed link to its host replaces the problem of a disconnected agent", (t) => {
  const link = { from: "h1", fromName: "h1", to: "h0", toName: "h0", failures: [{ kind: "master", port: 6050, symptom: "silent" }] };
  const { world, listed } = watch(t, 2, FailedLinks.fromPartial({ hosts: 3, links: [link] }));
  world.agents[0].disconnect();
  t.deepEqual(listed(), ["link_failed h0 and h1"]);
});
