import test from "ava";
import { putSecret, removeSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../../driver.ts";

const healthChecks = [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 0 }];
const web = (cmd, more = {}) => ({
  id: "web",
  cmd,
  cpus: 0.1,
  mem: 32,
  instances: 2,
  minReadySeconds: 0,
  healthChecks,
  progressDeadlineSeconds: 10,
  ...more,
});
const commands = (cluster, id = "/web") => cluster.liveTasks(id).map(({ info }) => info.command.value);
const IN_PLACE = { upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } };
const ROLLBACK = { autoRollback: true };
const THIRD_HOST = { constraints: [["hostname", "LIKE", ".*2.*"]] };

function deploy(cluster, definition, ms = 25_000) {
  cluster.apply(definition, { force: true });
  cluster.run(ms);
  return cluster;
}

const serving = (more = {}) => deploy(new SimulatedCluster(2), web("v1", more), 3_000);

test("a rollout without progress stops, and the earlier version takes its places back", (t) => {
  const cluster = deploy(serving(), web("sick", IN_PLACE), 9_000);
  t.is(cluster.service().rollout.state, "rolling");
  cluster.run(10_000);
  cluster.takeOver();
  cluster.run(1_000);
  t.like(cluster.service(), { status: "degraded", rollout: { state: "failed", failure: { code: "deadline", isStopped: true } } });
  t.deepEqual(commands(cluster), ["v1", "v1"]);
  t.is(cluster.events.filter(({ change }) => change === "failed").length, 1);
  t.is(cluster.machine.queries.deployments().length, 1);
});

test("without the newer fields, a rollout is marked after ten minutes, and can still succeed", (t) => {
  const cluster = deploy(serving(), web("v2", { ...THIRD_HOST, progressDeadlineSeconds: undefined }), 601_000);
  t.like(cluster.service().rollout, { state: "failed", failure: { isStopped: false } });
  cluster.addAgent();
  cluster.run(10_000);
  t.like(cluster.service(), { status: "running", rollout: undefined });
  t.false(cluster.events.some(({ change }) => change === "failed"));
});

test("a slow rollout that progresses does not fail, even if minReadySeconds exceeds the deadline", (t) => {
  const cluster = deploy(serving(), web("v2", { ...IN_PLACE, minReadySeconds: 15 }), 45_000);
  t.deepEqual(commands(cluster), ["v2", "v2"]);
  t.is(cluster.service().status, "running");
});

test("an automatic rollback keeps the old instances, and is shown until the next apply", (t) => {
  const cluster = serving();
  const before = cluster.liveTasks().map(({ id }) => id);
  deploy(cluster, web("crash", { ...ROLLBACK, instances: 3 }));
  t.like(cluster.service(), { status: "running", app: { cmd: "v1" }, rollout: { state: "rolled_back" } });
  t.is(cluster.service().rollout.failure.message, "no progress for 10 s: Command exited with status 1");
  t.deepEqual(
    cluster.liveTasks().map(({ id }) => id),
    before,
  );
  t.is(deploy(cluster, web("v1"), 0).service().rollout, undefined);
});

test("a crash loop is rolled back without waiting for the default deadline", (t) => {
  const cluster = deploy(serving(), web("crash", { ...ROLLBACK, progressDeadlineSeconds: undefined }));
  t.like(cluster.service().rollout, { state: "rolled_back", failure: { code: "crash_loop" } });
});

test("a failed correction of a half-finished rollout returns to the last complete version", (t) => {
  const cluster = deploy(serving(), web("v2", IN_PLACE), 5_000);
  t.is(cluster.service().counts.updated, 1);
  deploy(cluster, web("sick", ROLLBACK));
  t.deepEqual(commands(cluster), ["v1", "v1"]);
});

test("neither a first version nor scaling is rolled back", (t) => {
  const first = deploy(new SimulatedCluster(2), web("sick", ROLLBACK));
  t.like(first.service().rollout, { state: "failed", failure: { isStopped: false } });
  const unique = { ...ROLLBACK, constraints: [["hostname", "UNIQUE"]] };
  const scaled = deploy(deploy(serving(), web("v2", unique)), web("v2", { ...unique, instances: 3 }));
  t.like(scaled.service(), { app: { cmd: "v2", instances: 3 }, rollout: { state: "failed" } });
});

test("a rollback that is impossible leaves the rollout stopped, with the reason", (t) => {
  const cluster = new SimulatedCluster(2);
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("s3")));
  deploy(cluster, web("v1", { secrets: { key: { source: "key" } } }));
  cluster.command((state) => removeSecret(state, "", "key", { force: true }));
  deploy(cluster, web("sick", ROLLBACK));
  t.regex(cluster.service().rollout.failure.message, /cannot be rolled back: there is no secret/);
});

test("the dependents of a service that rolls back keep their versions, wherever the framework dies", (t) => {
  const group = (api, front) => ({ id: "/", apps: [web(api, { id: "api", ...ROLLBACK }), web(front, { dependencies: ["api"] })] });
  for (let effects = 0; effects < 6; effects++) {
    const cluster = deploy(deploy(new SimulatedCluster(2), group("v1", "v1"), 4_000), group("sick", "v2"), 9_000);
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.is(cluster.service("/api").rollout.state, "rolled_back");
    t.is(cluster.service().rollout.failure.code, "dependency");
    t.deepEqual(commands(cluster), ["v1", "v1"]);
  }
});

test("the time without a leader does not count", (t) => {
  const cluster = deploy(serving(), web("sick", ROLLBACK), 5_000);
  cluster.machine.handle({ type: "disconnected" }, cluster.now);
  cluster.run(30_000);
  cluster.failOver();
  cluster.run(5_000);
  t.is(cluster.service().rollout.state, "rolling");
  cluster.run(15_000);
  t.is(cluster.service().rollout.state, "rolled_back");
});

test("a stateful service rolls back on its volumes", (t) => {
  const stateful = { container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] } };
  const cluster = serving(stateful);
  const volumes = cluster.machine.queries.volumes("/web");
  deploy(cluster, web("sick", { ...stateful, ...ROLLBACK }));
  t.deepEqual(commands(cluster), ["v1", "v1"]);
  t.deepEqual(cluster.machine.queries.volumes("/web"), volumes);
});
