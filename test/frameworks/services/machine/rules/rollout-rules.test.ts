import test from "ava";
import { LOOPBACK_ONLY_LABEL } from "../../../../../src/core/model/labels.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { TaskState, TaskStatus_Reason } from "../../../../../src/sdk/index.ts";
import { SimulatedCluster } from "../../driver.ts";

const SECOND = 1_000;
const MINUTE = 60_000;
const FORCE = { force: true };
const CHECKED = { healthChecks: [{ protocol: "TCP" }] };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };

function deploy(cluster, cmd, instances, fields = {}, ms = MINUTE) {
  const result = cluster.apply({ cmd, instances, ...CHECKED, ...fields }, FORCE);
  cluster.run(ms);
  return result;
}

function running(instances, fields = {}) {
  const cluster = new SimulatedCluster();
  deploy(cluster, "v1", instances, fields);
  return cluster;
}

const starts = (cluster, cmd) => [...cluster.tasks.values()].filter(({ info }) => info.command.value === cmd).length;
const live = (cluster, cmd) => cluster.liveTasks("/web").filter(({ info }) => info.command.value === cmd);
const notices = (cluster) => cluster.service().notices.map(({ code }) => code);

function failChecks(cluster, tasks, times = 3) {
  const reason = TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED;
  for (let i = 0; i < times; i++) for (const task of tasks) cluster.report(task, { healthy: false, reason, message: "status 503" });
}

function listen(cluster, cmd, isLoopbackOnly) {
  for (const task of live(cluster, cmd)) cluster.report(task, { labels: { labels: [{ key: LOOPBACK_ONLY_LABEL, value: String(isLoopbackOnly) }] } });
  cluster.run(MINUTE);
}

for (const [kind, fields] of Object.entries({ stateless: {}, stateful: VOLUME })) {
  test(`the old version of a ${kind} service does not start after it was suspended, before or during the rollout`, (t) => {
    for (const cmd of ["v1", "sick"]) {
      const cluster = running(3, fields);
      deploy(cluster, cmd, 3, fields);
      deploy(cluster, cmd, 0, fields, 0);
      deploy(cluster, "sick", 3, fields);
      t.deepEqual([starts(cluster, "v1"), live(cluster, "sick").length], [3, 3]);
    }
  });

  test(`the old version of a ${kind} service that grows is started only where it ran`, (t) => {
    const cluster = running(1, fields);
    deploy(cluster, "sick", 5, fields);
    t.is(starts(cluster, "v1"), 1);
    cluster.crash(live(cluster, "v1")[0]);
    cluster.takeOver();
    cluster.run(MINUTE);
    t.deepEqual([starts(cluster, "v1"), live(cluster, "v1")[0].env.MESARCH_INSTANCE_INDEX], [2, "0"]);
  });

  test(`a rollback of a ${kind} service never starts the version that it leaves`, (t) => {
    const cluster = running(3, fields);
    deploy(cluster, "v2", 3, fields);
    cluster.command((state) => commands.rollback(state, "/web", undefined, {}));
    deploy(cluster, "v1", 4, fields, 0);
    for (const task of live(cluster, "v2")) cluster.crash(task);
    cluster.run(MINUTE);
    t.deepEqual([starts(cluster, "v2"), live(cluster, "v1").length], [3, 4]);
  });
}

test("a service that waits for a dependency starts neither version in new indexes", (t) => {
  const cluster = running(1);
  deploy(cluster, "sick", 1, { id: "db" });
  deploy(cluster, "v2", 3, { dependencies: ["db"] });
  cluster.crash(live(cluster, "v1")[0]);
  cluster.run(MINUTE);
  t.deepEqual([starts(cluster, "v1"), starts(cluster, "v2")], [2, 0]);
});

test("a version that dies after 8 seconds is in discovery meanwhile, but replaces nothing", (t) => {
  const cluster = running(3);
  deploy(cluster, "v2", 3, {}, 0);
  for (let round = 0; round < 4; round++) {
    cluster.run(8 * SECOND);
    t.deepEqual([cluster.machine.queries.readyInstances("/web")!.length, notices(cluster)], [6, ["min_ready"]]);
    for (const task of live(cluster, "v2")) cluster.crash(task);
    if (round === 1) cluster.takeOver();
  }
  t.deepEqual([live(cluster, "v1").length, cluster.service().status], [3, "deploying"]);
});

test("minReadySeconds delays an update, but neither a first deployment nor scaling", (t) => {
  const cluster = new SimulatedCluster();
  const statusAfter = (cmd, instances, minReadySeconds, seconds) => {
    deploy(cluster, cmd, instances, { minReadySeconds }, seconds * SECOND);
    return cluster.service().status;
  };
  t.is(statusAfter("v1", 1, 30, 1), "running");
  t.is(statusAfter("v1", 2, 30, 1), "running");
  t.is(statusAfter("v2", 2, 30, 30), "deploying");
  t.is(statusAfter("v2", 2, 30, 4), "running");
  t.is(statusAfter("v3", 2, 0, 4), "running");
});

test("an instance on loopback is ready, but replaces only one that is on loopback too", (t) => {
  for (const [wasLoopbackOnly, left, notice] of [
    [false, 1, "loopback_holds_rollout"],
    [true, 0, "loopback"],
  ]) {
    const cluster = running(1);
    listen(cluster, "v1", wasLoopbackOnly);
    deploy(cluster, "v2", 1, {}, SECOND);
    listen(cluster, "v2", true);
    cluster.takeOver();
    cluster.run(MINUTE);
    t.deepEqual([live(cluster, "v1").length, notices(cluster), cluster.service().counts.updated], [left, [notice], 1]);
    deploy(cluster, "v2", 1, { upgradeStrategy: { minimumHealthCapacity: 0 } });
    t.is(cluster.service().status, "running");
  }
});

test("an instance on loopback replaces a version that was on loopback on some hosts", (t) => {
  const cluster = running(2);
  listen(cluster, "v1", true);
  cluster.report(live(cluster, "v1")[0], { labels: { labels: [{ key: LOOPBACK_ONLY_LABEL, value: "false" }] } });
  cluster.run(MINUTE);
  deploy(cluster, "v2", 2, {}, SECOND);
  listen(cluster, "v2", true);
  t.deepEqual([live(cluster, "v1").length, notices(cluster)], [0, ["loopback"]]);
});

test("ending a deployment leaves both versions running, through scaling and a takeover, until it is applied again", (t) => {
  const cluster = running(3, VOLUME);
  const { deploymentId } = deploy(cluster, "v2", 3, VOLUME, 6 * SECOND);
  cluster.command((state) => commands.endDeployment(state, deploymentId, {}));
  t.deepEqual(cluster.machine.queries.deployments(), []);
  cluster.takeOver();
  deploy(cluster, "v2", 4, VOLUME);
  t.deepEqual([live(cluster, "v1").length, starts(cluster, "v2"), notices(cluster), cluster.service().status], [2, 2, ["cancelled"], "running"]);
  deploy(cluster, "v2", 4, VOLUME);
  t.deepEqual([live(cluster, "v2").length, starts(cluster, "v2")], [4, 4]);
});

test("an instance is replaced at its limit of consecutive failures, and the failure names the result", (t) => {
  const cluster = running(3);
  const [task] = cluster.liveTasks();
  failChecks(cluster, [task], 2);
  cluster.report(task!, { healthy: true });
  failChecks(cluster, [task], 2);
  cluster.run(MINUTE);
  t.is(task!.killedAt, undefined);
  failChecks(cluster, [task], 1);
  cluster.run(0);
  cluster.report(task!, { state: TaskState.TASK_KILLING, reason: undefined, message: "Kill ordered" });
  cluster.run(5 * SECOND);
  t.like(cluster.service(), { counts: { ready: 3 }, lastFailure: { taskId: task!.id, message: "status 503" } });
});

test("while all checks fail, one index is restarted, and the others recover", (t) => {
  const cluster = running(4);
  const first = cluster.liveTasks();
  cluster.onStep = () => {
    for (const { info } of cluster.liveTasks()) info.command!.value = "sick";
  };
  for (let round = 0; round < 4; round++) {
    failChecks(cluster, cluster.liveTasks());
    cluster.run(MINUTE);
  }
  t.deepEqual(notices(cluster), ["restart_delayed"]);
  for (const task of cluster.liveTasks()) cluster.report(task, { healthy: true });
  cluster.run(10 * MINUTE);
  t.deepEqual([first.filter(({ killedAt }) => killedAt).length, cluster.service().counts.ready], [1, 4]);
});

test("instances that all hang are restarted one after another", (t) => {
  const cluster = running(4);
  const first = cluster.liveTasks();
  failChecks(cluster, first);
  cluster.run(MINUTE);
  t.deepEqual([new Set(first.map(({ killedAt }) => killedAt)).size, cluster.service().counts.ready], [4, 4]);
});

test("checks that fail together during a rollout do not end the old instances together", (t) => {
  const cluster = running(4, VOLUME);
  deploy(cluster, "v2", 4, VOLUME, 20 * SECOND);
  failChecks(cluster, cluster.liveTasks(), 1);
  cluster.run(SECOND);
  deploy(cluster, "v2", 5, VOLUME);
  t.is(live(cluster, "v1").length, 2);
});

test("a definition that can only fail at launch is refused", (t) => {
  t.throws(() => new SimulatedCluster().apply({ fetch: ["app.tgz"] }), { code: "invalid", message: /fetch/ });
});

test("a rollback during an outage replaces one replica at a time", (t) => {
  const cluster = running(4, VOLUME);
  deploy(cluster, "v2", 4, VOLUME, 2 * MINUTE);
  const failing = cluster.liveTasks();
  failChecks(cluster, failing, 1);
  cluster.run(SECOND);
  cluster.command((state) => commands.rollback(state, "/web", undefined, {}));
  cluster.run(2 * MINUTE);
  t.deepEqual([new Set(failing.map(({ killedAt }) => killedAt)).size, live(cluster, "v1").length], [4, 4]);
});

test("an instance that does not listen yet replaces a reachable one only after two minutes", (t) => {
  const cluster = running(1);
  listen(cluster, "v1", false);
  deploy(cluster, "v2", 1);
  t.deepEqual([live(cluster, "v1").length, notices(cluster)], [1, ["not_listening"]]);
  cluster.run(2 * MINUTE);
  t.is(cluster.service().status, "running");
});

test("ending a deployment keeps the instance that clients can reach, even if it is the younger one", (t) => {
  const cluster = running(1);
  listen(cluster, "v1", false);
  const { deploymentId } = deploy(cluster, "v2", 1, {}, SECOND);
  cluster.crash(live(cluster, "v1")[0]);
  listen(cluster, "v2", true);
  cluster.command((state) => commands.endDeployment(state, deploymentId, {}));
  cluster.run(MINUTE);
  t.deepEqual([live(cluster, "v1").length, live(cluster, "v2").length], [1, 0]);
});

test("a drain names a failing rollout as the reason why instances cannot move", (t) => {
  const cluster = running(2);
  deploy(cluster, "sick", 2);
  t.like(cluster.machine.queries.drainImpact("/web", new Set(["agent0"])), { cause: "rollout" });
});

for (const hasWorked of [false, true]) {
  test(`an old instance that is briefly unreachable survives a rollout that ${hasWorked ? "breaks halfway" : "never works"}`, (t) => {
    const fields = { unreachableStrategy: "disabled", upgradeStrategy: { minimumHealthCapacity: 1, maximumOverCapacity: 0 } };
    const cluster = running(3, fields);
    deploy(cluster, "sick", 3, fields, SECOND);
    if (hasWorked) cluster.report(live(cluster, "sick")[0], { healthy: true });
    cluster.run(20 * SECOND);
    const old = live(cluster, "v1").map(({ id }) => id);
    for (const agent of cluster.agents) {
      for (const isReachable of [false, true]) {
        cluster.setReachable(agent, isReachable);
        cluster.run(15 * SECOND);
      }
    }
    t.deepEqual([live(cluster, "v1").map(({ id }) => id), cluster.service().counts.ready], [old, 3]);
  });
}
