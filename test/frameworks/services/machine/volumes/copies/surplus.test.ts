/** Tests that a copy is destroyed only with proof, and is otherwise kept and shown (21.12). */
import test from "ava";
import { purgeCopy } from "../../../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { CopyCluster, MINUTE, reservedOn, SECOND, withEachCrash } from "./copy-cluster.ts";

const HOUR = 60 * MINUTE;
const notices = (cluster) => (cluster.service().notices ?? []).map(({ message }) => message).join("\n");
const problems = (cluster) => serviceProblems(cluster.service(), cluster.now);
const hoursOn = (cluster) => [...new Set(cluster.view().snapshots.map(({ takenAt }) => new Date(takenAt).getUTCHours()))];

/** A long interval makes hours cheap. agent2 stands in for the copy on agent1, which is off. */
function withStandIn(durability = {}) {
  const cluster = CopyCluster.running({ durability: { everySeconds: 300, ...durability } });
  cluster.powerOff(cluster.agents[1]);
  cluster.run(11 * MINUTE);
  return cluster;
}

test("I82: a long drain of the copy's host leaves its snapshots, and the stand-in is freed afterwards", (t) => {
  const cluster = CopyCluster.running();
  const [host, [{ id }]] = [cluster.copyHost, cluster.view().snapshots];
  cluster.drain(host, "safe");
  cluster.run(12 * MINUTE);
  t.like(cluster.view().copies, [
    { host: "agent2", state: "current" },
    { host: host.id, state: "old" },
  ]);
  t.regex(
    notices(cluster),
    /kept on agent1, where it reserves 456 ?MiB, because its host is away.*mesarch data purge \/web --copy agent1 --index 0$/,
  );
  cluster.operator("setAgentActive", { agentId: host.id, active: true });
  cluster.run(2 * MINUTE);
  t.deepEqual([cluster.volumeHosts, reservedOn(cluster.agents[2]), notices(cluster)], [["agent0", host.id], {}, ""]);
  cluster.recover({ from: id });
  cluster.runUntil(() => cluster.view().transfer.stage === "done");
});

test("I82: a stand-in stays until the hours that only it has have expired", (t) => {
  const cluster = withStandIn({ keep: { hourly: 3, daily: 0 } });
  cluster.run(2 * HOUR);
  cluster.setReachable(cluster.agents[1], true);
  cluster.run(10 * MINUTE);
  t.deepEqual(
    [cluster.volumeHosts, hoursOn(cluster)],
    [
      ["agent0", "agent1", "agent2"],
      [0, 1, 2],
    ],
  );
  t.regex(notices(cluster), /kept on agent2.*hourly or daily snapshots that the other copy lacks/);
  cluster.run(2 * HOUR);
  t.deepEqual([cluster.volumeHosts.length, hoursOn(cluster)], [2, [2, 3, 4]]);
});

test("I72: a copy that has a stand-in is recovered from when the writer and the stand-in are lost", (t) => {
  const cluster = withStandIn();
  for (const agent of [cluster.agents[0], cluster.agents[2]]) cluster.powerOff(agent);
  cluster.setReachable(cluster.agents[1], true);
  cluster.run(2 * MINUTE);
  t.regex(cluster.service().waiting[0].message, /continue from its copy of \S+ on agent1 without the later writes/);
  cluster.recover({ isHostOff: true });
  cluster.run(20 * SECOND);
  t.like(cluster.instances(), [{ host: "agent1", isReady: true }]);
});

test("21.12: a decision to destroy a copy is not carried out after its proof has ended", (t) => {
  const cluster = withStandIn();
  const [writer, first, standIn] = cluster.agents;
  cluster.setReachable(first, true);
  cluster.runUntil(() => cluster.view().copies.length === 1);
  for (const agent of cluster.agents) cluster.powerOff(agent);
  cluster.takeOver();
  cluster.setReachable(standIn, true);
  cluster.run(MINUTE);
  t.deepEqual([cluster.volumeHosts, cluster.view().copies[0].host], [[writer.id, first.id, standIn.id], standIn.id]);
});

test("21.12: a takeover at any step of the destruction leaves one copy, and no reservation", (t) => {
  const crashes = withEachCrash(
    () => {
      const cluster = CopyCluster.running();
      cluster.move({ to: "agent2" });
      cluster.runUntil(() => cluster.view().host === "agent2");
      return cluster;
    },
    () => {},
    8 * SECOND,
    (cluster) => t.deepEqual([cluster.volumeHosts, cluster.view().copies.length, reservedOn(cluster.agents[0])], [["agent1", "agent2"], 1, {}]),
  );
  t.true(crashes > 10);
});

test("I72: a copy with writes that a recovery left behind stays, also if it calls the writer two generations later", (t) => {
  const cluster = withStandIn();
  const [writer, first, standIn] = cluster.agents;
  cluster.powerOff(standIn);
  cluster.setReachable(first, true);
  cluster.powerOff(writer);
  cluster.run(SECOND);
  cluster.recover({ isHostOff: true });
  cluster.run(MINUTE);
  cluster.addAgent();
  cluster.run(20 * SECOND);
  cluster.move({ to: "agent3" });
  cluster.run(MINUTE);
  cluster.setReachable(standIn, true);
  cluster.run(11 * MINUTE);
  t.deepEqual(
    cluster.view().snapshots.flatMap(({ kind, host }) => (kind === "replaced" ? [host] : [])),
    [standIn.id],
  );
  t.regex(notices(cluster), /kept on agent2.*may have writes that a recovery has replaced/);
  cluster.act(purgeCopy, 0, standIn.id);
  t.deepEqual(standIn.total.volumes(), []);
});

test("21.12: the only current copy cannot be purged", (t) => {
  const cluster = withStandIn();
  t.throws(() => cluster.act(purgeCopy, 0, "agent2"), { code: "conflict", message: /still needed/ });
  t.throws(() => cluster.act(purgeCopy, 0, "agent0"), { code: "not_found" });
});

test("the problems name a copy that is out of reach immediately", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 600 } });
  cluster.powerOff(cluster.copyHost);
  t.like(problems(cluster), [{ kind: "copy", title: "The copy of /web is out of reach" }]);
  t.regex(problems(cluster)[0].cause, /no reachable copy: agent1 is out of contact/);
  cluster.powerOff(cluster.writerHost);
  t.regex(problems(cluster)[0].remedy, /no reachable copy, so bring agent0 or agent1 back/);
});

test("the problems say that an automatic recovery will discard writes, from the loss of the host until the recovery", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss: "recover" } });
  cluster.powerOff(cluster.writerHost);
  const remedies = new Set();
  cluster.runUntil(() => cluster.view().host === "agent1" || !remedies.add(problems(cluster)[0].remedy));
  t.is(remedies.size, 1);
  t.regex([...remedies][0], /^Unless agent0 returns first, instance 0 is recovered automatically from .* which discards the later writes/);
});
