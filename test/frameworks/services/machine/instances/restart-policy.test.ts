import test from "ava";
import { restart } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { TaskStatus_Reason } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { translate } from "../../../../cli/compose/project.ts";
import { CopyCluster } from "../volumes/copies/copy-cluster.ts";
import { SimulatedCluster } from "../../driver.ts";

const once = { cmd: "exit 0", restartPolicy: "on-failure" };
const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }] };
const FINISHED = { state: TaskState.TASK_FINISHED };

/** Returns how many tasks have ever been launched. */
function launchesAfter(cluster: SimulatedCluster, json?: object): number {
  if (json !== undefined) cluster.apply(json);
  cluster.run(30_000);
  return cluster.tasks.size;
}

for (const [kind, fields] of Object.entries({ stateless: { instances: 2 }, stateful: { instances: 2, container }, everyHost: { everyHost: true } })) {
  test(`${kind}: an instance that exits with 0 stays ended until it is restarted or replaced`, (t) => {
    const cluster = new SimulatedCluster(2);
    const app = { ...once, ...fields };
    t.is(launchesAfter(cluster, app), 2);
    const volumes = cluster.machine.queries.volumes("/web");
    cluster.takeOver();
    t.is(launchesAfter(cluster), 2);
    const health = { state: "healthy", reason: "all instances have ended with status 0" };
    const done = { status: "running", health, desired: 0, ended: 2, restarts: 0, deploymentId: undefined, lastFailure: undefined };
    t.like(cluster.service(), done);
    t.is(launchesAfter(cluster, { ...app, backoffSeconds: 2 }), 2);
    cluster.command((state) => restart(state, "/web", {}));
    t.is(launchesAfter(cluster), 4);
    t.is(launchesAfter(cluster, { ...app, env: { A: "1" } }), 6);
    t.like(cluster.service(), done);
    t.deepEqual(cluster.machine.queries.volumes("/web"), volumes);
    const ended = cluster.machine.queries.endedInstances("/web").map(({ taskId }) => taskId);
    t.deepEqual(ended.sort(), [...cluster.tasks.keys()].slice(-2).sort());
  });
}

test("an exit with 0 survives a crash of the framework after any write", (t) => {
  for (let writes = 0; writes < 5; writes++) {
    const cluster = new SimulatedCluster(1);
    launchesAfter(cluster, { ...once, cmd: "serve" });
    cluster.crashAfter(writes);
    cluster.report(cluster.liveTasks()[0]!, FINISHED);
    t.is(launchesAfter(cluster), 1);
    t.like(cluster.service(), { ended: 1, restarts: 0 });
  }
});

test("an instance that fails, or exits with 0 because it is stopped, is replaced", (t) => {
  const cluster = new SimulatedCluster(1);
  launchesAfter(cluster, { ...once, cmd: "serve", healthChecks: [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 1 }] });
  const task = () => cluster.liveTasks()[0]!;
  cluster.crash(task());
  t.is(launchesAfter(cluster), 2);
  cluster.report(task(), { ...FINISHED, reason: TaskStatus_Reason.REASON_CONTAINER_PREEMPTED });
  t.is(launchesAfter(cluster), 3);
  cluster.report(task(), { healthy: false, reason: TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED });
  cluster.run(0);
  t.is(cluster.instances()[0]!.stopReason, "unhealthy");
  cluster.report(task(), FINISHED);
  t.is(launchesAfter(cluster), 4);
  t.like(cluster.service(), { status: "running", desired: 1, ended: undefined });
});

test("I79: a replacement for a drain stays ended if it succeeds before the instance that it replaces has stopped", (t) => {
  const cluster = new SimulatedCluster(2);
  launchesAfter(cluster, { ...once, cmd: "serve" });
  cluster.drain(cluster.agents.find(({ id }) => id === cluster.instances()[0]!.agentId)!);
  cluster.run(1_000);
  const [, replacement] = cluster.liveTasks();
  cluster.report(replacement!, FINISHED);
  t.is(launchesAfter(cluster), 2);
  t.deepEqual([cluster.liveTasks(), cluster.service().ended], [[], 1]);
});

test("the unchanged Compose file of a project that restarted after any exit restarts nothing, and exit code 0 then stays ended", (t) => {
  const cluster = new SimulatedCluster(1);
  const service = "image: a, network_mode: host";
  const file = `services:
    migrate: { ${service}, command: exit 0 }
    import: { ${service}, depends_on: { migrate: { condition: service_completed_successfully } } }`;
  const { group } = translate(file);
  cluster.apply({ ...group, apps: group.apps.map(({ restartPolicy: _policy, ...app }) => app) }, { isAdmin: true });
  cluster.run(30_000);
  cluster.report(cluster.liveTasks()[0]!, FINISHED);
  t.is(launchesAfter(cluster), 2);
  cluster.apply(group, { isAdmin: true });
  t.is(launchesAfter(cluster), 2);
  cluster.report(cluster.liveTasks()[0]!, FINISHED);
  t.is(launchesAfter(cluster), 2);
  t.is(cluster.service("/shop/import").ended, 1);
});

test("an update of a service with routes that exits with 0 does not replace the version that serves", (t) => {
  const cluster = new SimulatedCluster(1);
  const app = { ...once, minReadySeconds: 5, routes: [{ host: "web.test" }] };
  cluster.apply({ ...app, cmd: "serve" }, { isAdmin: true });
  cluster.run(30_000);
  const [serving] = cluster.liveTasks();
  cluster.apply(app, { isAdmin: true });
  cluster.run(30_000);
  t.true(cluster.liveTasks().includes(serving!));
  t.like(cluster.service(), { ended: undefined, health: { state: "failing" } });
});

test("the dependents of an ended service start", (t) => {
  const cluster = new SimulatedCluster(1);
  const apps = [
    { id: "init", ...once },
    { id: "web", cmd: "serve", dependencies: ["init"] },
  ];
  t.is(launchesAfter(cluster, { id: "shop", apps: apps.map((app) => ({ cpus: 0.1, mem: 32, ...app })) }), 2);
  t.is(cluster.liveTasks("/shop/web").length, 1);
  t.deepEqual(cluster.machine.queries.deployments(), []);
});

test("scaling runs only new indexes, and removing the policy starts the ended ones", (t) => {
  const cluster = new SimulatedCluster(1);
  const app = { ...once, cmd: "serve" };
  launchesAfter(cluster, app);
  cluster.report(cluster.liveTasks()[0]!, FINISHED);
  t.is(launchesAfter(cluster, { ...app, instances: 2 }), 2);
  t.like(cluster.service(), { status: "running", desired: 1, ended: 1 });
  t.is(launchesAfter(cluster, { ...app, instances: 2, restartPolicy: "always" }), 3);
  t.is(cluster.liveTasks().length, 2);
  t.false([...cluster.store.keys()].some((key) => key.startsWith("ended/")));
});

test("a failed update does not run the ended version again, and a new host runs the service once", (t) => {
  const cluster = new SimulatedCluster(1);
  const app = { ...once, everyHost: true, autoRollback: true };
  launchesAfter(cluster, app);
  cluster.addAgent();
  t.is(launchesAfter(cluster), 2);
  launchesAfter(cluster, { ...app, cmd: "crash" });
  t.like(cluster.service(), { ended: 2, rollout: { state: "rolled_back" } });
  t.is([...cluster.tasks.values()].filter(({ info }) => info.command?.value === "exit 0").length, 2);
});

test("a guest stays ended, but a holder runs again for its guests", (t) => {
  const cluster = new SimulatedCluster(1);
  launchesAfter(cluster, { ...once, cmd: "serve", container });
  cluster.report(cluster.liveTasks()[0]!, FINISHED);
  t.is(launchesAfter(cluster), 1);
  const volumes = [{ containerPath: "/data", sharedPath: "data/files", mode: "RW" }];
  t.is(launchesAfter(cluster, { ...once, id: "guest", volumesFrom: "/web", container: { docker: { image: "app:1" }, volumes } }), 3);
  cluster.report(cluster.liveTasks("/web")[0]!, FINISHED);
  t.is(launchesAfter(cluster), 4);
  t.like([cluster.service(), cluster.service("/guest")], [{ counts: { ready: 1 } }, { ended: 1 }]);
});

test("the copy of an ended instance stays current, and a move completes with a new run", (t) => {
  const cluster = CopyCluster.running({ restartPolicy: "on-failure" });
  const finish = (): void => {
    cluster.report(cluster.tasksWith("write")[0]!, FINISHED);
    cluster.run(120_000);
    t.like(cluster.service(), { ended: 1, health: { state: "healthy" } });
    t.like(cluster.view().copies, [{ state: "current" }]);
  };
  finish();
  cluster.move();
  cluster.run(30_000);
  t.like(cluster.view(), { host: "agent1", transfer: { stage: "done" } });
  finish();
});
