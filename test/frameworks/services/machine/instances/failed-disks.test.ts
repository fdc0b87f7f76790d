/** Instances on hosts that answer, but have a failed disk (5.9). */
import test from "ava";
import { purge, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { SimulatedCluster } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const MINUTE = 60_000;
const WEB = { constraints: [["hostname", "UNIQUE"]], healthChecks: [{ protocol: "TCP" }] };

function running(instances: number, fields: object = {}): SilentCluster {
  const cluster = new SilentCluster(instances);
  cluster.apply({ ...WEB, instances, ...fields });
  cluster.run(MINUTE);
  return cluster;
}

function workDiskReport(agentId: string, state = "overdue", failingTaskIds: string[] = []) {
  return { agentId, state, seconds: 0, isDiskFailed: true, diskFailure: { includesWorkDirectory: true, roots: [], failingTaskIds } };
}

function makeUnreachable(cluster: SilentCluster, agentId: string): void {
  cluster.send([workDiskReport(agentId)]);
  cluster.setReachable(cluster.agent(agentId), false);
  cluster.send([workDiskReport(agentId, "removed")]);
  cluster.run(MINUTE);
}

test("I89: when nine of ten hosts have a failed disk, each instance stays listed until its own replacement is ready", (t) => {
  const cluster = running(10);
  const all = cluster.listed();
  cluster.send(all.slice(0, 9).map((id) => workDiskReport(id)));
  cluster.run(MINUTE);
  t.deepEqual(cluster.listed(), all);
  cluster.addAgent();
  cluster.run(MINUTE);
  t.is(cluster.listed().length, 10);
  t.true(["agent9", "agent10"].every((host) => cluster.listed().includes(host)));
  t.true(cluster.machine.queries.events("/web").some(({ message }) => message.includes("agent0 has a failed disk (that of its work directory)")));
});

test("an instance with a failed disk leaves discovery when its agent reports it as failing, or its host falls silent", (t) => {
  const cluster = running(3);
  const { taskId } = cluster.instances().find(({ host }) => host === "agent0");
  cluster.send([workDiskReport("agent0", "overdue", [taskId]), workDiskReport("agent1"), workDiskReport("agent2")]);
  t.deepEqual(cluster.listed(), ["agent1", "agent2"]);
  cluster.cutOff("agent1");
  t.deepEqual(cluster.listed(), ["agent2"]);
});

test("I89: an instance that a failed disk has made unreachable serves until its replacement is ready, also after a takeover", (t) => {
  const cluster = running(1, { unreachableStrategy: { replaceWhenSilent: false } });
  makeUnreachable(cluster, "agent0");
  t.deepEqual(cluster.listed(), ["agent0"]);
  t.is(cluster.service().health.state, "degraded");
  cluster.takeOver();
  cluster.run(0);
  t.deepEqual(cluster.listed(), ["agent0"]);
  cluster.send([workDiskReport("agent0", "removed")], true);
  cluster.addAgent();
  cluster.run(MINUTE);
  t.deepEqual([cluster.listed(), cluster.instances().length], [["agent1"], 1]);
});

test("I84: the only host's instance continues after a stall that has made it unreachable", (t) => {
  const cluster = running(1);
  const [{ taskId }] = cluster.instances();
  makeUnreachable(cluster, "agent0");
  cluster.setReachable(cluster.agent("agent0"), true);
  cluster.run(0);
  cluster.send([{ agentId: "agent0", state: "responding", seconds: 0 }]);
  cluster.run(5 * MINUTE);
  t.deepEqual(
    cluster.instances().map((each) => [each.taskId, each.isReady]),
    [[taskId, true]],
  );
});

test("I89: a failed disk for volumes is named for its own instance, and the other services of its host stay healthy", (t) => {
  const cluster = new SilentCluster([{ resources: "cpus:4;mem:4096;disk:1000;disk[path /second]:500;ports:[31000-31009]" }]);
  for (const [id, type] of [
    ["/archive", "path"],
    ["/db", "root"],
  ]) {
    cluster.apply({ id, container: { volumes: [{ containerPath: "data", persistent: { type, size: 10 } }] } });
  }
  cluster.run(MINUTE);
  cluster.send([
    { agentId: "agent0", state: "responding", seconds: 0, diskFailure: { includesWorkDirectory: false, roots: ["/second"], failingTaskIds: [] } },
  ]);
  cluster.apply(WEB);
  cluster.run(MINUTE);
  t.deepEqual(
    ["/db", "/web"].map((id) => cluster.service(id).health.state),
    ["healthy", "healthy"],
  );
  t.regex(cluster.service("/archive").health.reason, /has a failed disk \(\/second\)/);
  cluster.send([{ agentId: "agent0", state: "responding", seconds: 0 }]);
  t.is(cluster.service("/archive").health.state, "healthy");
});

/** The real master gets the reports, so its offers lack the failed disk. */
function withVolume() {
  const cluster = new SimulatedCluster(1, { volumeRetentionMs: MINUTE }, { watchHosts: true });
  cluster.apply({ container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] } });
  cluster.run(10_000);
  const [agent] = cluster.agents;
  const volumeIds = (): string[] => agent.total.toMesos().flatMap(({ disk }) => disk?.persistence?.id ?? []);
  const [persistenceId] = volumeIds();
  return {
    wipeVolume: () => cluster.command((state) => wipe(state, "/web", persistenceId)),
    purgeVolume: (version: string) => cluster.command((state) => purge(state, "/web", version)),
    hasVolume: () => volumeIds().includes(persistenceId),
    runWithDisk(condition: "failed" | "working", ms: number): void {
      const volumeDisks = [{ root: "", directory: "/volumes", failure: "hangs" }];
      agent.reportDisks(condition === "failed" ? { volumeDisks, failingLaunchIds: [] } : undefined);
      cluster.run(ms);
    },
  };
}

test("I65: a volume that is wiped on a failed disk is kept until the disk has worked at the end of a retention", (t) => {
  const { wipeVolume, hasVolume, runWithDisk } = withVolume();
  runWithDisk("failed", 1_000);
  t.truthy(wipeVolume());
  runWithDisk("working", MINUTE / 2);
  runWithDisk("failed", MINUTE);
  runWithDisk("working", MINUTE / 2);
  t.true(hasVolume());
  runWithDisk("working", 2 * MINUTE);
  t.false(hasVolume());
});

test("a volume that is purged on a failed disk is destroyed when the disk works again", (t) => {
  const { wipeVolume, purgeVolume, hasVolume, runWithDisk } = withVolume();
  runWithDisk("failed", 1_000);
  purgeVolume(wipeVolume().version);
  runWithDisk("failed", 3 * MINUTE);
  t.true(hasVolume());
  runWithDisk("working", MINUTE);
  t.false(hasVolume());
});
