/** Tests which plain volumes are held after a restore of etcd (21.7). */
import test from "ava";
import { accept, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, MINUTE, SECOND } from "../copies/copy-cluster.ts";

const holdOf = (cluster) => cluster.service().notices.find(({ code }) => code === "volume_lost")?.message;
const volumeOf = (cluster) => cluster.machine.queries.volumes("/web")[0];
const otherAgent = (cluster) => cluster.agents.find(({ id }) => id !== volumeOf(cluster).host);
const crash = (cluster) => cluster.report(cluster.liveTasks("/web")[0], { state: TaskState.TASK_FAILED });

function running(): CopyCluster {
  const cluster = new CopyCluster(3, {}, { watchHosts: true });
  cluster.define({ durability: undefined });
  cluster.run(20 * SECOND);
  return cluster;
}

/** The backup has the volume on agent0. The index has continued on agent1, which is off. */
function withLaterVolume() {
  const cluster = running();
  const restore = cluster.backUp();
  cluster.powerOff(cluster.agents[0]);
  cluster.act(wipe, volumeOf(cluster).persistenceId, { keeps: true });
  const later = volumeOf(cluster);
  cluster.setReachable(cluster.agents[0], true);
  cluster.powerOff(cluster.agentOn(later.host));
  restore();
  return { cluster, later };
}

test("21.7 an older plain volume is held while the host of the newest one is off, until its owner accepts it", (t) => {
  const { cluster, later } = withLaterVolume();
  cluster.run(2 * MINUTE);
  t.is(cluster.service().counts.ready, 0);
  t.regex(holdOf(cluster), new RegExp(`has not reported: ${later.host}\\..* run mesarch data accept /web 0$`));
  t.is(cluster.service().health.reason, holdOf(cluster));
  crash(cluster);
  cluster.run(20 * SECOND);
  t.is(cluster.liveTasks("/web")[0].env["MESARCH_VOLUME_STATE"], "kept");

  cluster.setReachable(cluster.agentOn(later.host), true);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.is(cluster.service().counts.ready, 0);
  t.regex(holdOf(cluster), new RegExp(`${later.persistenceId} on ${later.host}\\. To use that data, .* data restore directory`));
  t.deepEqual(cluster.act(accept, 0), [0]);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual([cluster.service().counts.ready, holdOf(cluster)], [1, undefined]);
});

test("21.7 the hold of an older plain volume outlasts a crash of the framework", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const { cluster } = withLaterVolume();
    cluster.crashAfter(effects);
    cluster.run(2.5 * MINUTE);
    t.is(cluster.service().counts.ready, 0);
  }
});

for (const hasRestarted of [false, true]) {
  test(`21.7 a silent host does not hold a plain volume whose instance runs${hasRestarted ? " without a record" : ""}`, (t) => {
    const cluster = running();
    const restore = cluster.backUp();
    if (hasRestarted) crash(cluster);
    cluster.run(20 * SECOND);
    cluster.powerOff(otherAgent(cluster));
    restore();
    cluster.run(3 * MINUTE);
    crash(cluster);
    cluster.takeOver();
    cluster.run(MINUTE);
    t.deepEqual([cluster.service().counts.ready, holdOf(cluster)], [1, undefined]);
  });
}

test("21.7 a plain volume is not held if only its own host is silent", (t) => {
  const cluster = running();
  const [restore, host] = [cluster.backUp(), cluster.agentOn(volumeOf(cluster).host)];
  cluster.powerOff(host);
  restore();
  cluster.run(2 * MINUTE);
  cluster.setReachable(host, true);
  cluster.run(MINUTE);
  t.deepEqual([cluster.service().counts.ready, holdOf(cluster)], [1, undefined]);
});

test("21.7 an instance that has outlived a wipe gets no traffic beside its successor", (t) => {
  const cluster = running();
  const [restore, host] = [cluster.backUp(), cluster.agentOn(volumeOf(cluster).host)];
  cluster.setReachable(host, false);
  cluster.run(12 * SECOND);
  cluster.act(wipe, volumeOf(cluster).persistenceId, { keeps: true });
  cluster.run(12 * SECOND);
  const later = volumeOf(cluster);
  restore();
  cluster.setReachable(host, true);
  cluster.run(2 * MINUTE);
  t.is(cluster.liveTasks("/web").length, 2);
  t.deepEqual(
    cluster.instances().filter(({ isReady }) => isReady),
    [],
  );
  t.regex(holdOf(cluster), new RegExp(`${later.persistenceId} on ${later.host}`));
});

test("21.7 the later volume of one index does not hold another, whose host is silent", (t) => {
  const cluster = new CopyCluster(3, {}, { watchHosts: true });
  cluster.define({ durability: undefined, instances: 2, constraints: [["hostname", "UNIQUE"]] });
  cluster.run(20 * SECOND);
  const restore = cluster.backUp();
  const [first, second] = cluster.machine.queries.volumes("/web");
  cluster.act(wipe, second.persistenceId, { keeps: true });
  cluster.run(20 * SECOND);
  cluster.setReachable(cluster.agentOn(first.host), false);
  restore();
  cluster.run(2 * MINUTE);
  const held = cluster.service().notices.filter(({ code }) => code === "volume_lost");
  t.deepEqual(
    held.flatMap(({ indexes }) => indexes),
    [second.index],
  );
});
