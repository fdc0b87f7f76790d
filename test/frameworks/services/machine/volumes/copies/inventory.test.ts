/** Tests the inventory that follows a restore of etcd (21.7). */
import test from "ava";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import {
  accept,
  beginImport,
  purge,
  restore as restoreRemoval,
  switchVolumes,
  wipe,
} from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { TaskState, TaskStatus_Reason } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, MINUTE, SECOND, VOLUME, withEachCrash } from "./copy-cluster.ts";

const removals = (cluster) => cluster.machine.queries.removals().map(({ version }) => version);
const keptOn = (cluster) => removals(cluster).flatMap((version) => cluster.machine.queries.removal("/web", version).volumes.map(({ host }) => host));
const readyOn = (cluster) => cluster.instances().flatMap(({ host, isReady }) => (isReady ? [host] : []));
const waitsFor = (cluster) => cluster.service().waiting[0].message;
const volumeId = (cluster) => cluster.machine.queries.volumes("/web")[0].persistenceId;
const powerOn = (cluster, ...agents) => agents.forEach((agent) => cluster.setReachable(agent, true));

function acceptAsOff(cluster) {
  const accepted = cluster.command((state) => accept(state, "/web", 0, { isHostOff: true }));
  cluster.run(20 * SECOND);
  return accepted;
}

function recoverFrom(cluster, agent) {
  cluster.powerOff(agent);
  cluster.recover({ isHostOff: true });
  cluster.run(30 * SECOND);
}

/** The instance runs on agent1, and agent0 keeps the data that the recovery has replaced. */
function diverged() {
  const cluster = CopyCluster.running();
  recoverFrom(cluster, cluster.agents[0]);
  powerOn(cluster, cluster.agents[0]);
  cluster.run(10 * SECOND);
  return cluster;
}

for (const to of ["agent1", "agent2"]) {
  for (const isRunning of [true, false]) {
    test(`21.7: the index finds its writer on ${to} without a command, if its instance ${isRunning ? "runs" : "has ended"}`, (t) => {
      const cluster = CopyCluster.running();
      const restore = cluster.backUp();
      cluster.move({ to });
      cluster.run(30 * SECOND);
      restore();
      if (!isRunning) cluster.crash(cluster.liveTasks("/web")[0]);
      cluster.run(3 * MINUTE);
      t.deepEqual([readyOn(cluster), cluster.dataOf(), cluster.view().copies[0].state, keptOn(cluster)], [[to], cluster.writes, "current", []]);
    });
  }
}

test("I69: data that was recovered on a copy which the backup lacks is found, and the replaced data is kept", (t) => {
  const cluster = CopyCluster.running();
  const [first, second, third] = cluster.agents;
  const restore = cluster.backUp();
  cluster.powerOff(second);
  cluster.run(11 * MINUTE);
  recoverFrom(cluster, first);
  const newest = cluster.dataOf();
  cluster.powerOff(third);
  powerOn(cluster, first, second, third);
  restore();
  cluster.runUntil(() => cluster.dataOf() !== undefined);
  t.is(cluster.dataOf(), newest + 1);
  cluster.run(20 * SECOND);
  t.deepEqual([readyOn(cluster), cluster.view().divergedOn, cluster.view().copies[0].host], [["agent2"], ["agent0"], "agent1"]);
});

test("21.7: a takeover at any step of the decision leaves one writer, its copy, and the replaced data", (t) => {
  const start = () => {
    const cluster = CopyCluster.running();
    const restore = cluster.backUp();
    recoverFrom(cluster, cluster.agents[0]);
    powerOn(cluster, cluster.agents[0]);
    cluster.crash(cluster.liveTasks("/web")[0]);
    restore();
    return cluster;
  };
  const found = (cluster) => [cluster.view().host, cluster.view().copies.map(({ host }) => host), keptOn(cluster)];
  const check = (cluster) => {
    cluster.runUntil(() => cluster.machine.isReconciled && readyOn(cluster).length > 0);
    t.deepEqual(found(cluster), ["agent1", ["agent2"], ["agent0"]]);
  };
  t.true(withEachCrash(start, () => {}, 61 * SECOND, check) > 5);
});

test("21.7: a stopped index waits while any agent is silent, and no command changes it", (t) => {
  const cluster = diverged();
  cluster.addAgent();
  const [restore, [version]] = [cluster.backUp(), removals(cluster)];
  cluster.powerOff(cluster.agents[3]);
  cluster.crash(cluster.liveTasks("/web")[0]);
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual([cluster.liveTasks("/web").length, cluster.view().divergedOn], [0, []]);
  t.regex(
    waitsFor(cluster),
    /not reported its volumes: agent3\. .* switch agent3 off, .* accept \/web 0 --host-is-off to continue with the data on agent1/,
  );
  const attempts = [
    () => cluster.move(),
    () => cluster.recover({ isHostOff: true }),
    () => cluster.recover({ as: "/staging" }),
    () => cluster.act(switchVolumes, version),
    () => cluster.act(purge, version),
    () => cluster.act(wipe, volumeId(cluster)),
    () => cluster.act(beginImport, volumeId(cluster)),
  ];
  for (const attempt of attempts) t.throws(attempt, { code: "conflict", message: /etcd was restored.*agent3/ });
  powerOn(cluster, cluster.agents[3]);
  cluster.run(20 * SECOND);
  t.deepEqual([readyOn(cluster), cluster.view().divergedOn], [["agent1"], ["agent0"]]);
});

/** The instance runs on agent0, and the host of its copy has been off since before the restore. */
function runningBesideSilentHost(fields = {}) {
  const cluster = CopyCluster.running(fields);
  const restore = cluster.backUp();
  cluster.powerOff(cluster.copyHost);
  restore();
  cluster.run(2 * MINUTE);
  return cluster;
}

test("21.7: an instance keeps running while a host is silent, and a problem names that host", (t) => {
  const cluster = runningBesideSilentHost();
  cluster.run(12 * MINUTE);
  t.deepEqual([readyOn(cluster), cluster.downMs], [["agent0"], 0]);
  const problem = serviceProblems(cluster.service(), cluster.now).find(({ title }) => title === "The data of /web may not be the newest");
  t.regex(problem.cause, /not reported its volumes: agent1\. .*--host-is-off to restart the instance with the data on agent0/);
});

test("21.7: a rollout stops no instance whose successor would wait for a silent host, and finishes when that host returns", (t) => {
  const cluster = runningBesideSilentHost();
  cluster.define({ env: { VERSION: "2" } });
  cluster.run(20 * MINUTE);
  t.deepEqual([cluster.downMs, cluster.service().rollout.failure], [0, undefined]);
  powerOn(cluster, cluster.agents[1]);
  cluster.run(MINUTE);
  t.deepEqual([readyOn(cluster), cluster.liveTasks("/web")[0].env.VERSION], [["agent0"], "2"]);
});

test("21.7: when the silent host is declared gone, a running instance gets a new copy without a restart", (t) => {
  const cluster = runningBesideSilentHost();
  cluster.markGone(cluster.agents[1]);
  cluster.run(2 * MINUTE);
  t.like(cluster.view(), { doubt: undefined, copies: [{ host: "agent2", state: "current" }] });
  t.is(cluster.downMs, 0);
});

test("21.7: an acceptance restarts a running instance with all of its writes, and it gets a new copy", (t) => {
  const cluster = runningBesideSilentHost();
  acceptAsOff(cluster);
  cluster.run(12 * MINUTE);
  t.like(cluster.view().copies[0], { host: "agent2", state: "current" });
  t.deepEqual([readyOn(cluster), cluster.dataOf()], [["agent0"], cluster.writes]);
});

test("21.7: while a host is silent, neither a failing health check nor a kill with a wipe stops the instance", (t) => {
  const cluster = runningBesideSilentHost({ healthChecks: [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 1 }] });
  const [task] = cluster.liveTasks("/web");
  t.throws(() => cluster.command((state) => commands.kill(state, [task.id], true)), { code: "conflict", message: /etcd was restored/ });
  cluster.report(task, { healthy: false, reason: TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED });
  cluster.run(10 * MINUTE);
  t.is(task.killedAt, undefined);
  powerOn(cluster, cluster.agents[1]);
  cluster.run(MINUTE);
  t.not(task.killedAt, undefined);
});

for (const [outcome, endWait] of [
  ["returns", (cluster) => powerOn(cluster, cluster.agents[0])],
  ["is declared gone", (cluster) => cluster.markGone(cluster.agents[0])],
  ["is declared off", acceptAsOff],
]) {
  test(`21.7: a recovered instance that the backup lacks keeps running until its earlier host ${outcome}`, (t) => {
    const cluster = CopyCluster.running();
    const restore = cluster.backUp();
    recoverFrom(cluster, cluster.agents[0]);
    cluster.downMs = 0;
    restore();
    cluster.run(10 * MINUTE);
    t.is(cluster.downMs, 0);
    endWait(cluster);
    cluster.run(3 * MINUTE);
    t.deepEqual([readyOn(cluster), cluster.view().copies[0].state], [["agent1"], "current"]);
  });
}

test("I65: of two instances that the backup lacks, the one that has outlived a wipe is stopped, although a host is silent", (t) => {
  const cluster = CopyCluster.running({}, 4);
  const restore = cluster.backUp();
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.run(20 * SECOND);
  const [earlier] = cluster.liveTasks("/web");
  cluster.powerOff(cluster.copyHost);
  cluster.setReachable(earlier.agent, false);
  cluster.run(SECOND);
  cluster.act(wipe, volumeId(cluster));
  const later = cluster.liveTasks("/web").find((task) => task !== earlier);
  restore();
  powerOn(cluster, earlier.agent);
  cluster.run(2 * MINUTE);
  t.deepEqual(
    cluster.liveTasks("/web").map(({ id }) => id),
    [later.id],
  );
});

test("I65: an instance that has outlived a switch back is stopped, although a host is silent", (t) => {
  const cluster = CopyCluster.running({}, 5);
  const restore = cluster.backUp();
  cluster.act(wipe, volumeId(cluster), { keeps: true });
  cluster.run(MINUTE);
  const [earlier] = cluster.liveTasks("/web");
  cluster.setReachable(earlier.agent, false);
  cluster.powerOff(cluster.agents[4]);
  cluster.run(SECOND);
  cluster.act(switchVolumes, removals(cluster)[0]);
  const later = cluster.liveTasks("/web").find((task) => task !== earlier);
  restore();
  powerOn(cluster, earlier.agent);
  cluster.run(2 * MINUTE);
  t.deepEqual(
    cluster.liveTasks("/web").map(({ id }) => id),
    [later.id],
  );
});

test("I65: the hold for a plain volume that the backup lacks outlasts a return to a later lineage", (t) => {
  const cluster = CopyCluster.running({}, 4);
  const restore = cluster.backUp();
  for (let count = 0; count < 2; count++) {
    cluster.act(wipe, volumeId(cluster), { keeps: true });
    cluster.run(MINUTE);
  }
  cluster.define({ durability: undefined });
  cluster.run(MINUTE);
  const newest = volumeId(cluster);
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual(readyOn(cluster), []);
  t.true(cluster.service().notices.some(({ message }) => message.includes(`lacks its volume ${newest}`)));
});

/** After the backup, the index moves to agent1 and switches its copies off. */
function dissolvedAfterMove() {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  cluster.move();
  cluster.run(MINUTE);
  cluster.define({ durability: undefined });
  cluster.run(MINUTE);
  const newest = volumeId(cluster);
  const isNamed = () => cluster.service().notices.some(({ message }) => message.includes(`lacks its volume ${newest} on agent1`));
  return { cluster, restore, newest, isNamed };
}

for (const hasRestarted of [false, true]) {
  test(`I65: an index whose newest data is on a plain volume that the backup lacks is held${hasRestarted ? ", also after a restart" : ""}`, (t) => {
    const { cluster, restore, newest, isNamed } = dissolvedAfterMove();
    if (hasRestarted) cluster.crash(cluster.liveTasks("/web")[0]);
    cluster.run(MINUTE);
    const [orphan] = cluster.liveTasks("/web");
    restore();
    cluster.run(3 * MINUTE);
    t.deepEqual([readyOn(cluster), cluster.liveTasks("/web")], [[], [orphan]]);
    t.true(isNamed());
    t.true(cluster.agents[1].total.volumes().some(({ traits }) => traits.volume.id === newest));
  });
}

test("I67, I70: an instance on such a plain volume ends before its successor starts, and the stated loss includes its last writes", (t) => {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  recoverFrom(cluster, cluster.agents[0]);
  powerOn(cluster, cluster.agents[0]);
  cluster.define({ durability: undefined });
  cluster.run(MINUTE);
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.run(MINUTE);
  const [orphan] = cluster.liveTasks("/web");
  restore();
  cluster.run(3 * MINUTE);
  acceptAsOff(cluster);
  t.deepEqual(
    cluster.liveTasks("/web").map(({ id }) => id),
    [orphan.id],
  );
  cluster.act(accept, 0);
  cluster.run(MINUTE);
  t.deepEqual([readyOn(cluster), cluster.liveTasks("/web").length], [["agent0"], 1]);
  t.true(cluster.view().transfer.lost.until >= orphan.killedAt);
});

test("I74: a copy whose host has not reported is shown as kept beside its stand-in, until that host is declared gone", (t) => {
  const cluster = CopyCluster.running();
  const [restore, silent] = [cluster.backUp(), cluster.copyHost];
  cluster.powerOff(silent);
  restore();
  cluster.run(3 * MINUTE);
  acceptAsOff(cluster);
  cluster.run(11 * MINUTE);
  t.regex(cluster.service().notices.at(-1).message, /has not reported since etcd was restored.* mesarch agent gone agent1/);
  cluster.markGone(silent);
  cluster.run(MINUTE);
  t.deepEqual([cluster.service().notices, cluster.view().copies.length], [[], 1]);
});

test("I65: the inventory waits for the lookup of an instance on a host that returns late", (t) => {
  const { cluster, restore, isNamed } = dissolvedAfterMove();
  cluster.setReachable(cluster.agents[1], false);
  restore();
  cluster.run(3 * MINUTE);
  const pending = [];
  cluster.answerLookup = (taskId) => pending.push(taskId);
  powerOn(cluster, cluster.agents[1]);
  cluster.run(5 * SECOND);
  delete cluster.answerLookup;
  for (const taskId of pending) cluster.answerLookup(taskId);
  cluster.run(MINUTE);
  t.deepEqual([pending.length, isNamed()], [1, true]);
});

test("I65: the inventory also waits while such a lookup fails, and a notice explains that", (t) => {
  const { cluster, restore, isNamed } = dissolvedAfterMove();
  cluster.setReachable(cluster.agents[1], false);
  restore();
  cluster.run(3 * MINUTE);
  cluster.findTask = () => "failed";
  powerOn(cluster, cluster.agents[1]);
  cluster.run(MINUTE);
  t.regex(cluster.service().notices.find(({ code }) => code === "orphan_lookup").message, /no volume is chosen until .* snapshot accept/);
  delete cluster.findTask;
  cluster.run(MINUTE);
  t.deepEqual([readyOn(cluster), isNamed()], [[], true]);
});

test("21.7: an acceptance for a silent host does not give up a plain volume that the backup lacks", (t) => {
  const { cluster, restore, isNamed } = dissolvedAfterMove();
  cluster.powerOff(cluster.agents[2]);
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual([acceptAsOff(cluster), isNamed()], [[0], true]);
  t.deepEqual([acceptAsOff(cluster), isNamed()], [[], true], "the request is repeated after a lost reply");
  t.deepEqual([cluster.act(accept, 0), isNamed()], [[0], false]);
});

for (const [creator, expected] of [
  ["web", []],
  ["other", ["agent0"]],
]) {
  test(`21.7: a task of /${creator} that is about to create a set delays only its own service`, (t) => {
    const cluster = CopyCluster.running();
    const [restore, [task]] = [cluster.backUp(), cluster.liveTasks("/web")];
    cluster.listCreators = () => [task.id.replace("web", creator)];
    cluster.crash(task);
    restore();
    cluster.run(3 * MINUTE);
    t.deepEqual(readyOn(cluster), expected);
    cluster.listCreators = () => [];
    cluster.run(20 * SECOND);
    t.deepEqual([readyOn(cluster), cluster.view().copies[0].state], [["agent0"], "current"]);
  });
}

/** The inventory has returned to a later lineage of which it knew only a copy. That copy's host is off when the next term begins. */
function recordedCopy() {
  const cluster = CopyCluster.running({}, 4);
  const restore = cluster.backUp();
  cluster.act(wipe, volumeId(cluster));
  cluster.run(MINUTE);
  const { writerHost, copyHost } = cluster;
  cluster.powerOff(writerHost);
  restore();
  cluster.run(2 * MINUTE);
  cluster.powerOff(copyHost);
  cluster.takeOver();
  const powerOnInTurn = () => {
    for (const agent of [writerHost, copyHost]) {
      powerOn(cluster, agent);
      cluster.run(3 * MINUTE);
    }
  };
  return { cluster, writerHost, powerOnInTurn };
}

test("I69: a record that names a silent copy gives way to the writer of the same generation", (t) => {
  const { cluster, writerHost, powerOnInTurn } = recordedCopy();
  powerOnInTurn();
  t.deepEqual([readyOn(cluster), cluster.view().copies[0].state], [[writerHost.id], "current"]);
});

test("I69: if the recorded host reports late that it has only a copy, the index waits for an acceptance", (t) => {
  const { cluster, writerHost, powerOnInTurn } = recordedCopy();
  const listSets = cluster.listSets.bind(cluster);
  cluster.listSets = (agent) => (agent === writerHost ? [] : listSets(agent));
  powerOnInTurn();
  t.deepEqual(readyOn(cluster), []);
  t.regex(waitsFor(cluster), /no host has the newest data.*data accept.*with the snapshot of/);
  cluster.act(accept, 0);
  t.is(readyOn(cluster).length, 1);
});

test("21.7: an instance that only appears to run proves nothing", (t) => {
  const cluster = CopyCluster.running({}, 2);
  const restore = cluster.backUp();
  cluster.move();
  cluster.run(MINUTE);
  const [orphan] = cluster.liveTasks("/web");
  cluster.halted.add(orphan);
  cluster.setReachable(cluster.agents[1], false);
  cluster.run(SECOND);
  cluster.recover({ isHostOff: true });
  cluster.run(MINUTE);
  cluster.powerOff(cluster.agents[0]);
  restore();
  powerOn(cluster, cluster.agents[1]);
  cluster.run(5 * SECOND);
  cluster.report(orphan, { state: TaskState.TASK_GONE });
  cluster.run(3 * MINUTE);
  t.deepEqual(cluster.liveTasks("/web"), []);
  t.regex(waitsFor(cluster), /not reported its volumes: agent0/);
});

test("21.7: if only the recorded host is silent, the instance is recovered as usual", (t) => {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  cluster.powerOff(cluster.writerHost);
  restore();
  cluster.run(2 * MINUTE);
  cluster.recover({ isHostOff: true });
  cluster.run(20 * SECOND);
  t.deepEqual(readyOn(cluster), ["agent1"]);
});

test("I72: after an acceptance, the newer data of a host that returns is kept, and the index can switch to it", (t) => {
  const cluster = CopyCluster.running({}, 2);
  const [first, second] = cluster.agents;
  const restore = cluster.backUp();
  recoverFrom(cluster, first);
  const newest = cluster.dataOf();
  cluster.powerOff(second);
  restore();
  powerOn(cluster, first);
  cluster.run(3 * MINUTE);
  t.deepEqual([cluster.liveTasks("/web"), acceptAsOff(cluster), readyOn(cluster)], [[], [0], ["agent0"]]);
  cluster.run(11 * MINUTE);
  powerOn(cluster, second);
  cluster.run(MINUTE);
  t.deepEqual(cluster.view().divergedOn, ["agent1"]);
  cluster.command((state) => switchVolumes(state, "/web", removals(cluster)[0], {}));
  cluster.runUntil(() => cluster.liveTasks("/web")[0]?.agent === second && cluster.dataOf() !== undefined);
  t.is(cluster.dataOf(), newest + 1);
});

test("21.7: if the host with the newest data is declared gone, the index starts on a snapshot only after an acceptance, which states the loss", (t) => {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  cluster.move({ to: "agent2" });
  cluster.run(MINUTE);
  cluster.powerOff(cluster.agents[2]);
  restore();
  cluster.run(2 * MINUTE);
  cluster.markGone(cluster.agents[2]);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.regex(waitsFor(cluster), /lost with agent2\. Run mesarch data accept \/web 0 to continue with the snapshot of 2030/);
  t.deepEqual([cluster.act(accept, 0), readyOn(cluster).length], [[0], 1]);
  t.true(cluster.view().transfer.lost.from < cluster.view().transfer.lost.until);
});

test("I69: data that was accepted while its host was silent outranks the later data at the next restore", (t) => {
  const cluster = CopyCluster.running({}, 2);
  const [first, second] = cluster.agents;
  const restore = cluster.backUp();
  recoverFrom(cluster, first);
  cluster.powerOff(second);
  restore();
  cluster.run(2 * MINUTE);
  t.regex(waitsFor(cluster), /to trust the backup, which names agent0/);
  acceptAsOff(cluster);
  powerOn(cluster, first);
  cluster.run(MINUTE);
  const newest = cluster.dataOf();
  cluster.powerOff(first);
  powerOn(cluster, first, second);
  restore();
  cluster.runUntil(() => cluster.dataOf() !== undefined);
  t.deepEqual([cluster.liveTasks("/web")[0].agent.id, cluster.dataOf()], ["agent0", newest + 1]);
});

/** The backup names agent0. The instance has since been recovered on agent1, where it still runs, out of contact. */
function acceptedWithoutStatement(t) {
  const cluster = CopyCluster.running({}, 2);
  const restore = cluster.backUp();
  recoverFrom(cluster, cluster.agents[0]);
  const [orphan] = cluster.liveTasks("/web");
  cluster.setReachable(orphan.agent, false);
  restore();
  powerOn(cluster, cluster.agents[0]);
  cluster.run(2 * MINUTE);
  t.deepEqual(cluster.act(accept, 0), [0]);
  cluster.takeOver();
  cluster.run(2 * MINUTE);
  t.deepEqual(cluster.liveTasks("/web"), [orphan]);
  t.regex(waitsFor(cluster), /not reported its volumes: agent1/);
  return cluster;
}

test("I67: an acceptance without --host-is-off succeeds, and the index continues with the newest data when the silent host returns", (t) => {
  const cluster = acceptedWithoutStatement(t);
  powerOn(cluster, cluster.agents[1]);
  cluster.run(MINUTE);
  t.deepEqual([readyOn(cluster), cluster.view().divergedOn], [["agent1"], ["agent0"]]);
});

test("21.7: an acceptance without --host-is-off takes effect when the silent host is declared gone", (t) => {
  const cluster = acceptedWithoutStatement(t);
  cluster.markGone(cluster.agents[1]);
  cluster.run(2 * MINUTE);
  t.deepEqual(readyOn(cluster), ["agent0"]);
});

test("21.7: a waiting acceptance does not outlast another restore", (t) => {
  const cluster = acceptedWithoutStatement(t);
  cluster.backUp()();
  cluster.run(2 * MINUTE);
  cluster.markGone(cluster.agents[1]);
  cluster.run(2 * MINUTE);
  t.deepEqual(readyOn(cluster), []);
  t.regex(waitsFor(cluster), /lost with agent1\. Run mesarch data accept/);
});

test("I69: a waiting acceptance does not continue with less data than was in contact when it was given", (t) => {
  const cluster = CopyCluster.running();
  const [first, , third] = cluster.agents;
  const restore = cluster.backUp();
  cluster.powerOff(third);
  cluster.powerOff(first);
  restore();
  powerOn(cluster, first);
  cluster.run(2 * MINUTE);
  t.deepEqual(cluster.act(accept, 0), [0]);
  for (const agent of [first, third]) cluster.markGone(agent);
  cluster.run(2 * MINUTE);
  t.deepEqual(readyOn(cluster), []);
  t.deepEqual([cluster.act(accept, 0), readyOn(cluster)], [[0], ["agent1"]]);
});

test("I69: a waiting acceptance does not cover the loss of data that came into contact after it", (t) => {
  const cluster = CopyCluster.running();
  const [first, , third] = cluster.agents;
  const restore = cluster.backUp();
  cluster.powerOff(third);
  cluster.powerOff(first);
  restore();
  cluster.run(2 * MINUTE);
  t.deepEqual(cluster.act(accept, 0), [0]);
  powerOn(cluster, first);
  cluster.run(MINUTE);
  for (const agent of [first, third]) cluster.markGone(agent);
  cluster.takeOver();
  cluster.run(2 * MINUTE);
  t.deepEqual(readyOn(cluster), []);
  t.deepEqual([cluster.act(accept, 0), readyOn(cluster)], [[0], ["agent1"]]);
});

test("I67: an acceptance without --host-is-off does not replace a later instance that runs on an agent that does not answer", (t) => {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  cluster.move();
  cluster.run(MINUTE);
  const [orphan] = cluster.liveTasks("/web");
  cluster.listSets = () => undefined;
  restore();
  cluster.run(2 * MINUTE);
  cluster.act(accept, 0);
  cluster.run(2 * MINUTE);
  t.deepEqual(cluster.liveTasks("/web"), [orphan]);
});

test("21.7: a switch back that the backup lacks is found, and its volume is not offered for a purge", (t) => {
  const cluster = diverged();
  const [restore, [version]] = [cluster.backUp(), removals(cluster)];
  cluster.act(switchVolumes, version);
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual([readyOn(cluster), keptOn(cluster).includes("agent0"), keptOn(cluster).includes("agent1")], [["agent0"], false, true]);
});

test("I67: a switch back waits for a later instance that has no record, until it ends or its host is declared off", (t) => {
  for (const isLost of [false, true]) {
    const cluster = diverged();
    const restore = cluster.backUp();
    cluster.move();
    cluster.run(30 * SECOND);
    const [orphan] = cluster.liveTasks("/web");
    restore();
    cluster.runUntil(() => cluster.view().doubt === undefined);
    cluster.command((state) => switchVolumes(state, "/web", removals(cluster)[0], {}));
    cluster.setReachable(orphan.agent, false);
    cluster.takeOver();
    cluster.run(2 * MINUTE);
    t.deepEqual(cluster.liveTasks("/web"), [orphan]);
    t.regex(waitsFor(cluster), /its earlier instance on agent2 must end first.*data accept \/web 0 --host-is-off/);
    t.deepEqual([cluster.act(accept, 0), cluster.liveTasks("/web")], [[], [orphan]]);
    if (isLost) cluster.powerOff(orphan.agent);
    if (isLost) acceptAsOff(cluster);
    else powerOn(cluster, orphan.agent);
    cluster.run(MINUTE);
    t.deepEqual([readyOn(cluster), cluster.liveTasks("/web").length], [["agent0"], 1]);
  }
});

test("I70: going back to a snapshot stops an instance without a record before it states the lost interval", (t) => {
  const cluster = CopyCluster.running();
  const restore = cluster.backUp();
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.run(20 * SECOND);
  const [orphan] = cluster.liveTasks("/web");
  restore();
  cluster.runUntil(() => cluster.view().doubt === undefined);
  t.deepEqual(cluster.liveTasks("/web"), [orphan]);
  cluster.recover({ from: cluster.view().snapshots[0].id });
  cluster.runUntil(() => cluster.view().transfer.stage === "starting");
  t.false(cluster.liveTasks("/web").includes(orphan));
  cluster.runUntil(() => cluster.view().transfer.stage === "done");
  t.is(readyOn(cluster).length, 1);
});

for (const host of ["agent0", "agent1"]) {
  test(`21.7: if the backup predates the first copy, the index finds its data on ${host}, and its definition destroys no snapshot`, (t) => {
    const cluster = CopyCluster.running({ durability: undefined }, 2);
    const restore = cluster.backUp();
    cluster.define();
    cluster.run(30 * SECOND);
    if (host === "agent1") cluster.move();
    cluster.run(30 * SECOND);
    cluster.crash(cluster.liveTasks("/web")[0]);
    restore();
    cluster.run(2 * MINUTE);
    t.deepEqual([readyOn(cluster), cluster.dataOf(), cluster.volumeHosts], [[host], cluster.writes, ["agent0", "agent1"]]);
    t.regex(cluster.service().notices[0].message, /comes from a backup of etcd/);
    cluster.define({ durability: undefined, labels: { unrelated: "change" } });
    cluster.run(MINUTE);
    t.is(cluster.volumeHosts.length, 2);
    cluster.define();
    cluster.run(MINUTE);
    t.deepEqual([cluster.view().copies[0].state, cluster.volumeHosts], ["current", ["agent0", "agent1"]]);
  });
}

for (const keeps of [true, false]) {
  test(`21.7: an index keeps the data that it has written since a wipe which ${keeps ? "kept" : "destroyed"} the recorded volume`, (t) => {
    const cluster = CopyCluster.running();
    const restore = cluster.backUp();
    cluster.command((state) => wipe(state, "/web", volumeId(cluster), { keeps }));
    cluster.run(MINUTE);
    const [id, data] = [volumeId(cluster), cluster.dataOf()];
    cluster.crash(cluster.liveTasks("/web")[0]);
    restore();
    cluster.runUntil(() => cluster.dataOf() !== undefined);
    t.deepEqual([volumeId(cluster), cluster.dataOf(), keptOn(cluster)], [id, data + 1, keeps ? ["agent0"] : []]);
  });
}

test("21.7: the volumes of a removed service are not purged if the service was restored after the backup", (t) => {
  const cluster = CopyCluster.running();
  cluster.act(commands.remove);
  const [restore, [version]] = [cluster.backUp(), removals(cluster)];
  cluster.act(restoreRemoval, version);
  restore();
  cluster.run(2 * MINUTE);
  t.throws(() => cluster.act(purge, version), { code: "conflict", message: /were used again after the restored backup/ });
  cluster.act(restoreRemoval, version);
  cluster.run(2 * MINUTE);
  t.deepEqual([readyOn(cluster), cluster.dataOf()], [["agent0"], cluster.writes]);
});

test("21.7: an agent that does not answer delays a plain volume only briefly, and the owner of a copy must state that it is off", (t) => {
  for (const hasCopy of [false, true]) {
    const cluster = CopyCluster.running(hasCopy ? {} : { durability: undefined });
    cluster.listSets = () => undefined;
    cluster.backUp()();
    cluster.crash(cluster.liveTasks("/web")[0]);
    cluster.run(hasCopy ? 2 * MINUTE : 25 * SECOND);
    if (hasCopy) t.regex(waitsFor(cluster), /has not reported its volumes.* --host-is-off/);
    if (hasCopy) acceptAsOff(cluster);
    t.deepEqual([readyOn(cluster), cluster.dataOf()], [["agent0"], cluster.writes]);
  }
});

test("21.7: later data of another lineage is found on the recorded host, also if that is the last to report", (t) => {
  const cluster = CopyCluster.running({}, 1);
  const restore = cluster.backUp();
  cluster.command((state) => wipe(state, "/web", volumeId(cluster), { keeps: true }));
  cluster.run(MINUTE);
  const id = volumeId(cluster);
  cluster.powerOff(cluster.agents[0]);
  restore();
  cluster.run(2 * MINUTE);
  powerOn(cluster, cluster.agents[0]);
  cluster.runUntil(() => cluster.dataOf() !== undefined);
  t.is(volumeId(cluster), id);
});

test("21.7: kept volumes are not purged while their host has not reported, because the index may have returned to them", (t) => {
  const cluster = CopyCluster.running({}, 4);
  cluster.command((state) => wipe(state, "/web", volumeId(cluster), { keeps: true }));
  cluster.run(MINUTE);
  cluster.act(commands.remove);
  const restore = cluster.backUp();
  cluster.powerOff(cluster.agents[0]);
  restore();
  cluster.run(2 * MINUTE);
  const [version] = removals(cluster).sort();
  t.throws(() => cluster.act(purge, version), { code: "conflict", message: /may have been used again on agent0/ });
  powerOn(cluster, cluster.agents[0]);
  cluster.run(SECOND);
  cluster.act(purge, version);
  t.false(removals(cluster).includes(version));
});

test("21.7: the data of a service that the backup lacks is shown as kept, and can be used again or purged", (t) => {
  for (const command of [switchVolumes, purge]) {
    const cluster = new CopyCluster(3);
    cluster.apply({ id: "other", ...VOLUME });
    cluster.run(5 * SECOND);
    const restore = cluster.backUp();
    cluster.define();
    cluster.run(20 * SECOND);
    const id = volumeId(cluster);
    cluster.act(commands.scale, 0);
    restore();
    cluster.run(2 * MINUTE);
    cluster.define();
    cluster.run(20 * SECOND);
    t.regex(cluster.service().notices.at(-1).message, /another volume of instance 0 is kept/);
    cluster.act(command, removals(cluster)[0]);
    cluster.run(20 * SECOND);
    if (command === purge) t.is(cluster.volumeHosts.length, 3);
    else t.deepEqual([volumeId(cluster), readyOn(cluster).length], [id, 1]);
  }
});

test("21.7: a writer whose start the backup lacks gets its copy, although its instance does not report again", (t) => {
  const cluster = CopyCluster.running();
  cluster.move();
  cluster.runUntil(() => cluster.liveTasks("/web")[0]?.agent.id === "agent1");
  const restore = cluster.backUp();
  cluster.run(20 * SECOND);
  restore();
  cluster.run(3 * MINUTE);
  t.like(cluster.view(), { host: "agent1", transfer: { stage: "done" }, copies: [{ state: "current" }] });
});
