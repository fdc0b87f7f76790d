/** A new leader's behaviour while the streams of agents still wait for their sessions (5.3). */
import test from "ava";
import { Refusal_Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { Offer_Operation_Type } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type, Claim } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { World } from "../hosts/world.ts";
import { scalar } from "../kit/framework-double.ts";
import { AWARE, running } from "../kit/scenes.ts";

function afterFailover() {
  const scene = running();
  scene.s.failover();
  scene.s.step({ kind: "streamsWaiting", on: true });
  scene.framework.resubscribe();
  return { ...scene, agentId: { value: scene.agent.id } };
}

const reserved = { ...scalar("cpus", 1), reservations: [{ type: 2, role: "db" }] };

for (const [demand, act] of Object.entries({
  "a kill": ({ framework }) => framework.kill("t1"),
  "a teardown": ({ framework }) => framework.teardown(),
  "an acknowledgement": ({ framework, agentId }) => framework.acknowledge({ agentId, taskId: { value: "t1" }, uuid: framework.updates[0].uuid }),
  "a message": ({ framework, agentId }) =>
    framework.call({ type: Call_Type.MESSAGE, message: { agentId, executorId: { value: "e" }, data: new Uint8Array() } }),
  "a claim": ({ framework, agentId }) => {
    const claims = [Claim.fromPartial({ ids: ["c"], agentId, resources: [scalar("cpus", 1)] })];
    framework.call({ type: Call_Type.REQUEST, request: { requests: [], claims: { claims } } });
  },
  "a reservation": ({ s, agent }) => {
    const operation = { type: Offer_Operation_Type.RESERVE, reserve: { source: [], resources: [reserved] } };
    s.operator({ $case: "applyOperation", value: { agentId: agent.id, operation } });
  },
  "a drain": ({ s, agent }) => s.operator({ $case: "drainAgent", value: { agentId: agent.id, markGone: false, deadlineMs: 60_000 } }),
  "marking it gone": ({ s, agent }) => s.operator({ $case: "markAgentGone", value: { agentId: agent.id } }),
})) {
  test(`5.3 ${demand} requests the session of an unconfirmed agent`, (t) => {
    const scene = afterFailover();
    t.deepEqual(scene.s.said("wantAgent"), []);
    act(scene);
    scene.s.settle();
    t.is(scene.s.said("wantAgent")[0]?.agentId, scene.agent.id);
  });
}

test("5.3 5.8 a dead host is reported once its turn has come, and a host that still waits is not probed", (t) => {
  const world = new World(3);
  const { s, agents } = world;
  s.failover();
  s.step({ kind: "streamsWaiting", on: true });
  const framework = s.subscribe({ ...AWARE, name: "watcher" }, { watchHosts: true });
  for (const agent of agents.slice(0, 2)) world.set(agent, "unanswered");
  agents[0].connect();
  agents[2].connectAndReport();
  world.run(2_000);
  t.deepEqual(world.reports(framework), ["h0 SILENT"]);
  t.false(s.said("probeHost").some(({ agentId }) => agentId === agents[1].id));
  t.is(framework.offer().hostname, "h2");
  s.step({ kind: "streamsWaiting", on: false });
  world.run(2_000);
  t.deepEqual(world.reports(framework).slice(1), ["h0 SILENT", "h1 UNCONFIRMED", "complete", "h1 SILENT"]);
});

/** A new leader has reported its only host as silent, while streams still wait. */
function withEarlyVerdict() {
  const world = new World();
  const { s, agents } = world;
  s.failover();
  s.step({ kind: "streamsWaiting", on: true });
  const framework = s.subscribe({ ...AWARE, name: "watcher" }, { watchHosts: true });
  world.set(agents[0], "unanswered");
  agents[0].connect();
  world.run(2_000);
  return { world, s, framework, agent: agents[0] };
}

test("5.3 10.11 a framework learns that a silent host has returned between the last session's opening and the list", (t) => {
  const { world, s, framework, agent } = withEarlyVerdict();
  s.step({ kind: "streamsWaiting", on: false });
  world.heal(agent);
  agent.report();
  world.run(2_000);
  t.deepEqual(world.reports(framework), ["h0 SILENT", "h0 RESPONDING", "complete"]);
});

test("5.3 10.11 a framework that subscribes while streams wait gets the earlier verdicts", (t) => {
  const { world, s, framework } = withEarlyVerdict();
  const later = s.subscribe({ ...AWARE, name: "later" }, { watchHosts: true });
  world.run(100);
  t.deepEqual([world.reports(framework), world.reports(later)], [["h0 SILENT"], ["h0 SILENT"]]);
});

test("5.3 10.11 a leader without verdicts shows that it reports hosts, so that a framework keeps those of the previous leader", (t) => {
  const { s } = afterFailover();
  s.subscribe({ ...AWARE, name: "watcher" }, { watchHosts: true });
  s.advance(1_000);
  const events = s.said("event").flatMap(({ event }) => event.hosts ?? []);
  t.deepEqual(events, [{ hosts: [] }]);
});

test("5.3 5.5 while streams wait, an agent that has not responded yet gets a second window, but no third", (t) => {
  const { s, agent } = afterFailover();
  s.advance(s.settings.agentPingTimeoutMs + 1);
  t.is(s.agentRow(agent).standing.$case, "in");
  t.is(s.said("wantAgent")[0]?.agentId, agent.id);
  s.advance(s.settings.agentPingTimeoutMs);
  t.is(s.agentRow(agent).standing.$case, "unreachableAt");
});

test("5.3 7.1 only an agent that has sent an update in its session is asked to resend", (t) => {
  const { agent, framework } = afterFailover();
  agent.connectAndReport();
  framework.resubscribe();
  t.is(agent.received("resendUpdates").length, 0);
  agent.resendUpdate();
  framework.resubscribe();
  t.is(agent.received("resendUpdates").length, 1);
});

test("8.6 a clone that reports first is refused, although the original's stream is older than its registration", (t) => {
  const { agent } = afterFailover();
  const clone = agent.copy();
  agent.id = "";
  agent.connect();
  agent.id = clone.id;
  clone.restart();
  clone.connect();
  clone.report({ listed: true });
  agent.report();
  agent.pong();
  t.is(clone.received("refusal")[0]?.kind, Refusal_Kind.KIND_DUPLICATE);
  t.true(agent.confirmed);
});
