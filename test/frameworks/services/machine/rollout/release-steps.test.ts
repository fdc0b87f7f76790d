import test from "ava";
import { stepAppOf } from "../../../../../src/frameworks/services/launch/release-step.ts";
import { endDeployment, remove, restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret, removeSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { app, definitions } from "../../definitions.ts";
import { SimulatedCluster } from "../../driver.ts";

const FORCE = { force: true };
const SMALL = { cpus: 0.1, mem: 32, minReadySeconds: 0 };
const isStepTask = ({ id }) => id.includes(".release-");
const steps = (cluster) => [...cluster.tasks.values()].filter(isStepTask);
const instances = (cluster, id = "/web") => cluster.liveTasks(id).filter((task) => !isStepTask(task));
const versions = (cluster, id?) =>
  instances(cluster, id)
    .map(({ env }) => env.V)
    .join("");
const web = (V, releaseStep, more = {}) => ({ ...SMALL, instances: 2, env: { V }, releaseStep, ...more });

function deploy(cluster, definition, options = {}) {
  cluster.apply(definition, { ...FORCE, ...options });
  cluster.run(12_000);
  return cluster;
}

const serving = (more = {}) => deploy(new SimulatedCluster(2), web(1, undefined, more));

function finish(cluster, task) {
  cluster.report(task, { state: TaskState.TASK_FINISHED });
  cluster.run(12_000);
}

const shop = (V, migration, more = {}) => ({
  id: "shop",
  apps: [
    { ...SMALL, id: "db", cmd: "serve" },
    { ...SMALL, id: "migrate", cmd: migration, releaseStep: true, dependencies: ["db"] },
    ...["web", "worker"].map((id) => ({ ...SMALL, id, cmd: "serve", env: { V }, dependencies: ["migrate"], ...more })),
  ],
});

test("the step has the new environment and secrets, and no instance changes until it has succeeded", (t) => {
  const cluster = serving();
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("s3")));
  const before = instances(cluster);
  deploy(cluster, web(2, "migrate", { instances: 1, env: { V: 2, KEY: { secret: "key" } }, secrets: { key: { source: "key" } } }));
  const [step] = steps(cluster);
  t.is(step.env.V, "2");
  t.is(Buffer.from(step.info.command.environment.variables.find(({ name }) => name === "KEY").secret.value.data).toString(), "s3");
  t.is(step.info.maxCompletionTime.nanoseconds, 3_600_000_000_000n);
  t.true(before.every((task) => task.killedAt === undefined));
  t.is(versions(cluster), "11");
  t.like(cluster.service(), { rollout: { state: "step" }, releaseStep: { state: "running" } });
  finish(cluster, step);
  t.is(versions(cluster), "2");
  t.like(cluster.service(), { status: "running", rollout: undefined, releaseStep: { state: "succeeded" } });
});

test("a step runs beside an instance that holds its fixed port, its volume and its only host", (t) => {
  const held = {
    instances: 1,
    requirePorts: true,
    portDefinitions: [{ port: 31_001 }],
    constraints: [["hostname", "UNIQUE"]],
    container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] },
  };
  const cluster = new SimulatedCluster(1);
  for (const version of [1, 2]) finish(deploy(cluster, web(version, "migrate", held)), steps(cluster).at(-1));
  t.is(versions(cluster), "2");
  t.is(steps(cluster).length, 2);
});

test("a failed step stops the rollout, and only another apply runs it again", (t) => {
  const cluster = deploy(serving(), web(2, "crash"), { requestId: "first" });
  cluster.takeOver();
  cluster.crash(instances(cluster)[0]);
  deploy(cluster, web(2, "crash"), { requestId: "first" });
  t.is(versions(cluster), "11");
  deploy(cluster, web(2, "crash", { instances: 1 }));
  t.is(versions(cluster), "1");
  t.like(cluster.service(), { status: "degraded", rollout: { state: "failed", failure: { code: "step_failed" } } });
  t.is(steps(cluster).length, 1);
  deploy(cluster, web(2, "crash", { instances: 1 }), { force: false });
  t.is(steps(cluster).length, 2);
});

test("a restart runs the step; scaling, an unchanged apply and a rollback do not", (t) => {
  const cluster = deploy(deploy(serving(), web(2, "exit 0")), web(3, "exit 0"));
  deploy(cluster, web(3, "exit 0"));
  deploy(cluster, web(3, "exit 0", { instances: 1 }));
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  cluster.run(12_000);
  t.deepEqual([versions(cluster), steps(cluster).length], ["2", 2]);
  cluster.command((state) => restart(state, "/web", {}));
  cluster.run(1_000);
  t.is(steps(cluster).length, 3);
});

for (const [command, expected] of [
  ["exit 0", "22"],
  ["crash", "11"],
]) {
  test(`the step "${command}" starts once, wherever the framework dies`, (t) => {
    for (let effects = 0; effects < 16; effects++) {
      const cluster = serving();
      cluster.crashAfter(effects);
      for (let sent = 0; sent < 2; sent++) deploy(cluster, web(2, command, { autoRollback: true }), { requestId: "same" });
      t.deepEqual([steps(cluster).length, versions(cluster)], [1, expected], `after ${effects} effects`);
    }
  });
}

test("a correction waits for the running step, whose success does not count for it", (t) => {
  const cluster = deploy(deploy(serving(), web(2, "migrate")), web(3, "migrate"));
  cluster.failOver();
  cluster.takeOver();
  cluster.run(1_000);
  t.is(steps(cluster).length, 1);
  finish(cluster, steps(cluster)[0]);
  t.is(versions(cluster), "11");
  finish(cluster, steps(cluster)[1]);
  t.is(versions(cluster), "33");
});

test("a step on an unreachable host has an unknown outcome, and is killed when the host returns", (t) => {
  const cluster = deploy(serving(), web(2, "migrate"));
  const [step] = steps(cluster);
  for (const isReachable of [false, true]) {
    cluster.setReachable(step.agent, isReachable);
    cluster.run(20_000);
  }
  t.is(cluster.service().rollout.failure.code, "step_unknown");
  t.deepEqual([steps(cluster).length, step.status.state, versions(cluster)], [1, TaskState.TASK_KILLED, "11"]);
});

test("after a restore, a step that was waiting is not repeated, and one that runs may finish before the next", (t) => {
  const cluster = serving();
  cluster.apply(web(2, "migrate"));
  const restore = cluster.backUp();
  cluster.run(2_000);
  restore();
  cluster.run(20_000);
  t.is(cluster.service().rollout.failure.code, "step_unknown");
  deploy(cluster, web(2, "migrate"));
  t.deepEqual(
    steps(cluster).map(({ killedAt }) => killedAt),
    [undefined],
  );
  finish(cluster, steps(cluster)[0]);
  t.is(steps(cluster).length, 2);
});

test("a step that fits nowhere fails at the deadline, and does not start later", (t) => {
  const cluster = deploy(serving(), web(2, "exit 0", { constraints: [["hostname", "LIKE", ".*2.*"]], progressDeadlineSeconds: 5 }));
  t.regex(cluster.service().rollout.failure.message, /release step cannot start.*constraint/);
  cluster.addAgent();
  cluster.run(6_000);
  t.is(steps(cluster).length, 0);
});

test("a step whose secret was removed fails with that reason", (t) => {
  const cluster = new SimulatedCluster(0);
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("s3")));
  cluster.apply(web({ secret: "key" }, "exit 0", { secrets: { key: { source: "key" } } }));
  cluster.command((state) => removeSecret(state, "", "key", { force: true }));
  cluster.addAgent();
  cluster.run(2_000);
  t.regex(cluster.service().rollout.failure.message, /no secret named "key"/);
});

test("removing a service kills its step", (t) => {
  const cluster = deploy(serving(), web(2, "migrate"));
  cluster.command((state) => remove(state, "/web", FORCE));
  cluster.run(6_000);
  t.deepEqual([cluster.liveTasks().length, [...cluster.store.keys()]], [0, []]);
});

test("a step of a group runs once, after its dependencies and before all of its dependents", (t) => {
  const cluster = deploy(new SimulatedCluster(2), shop(1, "migrate"));
  const started = () => [...cluster.tasks.values()].map(({ env }) => env.MARATHON_APP_ID.slice(6));
  t.deepEqual(started(), ["db", "migrate"]);
  t.throws(() => cluster.command((state) => endDeployment(state, cluster.service("/shop/web").deploymentId, {})), { code: "conflict" });
  t.throws(() => cluster.command((state) => scale(state, "/shop/migrate", 1, FORCE)), { code: "invalid" });
  finish(cluster, steps(cluster)[0]);
  deploy(cluster, shop(1, "migrate"));
  t.deepEqual(started().sort(), ["db", "migrate", "web", "worker"]);
  deploy(cluster, shop(2, "migrate"));
  t.deepEqual(started().slice(4), ["migrate"]);
});

test("the dependents of a failed step fail with it, and continue when the file is corrected", (t) => {
  const cluster = deploy(deploy(new SimulatedCluster(2), shop(1, "exit 0")), shop(2, "crash"));
  t.like(cluster.service("/shop/worker").rollout, { state: "failed", failure: { code: "dependency" } });
  t.is(versions(cluster, "/shop/worker"), "1");
  deploy(cluster, shop(2, "exit 0"));
  t.is(versions(cluster, "/shop/worker"), "2");
  t.is(steps(cluster).length, 3);
});

test("rolling back a running step does not release its dependents", (t) => {
  const cluster = deploy(deploy(new SimulatedCluster(2), shop(1, "exit 0")), shop(2, "migrate"));
  cluster.takeOver();
  cluster.command((state) => rollback(state, "/shop/migrate", undefined, FORCE));
  cluster.run(12_000);
  t.is(versions(cluster, "/shop/web"), "1");
});

test("a step without a command cannot have instances, and an empty command is refused", (t) => {
  const read = (fields) => () => definitions({ id: "web", cmd: "serve", ...fields });
  t.throws(read({ releaseStep: {}, instances: 2 }), { message: /cannot have instances/ });
  t.throws(read({ releaseStep: { command: "migrate" } }), { message: /releaseStep.command/ });
  for (const releaseStep of ["", { cmd: "" }, { args: [] }]) t.throws(read({ releaseStep }), { message: /is empty/ });
});

test("a service on every host runs its step once, and keeps its instances if that fails", (t) => {
  const everywhere = { instances: undefined, everyHost: true };
  const cluster = deploy(new SimulatedCluster(2), web(1, "exit 0", everywhere));
  t.deepEqual([steps(cluster).length, versions(cluster)], [1, "11"]);
  deploy(cluster, web(2, "crash", everywhere));
  cluster.addAgent();
  cluster.run(6_000);
  t.is(steps(cluster).length, 2);
  t.regex(versions(cluster), /^11+$/);
});

test("a repeated request does not repeat a failed step, although the service was scaled in between", (t) => {
  const cluster = deploy(serving(), web(2, "crash"), { requestId: "first" });
  for (const count of [3, 2]) cluster.command((state) => scale(state, "/web", count, { requestId: `scale ${count}` }));
  deploy(cluster, web(2, "crash"), { requestId: "first" });
  t.is(steps(cluster).length, 1);
});

test("a rollback without a version never chooses one whose step has not succeeded", (t) => {
  const cluster = deploy(serving(), web(2, "crash", { autoRollback: true }));
  t.like(cluster.service().rollout, { state: "rolled_back" });
  t.throws(() => cluster.command((state) => rollback(state, "/web", undefined, FORCE)), { message: /no earlier version/ });
});

test("a step's shell command is not passed to the service's entry point", (t) => {
  const container = { type: "DOCKER", docker: { image: "shop", parameters: [{ key: "entrypoint", value: "gunicorn" }] } };
  const parametersOf = (releaseStep) => stepAppOf(app({ container, releaseStep })).container.docker.parameters;
  t.deepEqual(parametersOf("migrate"), []);
  for (const releaseStep of [{ args: ["migrate"] }, true]) t.deepEqual(parametersOf(releaseStep), container.docker.parameters);
});
