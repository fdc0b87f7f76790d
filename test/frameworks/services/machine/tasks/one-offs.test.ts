import test from "ava";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { killOneOff, renewOneOff, startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { clientOf } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";

function withService(fields = {}, agents = 1): SimulatedCluster {
  const cluster = new SimulatedCluster(agents);
  cluster.apply({ env: { STAGE: "live" }, ...fields });
  cluster.run(5_000);
  return cluster;
}

function start(cluster: SimulatedCluster, { app, version } = cluster.service()): string {
  const command = { cmd: "migrate", tty: false, timeLimitSeconds: 60 };
  return cluster.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(app, command), version })).taskId;
}

test("a command runs beside an instance with a fixed port, is no instance itself, and is not restarted", (t) => {
  const cluster = withService({ portDefinitions: [{ port: 31000 }], requirePorts: true, constraints: [["hostname", "UNIQUE"]] });
  const taskId = start(cluster);
  cluster.run(2_000);
  t.like(cluster.tasks.get(taskId), { env: { STAGE: "live" }, info: { command: { value: "migrate" } } });
  t.is(cluster.instances().length, 1);
  cluster.crash(cluster.tasks.get(taskId));
  cluster.run(5_000);
  t.like(
    cluster.command((state) => renewOneOff(state, taskId)),
    { state: "ended", hasRun: true },
  );
  t.is(cluster.tasks.size, 2);
  t.is(cluster.service().lastFailure, undefined);
});

test("a command outlives its client and a takeover, but not its service", (t) => {
  const cluster = withService();
  const taskId = start(cluster);
  cluster.run(30_000);
  cluster.takeOver();
  cluster.run(90_000);
  t.is(cluster.command((state) => renewOneOff(state, taskId)).state, "running");
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(10_000);
  t.deepEqual(cluster.liveTasks(), []);
});

test("a waiting command never starts after it was killed, or its client has left", (t) => {
  const cluster = withService({ instances: 0 }, 0);
  start(cluster);
  cluster.run(20_000);
  const killed = start(cluster);
  cluster.command((state) => killOneOff(state, killed));
  cluster.addAgent();
  cluster.run(20_000);
  t.is(cluster.tasks.size, 0);
});

test("a command is refused if its service changed after the authorization, or its owner has too many", (t) => {
  const cluster = withService({ instances: 0 }, 0);
  const before = cluster.service();
  cluster.apply({ instances: 0, user: "root" });
  t.throws(() => start(cluster, before), { code: "conflict" });
  for (let i = 0; i < 100; i++) start(cluster);
  t.throws(() => start(cluster), { code: "exhausted" });
});

test("after a stopped rollout, a command runs with the definition that still serves, unless it asks for the latest", async (t) => {
  const cluster = withService();
  const { queries } = cluster.machine;
  cluster.apply({ env: { STAGE: "broken" }, cpus: 1_000, progressDeadlineSeconds: 10 }, { force: true });
  t.is(queries.servingVersion("/web"), cluster.service().version);
  cluster.run(30_000);
  const started = [];
  const startCommand = (request) => (started.push(request), cluster.command((state) => startOneOff(state, request)));
  const call = clientOf({ services: { queries, startOneOff: startCommand }, signal: new AbortController().signal });
  const command = { cmd: "migrate", timeLimitSeconds: 60 };
  const { taskId, earlierVersion } = await call("POST /mesarch/v1/run/web", command);
  t.is(earlierVersion, queries.servingVersion("/web"));
  cluster.run(10_000);
  t.like(cluster.tasks.get(taskId), { env: { STAGE: "live" } });
  t.like(await call("POST /mesarch/v1/run/web?latest=true", command), { state: "waiting", earlierVersion: undefined });
  t.is(started[1].version, cluster.service().version);
});
