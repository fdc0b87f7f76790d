/** How a one-off command gets the volumes of its service. */
import { spawnSync } from "node:child_process";
import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { PORT_HELD_LABEL } from "../../../../../src/core/model/network/address-holds.ts";
import { ABSENT_VOLUMES } from "../../../../../src/core/model/volumes/absent-volumes.ts";
import { GUEST_LABEL, HOLDER_GONE_LABEL } from "../../../../../src/core/model/volumes/shared-volumes.ts";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { volumeVariantsOf } from "../../../../../src/frameworks/services/launch/one-off-volumes.ts";
import { remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { killOneOff, renewOneOff, startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { TaskState, TaskStatus_Reason, Volume_Mode } from "../../../../../src/sdk/index.ts";
import { Root } from "../../../../support/prerequisites.ts";
import { SimulatedCluster } from "../../driver.ts";
import { CopyCluster, instructionIn, MINUTE, SECOND } from "../volumes/copies/copy-cluster.ts";

const DATA = { containerPath: "data", mode: "RW", persistent: { size: 10 } };
const MOUNT = { containerPath: "/data", hostPath: "data/own", mode: "RW" };
const stateful = (...mounts) => ({ container: { docker: { image: "app" }, volumes: [DATA, ...mounts] } });
const volumeOf = ({ info }) => info.resources.find(({ disk }) => disk?.persistence)?.disk.persistence.id;
const liveIds = (cluster) => cluster.liveTasks().map(({ id }) => id);
const viewOf = (cluster, taskId) => cluster.command((state) => renewOneOff(state, taskId));
const finish = (cluster, task) => cluster.report(task, { state: TaskState.TASK_FINISHED });

function withService(fields = {}, ageMs = 20 * SECOND) {
  const cluster = new SimulatedCluster(3);
  cluster.apply({ ...stateful(MOUNT), ...fields });
  cluster.run(ageMs);
  return cluster;
}

function scaleTo(cluster, count) {
  cluster.command((state) => scale(state, "/web", count, { force: true }));
  cluster.run(20 * SECOND);
}

function submit(cluster, command = { cmd: "generate" }) {
  const { app: service, version } = cluster.service();
  const app = oneOffAppOf(service, command);
  return cluster.command((state) => startOneOff(state, { app, version, timeLimitSeconds: 3_600, variants: volumeVariantsOf(service, app) })).taskId;
}

/** Polls as the client does. */
function started(cluster, taskId = submit(cluster)) {
  for (let seconds = 0; seconds < 90 && viewOf(cluster, taskId).state !== "running"; seconds++) cluster.run(SECOND);
  return cluster.tasks.get(taskId);
}

test("a command shares the volumes of a running instance, and ends with it", (t) => {
  const cluster = withService();
  const [holder] = cluster.liveTasks();
  const task = started(cluster);
  t.is(task.agent, holder.agent);
  const instruction = JSON.parse(task.info.labels.labels.find(({ key }) => key === GUEST_LABEL).value);
  t.deepEqual(instruction, { holder: holder.id, mounts: [{ source: "data/own", target: "/data", isReadOnly: false }] });
  cluster.report(task, { state: TaskState.TASK_KILLED, message: "Killed", labels: { labels: [{ key: HOLDER_GONE_LABEL, value: "true" }] } });
  cluster.run(SECOND);
  t.regex(viewOf(cluster, task.id).message, /^Killed\. It shared the volumes/);
});

test("a command does not hold back an instance that starts, is updated, or has crashed once", (t) => {
  const cluster = withService({}, 0);
  const update = () => cluster.apply({ ...stateful(MOUNT), cmd: "next" });
  for (const event of [() => {}, update, () => cluster.crash(cluster.liveTasks()[0])]) {
    event();
    const task = started(cluster);
    t.true(task.info.labels.labels.some(({ key }) => key === GUEST_LABEL));
    t.is(cluster.service().counts.ready, 1);
    finish(cluster, task);
    cluster.run(MINUTE);
  }
});

test("a command that cannot get the volumes runs with read-only paths, and reports the reason", (t) => {
  const cutOff = withService();
  cutOff.setReachable(cutOff.liveTasks()[0].agent, false);
  const stopped = withService();
  const [{ agent }] = stopped.liveTasks();
  scaleTo(stopped, 0);
  stopped.setReachable(agent, false);
  const busy = withService({ instances: 0 });
  started(busy);
  const damaged = withService();
  const diskFailure = { includesWorkDirectory: false, roots: [""], failingTaskIds: [] };
  damaged.connection.inbox.push({ type: "hosts", hosts: [{ agentId: damaged.liveTasks()[0].agent.id, state: "responding", diskFailure }] });
  damaged.run(SECOND);
  for (const [cluster, reason, isReadable = false] of [
    [withService({ instances: 2 }), /without the volumes of \/web, because each of its instances has its own/, true],
    [withService(stateful(MOUNT, { ...DATA, containerPath: "cache" })), /through its sandbox/, true],
    [cutOff, /is out of contact/],
    [stopped, /is out of contact/],
    [damaged, /has a failed disk/],
    [busy, /another command has them/],
  ]) {
    const task = started(cluster);
    t.regex(viewOf(cluster, task.id).notice, reason);
    t.is(volumeOf(task), undefined);
    t.true(task.info.container.volumes.every(({ hostPath }) => hostPath.startsWith(ABSENT_VOLUMES) !== isReadable));
    t.like(
      task.info.container.volumes,
      ["/data", "data"].map((containerPath) => ({ containerPath, mode: Volume_Mode.RO })),
    );
  }
});

test("a plain process without its volumes cannot create their directories", (t) => {
  const cluster = withService({ container: { volumes: [DATA, { ...DATA, containerPath: "it's $HOME" }] } });
  const script = String.raw`for name in data it\'s\ \$HOME other; do mkdir -p "$name" && touch "$name/file" && echo "$name"; done`;
  for (const command of [{ cmd: script }, { args: ["sh", "-c", script] }]) {
    const cwd = mkdtempSync(join(tmpdir(), "mesarch-run-"));
    t.teardown(() => rmSync(cwd, { recursive: true }));
    const { shell, value, arguments: args } = started(cluster, submit(cluster, command)).info.command;
    t.like(spawnSync(value, args.slice(1), { cwd, shell, encoding: "utf8" }), { status: 0, stdout: "other\n" });
  }
});

test.skipIf(Root.missing)("a plain process cannot archive a volume whose host is away, as root or as another user", (t) => {
  const names = ["data", "it's $HOME", "configured"];
  const cluster = withService({ container: { volumes: names.map((containerPath) => ({ ...DATA, containerPath })) } });
  cluster.setReachable(cluster.liveTasks()[0].agent, false);
  cluster.run(SECOND);
  const script = String.raw`mkdir other; for name in data it\'s\ \$HOME configured other; do tar cf /dev/null "$name" && echo "$name"; done
    ls data || touch data/file || cat configured/file`;
  for (const [uid, command] of [
    [0, { cmd: script }],
    [65_534, { args: ["sh", "-c", script] }],
  ]) {
    const cwd = mkdtempSync(join(tmpdir(), "mesarch-run-"));
    t.teardown(() => rmSync(cwd, { recursive: true }));
    mkdirSync(join(cwd, "configured"));
    writeFileSync(join(cwd, "configured/file"), "template");
    for (const path of ["", "configured", "configured/file"]) chownSync(join(cwd, path), uid, uid);
    const { value, arguments: args } = started(cluster, submit(cluster, command)).info.command;
    t.like(spawnSync(value, args.slice(1), { cwd, uid, encoding: "utf8" }), { status: 0, stdout: "other\ntemplate" });
  }
});

for (const [condition, fields] of Object.entries({ "has never run": { instances: 0 }, "keeps crashing": { cmd: "crash" } })) {
  test(`an instance that ${condition} lends its volumes, and starts only after the command, also across a takeover`, (t) => {
    const cluster = withService({ ...fields, backoffSeconds: 300, progressDeadlineSeconds: 60 }, 0);
    const task = started(cluster);
    t.regex(viewOf(cluster, task.id).notice, /has the volumes of \/web/);
    t.like(task.info, { command: { value: "generate" }, container: { volumes: [{ containerPath: "/data", mode: Volume_Mode.RW }] } });
    scaleTo(cluster, 1);
    cluster.takeOver();
    cluster.run(3 * MINUTE);
    t.deepEqual([liveIds(cluster), viewOf(cluster, task.id).state], [[task.id], "running"]);
    t.like(cluster.service(), { counts: { ready: 0, running: 0 }, rollout: { failure: undefined } });
    t.regex(cluster.service().health.reason, /waiting for the one-off command/);
    finish(cluster, task);
    cluster.run(3 * SECOND);
    const next = [...cluster.tasks.values()].at(-1);
    t.not(next, task);
    t.truthy(volumeOf(task));
    t.is(volumeOf(next), volumeOf(task));
    t.like(viewOf(cluster, task.id), { state: "ended", hasRun: true });
  });
}

test("the problem of a crashing instance names the command that has its volumes, how to end it, and --no-volumes", (t) => {
  const afterCrashes = withService({ backoffSeconds: 300 });
  for (let crashes = 0; crashes < 2; crashes++) {
    afterCrashes.crash(afterCrashes.liveTasks()[0]);
    afterCrashes.run(2 * SECOND);
  }
  const afterFailedRollout = withService({ cmd: "crash", progressDeadlineSeconds: 10 }, MINUTE);
  t.truthy(afterFailedRollout.service().rollout.failure);
  for (const cluster of [afterCrashes, afterFailedRollout]) {
    const { id } = started(cluster);
    const { cause, remedy, commands, failedTaskId } = serviceProblems(cluster.service(), 0).find(({ kind }) => kind === "service");
    t.is(cause, `waiting for the one-off command ${id}, which has the volumes`);
    t.regex(remedy, /--no-volumes/);
    t.deepEqual([commands, failedTaskId], [[`mesarch task kill ${id}`], undefined]);
  }
});

test("28.3: a launch that is dropped for a held port may be repeated, and the repetition gets the volumes", (t) => {
  for (const cluster of [withService(), withService({ cmd: "crash" })]) {
    const taskId = submit(cluster);
    cluster.run(0);
    for (let ticks = 0; ticks < 100 && !cluster.tasks.has(taskId); ticks++) cluster.run(1);
    cluster.report(cluster.tasks.get(taskId), { state: TaskState.TASK_DROPPED, labels: { labels: [{ key: PORT_HELD_LABEL, value: "true" }] } });
    cluster.run(0);
    t.like(viewOf(cluster, taskId), { state: "ended", hasRun: false, isPortHeld: true });
    const { info } = started(cluster);
    t.true(volumeOf({ info }) !== undefined || info.labels.labels.some(({ key }) => key === GUEST_LABEL));
  }
});

test("a launch may be repeated if its offer was no longer valid, but not if its agent could not start it", (t) => {
  const cluster = withService();
  const isDroppedFor = (reason) => {
    const taskId = submit(cluster);
    cluster.run(0);
    for (let ticks = 0; ticks < 100 && !cluster.tasks.has(taskId); ticks++) cluster.run(1);
    cluster.report(cluster.tasks.get(taskId), { state: TaskState.TASK_DROPPED, reason });
    cluster.run(0);
    return viewOf(cluster, taskId).isDropped;
  };
  t.true(isDroppedFor(TaskStatus_Reason.REASON_INVALID_OFFERS));
  t.is(isDroppedFor(TaskStatus_Reason.REASON_CONTAINER_LAUNCH_FAILED), undefined);
});

test("commands take turns with lent volumes, and their failures are not the service's", (t) => {
  const cluster = withService({ cmd: "exit 0", restartPolicy: "on-failure" });
  const [first, killed, second] = [submit(cluster), submit(cluster), submit(cluster)];
  const task = started(cluster, first);
  t.regex(viewOf(cluster, second).message, /another command has them/);
  cluster.command((state) => killOneOff(state, killed));
  cluster.crash(task);
  t.is(volumeOf(started(cluster, second)), volumeOf([...cluster.tasks.values()][0]));
  t.deepEqual([cluster.tasks.size, cluster.service().lastFailure], [3, undefined]);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(10 * SECOND);
  t.deepEqual([liveIds(cluster), cluster.service()], [[], undefined]);
});

function withCopiedCommand() {
  const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 10 } });
  scaleTo(cluster, 0);
  return { cluster, task: started(cluster) };
}

test("a command writes copied volumes under a lease, and is not repeated after their recovery", (t) => {
  const { cluster, task } = withCopiedCommand();
  t.like(instructionIn(task), { action: "write", leaseSeconds: 10 });
  cluster.run(MINUTE);
  scaleTo(cluster, 1);
  t.deepEqual(cluster.tasksWith("write"), [task]);
  const { copyHost } = cluster;
  cluster.powerOff(task.agent);
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.is(cluster.writerHost, copyHost);
  t.like(viewOf(cluster, task.id), { state: "ended", hasRun: true });
});

test("a move waits for the command that has the volumes", (t) => {
  const { cluster, task } = withCopiedCommand();
  scaleTo(cluster, 1);
  const { copyHost } = cluster;
  cluster.move();
  cluster.run(MINUTE);
  t.is(cluster.writerHost, task.agent);
  finish(cluster, task);
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.is(cluster.writerHost, copyHost);
});

test("a safe drain waits for the command that has the volumes, and ends only when they have moved", (t) => {
  const { cluster, task } = withCopiedCommand();
  scaleTo(cluster, 1);
  const { copyHost } = cluster;
  cluster.drain(task.agent, "safe");
  cluster.run(MINUTE);
  t.is(viewOf(cluster, task.id).state, "running");
  finish(cluster, task);
  cluster.runUntil(() => cluster.scenario.tables.agents.get(task.agent.id).drain.drained);
  t.is(cluster.writerHost.id, copyHost.id);
});

test("after a restore of etcd that has lost a command's record, only its own service waits for it", (t) => {
  const cluster = CopyCluster.running({}, 2);
  cluster.define({ id: "other" });
  cluster.run(MINUTE);
  const restore = cluster.backUp();
  scaleTo(cluster, 0);
  const task = started(cluster);
  restore();
  cluster.crash(cluster.tasks.get(cluster.instances("/other")[0].taskId));
  cluster.run(MINUTE);
  t.deepEqual([cluster.service("/other").counts.ready, cluster.service().counts.running], [1, 0]);
  t.true(liveIds(cluster).includes(task.id));
  finish(cluster, task);
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.is(volumeOf(cluster.tasks.get(cluster.instances()[0].taskId)), volumeOf(task));
});
