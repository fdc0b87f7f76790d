/** Tests the data of a service whose host is unreachable or gone. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { accept, beginImport, purge, restore, switchVolumes, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { clientOf, idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "../../features/routes/table-reader.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };

function running(fields = {}, agents: any = 2) {
  const cluster = new SimulatedCluster(agents, { volumeRetentionMs: DAY });
  cluster.apply({ ...VOLUME, ...fields }, { isAdmin: true });
  cluster.run(MINUTE);
  return cluster;
}

function act(cluster, command, ...args) {
  const result = cluster.command((state) => command(state, "/web", ...args, {}));
  cluster.run(MINUTE);
  return result;
}

const idsOf = (resources) => resources.volumes().map(({ traits }) => traits.volume.id);
const existing = (cluster) => cluster.agents.flatMap(({ total }) => idsOf(total)).sort();
const mounted = (cluster) => cluster.liveTasks("/web").flatMap(({ resources }) => idsOf(resources));
const removals = (cluster) => cluster.machine.queries.removals().map(({ version }) => version);
const volumeStates = (cluster) => cluster.liveTasks("/web").map(({ env }) => env["MESARCH_VOLUME_STATE"]);

function setReachable(cluster, isReachable) {
  cluster.setReachable(cluster.agents[0], isReachable);
  cluster.run(MINUTE);
}

function wipedWhileUnreachable() {
  const cluster = running();
  const [old] = mounted(cluster);
  setReachable(cluster, false);
  act(cluster, wipe, old);
  return { cluster, old, newer: cluster.instances()[0]!.volumes[0]!.persistenceId };
}

function lost(fields = {}, agents = 2) {
  const cluster = running(fields, agents);
  cluster.markGone(cluster.agents.find(({ id }) => id === cluster.instances()[0]!.agentId)!);
  cluster.run(MINUTE);
  return cluster;
}

test("I65: a volume that was wiped while its host was unreachable is kept for a day after the host's return", (t) => {
  const { cluster, old, newer } = wipedWhileUnreachable();
  t.like(cluster.instances(), [{ host: "agent1", isReady: true }]);
  cluster.skip(3 * DAY);
  cluster.takeOver();
  setReachable(cluster, true);
  cluster.skip(DAY - 5 * MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(existing(cluster), [old, newer].sort());
  t.regex(cluster.service().notices![0]!.message, /kept on agent0 until 20.*mesarch data restore kept \/web 20/);
  cluster.run(6 * MINUTE);
  t.deepEqual([existing(cluster), removals(cluster)], [[newer], []]);
});

test("I65: the retention begins again if the host is out of contact when it ends", (t) => {
  for (const [takesOver, overdueMs] of [
    [false, 0],
    [true, 0],
    [false, DAY],
    [true, DAY],
  ] as const) {
    const { cluster, old, newer } = wipedWhileUnreachable();
    setReachable(cluster, true);
    setReachable(cluster, false);
    if (takesOver) cluster.takeOver();
    cluster.run(MINUTE);
    cluster.skip(cluster.machine.queries.removals()[0]!.keptUntil! - cluster.now + overdueMs);
    cluster.run(1_000);
    setReachable(cluster, true);
    cluster.skip(DAY - 5 * MINUTE);
    cluster.run(MINUTE);
    t.deepEqual(existing(cluster), [old, newer].sort());
    cluster.run(6 * MINUTE);
    t.deepEqual([existing(cluster), removals(cluster)], [[newer], []]);
  }
});

test("I65: a volume that the owner asked to keep stays until it is purged, whatever the retention", (t) => {
  const cluster = new SimulatedCluster(2, { volumeRetentionMs: 0 });
  cluster.apply(VOLUME);
  cluster.run(MINUTE);
  const [old] = mounted(cluster);
  t.like(act(cluster, wipe, old, { keeps: true }), { untilPurged: true });
  cluster.takeOver();
  cluster.skip(3 * DAY);
  cluster.run(MINUTE);
  t.deepEqual(existing(cluster), [old, ...mounted(cluster)].sort());
  t.regex(cluster.service().notices![0]!.message, /until it is purged/);
  act(cluster, switchVolumes, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), [old]);
});

test("the status of an unreachable database names waiting first, and then a command that keeps the volume", (t) => {
  const cluster = running();
  setReachable(cluster, false);
  t.regex(cluster.service().waiting[0]!.message, /when that host returns.*mesarch data wipe \/web 0 --keep$/);
});

test("a wipe ends the wait for an instance whose host becomes unreachable just afterwards", (t) => {
  const cluster = running();
  cluster.command((state) => wipe(state, "/web", mounted(cluster)[0]));
  setReachable(cluster, false);
  t.like(cluster.instances(), [{ host: "agent1", isReady: true }]);
});

test("I65: switching back keeps the newer volume until it is purged, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 8; effects++) {
    const { cluster, old, newer } = wipedWhileUnreachable();
    const [earlier] = removals(cluster);
    t.throws(() => act(cluster, switchVolumes, earlier), { code: "conflict", message: /agent0 has not offered/ });
    setReachable(cluster, true);
    cluster.crashAfter(effects);
    while (removals(cluster).includes(earlier)) act(cluster, switchVolumes, earlier);
    cluster.skip(3 * DAY);
    cluster.run(MINUTE);
    t.deepEqual([mounted(cluster), existing(cluster), volumeStates(cluster)], [[old], [old, newer].sort(), ["kept"]], `after ${effects} effects`);
    act(cluster, purge, removals(cluster)[0]);
    t.deepEqual(existing(cluster), [old]);
  }
});

test("a wiped volume can be restored as a service after its service was removed and purged", (t) => {
  const { cluster, old } = wipedWhileUnreachable();
  setReachable(cluster, true);
  t.throws(() => act(cluster, restore, removals(cluster)[0]), { code: "conflict" });
  act(cluster, commands.remove);
  act(cluster, purge, removals(cluster)[1]);
  act(cluster, restore, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), [old]);
});

test("I65: an instance on the replacement of a lost volume has no route and is not healthy until it is accepted", (t) => {
  const cluster = lost({ routes: [{ host: "web.example" }], healthChecks: [{}] });
  const ingress = new TableReader(cluster);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.like(cluster.instances(), [{ phase: "running", state: "TASK_STARTING", hold: "ready", isReady: false, healthy: false }]);
  t.deepEqual([ingress.backends(), volumeStates(cluster), cluster.service().health.state], [[], ["replaced"], "down"]);
  t.regex(cluster.service().health.reason, /lost with agent0.*mesarch data accept \/web 0$/);
  const [{ taskId }] = cluster.instances();
  t.deepEqual([act(cluster, accept, 0), act(cluster, accept, 0)], [[0], []]);
  t.like(cluster.instances(), [{ taskId, state: "TASK_RUNNING", isReady: true, healthy: true }]);
  t.is(ingress.backends().length, 1);
});

test("I65: the hold survives a crash at any write, scaling to 0, and a removal with a restore", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = running();
    cluster.crashAfter(effects);
    cluster.markGone(cluster.agents[0]!);
    cluster.run(MINUTE);
    t.like(cluster.instances(), [{ host: "agent1", hold: "ready" }], `after ${effects} effects`);
  }
  const cluster = lost();
  const force = (command, ...args) => act(cluster, (state, id) => command(state, id, ...args, { force: true }));
  force(commands.scale, 0);
  force(commands.scale, 1);
  force(commands.remove);
  cluster.takeOver();
  force(restore, removals(cluster)[0]);
  t.like(cluster.instances(), [{ hold: "ready" }]);
  force(commands.remove);
  act(cluster, purge, removals(cluster)[0]);
  cluster.run(2 * MINUTE);
  t.deepEqual([...cluster.store.keys()], []);
});

test("I65: a held instance that a restored backup lacks gets no traffic as an orphan", (t) => {
  const cluster = running({ routes: [{ host: "web.example" }] });
  const ingress = new TableReader(cluster);
  const [original, restoreBackup] = [ingress.backends(), cluster.backUp()];
  cluster.markGone(cluster.agents[0]!);
  cluster.run(MINUTE);
  restoreBackup();
  cluster.run(10_000);
  const orphans = cluster.machine.command(cluster.now, (state) => [...state.orphans.byTaskId.values()]);
  t.like(orphans, [{ record: { launch: { wasHeld: true } }, status: { state: TaskState.TASK_RUNNING } }]);
  t.deepEqual([ingress.backends(), cluster.machine.queries.orphans("/web")], [original, []]);
});

test("a service that refills its volumes gets the state replaced once, and needs no acceptance", (t) => {
  t.deepEqual(volumeStates(running()), ["new"]);
  const cluster = lost({ refillsVolumes: true });
  t.deepEqual([volumeStates(cluster), cluster.service().health.state], [["replaced"], "healthy"]);
  act(cluster, commands.restart);
  t.deepEqual(volumeStates(cluster), ["kept"]);
});

test("a rollout and its dependents wait for a held instance without a rollback, and the other replicas stay", (t) => {
  const fields = { instances: 3, constraints: [["hostname", "UNIQUE"]], autoRollback: true, progressDeadlineSeconds: 30 };
  const cluster = lost(fields, 4);
  cluster.apply({ ...VOLUME, ...fields, env: { V: "2" } });
  cluster.apply({ id: "app", dependencies: ["web"] });
  cluster.run(3 * MINUTE);
  t.like(cluster.service(), { status: "deploying", counts: { ready: 2, updated: 0 }, health: { state: "degraded" } });
  t.deepEqual(cluster.instances("/app"), []);
  act(cluster, accept, undefined);
  cluster.run(2 * MINUTE);
  t.deepEqual([cluster.service().counts.updated, cluster.service().app.env, cluster.service("/app").status], [3, { V: "2" }, "running"]);
});

test("in a sequential start, no new index joins a held one", (t) => {
  const cluster = lost({ startOrder: "SEQUENTIAL" });
  act(cluster, commands.scale, 2);
  t.is(cluster.instances().length, 1);
  act(cluster, accept, 0);
  t.is(cluster.service().counts.ready, 2);
});

test("an import keeps the instance stopped through a takeover, until its index is accepted", (t) => {
  const cluster = lost();
  const volumes = mounted(cluster);
  act(cluster, beginImport, volumes[0]);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual([act(cluster, accept, undefined), cluster.instances()], [[], []]);
  t.regex(cluster.service().health.reason, /stopped for an import/);
  act(cluster, accept, 0);
  t.deepEqual([mounted(cluster), volumeStates(cluster), cluster.service().health.state], [volumes, ["kept"], "healthy"]);
});

test("a constraint that a volume cannot meet is reported without a restart, and places the next volume", (t) => {
  const cluster = running();
  const [{ taskId }] = cluster.instances();
  const { warnings } = cluster.apply({ ...VOLUME, constraints: [["hostname", "LIKE", "agent[1-9]"]] });
  cluster.run(MINUTE);
  t.regex(warnings[0]!, /^\/web: the constraint hostname:LIKE:agent\[1-9\] is not met, because instance 0 stays with its volume on agent0/);
  t.like(cluster.service(), { status: "running", health: { state: "degraded" }, notices: [{ code: "constraint_unmet", indexes: [0] }] });
  t.like(cluster.instances(), [{ taskId }]);
  act(cluster, wipe, mounted(cluster)[0]);
  t.deepEqual([cluster.instances()[0]!.host, cluster.service().health.state], ["agent1", "healthy"]);
});

for (const [constraint, indexes] of [
  [["hostname", "UNIQUE"], [1]],
  [
    ["rack", "IS", "b"],
    [0, 1],
  ],
]) {
  test(`the unmet constraint ${constraint.join(":")} is reported, and does not hold up the rest of the change`, (t) => {
    const cluster = running({ instances: 2 }, 1);
    cluster.apply({ ...VOLUME, instances: 2, env: { V: "2" }, constraints: [constraint] });
    cluster.run(2 * MINUTE);
    t.like(cluster.service(), { status: "running", notices: [{ code: "constraint_unmet", indexes }] });
    t.deepEqual(
      cluster.liveTasks().map(({ env }) => env["V"]),
      ["2", "2"],
    );
  });
}

test("only those who may change a service can accept, import, set aside or switch its volumes", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", idle("db", VOLUME), "ann");
  for (const endpoint of ["accept", "import", "set-aside", "switch-back", "release-host"]) {
    const codes = await Promise.all(["bob", "operator"].map(async (user) => (await call(`POST /mesarch/v1/${endpoint}/db`, undefined, user)).code));
    t.deepEqual(codes, ["not_found", "refused"], endpoint);
  }
  t.deepEqual(await succeed("POST /mesarch/v1/accept/db", undefined, "ann"), { accepted: [] });
});

test("a repeated switch-back does not undo the switch", async (t) => {
  const { cluster, old } = wipedWhileUnreachable();
  setReachable(cluster, true);
  const services = { queries: cluster.machine.queries, switchVolumes: (_id, version) => act(cluster, switchVolumes, version) };
  const call = clientOf({ services, signal: new AbortController().signal });
  const [route, [version]] = ["POST /mesarch/v1/switch-back/web", removals(cluster)];
  t.like(await call(route), { code: "invalid", remedy: `Run mesarch data restore kept /web ${version}.` });
  t.like(await call(`${route}?version=${version}`), { kept: { index: 0 } });
  t.deepEqual([(await call(`${route}?version=${version}`)).code, (await call(route)).code], ["not_found", "invalid"]);
  t.deepEqual(mounted(cluster), [old]);
});
