import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { purge, restore, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { destroyVolumeOperation, growVolumeOperation, reserveOperation, TaskState } from "../../../../../src/sdk/index.ts";
import { completed, SimulatedCluster } from "../../driver.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;
const sized = (size, type = "root") => ({ container: { volumes: [{ containerPath: "data", persistent: { size, type } }] } });

function running(fields = {}, agents: any = 2, settings = {}) {
  const cluster = new SimulatedCluster(agents, settings);
  cluster.apply({ ...sized(100), ...fields });
  cluster.run(MINUTE);
  return cluster;
}

function act(cluster, command, ...args) {
  const result = cluster.command((state) => command(state, "/web", ...args, { force: true }));
  cluster.run(MINUTE);
  return result;
}

const describe = (resources) => resources.volumes().map(({ traits, value }) => `${traits.volume.id}:${value / 1_000}`);
const existing = (cluster) => cluster.agents.flatMap(({ total }) => describe(total)).sort();
const mounted = (cluster) =>
  cluster
    .liveTasks("/web")
    .flatMap(({ resources }) => describe(resources))
    .sort();
const removals = (cluster) => cluster.machine.queries.removals().map(({ version }) => version);
const reserved = (cluster) => cluster.agents[0].total.dynamic().entries.map(({ name }) => name);
const idleVolume = ({ agents: [agent] }) => agent.total.toMesos({ reservations: "refined" }).find(({ disk }) => disk?.persistence);

test("a removal releases everything but the volumes, and destroys these after a retention", (t) => {
  const cluster = running({ disk: 5 }, 2, { volumeRetentionMs: DAY });
  const volumes = existing(cluster);
  t.like(act(cluster, commands.remove).changes, [{ volumes: [{ index: 0, host: "agent0", size: 100 }] }]);
  t.deepEqual(reserved(cluster), ["disk"]);
  cluster.skip(DAY - 3 * MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(existing(cluster), volumes);
  cluster.run(3 * MINUTE);
  t.deepEqual([reserved(cluster), [...cluster.store.keys()]], [[], []]);
});

for (const pauseMs of [0, MINUTE]) {
  test(`a service can start empty ${pauseMs} ms after its removal, and either can be restored`, (t) => {
    const cluster = running();
    const first = mounted(cluster);
    cluster.machine.command(cluster.now, (state) => completed(commands.remove(state, "/web", {})));
    if (pauseMs > 0) cluster.run(pauseMs);
    t.regex(cluster.apply(sized(100), { force: true }).warnings[0]!, /starts without the data/);
    cluster.run(MINUTE);
    t.deepEqual(
      mounted(cluster).map((volume) => first.includes(volume)),
      [false],
    );
    t.throws(() => act(cluster, restore, removals(cluster)[0]), { code: "conflict" });
    act(cluster, commands.remove);
    const [older, newer] = removals(cluster);
    act(cluster, restore, older);
    act(cluster, purge, newer);
    t.deepEqual([mounted(cluster), existing(cluster), removals(cluster)], [first, first, []]);
  });
}

test("a restored service has its data and its reservation, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 16; effects++) {
    const cluster = running({ instances: 3 });
    const before = [mounted(cluster), String(cluster.agents[0]!.total)];
    cluster.crashAfter(effects);
    while (cluster.service() !== undefined) act(cluster, commands.remove);
    cluster.crashAfter(effects);
    while (cluster.service() === undefined) act(cluster, restore, removals(cluster)[0]);
    cluster.skip(DAY);
    cluster.run(MINUTE);
    t.deepEqual([mounted(cluster), String(cluster.agents[0]!.total)], before, `after ${effects} writes and calls`);
  }
});

test("cancelling a removal brings the volumes back", (t) => {
  const cluster = running();
  const volumes = mounted(cluster);
  const { deploymentId } = cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.command((state) => commands.cancelDeployment(state, deploymentId!, {}));
  cluster.run(MINUTE);
  t.deepEqual([mounted(cluster), removals(cluster)], [volumes, []]);
});

test("a restored service gets other ports if its own were taken", (t) => {
  const cluster = running({}, 1);
  const volumes = mounted(cluster);
  act(cluster, commands.remove);
  cluster.apply({ id: "holder", ports: [31_000], requirePorts: true });
  cluster.apply({ id: "balanced", ports: [10_000], instances: 0 });
  cluster.run(MINUTE);
  act(cluster, restore, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), volumes);
  t.like(cluster.instances(), [{ ports: [{ hostPort: 31_001, servicePort: 10_001 }] }]);
});

test("a removal in a backup does not expire, because the service may have been restored since", (t) => {
  const cluster = running({}, 2, { volumeRetentionMs: DAY });
  const volumes = mounted(cluster);
  act(cluster, commands.remove);
  const restoreBackup = cluster.backUp();
  act(cluster, restore, removals(cluster)[0]);
  cluster.skip(2 * DAY);
  cluster.crash(cluster.liveTasks()[0]!);
  restoreBackup();
  cluster.run(5 * MINUTE);
  act(cluster, restore, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), volumes);
});

test("a backup from before a removal brings the service back on its kept volume", (t) => {
  const cluster = running();
  const [volumes, restoreBackup] = [mounted(cluster), cluster.backUp()];
  act(cluster, commands.remove);
  restoreBackup();
  cluster.run(MINUTE);
  t.deepEqual(mounted(cluster), volumes);
});

for (const type of ["root", "path"]) {
  test(`a volume of type ${type} grows with its definition, wherever the framework crashes, and never shrinks`, (t) => {
    for (let effects = 0; effects < 12; effects++) {
      const cluster = running({ ...sized(100, type), disk: 10 }, [{ resources: "cpus:1;mem:64;ports:[1-9];disk:310;disk[path /a]:300" }]);
      const grown = mounted(cluster).map((each) => each.replace(":100", ":300"));
      cluster.apply({ ...sized(300, type), disk: 10 });
      cluster.crashAfter(effects);
      cluster.run(MINUTE);
      t.deepEqual([mounted(cluster), cluster.service().status], [grown, "running"]);
      t.throws(() => cluster.apply(sized(200, type)), { message: /has 300 MiB, and cannot shrink/ });
      act(cluster, commands.rollback, undefined);
      t.deepEqual(mounted(cluster), grown);
    }
  });
}

test("an instance whose volume has no room to grow runs with the old size and a warning", (t) => {
  const cluster = running();
  const volumes = mounted(cluster);
  for (const [size, codes] of [
    [1e6, ["volume_too_small"]],
    [100, []],
  ]) {
    cluster.apply(sized(size));
    cluster.run(MINUTE);
    t.deepEqual([mounted(cluster), cluster.service().notices!.map(({ code }) => code)], [volumes, codes]);
  }
});

test("an instance returns to a volume that an operator has grown", (t) => {
  const cluster = running();
  act(cluster, commands.scale, 0);
  const grow = growVolumeOperation(idleVolume(cluster), 50);
  for (const operation of [reserveOperation([grow.growVolume!.addition!]), grow]) cluster.operate(cluster.agents[0]!, operation);
  act(cluster, commands.scale, 1);
  t.regex(String(mounted(cluster)), /:150$/);
});

test("the status names the command for a destroyed volume, and repeating it destroys nothing more", (t) => {
  const cluster = running();
  act(cluster, commands.scale, 0);
  const volume = idleVolume(cluster);
  cluster.operate(cluster.agents[0]!, destroyVolumeOperation(volume));
  act(cluster, commands.scale, 1);
  t.regex(cluster.service().waiting[0]!.message, /was destroyed.*mesarch data wipe \/web 0 --keep$/);
  act(cluster, wipe, volume.disk.persistence.id);
  t.is(cluster.service().status, "running");
  t.throws(() => act(cluster, wipe, volume.disk.persistence.id), { code: "not_found" });
});

test("an instance that was not running starts elsewhere when its agent is gone, also if no framework saw that", (t) => {
  for (const isMissed of [false, true]) {
    const cluster = running();
    act(cluster, commands.scale, 0);
    cluster.setReachable(cluster.agents[0]!, false);
    act(cluster, commands.scale, 1);
    t.regex(cluster.service().waiting[0]!.message, /agent0, which is unreachable/);
    cluster.markGone(cluster.agents[0]!);
    if (isMissed) cluster.takeOver();
    cluster.run(MINUTE);
    t.like(cluster.instances(), [{ host: "agent1", hold: "ready" }]);
  }
});

test("volumes on an agent that is gone are no longer listed as kept", (t) => {
  const cluster = running();
  act(cluster, commands.remove);
  cluster.markGone(cluster.agents[0]!);
  cluster.run(0);
  t.deepEqual([...cluster.store.keys()], []);
});

test("a volume survives a drain with --mark-gone that is cancelled after its task was killed", (t) => {
  const cluster = running();
  const volumes = mounted(cluster);
  const [task] = cluster.liveTasks();
  cluster.operator("drainAgent", { agentId: "agent0", deadlineMs: 0, markGone: true });
  cluster.run(0);
  cluster.report(task!, { state: TaskState.TASK_KILLED });
  t.like(cluster.scenario.tables.tasks.get(task!.launchId), { state: TaskState.TASK_GONE_BY_OPERATOR });
  cluster.undrain(task!.agent);
  cluster.run(MINUTE);
  t.deepEqual(mounted(cluster), volumes);
});

test("a restored service has the indexes that it had, even with a gap", (t) => {
  const cluster = running({ instances: 2 });
  cluster.command((state) => commands.killAndScale(state, [cluster.instances()[0]!.taskId], {}));
  cluster.run(MINUTE);
  const volumes = mounted(cluster);
  act(cluster, commands.remove);
  act(cluster, restore, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), volumes);
});

test("a removal keeps the volume of a task that became unreachable before it reported its start", (t) => {
  const cluster = new SimulatedCluster(1);
  cluster.apply(sized(100));
  cluster.run(0);
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.run(MINUTE);
  const volumes = mounted(cluster);
  act(cluster, commands.remove);
  cluster.setReachable(cluster.agents[0]!, true);
  cluster.run(5 * MINUTE);
  act(cluster, restore, removals(cluster)[0]);
  t.deepEqual(mounted(cluster), volumes);
});
