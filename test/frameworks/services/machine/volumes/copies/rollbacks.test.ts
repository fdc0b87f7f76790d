/** Hosts that return to an earlier state, such as a snapshot of their machine. */
import test from "ava";
import { accept, switchVolumes } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { CopyCluster, MINUTE, SECOND } from "./copy-cluster.ts";

/** Both disks are saved, and the instance then writes for another minute. `copied` is the data of the copy's newest snapshot. */
function saved(fields = {}) {
  const cluster = CopyCluster.running(fields);
  const { writerHost, copyHost } = cluster;
  const [restoreWriter, restoreCopy] = [cluster.saveDisk(writerHost), cluster.saveDisk(copyHost)];
  cluster.run(MINUTE);
  const copy = cluster.setOf(cluster.tasksWith("follow")[0]);
  const [snapshot, copied] = [...copy.snapshots].at(-1);
  return { cluster, writerHost, copyHost, restoreWriter, restoreCopy, copy, snapshot, copied };
}

function reboot(cluster, host, meanwhile = () => {}) {
  cluster.powerOff(host);
  meanwhile();
  cluster.setReachable(host, true);
  cluster.run(15 * SECOND);
}

function assertHeld(t, cluster) {
  t.deepEqual([cluster.dataOf(), cluster.view().isRolledBack], [undefined, true]);
  t.regex(serviceProblems(cluster.service(), cluster.now)[0].cause, /has returned to an earlier state.* data restore copy .* data accept/);
}

const FAULTS = {
  "with a reboot": ({ cluster, writerHost, restoreWriter }) => reboot(cluster, writerHost, restoreWriter),
  "with its memory": ({ cluster, restoreWriter }) => (restoreWriter(), cluster.run(15 * SECOND)),
  "together with etcd": ({ cluster, writerHost, restoreWriter }) => reboot(cluster, writerHost, () => (restoreWriter(), cluster.backUp()())),
  "to the time before its volumes had snapshots"({ cluster, writerHost }) {
    const set = cluster.setOf(cluster.tasksWith("write")[0]);
    reboot(cluster, writerHost, () => Object.assign(set, { state: undefined, writes: 1, snapshots: new Map() }));
  },
  "with records of release 0.6.0"({ cluster, writerHost, restoreWriter }) {
    for (const [key, value] of cluster.store) cluster.store.set(key, Buffer.from(String(Buffer.from(value)).replace(/,"reached":"[^"]*"/, "")));
    cluster.takeOver();
    reboot(cluster, writerHost, restoreWriter);
  },
};

for (const [how, fault] of Object.entries(FAULTS)) {
  test(`21.15 a writer that is restored ${how} is held, and can continue from its copy`, (t) => {
    const scene = saved();
    const { cluster, writerHost, copyHost, copied } = scene;
    fault(scene);
    assertHeld(t, cluster);
    t.throws(() => cluster.move(), { message: /earlier state/ });
    cluster.recover();
    cluster.runUntil(() => cluster.dataOf() !== undefined);
    t.is(cluster.dataOf(), copied + 1);
    cluster.run(15 * SECOND);
    t.like(cluster.view(), { host: copyHost.id, divergedOn: [writerHost.id], copies: [{ state: "current" }] });
  });

  test(`21.15 a writer that is restored ${how} can be accepted, and its copy keeps the newer data`, (t) => {
    const scene = saved();
    const { cluster, writerHost, snapshot } = scene;
    fault(scene);
    cluster.takeOver();
    t.deepEqual(cluster.act(accept, 0), [0]);
    cluster.run(30 * SECOND);
    t.is(cluster.service().counts.ready, 1);
    t.like(cluster.view(), { host: writerHost.id, copies: [{ state: "current" }] });
    t.is(cluster.view().snapshots.find(({ id }) => id === snapshot).kind, "replaced");
  });
}

test("21.15 a restored writer does not start while its copy is out of contact, and an acceptance spares that copy's data", (t) => {
  const { cluster, writerHost, copyHost, restoreWriter, copy, snapshot } = saved();
  cluster.powerOff(copyHost);
  const { writes } = cluster;
  reboot(cluster, writerHost, restoreWriter);
  assertHeld(t, cluster);
  t.is(cluster.writes, writes);
  cluster.act(accept, 0);
  cluster.setReachable(copyHost, true);
  cluster.run(MINUTE);
  t.deepEqual([cluster.view().copies[0].state, copy.snapshots.has(snapshot)], ["current", true]);
});

test("21.15 an acceptance spares the copy's data even if the restored writer has taken a later snapshot", (t) => {
  const { cluster, writerHost, restoreWriter, copy, snapshot } = saved();
  const writer = cluster.setOf(cluster.tasksWith("write")[0]);
  reboot(cluster, writerHost, restoreWriter);
  // As after a round of another copy. By its id, this snapshot seems to contain that of the first copy.
  writer.snapshots.set(`${writer.state.generation}-${cluster.now}`, writer.writes);
  cluster.act(accept, 0);
  cluster.run(MINUTE);
  t.deepEqual([cluster.view().copies[0].state, copy.snapshots.has(snapshot)], ["current", true]);
});

test("21.15 the index is held if the hosts of the writer and its copy are both restored", (t) => {
  const { cluster, writerHost, copyHost, restoreWriter, restoreCopy } = saved();
  reboot(cluster, writerHost, () => (restoreWriter(), reboot(cluster, copyHost, restoreCopy)));
  assertHeld(t, cluster);
});

test("21.15 a writer is held if it returns to the time when it was the copy", (t) => {
  const { cluster, copyHost, restoreCopy } = saved();
  cluster.move();
  cluster.run(30 * SECOND);
  reboot(cluster, copyHost, restoreCopy);
  assertHeld(t, cluster);
});

test("21.15 such a writer is also held if no copy has its generation, and etcd is restored too", (t) => {
  const { cluster, writerHost, copyHost, restoreCopy } = saved();
  cluster.roundProblem = { code: "failed", message: "no round succeeds" };
  cluster.powerOff(writerHost);
  cluster.recover({ isHostOff: true });
  cluster.run(15 * SECOND);
  cluster.setReachable(writerHost, true);
  reboot(cluster, copyHost, () => (restoreCopy(), cluster.backUp()()));
  t.deepEqual([cluster.dataOf(), cluster.view().isRolledBack], [undefined, true]);
});

test("21.15 an acceptance does not cover a later restore that takes the set of the same volume", (t) => {
  const { cluster, writerHost, restoreWriter } = saved();
  reboot(cluster, writerHost, restoreWriter);
  cluster.act(accept, 0);
  const set = cluster.setOf(cluster.tasksWith("write")[0]);
  reboot(cluster, writerHost, () => {
    cluster.recover({ isHostOff: true });
    cluster.run(15 * SECOND);
  });
  reboot(cluster, writerHost, () => Object.assign(set, { state: undefined, writes: 1, snapshots: new Map() }));
  const [kept] = cluster.command((state) => [...state.volumes.removals.values()]);
  cluster.act(switchVolumes, kept.record.version);
  t.deepEqual([cluster.dataOf(), cluster.view().isRolledBack], [undefined, true]);
  cluster.act(accept, 0);
  t.deepEqual([cluster.view().host, cluster.service().counts.ready], [writerHost.id, 1]);
});

test("21.15 a power cut holds nothing, and a restored copy catches up", (t) => {
  const { cluster, writerHost, copyHost, restoreCopy } = saved();
  reboot(cluster, copyHost, restoreCopy);
  t.is(cluster.downMs, 0);
  reboot(cluster, writerHost);
  t.deepEqual([cluster.dataOf(), cluster.service().counts.ready, cluster.view().copies[0].state], [cluster.writes, 1, "current"]);
});

test("21.15 a restored writer stops no other instance of its service, and no other service on its host", (t) => {
  const { cluster, writerHost, restoreWriter } = saved({ instances: 2 });
  cluster.apply({ id: "other", constraints: [["hostname", "IS", writerHost.id]] });
  cluster.run(5 * SECOND);
  const bystanders = [...cluster.liveTasks("/other"), ...cluster.liveTasks("/web").filter(({ agent }) => agent !== writerHost)];
  restoreWriter();
  cluster.run(30 * SECOND);
  t.deepEqual([cluster.view().isRolledBack, bystanders.map(({ killedAt }) => killedAt)], [true, [undefined, undefined]]);
  t.regex(
    serviceProblems(cluster.service(), cluster.now)
      .map(({ cause }) => cause)
      .join(),
    /instance 0 is stopped/,
  );
});

test("21.15 a service that refills its volumes needs no choice", (t) => {
  const { cluster, writerHost, restoreWriter, copy, snapshot } = saved({ refillsVolumes: true });
  reboot(cluster, writerHost, restoreWriter);
  cluster.run(30 * SECOND);
  t.deepEqual([cluster.service().counts.ready, copy.snapshots.has(snapshot)], [1, true]);
});

test("21.15 an automatic recovery fetches nothing from a restored writer that returns before its lease has ended", (t) => {
  const { cluster, writerHost, restoreWriter, copy, snapshot } = saved({ durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 20 } });
  reboot(cluster, writerHost, () => (restoreWriter(), cluster.runUntil(() => cluster.view().transfer?.stage === "fencing")));
  assertHeld(t, cluster);
  t.is([...copy.snapshots.keys()].at(-1), snapshot);
});
