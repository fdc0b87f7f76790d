/** Tests recoveries by command (21.5), and behind a lease (21.6). */
import test from "ava";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { purge, restore as restoreRemoval, switchVolumes, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, instructionIn, MINUTE, SECOND, withEachCrash } from "./copy-cluster.ts";

const AUTOMATIC = { durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 60 } };

const removals = (cluster: CopyCluster) => cluster.machine.queries.removals().map(({ version }) => version);
const events = (cluster: CopyCluster) => cluster.machine.queries.events("/web").map(({ message }) => message);
const readyOn = (cluster: CopyCluster, id?: string) => cluster.instances(id).flatMap(({ host, isReady }) => (isReady ? [host] : []));

const isLeaseRenewed = (cluster: CopyCluster) => cluster.tasksWith("follow").some((task) => instructionIn(task).leaseSerial !== undefined);

/** The writer's host counts as lost, but serves its clients and its copy. Returns when the lease has ended. */
function afterLeaseOfLiveWriter(): CopyCluster {
  const cluster = CopyCluster.running(AUTOMATIC);
  cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: "agent0", state: "silent", seconds: 0 }], isComplete: true });
  cluster.runUntil(() => !isLeaseRenewed(cluster));
  cluster.run(59 * SECOND);
  cluster.halted.add(cluster.tasksWith("write")[0]!);
  return cluster;
}

function withoutWriter(fields: object = {}, agents: number = 3): CopyCluster {
  const cluster = CopyCluster.running(fields, agents);
  cluster.powerOff(cluster.writerHost);
  return cluster;
}

function recovered(): CopyCluster {
  const cluster = withoutWriter();
  cluster.recover({ isHostOff: true });
  cluster.run(20 * SECOND);
  return cluster;
}

test("21.5: a recovery needs the statement that the host is off, and states the lost interval", (t) => {
  const cluster = withoutWriter();
  cluster.run(5 * MINUTE);
  t.regex(cluster.service().waiting[0]!.message, /switch agent0 off, and run mesarch data restore copy \/web 0 --host-is-off/);
  const { takenAt } = cluster.view().copies[0]!;
  t.like(cluster.recover({ isPreview: true }), { kind: "recovery", toHost: "agent1", lost: { from: takenAt, until: cluster.now } });
  t.throws(() => cluster.recover(), { message: /may still be running/ });
  t.is(cluster.view().transfer, undefined);
  cluster.recover({ isHostOff: true });
  t.true(cluster.runUntil(() => cluster.view().transfer!.stage === "done") <= 4 * SECOND);
  t.deepEqual([readyOn(cluster), cluster.liveTasks("/web")[0]!.env["MESARCH_VOLUME_STATE"]], [["agent1"], "recovered"]);
  t.true(events(cluster).some((message) => message.includes(`the writes from ${new Date(takenAt!).toISOString()} until`)));
  cluster.run(20 * SECOND);
  t.like(cluster.view().copies, [{ host: "agent2", state: "current" }]);
});

test("a recovery survives a takeover after each of its writes and calls", (t) => {
  const crashes = withEachCrash(
    () => withoutWriter({}, 2),
    (cluster) => cluster.recover({ requestId: "recovery", isHostOff: true }),
    8 * SECOND,
    (cluster) => {
      t.deepEqual([readyOn(cluster), cluster.instances().length, removals(cluster).length], [["agent1"], 1, 1]);
      cluster.setReachable(cluster.agents[0]!, true);
      cluster.run(10 * SECOND);
      t.deepEqual(cluster.view().divergedOn, ["agent0"]);
    },
  );
  t.true(crashes > 15);
});

test("the data of a returning host is sealed and kept until it is purged, and can become a new service", (t) => {
  const cluster = recovered();
  cluster.setReachable(cluster.agents[0]!, true);
  cluster.run(20 * SECOND);
  cluster.skip(30 * 86_400_000);
  cluster.takeOver();
  cluster.run(20 * SECOND);
  const diverged = cluster.view().snapshots!.filter(({ kind }) => kind === "diverged");
  t.like(diverged, [{ host: "agent0" }]);
  t.deepEqual(cluster.view().divergedOn, ["agent0"]);
  t.throws(() => cluster.recover({ from: diverged[0]!.id }), { message: /a recovery has replaced/ });
  cluster.recover({ from: diverged[0]!.id, as: "/rescued" });
  cluster.run(10 * SECOND);
  t.is(cluster.dataOf("/rescued"), [...cluster.sets.values()].find(({ state }) => state?.role === "sealed")!.writes);
  cluster.act(purge, removals(cluster)[0]);
  t.deepEqual([cluster.view().divergedOn, cluster.volumeHosts.length], [[], 3]);
});

test("switching back to the replaced volume raises its generation, and seals its successor, across any takeover", (t) => {
  let version = "";
  const start = () => {
    const cluster = recovered();
    cluster.setReachable(cluster.agents[0]!, true);
    cluster.run(5 * SECOND);
    version = removals(cluster)[0]!;
    return cluster;
  };
  withEachCrash(
    start,
    (cluster) => cluster.view().host === "agent0" || cluster.command((state) => switchVolumes(state, "/web", version, {})),
    7 * SECOND,
    (cluster) => t.deepEqual([readyOn(cluster), cluster.view().divergedOn], [["agent0"], ["agent1"]]),
  );
});

test("an instance goes back to an older snapshot on either host", (t) => {
  for (const host of ["agent0", "agent1"]) {
    const cluster = CopyCluster.running();
    // The writer keeps the last two snapshots, and the copy also the first of the hour.
    cluster.run(20 * SECOND);
    const { id } = cluster.view().snapshots!.find((each) => each.host === host)!;
    const writes = [...cluster.sets.values()].flatMap(({ snapshots }) => snapshots.get(id) ?? [])[0]!;
    const [old] = cluster.liveTasks("/web");
    cluster.recover({ from: id });
    cluster.runUntil(() => cluster.liveTasks("/web")[0] !== old && cluster.dataOf() !== undefined);
    t.is(cluster.dataOf(), writes + 1);
    cluster.run(20 * SECOND);
    t.like(cluster.view(), { host, transfer: { stage: "done" }, copies: [{ state: "current" }] });
    t.deepEqual(removals(cluster), []);
  }
});

test("a suspended instance starts from the chosen snapshot, also after a removal and a restore", (t) => {
  const cluster = CopyCluster.running();
  cluster.act(commands.scale, 0);
  const { id } = cluster.view().snapshots!.find(({ host }) => host === "agent0")!;
  cluster.recover({ from: id });
  cluster.run(20 * SECOND);
  cluster.act(commands.remove);
  cluster.act(restoreRemoval, removals(cluster)[0]);
  cluster.act(commands.scale, 1);
  t.is(instructionIn(cluster.tasksWith("write")[0]!).from, id);
});

test("a recovery as a new service leaves the instance alone, and never starts empty", (t) => {
  withEachCrash(
    () => CopyCluster.running(),
    (cluster) => cluster.recover({ requestId: "staging", as: "/staging" }),
    6 * SECOND,
    (cluster) => {
      t.like(cluster.view(0, "/staging"), { transfer: { id: "staging", stage: "done" }, copies: [] });
      t.true(cluster.dataOf("/staging")! > 0);
      t.not(instructionIn(cluster.liveTasks("/staging")[0]!).lineage, instructionIn(cluster.liveTasks("/web")[0]!).lineage);
      t.is(cluster.downMs, 0);
    },
  );
});

test("after agent gone, an instance with a copy waits for a recovery or a wipe", (t) => {
  for (const wipes of [false, true]) {
    const cluster = CopyCluster.running();
    cluster.markGone(cluster.writerHost);
    cluster.run(MINUTE);
    cluster.takeOver();
    cluster.run(11 * MINUTE);
    t.deepEqual([cluster.liveTasks(), cluster.view().hostState], [[], "gone"]);
    t.regex(cluster.service().waiting[0]!.message, /declared gone.*mesarch data restore copy \/web 0.*wipe/);
    if (wipes) cluster.act(wipe, cluster.machine.queries.volumes("/web")[0]!.persistenceId);
    else cluster.recover();
    cluster.run(MINUTE);
    t.deepEqual([readyOn(cluster).length, removals(cluster).length, cluster.volumeHosts.length], wipes ? [1, 1, 4] : [1, 0, 3]);
  }
});

/** The writer's agent is declared gone before any status of the first copy has arrived. Returns the copy's host, which is cut off. */
function loseWriterOfUnconfirmedCopy(cluster: CopyCluster, hasFetched: boolean) {
  const report = cluster.report.bind(cluster);
  cluster.report = (task, changes) => {
    if (instructionIn(task)?.action === "follow") {
      cluster.report = report;
      cluster.setReachable(task.agent, false);
      // It has no connection to the masters, but may still reach the writer.
      task.agent.isReachable = hasFetched;
    }
    report(task, changes);
  };
  cluster.define();
  cluster.run(20 * SECOND);
  const { copyHost } = cluster;
  copyHost.isReachable = false;
  cluster.markGone(cluster.writerHost);
  cluster.run(MINUTE);
  return copyHost;
}

test("a copy that has not reported yet survives the loss of its writer", (t) => {
  const cluster = new CopyCluster(3);
  const copyHost = loseWriterOfUnconfirmedCopy(cluster, true);
  cluster.takeOver();
  cluster.setReachable(copyHost, true);
  cluster.run(MINUTE);
  t.like(cluster.view(), { hostState: "gone", copies: [{ host: copyHost.id }] });
  cluster.recover();
  cluster.run(MINUTE);
  t.deepEqual(readyOn(cluster), [copyHost.id]);
});

test("the data is lost when a copy that had not reported turns out to be empty", (t) => {
  const cluster = new CopyCluster(3);
  cluster.setReachable(loseWriterOfUnconfirmedCopy(cluster, false), true);
  cluster.run(MINUTE);
  t.like(cluster.instances(), [{ hold: "ready" }]);
});

test("the data is lost only when the copy's agent is gone too", (t) => {
  const cluster = CopyCluster.running();
  for (const agent of [cluster.writerHost, cluster.copyHost]) {
    cluster.markGone(agent);
    cluster.run(30 * SECOND);
  }
  t.like(cluster.instances(), [{ host: "agent2", hold: "ready" }]);
});

test("21.6: an automatic recovery waits for the lease after the end of the follow task, and is ready within two minutes", (t) => {
  const cluster = withoutWriter(AUTOMATIC);
  const untilFence = cluster.runUntil(() => !isLeaseRenewed(cluster));
  const untilLaunch = cluster.runUntil(() => cluster.tasksWith("write").length > 0);
  const untilReady = cluster.runUntil(() => readyOn(cluster).length > 0);
  t.true(untilFence >= 30 * SECOND && untilLaunch >= 70 * SECOND && untilFence + untilLaunch + untilReady <= 105 * SECOND);
  t.true(events(cluster).some((message) => message.startsWith("recovered automatically after the loss of agent0")));
});

test("21.6: a lost writer that can still be copied moves with every write", (t) => {
  const cluster = afterLeaseOfLiveWriter();
  cluster.run(20 * SECOND);
  t.like(cluster.view(), { host: "agent1", transfer: { stage: "done" } });
  t.is(cluster.view().transfer!.lost!.from, cluster.view().transfer!.lost!.until);
  t.is(cluster.dataOf(), cluster.writes);
  t.true(events(cluster).includes("moved from agent0 to agent1 with all of its data"));
});

test("21.6: if the last round fails, a recovery loses and states only the writes since the round before", (t) => {
  const cluster = afterLeaseOfLiveWriter();
  const endedAt = cluster.now;
  cluster.roundProblem = { code: "failed", message: "its disk fails" };
  cluster.run(50 * SECOND);
  t.like(cluster.view(), { host: "agent1", transfer: { stage: "done" } });
  t.true(cluster.view().transfer!.lost!.from >= endedAt - 5 * SECOND);
  t.true(cluster.writes - cluster.dataOf()! <= 20);
});

test("a takeover begins the wait for the lease again", (t) => {
  const cluster = withoutWriter(AUTOMATIC);
  cluster.run(90 * SECOND);
  cluster.takeOver();
  t.true(cluster.runUntil(() => cluster.view().host === "agent1") >= 70 * SECOND);
});

test("a host that returns during the wait keeps its instance, and the copy follows again", (t) => {
  const cluster = CopyCluster.running(AUTOMATIC);
  cluster.setReachable(cluster.writerHost, false);
  cluster.run(50 * SECOND);
  t.is(cluster.view().transfer!.stage, "fencing");
  cluster.setReachable(cluster.writerHost, true);
  cluster.run(3 * MINUTE);
  t.like(cluster.view(), { host: "agent0", transfer: { stage: "failed" }, copies: [{ state: "current" }] });
  t.is(cluster.downMs, 0);
});

test("nothing is recovered automatically without a lease, or while the follow task may still run", (t) => {
  const unleased = withoutWriter();
  unleased.define(AUTOMATIC);
  unleased.run(5 * MINUTE);
  t.regex(unleased.service().waiting[0]!.message, /not recovered automatically, because the instance was started without a lease/);
  const cut = withoutWriter(AUTOMATIC);
  cut.setReachable(cut.copyHost, false);
  cut.run(5 * MINUTE);
  t.deepEqual([unleased.view().host, cut.view().host], ["agent0", "agent0"]);
});

test("an instance that was not running when its host was lost is recovered too", (t) => {
  const cluster = CopyCluster.running(AUTOMATIC);
  for (let failures = 0; failures < 3; failures++) {
    cluster.runUntil(() => cluster.dataOf() !== undefined);
    cluster.crash(cluster.liveTasks("/web")[0]!);
    cluster.run(0);
  }
  t.deepEqual(cluster.liveTasks("/web"), []);
  cluster.powerOff(cluster.writerHost);
  cluster.run(2 * MINUTE);
  t.deepEqual(readyOn(cluster), ["agent1"]);
});

test("a replaced writer gets its kill before any acknowledgement, also after a takeover", (t) => {
  const cluster = CopyCluster.running(AUTOMATIC);
  const [old] = cluster.liveTasks("/web");
  cluster.powerOff(cluster.writerHost);
  cluster.run(2 * MINUTE);
  cluster.takeOver();
  cluster.run(0);
  const status = { ...old!.status, state: TaskState.TASK_STARTING, taskId: { value: old!.id }, agentId: { value: "agent0" } };
  cluster.machine.handle({ type: "update", status } as never, cluster.now);
  const types = cluster.machine.take(cluster.now).calls.map(({ type }) => type);
  t.deepEqual(types.filter((type) => type === "kill" || type === "acknowledge").slice(0, 2), ["kill", "acknowledge"]);
});

test("a replaced volume is not started while its successor's instance may be running", (t) => {
  const start = (): [CopyCluster, string] => {
    const cluster = recovered();
    cluster.setReachable(cluster.agents[0]!, true);
    cluster.run(5 * SECOND);
    return [cluster, removals(cluster)[0]!];
  };
  const [switched, version] = start();
  switched.command((state) => switchVolumes(state, "/web", version, {}));
  switched.setReachable(switched.agents[1]!, false);
  switched.run(MINUTE);
  t.deepEqual(readyOn(switched), []);
  switched.setReachable(switched.agents[1]!, true);
  switched.run(20 * SECOND);
  t.deepEqual(readyOn(switched), ["agent0"]);

  const [forced] = start();
  forced.powerOff(forced.agents[1]!);
  t.throws(() => forced.act(switchVolumes, version), { message: /may still be running/ });
  forced.act(switchVolumes, version, { force: true });
  t.deepEqual(readyOn(forced), ["agent0"]);
  forced.setReachable(forced.agents[0]!, false);
  forced.act(commands.remove);
  t.throws(() => forced.act(restoreRemoval, removals(forced)[0]), { message: /may still be running on agent0/ });
});

test("the rounds pause until a new service has fetched its snapshot", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 1 } }, 2);
  const hosts = cluster.agents.map(({ id }) => ({ agentId: id }));
  for (const host of hosts) cluster.operator("setAgentActive", { ...host, active: false });
  cluster.recover({ from: cluster.view().snapshots!.at(-1)!.id, as: "/staging" });
  cluster.run(SECOND);
  cluster.takeOver();
  cluster.run(30 * SECOND);
  t.deepEqual(cluster.tasksWith("follow"), []);
  for (const host of hosts) cluster.operator("setAgentActive", { ...host, active: true });
  cluster.run(15 * SECOND);
  t.deepEqual([cluster.view(0, "/staging").transfer!.stage, cluster.view().copies[0]!.state], ["done", "current"]);
});

test("I73: while the rounds pause for a new service, the copy still renews the lease", (t) => {
  const cluster = CopyCluster.running(AUTOMATIC, Array(2).fill({ resources: "cpus:4;mem:1000;disk:8192;ports:[31000-31999]" }));
  const follower = () => instructionIn(cluster.tasksWith("follow")[0]!);
  const { leaseSerial } = follower();
  cluster.apply({ id: "/filler", cpus: 1, mem: 512 });
  cluster.run(5 * SECOND);
  cluster.recover({ as: "/staging" });
  cluster.run(10 * SECOND);
  t.true(follower().isPaused && follower().leaseSerial > leaseSerial);
  cluster.addAgent();
  cluster.run(20 * SECOND);
  t.deepEqual([cluster.view(0, "/staging").transfer!.stage, follower().isPaused], ["done", undefined]);
});

test("I72: the data that an older snapshot has replaced outlasts a move to a third host", (t) => {
  const cluster = CopyCluster.running();
  cluster.recover({ from: cluster.view().snapshots!.find(({ host }) => host === "agent0")!.id });
  cluster.run(30 * SECOND);
  cluster.move({ to: "agent2" });
  cluster.run(MINUTE);
  const replacedOn = cluster.view().snapshots!.flatMap(({ kind, host }) => (kind === "replaced" ? [host] : []));
  t.deepEqual([readyOn(cluster), replacedOn, cluster.volumeHosts.includes("agent0")], [["agent2"], ["agent0"], true]);
});

test("I72: a copy with replaced data stays while it is out of service, and its successor renews the lease", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss: "recover" } });
  cluster.recover({ from: cluster.view().snapshots!.find(({ host }) => host === "agent0")!.id });
  cluster.run(30 * SECOND);
  cluster.move();
  cluster.run(MINUTE);
  cluster.drain(cluster.agentOn("agent0"), "safe");
  cluster.run(12 * MINUTE);
  t.deepEqual([readyOn(cluster), cluster.volumeHosts], [["agent1"], ["agent0", "agent1", "agent2"]]);
  const renewers = cluster.tasksWith("follow").filter((task) => instructionIn(task).leaseSerial !== undefined);
  t.deepEqual(
    renewers.map(({ agent }) => agent.id),
    ["agent2"],
  );
});
