import test from "ava";
import { pingIntervalMs, probeTimeoutMs } from "../../../../src/core/master/hosts/timing.ts";
import { checkIntervalFor, defaultMasterSettings } from "../../../../src/core/master/step/settings.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { agentView, statusView } from "../../../../src/core/views/records.ts";
import { LeaderRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { AWARE } from "../kit/scenes.ts";
import { World } from "./world.ts";

function settled(count?, settings?) {
  const world = new World(count, settings);
  world.run(2_000);
  return { world, s: world.s, agent: world.agents[0] };
}

function silent() {
  const scene = settled();
  scene.world.set(scene.agent, "unanswered");
  scene.world.run(3_000);
  return scene;
}

for (const offset of [0, 250, 300, 750]) {
  test(`5.8 10.11 a host that loses power ${offset} ms into a round is reported within 2.6 s, without a write`, (t) => {
    const { world, s, agent } = settled(3);
    const other = s.subscribe({ ...AWARE, name: "other" });
    world.run(offset);
    const before = s.steps.length;
    world.set(agent, "unanswered");
    world.run(1_450);
    t.deepEqual(world.verdicts, []);
    world.run(1_150);
    t.deepEqual(world.reports(), ["complete", "h0 SILENT"]);
    t.deepEqual(world.reports(other), []);
    t.true(s.steps.slice(before).every(({ atoms }) => atoms.length === 0));
  });
}

test("10.11 the report of a silent host has the time since its last answer, or since the previous leader served calls", (t) => {
  const { world, s, agent } = settled();
  const report = () => s.said("event").findLast(({ event }) => event.hosts?.hosts.length > 0).event.hosts.hosts[0];
  world.set(agent, "unanswered");
  world.run(3_000);
  // The last ping was answered up to a second before the fault, and the verdict follows the next one.
  t.true(report().unheardSeconds - report().seconds > 2 && report().unheardSeconds < 4, String(report().unheardSeconds));

  s.failover();
  const { generation, revision } = s.state.leadership;
  s.step({ kind: "leaderRecord", record: LeaderRecord.fromPartial({ epoch: { generation, revision }, phases: { electedMs: 30_000 } }) });
  s.subscribe({ ...AWARE, name: "late" }, { watchHosts: true });
  world.run(5_000);
  t.true(report().unheardSeconds > 30 && report().unheardSeconds < 35, String(report().unheardSeconds));
});

test("5.8 operators see a silent host, and it is not offered until it responds", (t) => {
  const { world, s, agent } = silent();
  const seen = () => [
    statusView(s.tables, s.state).agentsSilent,
    agentView(s.tables, agent.id, s.agentRow(agent), s.state).silence,
    s.state.offers.size,
  ];
  t.deepEqual(seen(), [1, "silent", 0]);
  t.is(s.said("notice").at(-1).event.event.value.silence, "silent");
  t.regex(s.said("agentVerdict")[0].reason, /no master could connect to h0:5052/);
  agent.pong();
  world.heal(agent);
  world.run(5_000);
  t.deepEqual(seen(), [0, undefined, 1]);
  t.deepEqual(world.reports(), ["complete", "h0 SILENT", "h0 RESPONDING"]);
});

for (const [situation, outcome] of [
  ["its agent hangs", "accepted"],
  ["its agent has stopped", "refused"],
  ["a standby reaches it", "standby"],
  ["its name does not resolve", "unknown"],
]) {
  test(`5.8 a host is not silent while ${situation}, but a later loss of power is noticed`, (t) => {
    const { world, s, agent } = settled();
    world.set(agent, outcome);
    if (outcome === "refused") agent.disconnect();
    world.run(20_000);
    t.deepEqual(world.verdicts, []);
    t.is(s.state.hosts.cutOff.size, outcome === "standby" ? 1 : 0);
    world.set(agent, "unanswered");
    world.run(4_000);
    t.deepEqual(world.verdicts, ["h0 silent"]);
    t.is(s.state.hosts.cutOff.size, 0);
  });
}

test("5.8 an agent that only a standby reaches loses its offer until it responds, and another agent keeps its offer", (t) => {
  const { world, s, agent } = settled(2);
  const events = () => s.said("event").map(({ event }) => event);
  const offers = () => events().flatMap((event) => event.offers?.offers ?? []);
  const held = offers().find(({ hostname }) => hostname === "h0");
  world.set(agent, "standby");
  world.run(10_000);
  t.deepEqual(
    events().flatMap(({ rescind }) => rescind?.offerId ?? []),
    [held.id],
  );
  t.is(offers().length, 2);
  agent.pong();
  world.heal(agent);
  world.run(2_000);
  t.deepEqual(
    offers()
      .slice(2)
      .map(({ hostname }) => hostname),
    ["h0"],
  );
});

test("5.8 an accepted connection ends the silence before TCP has resent the pings", (t) => {
  const { world, agent } = silent();
  world.set(agent, "accepted");
  world.run(2_000);
  t.deepEqual(world.verdicts, ["h0 silent", "h0 responding"]);
});

test("5.8 neither a restarted host nor another host at its address ends the silence", (t) => {
  const { world, agent } = silent();
  world.set(agent, "refused");
  world.run(5_000);
  agent.disconnect();
  world.set(agent, "accepted");
  world.run(5_000);
  t.deepEqual(world.verdicts, ["h0 silent"]);
  agent.connectAndReport();
  t.deepEqual(world.verdicts, ["h0 silent", "h0 responding"]);
});

test("5.8 a restart of an agent behind a firewall is no silence, until the firewall is opened", (t) => {
  const world = new World();
  const [agent] = world.agents;
  world.set(agent, "unanswered", true);
  world.run(40_000);
  agent.disconnect();
  world.run(10_000);
  t.deepEqual(world.verdicts, ["h0 unchecked"]);
  agent.connectAndReport();
  world.run(5_000);
  world.heal(agent);
  world.run(31_000);
  world.set(agent, "unanswered");
  world.run(3_000);
  t.deepEqual(world.verdicts, ["h0 unchecked", "h0 silent"]);
});

test("5.8 10.11 a new leader finds a host that died with its predecessor, and vouches for no agent that it has not heard", (t) => {
  const { world, s } = settled(3);
  const [dead, restarting, healthy] = world.agents;
  world.set(dead, "unanswered");
  world.set(restarting, "refused");
  s.failover();
  healthy.connectAndReport();
  world.framework.subscribe({ watchHosts: true });
  world.run(1_600);
  t.deepEqual(world.reports(), ["h0 UNCONFIRMED", "h1 UNCONFIRMED", "complete", "h0 SILENT"]);
  restarting.connectAndReport();
  world.run(50);
  t.is(world.reports().at(-1), "h1 RESPONDING");
});

test("5.8 a stalled leader gives no verdict", (t) => {
  const { world, s, agent } = settled();
  world.set(agent, "unanswered");
  world.run(1_300);
  s.step({ kind: "stalled", on: true });
  world.run(4_000);
  t.deepEqual(world.verdicts, []);
  s.step({ kind: "stalled", on: false });
  world.run(1_600);
  t.deepEqual(world.verdicts, ["h0 silent"]);
});

test("5.8 a leader that was paused during a probe does not trust its outcome", (t) => {
  const { world, s, agent } = settled();
  world.set(agent, "unanswered");
  world.run(1_300);
  s.now += 3_000;
  world.run(1_000);
  t.deepEqual(world.verdicts, []);
  world.run(6_000);
  t.deepEqual(world.verdicts, ["h0 silent"]);
});

test("2.16 a leader that is outreached gives no agent up", (t) => {
  const { world, s, agent } = settled();
  world.set(agent, "standby");
  s.step({ kind: "outreached", on: true });
  world.run(100_000);
  t.deepEqual(world.verdicts, []);
  s.step({ kind: "outreached", on: false });
  world.run(15_000);
  t.deepEqual(world.verdicts, ["h0 unreachable"]);
});

test("5.5 10.11 a silent agent still becomes unreachable only after the ping timeout", (t) => {
  const { world, s, agent } = silent();
  world.run(70_000);
  t.is(s.agentRow(agent).standing.$case, "in");
  world.run(3_000);
  t.deepEqual(world.reports(), ["complete", "h0 SILENT", "h0 REMOVED"]);
  t.is(s.state.hosts.suspects.size + s.state.hosts.silences.size, 0);
  agent.connectAndReport();
  t.deepEqual(world.verdicts, ["h0 silent", "h0 unreachable", "h0 responding"]);
});

for (const hostCheckIntervalMs of [1_000, 0]) {
  test(`5.8 agents that the brake holds are overdue, with a check interval of ${hostCheckIntervalMs} ms`, (t) => {
    const { world, s, agent } = settled(3, { hostCheckIntervalMs });
    for (const each of world.agents) each.disconnect();
    world.run(76_000);
    t.deepEqual(
      world.reports().toSorted((a, b) => a.localeCompare(b)),
      ["complete", "h0 OVERDUE", "h1 OVERDUE", "h2 OVERDUE"],
    );
    t.is(s.said("probeHost").length > 0, hostCheckIntervalMs > 0);
    agent.connectAndReport();
    world.run(50);
    t.is(world.reports().at(-1), "h0 RESPONDING");
  });
}

test("5.8 10.11 no brake applies to the loss of a zone, and both probes and events are bounded", (t) => {
  const { world, s } = settled(400);
  for (const agent of world.agents) world.set(agent, "unanswered");
  for (let step = 0; step < 100; step += 1) {
    world.run(50);
    t.true(s.state.hosts.probes.size <= limits.hostProbes);
  }
  t.is(world.reports().length, 401);
  const late = s.subscribe({ ...AWARE, name: "late" }, { watchHosts: true });
  world.run(50);
  t.is(world.reports(late).indexOf("complete"), 400);
  const events = s.said("event").flatMap(({ event }) => event.hosts ?? []);
  t.true(events.every(({ hosts }) => hosts.length <= 100));
  t.true(events.at(-4).hosts[0].seconds > 2);
});

test("5.8 probes do not fill the accept queue of an agent that hangs for long", (t) => {
  const { world, s, agent } = settled(1, { agentPingTimeoutMs: 3_600_000 });
  s.checking = false;
  world.set(agent, "accepted");
  world.run(900_000);
  const probes = s.said("probeHost").length;
  t.true(probes > 30 && probes < 150, String(probes));
});

test("5.8 larger clusters are pinged less often, but never less often than without host checks", (t) => {
  const intervals = [3, 500, 1_000, 7_500, 10_000].map((agents) => pingIntervalMs(defaultMasterSettings, agents));
  t.deepEqual(intervals, [1_000, 1_000, 2_000, 15_000, 15_000]);
});

test("5.8 a probe from an earlier outage does not delay the next one", (t) => {
  const { world, s, agent } = settled();
  world.set(agent, "standby");
  while (!s.state.hosts.probes.has(agent.id)) world.run(50);
  agent.pong();
  agent.disconnect();
  world.set(agent, "unanswered");
  world.run(2_900);
  t.deepEqual(world.verdicts, ["h0 silent"]);
});

for (const [runningMs, verdicts] of [
  [3_000, ["h0 silent"]],
  [1_000, []],
] as const) {
  test(`5.8 a leader that is paused every ${runningMs} ms trusts only a probe between two pauses`, (t) => {
    const { world, s, agent } = settled();
    world.set(agent, "unanswered");
    for (let pause = 0; pause < 6; pause += 1) {
      s.now += 1_500;
      world.run(runningMs);
      if (pause === 0) t.deepEqual(world.verdicts, []);
    }
    t.deepEqual(world.verdicts, [...verdicts]);
  });
}

test("5.8 a probe outlasts the two heartbeats that carry a standby's opinion", (t) => {
  for (const heartbeatMs of [100, 500, 501, 1_000, 5_000]) {
    t.true(probeTimeoutMs({ hostCheckIntervalMs: checkIntervalFor(1_000, heartbeatMs) }) >= 2 * heartbeatMs + 250);
  }
  t.deepEqual([checkIntervalFor(0, 5_000), checkIntervalFor(100, 100), checkIntervalFor(9_000, 1_000)], [0, 100, 9_000]);
});

const FAILED_DISK = { fault: { cause: "the disk is read-only", isDiskFailed: true }, disks: { volumeDisks: [], failingLaunchIds: [] } };

for (const [situation, outcome, reports] of [
  ["a silent host", "unanswered", [{}]],
  ["a silent host whose disk fails and recovers", "unanswered", [FAILED_DISK, {}]],
  ["a host that only a standby reaches", "standby", [{}]],
] as const) {
  test(`5.8 ${situation} is offered after it answers a ping, but not after an unsolicited pong`, (t) => {
    const { world, s, agent } = settled();
    world.set(agent, outcome);
    world.run(3_000);
    for (const report of reports) s.step({ kind: "agentPong", session: agent.session, sequence: 0, ...report });
    world.run(1_000);
    t.false(world.verdicts.includes("h0 responding"));
    t.is(s.state.offers.size, 0);
    world.heal(agent);
    agent.pong();
    world.run(2_000);
    t.is(s.state.offers.size, 1);
  });
}

test("5.8 unsolicited pongs do not cancel the suspicion of a host that cannot receive", (t) => {
  const { world, s, agent } = settled();
  world.set(agent, "unanswered");
  world.run(1_300);
  s.step({ kind: "agentPong", session: agent.session, sequence: 0 });
  t.true(s.state.hosts.suspects.has(agent.id));
  world.run(3_000);
  t.deepEqual(world.verdicts, ["h0 silent"]);
});
