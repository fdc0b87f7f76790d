import test from "ava";
import { clusterStoreLimits } from "../../../../src/core/model/bounds/store-limits.ts";
import { activeHost } from "../../../../src/core/registry/tables/stores.ts";
import { World } from "../hosts/world.ts";
import { InstanceDouble, put } from "../kit/instance-double.ts";
import { confirmedAgent } from "../kit/scenes.ts";

const STANDBY = "standby of a:80";

/** The active instance runs on h0. Its own timeout is too long to matter. */
function scene(instance = { host: "h0" }, agents = 2) {
  const world = new World(agents);
  const { s } = world;
  world.run(2_000);
  const a = new InstanceDouble(s, "a", { instance: { takeoverAfterMs: 600_000, ...instance } });
  return { world, s, a, b: new InstanceDouble(s, "b"), agent: world.agents[0] };
}

const rowOf = (s) => s.tables.stores.get(s.tables.stores.idByName("", "web"));

test("18.10 a standby takes over when the active instance's host becomes silent, and the old instance is fenced", (t) => {
  const { world, s, a, b, agent } = scene();
  world.set(agent, "unanswered");
  world.run(1_450);
  t.is(b.role, STANDBY);
  world.run(1_100);
  t.is(b.role, "disconnected");
  b.subscribe();
  t.deepEqual([a.role, b.role], ["Framework failed over", "active 2"]);
  t.is(a.write([put("k")]).code, 403);
  t.is(s.tables.stores.idsOnHost("h0").size, 0);
});

test("18.10 a new leader that the active instance never reached needs only its own verdict", (t) => {
  const { world, s, b, agent } = scene();
  world.set(agent, "unanswered");
  s.failover();
  b.subscribe();
  world.run(1_450);
  t.is(b.role, STANDBY);
  world.run(150);
  t.is(b.role, "disconnected");
  b.subscribe();
  t.is(b.role, "active 2");
});

for (const [situation, outcome] of [
  ["the host is only busy", "accepted"],
  ["the host's agent has stopped", "refused"],
  ["a standby master reaches the host", "standby"],
]) {
  test(`18.10 an instance keeps its whole timeout if ${situation}, even when the agent is overdue`, (t) => {
    const { world, s, b, agent } = scene(undefined, 3);
    for (const each of world.agents) world.set(each, outcome);
    for (const each of world.agents) each.disconnect();
    world.run(100_000);
    t.is(s.state.hosts.silences.get(agent.id).kind, "overdue");
    b.subscribe();
    t.is(b.role, STANDBY);
  });
}

for (const [situation, instance] of [
  ["no host", {}],
  ["another host", { host: "h1" }],
  ["a host without an agent", { host: "elsewhere" }],
]) {
  test(`18.10 an instance that names ${situation} keeps its whole timeout`, (t) => {
    const { world, b, agent } = scene({ address: "h0:80", ...instance });
    world.set(agent, "unanswered");
    world.run(10_000);
    b.subscribe();
    t.deepEqual([world.verdicts, b.role], [["h0 silent"], "standby of h0:80"]);
  });
}

test("18.10 heartbeats overrule the verdict, which then does not shorten a later pause either", (t) => {
  const { world, a, b, agent } = scene();
  world.set(agent, "unanswered");
  for (let second = 0; second < 5; second++) {
    world.run(1_000);
    a.heartbeat();
  }
  t.deepEqual([world.verdicts, b.role], [["h0 silent"], STANDBY]);
  world.run(10_000);
  b.subscribe();
  t.is(b.role, STANDBY);
});

test("18.10 the verdict has no effect while the leader does not read the instance's stream", (t) => {
  const { world, a, b, agent } = scene();
  a.heartbeat(true);
  world.set(agent, "unanswered");
  world.run(10_000);
  t.deepEqual([world.verdicts, b.role], [["h0 silent"], STANDBY]);
});

test("18.10 a silent agent causes no takeover while another agent with the same host responds", (t) => {
  const { world, s, b, agent } = scene();
  const second = confirmedAgent(s, "h0");
  world.run(2_000);
  world.set(second, "unanswered");
  world.run(10_000);
  t.deepEqual([world.verdicts, b.role], [["h0 silent"], STANDBY]);
  world.set(agent, "unanswered");
  world.run(2_600);
  t.is(b.role, "disconnected");
});

test("18.10 a host that an older master copied from an earlier term does not apply", (t) => {
  const row = rowOf(scene().s);
  t.deepEqual([activeHost(row), activeHost({ ...row, instanceId: "b" })], ["h0", undefined]);
});

test("18.10 a host that the row lacks is stored when the instance continues its term", (t) => {
  const { s } = scene({});
  s.failover();
  t.is(new InstanceDouble(s, "a", { instance: { host: "[fd00::1]" } }).role, "active 1");
  t.is(activeHost(rowOf(s)), "fd00::1");
});

test("18.10 a host name that is too long is refused", (t) => {
  t.regex(scene({ host: "h".repeat(clusterStoreLimits.addressLength + 1) }).a.role, /host of an instance must not be longer/);
});

test("18.10 a standby takes over when a host with a failed disk is switched off", (t) => {
  const { world, a, b, agent } = scene();
  world.report(agent, { cause: "the disk of /work hangs", isDiskFailed: true });
  world.run(3_000);
  a.heartbeat();
  t.is(b.role, STANDBY);
  world.set(agent, "unanswered");
  world.run(3_000);
  b.subscribe();
  t.is(b.role, "active 2");
});
