/** Tests that a restore of etcd does not end the hold of an index whose volume was lost after the backup (21.7). */
import test from "ava";
import { accept, beginImport, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { clientOf } from "../../../api/in-process.ts";
import { CopyCluster, MINUTE, SECOND, withEachCrash } from "./copy-cluster.ts";

const isServing = (cluster) => [...cluster.instances(), ...cluster.machine.queries.orphans("/web")].some(({ isReady }) => isReady);
const isHeld = (cluster) => cluster.service().notices.some(({ code }) => code === "volume_lost");
const volumeId = (cluster) => cluster.machine.queries.volumes("/web")[0].persistenceId;

function postAccept(cluster, query) {
  const services = { queries: cluster.machine.queries, accept: (...args) => cluster.command((state) => accept(state, ...args)) };
  return clientOf({ services, signal: new AbortController().signal })(`POST /mesarch/v1/accept/web?${query}`);
}

/** After the backup, the writer and its copy are lost. The index gets an empty volume on another host. */
function replacedAfterBackup() {
  const cluster = CopyCluster.running({}, 4);
  const restore = cluster.backUp();
  const lost = cluster.agents.filter(({ total }) => total.volumes().length > 0);
  for (const agent of lost) cluster.powerOff(agent);
  for (const agent of lost) cluster.markGone(agent);
  cluster.run(MINUTE);
  return { cluster, restore, lost };
}

for (const isRunning of [true, false]) {
  test(`I65: an empty replacement is still held after a restore, if its instance ${isRunning ? "runs" : "has ended"}`, async (t) => {
    const { cluster, restore } = replacedAfterBackup();
    t.true(isHeld(cluster));
    restore();
    if (!isRunning) cluster.crash(cluster.liveTasks("/web")[0]);
    cluster.run(3 * MINUTE);
    if (!isRunning) t.regex(cluster.service().waiting[0].message, /the data on agent\d, which was awaiting acceptance and may be empty/);
    t.deepEqual(await postAccept(cluster, "index=0&hostIsOff=true"), { accepted: [0], isHeld: true });
    cluster.run(MINUTE);
    t.deepEqual([isHeld(cluster), isServing(cluster)], [true, false]);
    t.deepEqual(await postAccept(cluster, "index=0"), { accepted: [0] });
    cluster.run(MINUTE);
    t.deepEqual([isHeld(cluster), isServing(cluster)], [false, true]);
  });
}

for (const hasRestarted of [true, false]) {
  test(`I65: an accepted replacement is not held after a restore, if its instance ${hasRestarted ? "has restarted" : "still runs"}`, (t) => {
    const { cluster, restore } = replacedAfterBackup();
    cluster.act(accept, 0);
    if (hasRestarted) cluster.crash(cluster.liveTasks("/web")[0]);
    cluster.run(MINUTE);
    restore();
    cluster.run(3 * MINUTE);
    t.deepEqual([isHeld(cluster), isServing(cluster)], [false, true]);
  });
}

test("I65: a takeover at any step of the return to an empty replacement leaves it held", (t) => {
  const start = () => {
    const { cluster, restore } = replacedAfterBackup();
    restore();
    return cluster;
  };
  const check = (cluster) => {
    cluster.run(3 * MINUTE);
    t.deepEqual([isHeld(cluster), isServing(cluster)], [true, false]);
  };
  t.true(withEachCrash(start, () => {}, 61 * SECOND, check) > 5);
});

test("I65: when the lost hosts are declared gone again, the hold outlasts a takeover", (t) => {
  const { cluster, restore, lost } = replacedAfterBackup();
  restore();
  cluster.run(3 * MINUTE);
  for (const agent of lost) cluster.markGone(agent);
  cluster.run(3 * MINUTE);
  cluster.takeOver();
  cluster.run(3 * MINUTE);
  t.deepEqual([isHeld(cluster), isServing(cluster)], [true, false]);
  cluster.act(accept, 0);
  cluster.run(2 * MINUTE);
  t.true(isServing(cluster));
});

test("I65: the copy of an accepted replacement does not hold the index, if the writer's host answers late", (t) => {
  const { cluster, restore } = replacedAfterBackup();
  cluster.act(accept, 0);
  cluster.run(MINUTE);
  const [{ agent }] = cluster.liveTasks("/web");
  cluster.setReachable(agent, false);
  restore();
  cluster.run(3 * MINUTE);
  t.false(isHeld(cluster));
});

test("I65: a hold of the backup ends with the return to data that was never held", (t) => {
  const { cluster } = replacedAfterBackup();
  const restore = cluster.backUp();
  cluster.act(accept, 0);
  cluster.act(wipe, volumeId(cluster));
  cluster.run(MINUTE);
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual([isHeld(cluster), isServing(cluster)], [false, true]);
});

test("an import is refused while an instance without a record writes to the volume", (t) => {
  const cluster = CopyCluster.running({ durability: undefined });
  const restore = cluster.backUp();
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.run(MINUTE);
  restore();
  cluster.run(10 * SECOND);
  t.throws(() => cluster.act(beginImport, volumeId(cluster)), { code: "conflict", message: /still writes to the data/ });
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.run(SECOND);
  cluster.act(beginImport, volumeId(cluster));
  t.true(cluster.service().notices.some(({ code }) => code === "volume_importing"));
});
