import test from "ava";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { DeploymentConflictError } from "../../../../src/frameworks/services/machine/changes/proposal.ts";
import { putSecret, removeSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { TaskState } from "../../../../src/sdk/index.ts";
import { superlinearCost } from "../../../support/growth.ts";
import { SimulatedCluster } from "../driver.ts";

const CHECKED = { healthChecks: [{ protocol: "TCP" }] };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const SECOND = 1_000;
const MINUTE = 60_000;

function running(fields: object, agents: ConstructorParameters<typeof SimulatedCluster>[0] = 3): SimulatedCluster {
  const cluster = new SimulatedCluster(agents);
  cluster.apply(fields);
  cluster.run(20 * SECOND);
  return cluster;
}

const hosts = (cluster: SimulatedCluster): string[] =>
  cluster
    .liveTasks()
    .map(({ agent }) => agent.id)
    .sort();
const commandsRun = (cluster: SimulatedCluster): string[] =>
  cluster
    .liveTasks()
    .map(({ info }) => info.command!.value!)
    .sort();
const taskIds = (cluster: SimulatedCluster): string[] => cluster.liveTasks().map(({ id }) => id);
const readyCount = (cluster: SimulatedCluster): number => cluster.service().counts.ready;
const volumeIds = (cluster: SimulatedCluster): string[] =>
  cluster.agents.flatMap(({ total }) => total.volumes().map(({ traits }) => traits.volume.id));

/** Records the fewest ready instances and the most tasks from now on. */
function watchCapacity(cluster: SimulatedCluster): { fewest: number; most: number } {
  const seen = { fewest: Infinity, most: 0 };
  cluster.onStep = (): void => {
    seen.fewest = Math.min(seen.fewest, readyCount(cluster));
    seen.most = Math.max(seen.most, cluster.liveTasks().length);
  };
  return seen;
}

test("a deployment succeeds when each index has a ready instance that names its owner", (t) => {
  const cluster = new SimulatedCluster();
  const { deploymentId } = cluster.apply({ instances: 3, ...CHECKED }, { owner: { principal: "alice", defaultUser: "al" } });
  t.like(cluster.service(), { status: "deploying", deploymentId });
  cluster.run(SECOND);
  t.like(cluster.service(), { status: "running", counts: { ready: 3, healthy: 3 } });
  t.deepEqual(
    cluster.liveTasks().map(({ env }) => env["MESARCH_INSTANCE_INDEX"]),
    ["0", "1", "2"],
  );
  t.like(cluster.liveTasks()[0]!.info, { command: { user: "al" } });
  t.is(cluster.liveTasks()[0]!.info.labels!.labels.find(({ key }) => key === "mesarch.owner")?.value, "alice");
  t.like(cluster.events.at(-1), { type: "deployment", change: "succeeded", deployment: { id: deploymentId } });
});

test("the first restart is immediate, and later ones back off up to the limit", (t) => {
  const cluster = running({ backoffSeconds: 2, backoffFactor: 2, maxLaunchDelaySeconds: 5 });
  const delays = Array.from({ length: 5 }, () => {
    const since = cluster.now;
    cluster.crash(cluster.liveTasks()[0]!);
    for (cluster.run(0); cluster.liveTasks().length === 0;) cluster.run(1);
    return cluster.now - since;
  });
  t.deepEqual(delays, [0, 2_000, 4_000, 5_000, 5_000]);

  cluster.run(MINUTE);
  cluster.crash(cluster.liveTasks()[0]!);
  cluster.run(0);
  t.is(cluster.liveTasks().length, 1, "an instance that ran for a while resets the backoff");
});

test("the status reports why instances are waiting or failing", (t) => {
  t.like(running({ cpus: 100 }).service().waiting, [{ code: "offers", message: "not enough cpus available to it", indexes: [0] }]);
  t.regex(running({ constraints: [["rack", "IS", "r9"]] }).service().waiting[0]!.message, /does not meet the constraint rack:IS:r9/);
  const failing = running({ cmd: "crash", backoffSeconds: 100 });
  t.like(failing.service(), { status: "deploying", waiting: [{ code: "backoff" }] });
  failing.takeOver();
  t.like(failing.service().lastFailure, { state: "TASK_FAILED", message: "Command exited with status 1" });
});

for (const [minimumHealthCapacity, maximumOverCapacity, fewest, most] of [
  [1, 1, 8, 16],
  [1, 0.25, 8, 10],
  [1, 0, 8, 9],
  [0.75, 0, 6, 8],
  [0.5, 0.2, 4, 10],
  [0, 0, 0, 8],
]) {
  test(`an update with capacities ${minimumHealthCapacity} and ${maximumOverCapacity} has ${fewest} to ${most} of 8 instances`, (t) => {
    const fields = { instances: 8, upgradeStrategy: { minimumHealthCapacity, maximumOverCapacity }, ...CHECKED };
    const cluster = running(fields);
    const seen = watchCapacity(cluster);
    cluster.apply({ ...fields, cmd: "next" });
    cluster.run(2 * MINUTE);
    t.deepEqual(seen, { fewest, most });
    t.deepEqual(commandsRun(cluster), Array<string>(8).fill("next"));
    t.is(cluster.service().status, "running");
  });
}

test("an instance is killed 2.5 seconds after it has left discovery", (t) => {
  const cluster = running({});
  const [task] = cluster.liveTasks();
  const since = cluster.now;
  cluster.command((state) => commands.scale(state, "/web", 0, {}));
  t.deepEqual(cluster.machine.queries.readyInstances("/web"), []);
  cluster.run(5 * SECOND);
  t.is(task!.killedAt, since + 2_500);
  t.is(cluster.service().status, "suspended");
});

for (const [cmd, checks] of [
  ["sick", CHECKED],
  ["crash", {}],
] as const) {
  test(`while a new version that is "${cmd}" fails, the old one serves and is restarted`, (t) => {
    const cluster = running({ instances: 2, ...checks });
    const [first, second] = cluster.liveTasks();
    cluster.apply({ instances: 2, cmd, ...checks });
    cluster.run(MINUTE);
    cluster.takeOver();
    cluster.crash(first!);
    cluster.run(MINUTE);
    const serving = cluster.machine.queries.readyInstances("/web")!.map(({ taskId }) => cluster.tasks.get(taskId)!);
    t.deepEqual(
      serving.map(({ info }) => info.command!.value),
      ["serve", "serve"],
    );
    t.true(serving.includes(second!));

    cluster.command((state) => commands.rollback(state, "/web", undefined, { force: true }));
    cluster.run(MINUTE);
    t.deepEqual(cluster.liveTasks(), serving);
    t.like(cluster.service(), { status: "running", app: { cmd: "serve" } });
  });
}

test("a corrected version replaces an old one that has stopped working, even without extra capacity", (t) => {
  const fields = { instances: 2, upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 }, ...CHECKED };
  const cluster = running(fields);
  for (const task of cluster.liveTasks()) cluster.report(task, { healthy: false });
  cluster.apply({ ...fields, cmd: "fixed" });
  cluster.run(MINUTE);
  t.deepEqual(commandsRun(cluster), ["fixed", "fixed"]);
});

for (const [instances, maximumOverCapacity] of [
  [1, 1],
  [3, 0],
] as const) {
  test(`an update and a rollback replace a version that has stopped working on all of ${instances} instances`, (t) => {
    const fields = { instances, upgradeStrategy: { minimumHealthCapacity: 1, maximumOverCapacity }, ...CHECKED };
    for (const cmd of ["fixed", "serve"]) {
      const cluster = running(fields);
      cluster.apply({ ...fields, cmd: "breaks" });
      cluster.run(MINUTE);
      for (const task of cluster.liveTasks()) cluster.report(task, { healthy: false });
      cluster.run(0);
      const seen = watchCapacity(cluster);
      if (cmd === "fixed") cluster.apply({ ...fields, cmd });
      else cluster.command((state) => commands.rollback(state, "/web", undefined, {}));
      cluster.run(MINUTE);
      t.deepEqual([commandsRun(cluster), seen.most], [Array.from({ length: instances }, () => cmd), instances + 1]);
    }
  });
}

test("a change of a service that is being deployed needs force, and a repeated one changes nothing", (t) => {
  const cluster = new SimulatedCluster();
  const { deploymentId, version } = cluster.apply({});
  t.like(cluster.apply({}), { deploymentId, version, changes: [{ action: "none" }] });
  t.like(
    t.throws(() => cluster.apply({ mem: 64 }), { instanceOf: DeploymentConflictError }),
    { deploymentIds: [deploymentId] },
  );
  cluster.apply({ mem: 64 }, { force: true });
  t.true(cluster.events.some((event) => event.type === "deployment" && event.change === "superseded" && event.deployment.id === deploymentId));
});

test("a dry run shows the differences and stores nothing", (t) => {
  const cluster = running({ env: { A: "1" } });
  const stored = new Map(cluster.store);
  t.like(cluster.apply({ env: { A: "2" }, instances: 2 }, { dryRun: true }), {
    deploymentId: undefined,
    changes: [
      {
        action: "restart",
        differences: [
          { field: "instances", from: 1, to: 2 },
          { field: "env.A", from: "1", to: "2" },
        ],
      },
    ],
  });
  t.like(cluster.apply({ env: { A: "1" }, backoffSeconds: 5 }, { dryRun: true }).changes, [{ action: "update" }]);
  t.deepEqual(cluster.store, stored);
});

test("a command fails if another owner's service has appeared since it was authorized", (t) => {
  const cluster = new SimulatedCluster();
  const authorized = cluster.apply({}, { dryRun: true });
  cluster.apply({ cmd: "theirs" }, { owner: { principal: "bob" } });
  t.throws(() => cluster.apply({}, { authorized, force: true }), { code: "conflict", message: /being authorized/ });
  cluster.apply({}, { authorized: cluster.apply({}, { dryRun: true, force: true }), force: true });
  t.like(cluster.service(), { owner: { principal: "bob" }, app: { cmd: "serve" } });
});

test("cancelling a deployment restores changed services and removes new ones", (t) => {
  const cluster = running({ ...CHECKED });
  const before = taskIds(cluster);
  const { deploymentId } = cluster.apply({ apps: ["web", "new"].map((id) => ({ id, cmd: "sick", cpus: 0.1, ...CHECKED })) });
  cluster.run(5 * SECOND);
  cluster.takeOver();
  cluster.command((state) => commands.cancelDeployment(state, deploymentId!, {}));
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.machine.queries.serviceIds(), taskIds(cluster)], [["/web"], before]);
});

test("a service keeps ten versions and those in use, and rolls back to any of them", (t) => {
  const cluster = running({});
  const first = cluster.service().version;
  for (let instances = 2; instances < 20; instances++) cluster.apply({ instances }, { force: true });
  cluster.takeOver();
  const versions = cluster.machine.queries.versions("/web");
  t.deepEqual([versions.length, versions.at(-1)], [11, first]);
  cluster.command((state) => commands.rollback(state, "/web", first, { force: true, restoresCount: true }));
  t.is(cluster.service().app.instances, 1);
});

test("scaling down follows killSelection, and can give up a chosen instance", (t) => {
  for (const [killSelection, kept] of [
    ["YOUNGEST_FIRST", 0],
    ["OLDEST_FIRST", 1],
  ] as const) {
    const cluster = running({ killSelection });
    for (const instances of [2, 1]) {
      cluster.apply({ killSelection, instances });
      cluster.run(10 * SECOND);
    }
    t.deepEqual(
      cluster.instances().map(({ index }) => index),
      [kept],
    );
  }
  const cluster = running({ instances: 3 });
  cluster.command((state) => commands.killAndScale(state, [cluster.instances()[1]!.taskId], {}));
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.service().app.instances, cluster.instances().map(({ index }) => index)], [2, [0, 2]]);
});

const RACKS = [{ attributes: { rack: "r1" } }, { attributes: { rack: "r1" } }, { attributes: { rack: "r2" } }, {}];
for (const [constraint, expected] of [
  [["hostname", "UNIQUE"], "0123"],
  [["rack", "UNIQUE"], "02"],
  [["rack", "MAX_PER", "2"], "0122"],
  [["rack", "CLUSTER", "r2"], "222222"],
  [["rack", "CLUSTER"], "000111"],
  [["@hostname", "IS", "agent1"], "111111"],
  [["hostname", "LIKE", "agent[23]"], "222333"],
  [["hostname", "LIKE", "agent"], ""],
  [["rack", "UNLIKE", "r.*"], "333333"],
] as const) {
  test(`the constraint ${constraint.join(":")} places six instances on the agents "${expected}"`, (t) => {
    t.is(
      hosts(running({ instances: 6, constraints: [constraint] }, RACKS))
        .join("")
        .replaceAll("agent", ""),
      expected,
    );
  });
}

test("the constraint rack:GROUP_BY:2 places three instances in each rack, and uses both hosts of the first", (t) => {
  const placed = hosts(running({ instances: 6, constraints: [["rack", "GROUP_BY", "2"]] }, RACKS));
  t.regex(placed.join("").replaceAll("agent", ""), /^0[01]1222$/);
});

test("scaling down keeps GROUP_BY balanced", (t) => {
  const fields = { constraints: [["rack", "GROUP_BY", 2]] };
  const cluster = running({ ...fields, instances: 6 }, RACKS);
  cluster.apply({ ...fields, instances: 2 });
  cluster.run(10 * SECOND);
  t.deepEqual(hosts(cluster), ["agent0", "agent2"]);
});

test("a service with one instance on every agent can be updated", (t) => {
  const fields = { instances: 3, constraints: [["hostname", "UNIQUE"]] };
  const cluster = running(fields);
  cluster.apply({ ...fields, cmd: "next" });
  cluster.run(MINUTE);
  t.deepEqual(
    [hosts(cluster), commandsRun(cluster)],
    [
      ["agent0", "agent1", "agent2"],
      ["next", "next", "next"],
    ],
  );
});

test("acceptedResourceRoles chooses between reserved and unreserved resources", (t) => {
  const agents = [{}, { resources: "cpus(public):4;mem(public):1024;ports(public):[80-90]" }];
  t.deepEqual(hosts(running({ acceptedResourceRoles: ["public"] }, agents)), ["agent1"]);
  t.deepEqual(hosts(running({ role: "public", acceptedResourceRoles: ["*"] }, agents.toReversed())), ["agent1"]);
});

test("a service uses a remote region only if a constraint asks for it", (t) => {
  const agents = [{ attributes: { region: "far" } }, { attributes: { region: "home" } }];
  t.deepEqual(hosts(running({}, agents)), ["agent1"]);
  t.deepEqual(hosts(running({ constraints: [["@region", "IS", "far"]] }, agents)), ["agent0"]);
});

test("services start after their dependencies, also those of their groups, across a takeover", (t) => {
  const cluster = new SimulatedCluster();
  const shop = (cmd: string): object => ({
    id: "shop",
    groups: [
      { id: "front", dependencies: ["../data"], apps: [{ id: "web", cmd: "serve" }] },
      { id: "data", apps: [{ id: "db", cmd, ...CHECKED }] },
    ],
  });
  cluster.apply(shop("sick"));
  cluster.run(MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(commandsRun(cluster), ["sick"]);
  t.like(cluster.service("/shop/front/web").waiting, [{ code: "dependency", message: "waiting for the deployment of /shop/data" }]);
  cluster.apply(shop("store"), { force: true });
  cluster.run(MINUTE);
  t.deepEqual(commandsRun(cluster), ["serve", "store"]);

  cluster.apply({ id: "shop", groups: [{ id: "data", apps: [{ id: "db", cmd: "store", ...CHECKED }] }] }, { prune: true });
  cluster.run(MINUTE);
  t.like(cluster.machine.queries.group("/shop"), { groups: ["/shop/data"] });
  cluster.command((state) => commands.remove(state, "/shop", {}));
  cluster.run(MINUTE);
  t.deepEqual([...cluster.store.keys()], []);
});

test("cycles and clashing ids are refused, and a missing dependency is a warning", (t) => {
  const cluster = new SimulatedCluster();
  t.deepEqual(cluster.apply({ id: "a/x", dependencies: ["/b"] }).warnings, ["the dependency /b is not defined, so nothing waits for it"]);
  t.throws(() => cluster.apply({ id: "b/y", dependencies: ["/a"] }), { message: "the dependencies form a cycle: /b/y -> /a -> /a/x -> /b -> /b/y" });
  for (const id of ["a", "a/x/y"]) t.throws(() => cluster.apply({ id }), { message: /both a service and a group/ });
  t.throws(() => cluster.apply({ id: "a/x" }, { createOnly: true }), { message: "/a/x already exists" });
  t.deepEqual(cluster.machine.queries.serviceIds(), ["/a/x"]);
});

test("an unreachable instance is replaced after its inactive time, and one of the two is stopped when it returns", (t) => {
  const cluster = running({ unreachableStrategy: { inactiveAfterSeconds: 60, expungeAfterSeconds: 600 } });
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.run(59 * SECOND);
  t.deepEqual([hosts(cluster), readyCount(cluster)], [["agent0"], 0]);
  cluster.run(10 * SECOND);
  t.deepEqual([hosts(cluster), readyCount(cluster)], [["agent0", "agent1"], 1]);
  cluster.setReachable(cluster.agents[0]!, true);
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.liveTasks().length, readyCount(cluster)], [1, 1]);
});

for (const [clock, skewMs, ranMs, isReady] of [
  ["is right", 0, 10 * SECOND, true],
  ["is behind", -60 * MINUTE, 10 * SECOND, true],
  ["is ahead", 60 * MINUTE, 10 * SECOND, true],
  ["is right", 0, SECOND, false],
  ["is behind", -60 * MINUTE, SECOND, false],
  ["is ahead", 60 * MINUTE, SECOND, false],
] as const) {
  test(`a takeover that finds no stored start keeps the readiness after ${ranMs} ms on a host whose clock ${clock}`, (t) => {
    const cluster = new SimulatedCluster();
    cluster.apply({});
    cluster.run(0);
    const beforeStart = new Map(cluster.store);
    cluster.report(cluster.liveTasks()[0]!, { state: TaskState.TASK_RUNNING, timestamp: (cluster.now + skewMs) / SECOND });
    cluster.run(ranMs);
    t.like(cluster.instances(), [{ isReady }]);
    // A full store has refused every write since the launch.
    for (const [key, value] of beforeStart) cluster.store.set(key, value);
    cluster.takeOver();
    cluster.run(0);
    t.like(cluster.instances(), [{ phase: "running", isReady }]);
    cluster.run(2 * SECOND);
    t.like(cluster.instances(), [{ isReady: true }]);
  });
}

test("an expunged instance is killed when its agent returns, also after a takeover", (t) => {
  const cluster = running({});
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.run(10 * SECOND);
  cluster.takeOver();
  cluster.setReachable(cluster.agents[0]!, true);
  cluster.run(10 * SECOND);
  t.deepEqual(hosts(cluster), ["agent1"]);
});

test("with the strategy disabled an unreachable instance is replaced only when a user kills it", (t) => {
  const cluster = running({ unreachableStrategy: "disabled" });
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.run(10 * MINUTE);
  t.deepEqual(hosts(cluster), ["agent0"]);
  cluster.command((state) => commands.kill(state, taskIds(cluster), false));
  cluster.run(10 * SECOND);
  t.like(cluster.instances(), [{ host: "agent1", isReady: true }]);
});

test("draining moves instances before it stops them, across a takeover", (t) => {
  const cluster = running({ instances: 4, upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0.25 } });
  cluster.drain(cluster.agents[0]!);
  cluster.run(SECOND);
  cluster.takeOver();
  cluster.run(0);
  const seen = watchCapacity(cluster);
  cluster.run(MINUTE);
  t.deepEqual([seen, hosts(cluster)], [{ fewest: 4, most: 5 }, ["agent1", "agent1", "agent2", "agent2"]]);
});

test("a drain that leaves no room keeps the instance, and cancelling it restores the normal state", (t) => {
  const cluster = running({}, 1);
  const before = taskIds(cluster);
  cluster.drain(cluster.agents[0]!);
  cluster.run(MINUTE);
  cluster.undrain(cluster.agents[0]!);
  cluster.run(MINUTE);
  t.deepEqual([taskIds(cluster), cluster.instances().length], [before, 1]);
});

test("instances leave an agent five minutes before its maintenance window", (t) => {
  const cluster = running({});
  const nanoseconds = (ms: number): { nanoseconds: bigint } => ({ nanoseconds: BigInt(ms) * 1_000_000n });
  cluster.scheduleMaintenance(cluster.agents[0]!, { start: nanoseconds(cluster.now + 10 * MINUTE), duration: nanoseconds(MINUTE) });
  cluster.run(4 * MINUTE);
  t.deepEqual(hosts(cluster), ["agent0"]);
  cluster.run(2 * MINUTE);
  t.deepEqual(hosts(cluster), ["agent1"]);
});

test("stateful instances are updated one at a time, highest index first, each on its own volume", (t) => {
  const fields = { instances: 3, constraints: [["hostname", "UNIQUE"]], ...VOLUME };
  const cluster = running(fields);
  const volumes = cluster.instances().map((each) => each.volumes);
  const seen = watchCapacity(cluster);
  cluster.apply({ ...fields, cmd: "next", mem: 64, cpus: 0.05 });
  cluster.run(MINUTE);
  t.deepEqual(seen, { fewest: 2, most: 3 });
  t.deepEqual(
    cluster.liveTasks().map(({ env }) => env["MESARCH_INSTANCE_INDEX"]),
    ["2", "1", "0"],
  );
  t.deepEqual(
    cluster.instances().map((each) => each.volumes),
    volumes,
  );
  t.throws(() => cluster.apply({ instances: 3 }), { message: /volumes cannot change/ });
});

test("volumes survive scaling down, and are destroyed with their service if the retention is 0", (t) => {
  const cluster = new SimulatedCluster(3, { volumeRetentionMs: 0 });
  cluster.apply({ instances: 2, ...VOLUME });
  cluster.run(MINUTE);
  const volumes = volumeIds(cluster);
  for (const instances of [0, 2]) {
    cluster.apply({ instances, ...VOLUME });
    cluster.run(MINUTE);
    cluster.takeOver();
  }
  t.deepEqual([volumeIds(cluster), cluster.instances().map((each) => each.volumes[0]!.persistenceId)], [volumes, volumes]);
  cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.run(2 * MINUTE);
  t.deepEqual([cluster.agents[0]!.total.hasReservations, [...cluster.store.keys()]], [false, []]);
});

test("a stateful instance waits for its agent until it is wiped or the agent is marked gone", (t) => {
  for (const giveUp of ["wipe", "gone"]) {
    const cluster = running(VOLUME, 2);
    cluster.setReachable(cluster.agents[0]!, false);
    cluster.run(10 * MINUTE);
    t.deepEqual(hosts(cluster), ["agent0"]);
    if (giveUp === "wipe") cluster.command((state) => commands.kill(state, taskIds(cluster), true));
    else cluster.markGone(cluster.agents[0]!);
    cluster.run(10 * SECOND);
    t.like(cluster.instances(), [{ host: "agent1", phase: "running", isReady: giveUp === "wipe" }], giveUp);
  }
});

for (const state of ["TASK_KILLED", "TASK_GONE"] as const) {
  test(`a volume is kept if its first task ran and ended with ${state} while no framework was active`, (t) => {
    const cluster = new SimulatedCluster();
    cluster.apply(VOLUME);
    cluster.run(0);
    const volumes = volumeIds(cluster);
    cluster.report(cluster.liveTasks()[0]!, { state: TaskState[state] });
    cluster.takeOver();
    cluster.run(2 * MINUTE);
    t.deepEqual([volumes.length, volumeIds(cluster), readyCount(cluster)], [1, volumes, 1]);
  });
}

test("a stateful instance starts wherever the framework crashes during its first launch", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = new SimulatedCluster();
    cluster.apply(VOLUME);
    cluster.crashAfter(effects);
    cluster.run(20 * SECOND);
    t.deepEqual([volumeIds(cluster).length, readyCount(cluster)], [1, 1], `after ${effects} writes and calls`);
  }
});

test("a service can be removed while an instance that is being replaced is unreachable", (t) => {
  const cluster = running(VOLUME);
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.apply({ ...VOLUME, cmd: "next" });
  cluster.run(MINUTE);
  cluster.command((state) => commands.remove(state, "/web", { force: true }));
  cluster.run(SECOND);
  t.deepEqual(cluster.machine.queries.serviceIds(), []);
});

test("roles that no instance waits for are given up, and taken again when one does", (t) => {
  const cluster = new SimulatedCluster();
  for (let index = 0; index < 20; index++) {
    cluster.apply({ id: `web${index}`, role: `role${index}` });
    cluster.run(SECOND);
  }
  t.true(cluster.roles.length <= 8);
  cluster.crash(cluster.liveTasks("/web0")[0]!);
  cluster.run(SECOND);
  t.is(cluster.liveTasks().length, 20);
});

test("a volume without a record, as after a restore from a backup, is never destroyed", (t) => {
  const cluster = new SimulatedCluster();
  const restore = cluster.backUp();
  cluster.apply(VOLUME);
  cluster.run(20 * SECOND);
  const volumes = volumeIds(cluster);
  cluster.crash(cluster.liveTasks()[0]!);
  restore();
  cluster.apply({ id: "other", cpus: 100, ...VOLUME });
  cluster.run(10 * MINUTE);
  t.deepEqual([volumeIds(cluster), cluster.liveTasks()], [volumes, []]);
});

test("a volume is kept after a restore from a backup that was made during its first launch", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply(VOLUME);
  cluster.run(0);
  const [restore, volumes, [first]] = [cluster.backUp(), volumeIds(cluster), cluster.liveTasks()];
  cluster.run(MINUTE);
  cluster.crash(first!);
  cluster.run(MINUTE);
  restore();
  cluster.run(2 * MINUTE);
  t.deepEqual([volumes.length, volumeIds(cluster), readyCount(cluster)], [1, volumes, 1]);
});

test("after a restore, instances that the backup lacks run until their replacements are ready", (t) => {
  const cluster = running({ instances: 2 });
  const restore = cluster.backUp();
  cluster.apply({ instances: 2, cmd: "next" });
  cluster.run(MINUTE);
  restore();
  cluster.run(SECOND);
  t.deepEqual(commandsRun(cluster), ["next", "next", "serve", "serve"]);
  cluster.run(20 * SECOND);
  t.deepEqual(commandsRun(cluster), ["serve", "serve"]);
});

test("after etcd is lost, tasks run until their service is applied again, even if they hold its port", (t) => {
  const fields = { id: "shop/web", ports: [31_000], requirePorts: true };
  const cluster = new SimulatedCluster(1);
  const restoreEmpty = cluster.backUp();
  cluster.apply(fields);
  cluster.run(20 * SECOND);
  const before = taskIds(cluster);
  restoreEmpty();
  cluster.run(10 * MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(taskIds(cluster), before);
  cluster.apply({ ...fields, cmd: "next" });
  cluster.run(2 * MINUTE);
  t.deepEqual(commandsRun(cluster), ["next"]);
});

test("volumes of type mount take whole disks, the smallest that fit", (t) => {
  const resources = "cpus:4;mem:1024;ports:[1000-2000];disk[mount /a]:500;disk[mount /b]:200;disk[mount /c]:50";
  const container = { volumes: [{ containerPath: "data", persistent: { type: "mount", size: 100 } }] };
  const cluster = running({ instances: 3, container }, [{ resources }]);
  t.deepEqual(
    cluster.liveTasks().map((task) => task.resources.scalar("disk")),
    [200_000, 500_000],
  );
  t.regex(cluster.service().waiting[0]!.message, /no free disk/);
});

test("an instance is ready only while its readiness check passes", (t) => {
  const cluster = running({ readinessChecks: [{ portName: "default", httpStatusCodesForReady: [204] }] });
  const ready = [200, 204, 503].map((statusCode) => {
    cluster.report(cluster.liveTasks()[0]!, { checkStatus: { http: { statusCode } } });
    cluster.run(0);
    return readyCount(cluster);
  });
  t.deepEqual(ready, [0, 1, 0]);
});

test("an instance whose second health check keeps failing is replaced", (t) => {
  const cluster = running({ healthChecks: [{ protocol: "TCP" }, { protocol: "TCP", intervalSeconds: 10, maxConsecutiveFailures: 2 }] });
  const [task] = cluster.liveTasks();
  cluster.report(task!, { checkStatus: { tcp: { succeeded: true } } });
  cluster.run(10 * MINUTE);
  t.is(readyCount(cluster), 1);
  cluster.report(task!, { checkStatus: { tcp: { succeeded: false } } });
  cluster.run(19 * SECOND);
  t.deepEqual([cluster.service().counts.unhealthy, task!.killedAt], [1, undefined]);
  cluster.run(5 * SECOND);
  t.like(cluster.service().lastFailure, { taskId: task!.id, message: "a health check failed repeatedly" });
});

test("a service can use only the secrets of its owner", (t) => {
  const cluster = new SimulatedCluster();
  const fields = { env: { PASSWORD: { secret: "p" } }, secrets: { p: { source: "/db/password" } } };
  const value = new TextEncoder().encode("s3cret");
  cluster.command((state) => putSecret(state, "team/alice", "db/password", value));
  cluster.takeOver();
  t.throws(() => cluster.apply(fields, { owner: { principal: "bob" } }), { message: `principal 'bob' has no secret named "/db/password"` });
  cluster.apply(fields, { owner: { principal: "team/alice" } });
  cluster.run(SECOND);
  t.deepEqual(cluster.liveTasks()[0]!.info.command!.environment!.variables.at(-1)!.secret!.value!.data, value);

  cluster.command((state) => removeSecret(state, "team/alice", "/db/password", { force: true }));
  cluster.crash(cluster.liveTasks()[0]!);
  cluster.run(5 * SECOND);
  t.regex(cluster.service().lastFailure!.message, /no secret named/);
});

test("service ports are assigned once and kept", (t) => {
  const cluster = running({ ports: [0, 10_000] });
  cluster.apply({ id: "other" });
  t.like(cluster.apply({ ports: [0, 10_000] }).changes, [{ action: "none" }]);
  t.deepEqual(
    ["/web", "/other"].map((id) => cluster.service(id).app.ports.map(({ servicePort }) => servicePort)),
    [[10_001, 10_000], [10_002]],
  );
});

test("one owner cannot take all of the capacity, and gets it back by removing a service", (t) => {
  const cluster = new SimulatedCluster(1, { capacityPerOwner: { objects: 10, instances: 5, bytes: 100_000 } });
  const alice = { owner: { principal: "alice" } };
  cluster.apply({ instances: 4 }, alice);
  cluster.takeOver();
  t.throws(() => cluster.apply({ id: "more", instances: 2 }, alice), {
    code: "exhausted",
    message: "principal 'alice' may have at most 5 instances",
  });
  cluster.apply({ id: "theirs", instances: 2 }, { owner: { principal: "bob" } });
  cluster.command((state) => commands.remove(state, "/web", { force: true }));
  cluster.run(10 * SECOND);
  t.like(cluster.apply({ id: "more", instances: 5 }, alice).changes, [{ action: "start" }]);
});

test("one owner cannot take all of the framework's roles", (t) => {
  const cluster = new SimulatedCluster(1);
  const alice = { owner: { principal: "alice" } };
  const apps = Array.from({ length: 100 }, (_, i) => ({ id: `s${i}`, cmd: "serve", instances: 0, role: `alice/${i}` }));
  cluster.apply({ id: "many", apps }, alice);
  t.throws(() => cluster.apply({ role: "alice/more" }, alice), { code: "exhausted", message: /at most 100 roles/ });
  t.like(cluster.apply({ role: "alice/7" }, alice).changes, [{ action: "start" }]);
  t.like(cluster.apply({ id: "theirs", role: "bob" }, { owner: { principal: "bob" } }).changes, [{ action: "start" }]);
});

test("the cost of starting services grows linearly with their number", (t) => {
  const cost = superlinearCost(400, (count) => (): void => {
    const cluster = new SimulatedCluster(count / 10);
    for (let index = 0; index < count; index++) cluster.apply({ id: `web${index}`, instances: 2 });
    cluster.run(3 * SECOND);
    if (cluster.machine.queries.deployments().length > 0) t.fail("not all services are running");
  });
  t.is(cost, undefined);
});
