/** Tests that a record without snapshots never counts as proof of an empty disk (21.12). */
import test from "ava";
import { encodeInventory, INVENTORY_EXECUTOR, parseInventoryRequest } from "../../../../../../src/core/model/set-inventory.ts";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { restore, switchVolumes, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, instructionIn, MINUTE, SECOND, VOLUME, withEachCrash } from "./copy-cluster.ts";

const readyOn = (cluster: CopyCluster) => cluster.instances().flatMap(({ host, isReady }) => (isReady ? [host] : []));
const waitsFor = (cluster: CopyCluster) => cluster.service().waiting[0].message;
const keptVersion = (cluster: CopyCluster) => cluster.machine.queries.removals("/web")[0].version;
const hasCopy = (cluster: CopyCluster) => cluster.volumeHosts.includes("agent1");

/** The writer is on agent0. Its copy on agent1 is cut off from the masters before it has reported a snapshot. */
function withUnreportedCopy({ hasFetched = true, isConfirmed = false } = {}): CopyCluster {
  const cluster = new CopyCluster(3);
  const report = cluster.report.bind(cluster);
  cluster.wait = isConfirmed ? { side: "source", cause: "host" } : undefined;
  cluster.report = (task, changes) => {
    if (instructionIn(task)?.action !== "follow") return report(task, changes);
    cluster.report = report;
    if (!isConfirmed) cutOff();
    report(task, changes);
  };
  const cutOff = (): void => {
    cluster.setReachable(cluster.agents[1], false);
    cluster.agents[1].isReachable = hasFetched;
    cluster.wait = undefined;
  };
  cluster.define();
  cluster.run(10 * SECOND);
  if (isConfirmed) cutOff();
  cluster.run(10 * SECOND);
  cluster.agents[1].isReachable = false;
  return cluster;
}

function loseWriter(cluster: CopyCluster): void {
  cluster.markGone(cluster.agents[0]);
  cluster.run(MINUTE);
}

function wipeAndSwitchBack(cluster: CopyCluster): void {
  cluster.command((state) => wipe(state, "/web", cluster.machine.queries.volumes("/web")[0].persistenceId, { keeps: true }));
  cluster.run(MINUTE);
  cluster.command((state) => switchVolumes(state, "/web", keptVersion(cluster), { force: true }));
  cluster.run(MINUTE);
}

function removeAndRestore(cluster: CopyCluster): void {
  cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.run(MINUTE);
  cluster.command((state) => restore(state, "/web", keptVersion(cluster), {}));
  cluster.run(MINUTE);
}

function returnCopyHost(cluster: CopyCluster): void {
  cluster.setReachable(cluster.agents[1], true);
  cluster.run(2 * MINUTE);
}

function checkRecovery(t, cluster: CopyCluster, isHostOff?: true): void {
  const id = cluster.agents[1].total.volumes()[0].traits.volume.id;
  const data = Math.max(...cluster.sets.get(id)!.snapshots.values());
  cluster.recover({ isHostOff });
  cluster.runUntil(() => readyOn(cluster).length > 0);
  t.deepEqual(readyOn(cluster), ["agent1"]);
  t.true(data > 0 && cluster.dataOf()! > data);
}

for (const [name, suspend] of Object.entries({ "a wipe and a switch back": wipeAndSwitchBack, "a removal and a restore": removeAndRestore })) {
  for (const isConfirmed of [false, true]) {
    test(`21.12: the only copy survives ${name} before it has reported ${isConfirmed ? "a snapshot" : "its start"}, and can be recovered`, (t) => {
      const cluster = withUnreportedCopy({ isConfirmed });
      loseWriter(cluster);
      suspend(cluster);
      t.regex(waitsFor(cluster), /Its copy on agent1 .* may still have the data, but agent1 is .* Waiting for it loses nothing/);
      returnCopyHost(cluster);
      t.regex(waitsFor(cluster), /run mesarch data restore copy \/web 0/);
      checkRecovery(t, cluster);
    });
  }
}

test("21.12: a copy without a task can be recovered while its writer is only out of contact", (t) => {
  const cluster = withUnreportedCopy();
  cluster.powerOff(cluster.agents[0]);
  wipeAndSwitchBack(cluster);
  returnCopyHost(cluster);
  checkRecovery(t, cluster, true);
});

test("21.12: a crash after any write or call of a listing loses no copy", (t) => {
  const start = (): CopyCluster => {
    const cluster = withUnreportedCopy();
    loseWriter(cluster);
    wipeAndSwitchBack(cluster);
    return cluster;
  };
  const crashes = withEachCrash(
    start,
    (cluster) => cluster.setReachable(cluster.agents[1], true),
    20 * SECOND,
    (cluster) => t.true(hasCopy(cluster) && waitsFor(cluster).includes("data restore copy")),
  );
  t.true(crashes > 1);
});

test("21.12: the index gets a held, empty volume when the agent has listed the copy as empty", (t) => {
  const cluster = withUnreportedCopy({ hasFetched: false });
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  t.deepEqual(cluster.instances(), []);
  returnCopyHost(cluster);
  t.like(cluster.instances(), [{ hold: "ready" }]);
});

test("21.12: a copy whose own host is gone delays nothing", (t) => {
  const cluster = withUnreportedCopy();
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  cluster.markGone(cluster.agents[1]);
  cluster.run(15 * SECOND);
  t.like(cluster.instances(), [{ hold: "ready" }]);
});

test("21.12: the copy of an agent that does not answer stays, and a wipe ends the wait", (t) => {
  const cluster = withUnreportedCopy();
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  cluster.defects.set("agent1", "silent");
  returnCopyHost(cluster);
  t.regex(waitsFor(cluster), /that agent's log\. To start empty instead, run mesarch data wipe/);
  cluster.command((state) => wipe(state, "/web", cluster.machine.queries.volumes("/web")[0].persistenceId));
  cluster.run(MINUTE);
  t.is(readyOn(cluster).length, 1);
  t.true(hasCopy(cluster));
});

test("21.12: a copy that its agent cannot read stays, and can be recovered once its disk is mounted", (t) => {
  const cluster = withUnreportedCopy();
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  const listSets = cluster.listSets.bind(cluster);
  cluster.listSets = (agent) => listSets(agent).map((set) => ({ ...set, snapshots: [], isUnreadable: true }));
  returnCopyHost(cluster);
  t.regex(waitsFor(cluster), /check the disk of that host/);
  cluster.listSets = listSets;
  cluster.run(MINUTE);
  checkRecovery(t, cluster);
});

test("21.12: a copy from before the cluster was secured stays, although an earlier agent lists only the sets of the new principal", (t) => {
  const cluster = withUnreportedCopy();
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  cluster.command(({ settings }) => Object.assign(settings, { principal: "secured" }));
  cluster.listSets = () => [];
  returnCopyHost(cluster);
  t.deepEqual([hasCopy(cluster), cluster.instances()], [true, []]);
  t.regex(waitsFor(cluster), /before the cluster was secured\. .*upgrade.*\. To start empty instead, run mesarch data wipe/);
});

test("21.12: neither an incomplete page, nor one that has a successor, nor the answer to another request shows that a copy is empty", (t) => {
  const cluster = withUnreportedCopy();
  loseWriter(cluster);
  wipeAndSwitchBack(cluster);
  cluster.defects.set("agent1", "silent");
  returnCopyHost(cluster);
  const { machine, now } = cluster;
  const requests = () => machine.take(now + MINUTE).calls.flatMap((call) => (call.type === "message" ? [parseInventoryRequest(call.data)] : []));
  const answer = (page: object): void => {
    const data = encodeInventory({ address: "agent1:5051", sets: [], ...page });
    machine.handle({ type: "message", agentId: "agent1", executorId: INVENTORY_EXECUTOR, data }, now + MINUTE);
  };
  const [{ id }] = requests();
  answer({ id: "earlier" });
  answer({ id, next: "second" });
  t.deepEqual(requests(), [{ id, from: "second" }]);
  t.is(cluster.view().hostState, "gone");
  answer({ id, from: "second", isIncomplete: true });
  requests();
  t.is(cluster.view().hostState, "gone");
  answer({ id, from: "second" });
  requests();
  t.is(cluster.view()?.hostState, undefined);
});

test("21.12: a copy whose task the masters end survives the later loss of its writer", (t) => {
  const cluster = withUnreportedCopy();
  const [{ id }] = cluster.tasksWith("follow");
  const status = { taskId: { value: id }, agentId: { value: "agent1" }, state: TaskState.TASK_GONE_BY_OPERATOR };
  cluster.connection.inbox.push({ type: "update", status });
  cluster.run(SECOND);
  cluster.powerOff(cluster.agents[1]);
  loseWriter(cluster);
  returnCopyHost(cluster);
  checkRecovery(t, cluster);
});

for (const hasFetched of [true, false]) {
  test(`21.12: a sound writer has one current copy again after the task of ${hasFetched ? "a filled" : "an empty"} one was given up`, (t) => {
    const cluster = withUnreportedCopy({ hasFetched });
    removeAndRestore(cluster);
    returnCopyHost(cluster);
    t.like(cluster.view().copies, [{ state: "current" }]);
    t.is(cluster.volumeHosts.length, 2);
  });
}

function besideOtherService(): CopyCluster {
  const cluster = new CopyCluster(3);
  cluster.apply({ ...VOLUME, id: "/other", durability: { everySeconds: 10 } }, { isAdmin: true });
  cluster.run(20 * SECOND);
  return cluster;
}

const volumeIds = ({ agents }: CopyCluster) => new Set(agents.flatMap(({ total }) => total.volumes().map(({ traits }) => traits.volume.id)));

test("21.12: a gone writer's empty copy is destroyed, and no volume of another service", (t) => {
  const cluster = besideOtherService();
  cluster.wait = { side: "source", cause: "host" };
  cluster.define();
  cluster.run(20 * SECOND);
  const before = volumeIds(cluster);
  const copyId = cluster.tasksWith("follow").at(-1).resources.volumes()[0].traits.volume.id;
  cluster.markGone(cluster.writerHost);
  cluster.run(2 * MINUTE);
  t.deepEqual([...before.difference(volumeIds(cluster))], [copyId]);
  t.like(cluster.instances(), [{ hold: "ready" }]);
});

test("21.12: a launch that never starts destroys only its own new volume", (t) => {
  const cluster = besideOtherService();
  const report = cluster.report.bind(cluster);
  let before, createdId;
  cluster.report = (task, status) => {
    if (instructionIn(task)?.action !== "write") return report(task, status);
    cluster.report = report;
    [before, createdId] = [volumeIds(cluster), task.resources.volumes()[0].traits.volume.id];
    report(task, { state: TaskState.TASK_DROPPED });
  };
  cluster.define();
  cluster.run(2 * MINUTE);
  t.deepEqual([...before.difference(volumeIds(cluster))], [createdId]);
  t.is(readyOn(cluster).length, 1);
});
