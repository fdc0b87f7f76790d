import test from "ava";
import * as fc from "fast-check";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { MAX_MOVES } from "../../../../../src/frameworks/services/machine/placement/rebalance.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { updateQuotaRequest } from "../../../../../src/sdk/operator/quota.ts";
import { runs } from "../../../../support/property-runs.ts";
import { SimulatedCluster } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const CHECK = { healthChecks: [{ protocol: "COMMAND", command: { value: "true" }, maxConsecutiveFailures: 0 }] };
const inZone = (zone: string) => ({ attributes: { zone } });

/** One digit for each agent: its number of tasks. */
function layout(cluster: SimulatedCluster, id?: string): string {
  return cluster.agents.map((agent) => cluster.liveTasks(id).filter((task) => task.agent === agent).length).join("");
}

/** All instances run on the first agent, and the others have just joined. */
function crowded(fields: object = {}, joining: readonly object[] = [{}], first: object = {}): SimulatedCluster {
  const cluster = new SimulatedCluster([first]);
  cluster.apply("apps" in fields ? fields : { instances: 2, ...fields });
  cluster.run(5 * SECOND);
  for (const agent of joining) cluster.addAgent(agent);
  return cluster;
}

function runUntil(cluster: SimulatedCluster, condition: () => boolean): void {
  for (const end = cluster.now + 10 * MINUTE; !condition(); cluster.run(250)) if (cluster.now > end) throw new Error(`never true: ${condition}`);
}

/** Returns the task that the next move launches. */
function nextLaunch(cluster: SimulatedCluster) {
  const before = cluster.tasks.size;
  runUntil(cluster, () => cluster.tasks.size > before);
  return [...cluster.tasks.values()].at(-1)!;
}

/** Collects the extremes of all later steps. */
function watch(cluster: SimulatedCluster) {
  const seen = { fewestListed: Infinity, mostTasks: 0, health: new Set() };
  cluster.onStep = () => {
    if (cluster.instances().some(({ phase }) => phase === "unconfirmed")) return;
    seen.fewestListed = Math.min(seen.fewestListed, cluster.machine.queries.readyInstances("/web")!.length);
    seen.mostTasks = Math.max(seen.mostTasks, cluster.liveTasks("/web").length);
    seen.health.add(cluster.service().health.state);
  };
  return seen;
}

const moveEvents = (cluster: SimulatedCluster) => cluster.machine.queries.events("/web").filter(({ kind }) => kind === "move");
const noticeOf = (cluster: SimulatedCluster) => cluster.service().notices!.find(({ code }) => code === "one_host")?.message;

test("instances move to new hosts after a minute, one at a time and without a loss of capacity", (t) => {
  const cluster = crowded({ instances: 6 }, [{}, {}]);
  const seen = watch(cluster);
  cluster.run(55 * SECOND);
  t.is(layout(cluster), "600");
  t.regex(noticeOf(cluster)!, /^all instances run on agent0.*One moves when/);
  cluster.run(2 * MINUTE);
  t.deepEqual([layout(cluster), cluster.tasks.size, noticeOf(cluster)], ["222", 10, undefined]);
  t.deepEqual(seen, { fewestListed: 6, mostTasks: 7, health: new Set(["healthy"]) });
  t.deepEqual(
    moveEvents(cluster)
      .map(({ message, count }) => `${count} ${message}`)
      .sort(),
    ["2 moved from agent0 to agent1, to spread the instances", "2 moved from agent0 to agent2, to spread the instances"],
  );
  t.is(cluster.service().restarts, 0);
});

test("a replica returns within half a minute after a drain has ended", (t) => {
  const cluster = new SimulatedCluster(2);
  cluster.apply({ instances: 2, minReadySeconds: 0 });
  cluster.run(5 * SECOND);
  cluster.drain(cluster.agents[1], "safe");
  cluster.run(2 * MINUTE);
  t.deepEqual([layout(cluster), noticeOf(cluster)], ["20", undefined]);
  cluster.undrain(cluster.agents[1]);
  cluster.run(27 * SECOND);
  t.is(layout(cluster), "11");
});

test("a flapping host attracts nothing, and waits longer after each outage", (t) => {
  const cluster = new SilentCluster(2);
  cluster.apply({ instances: 2 });
  cluster.run(5 * SECOND);
  for (const upMs of [50, 110, 230].map((seconds) => seconds * SECOND)) {
    cluster.cutOff("agent1");
    cluster.run(20 * SECOND);
    cluster.reconnect("agent1");
    cluster.run(upMs);
    t.deepEqual([layout(cluster), cluster.tasks.size], ["20", 3]);
  }
  cluster.run(MINUTE);
  t.is(layout(cluster), "11");
});

test("the old instance stays until the new one has been ready for minReadySeconds", (t) => {
  const cluster = crowded({ minReadySeconds: 40 });
  nextLaunch(cluster);
  cluster.run(40 * SECOND);
  t.deepEqual([layout(cluster), cluster.service().counts.stopping], ["21", 0]);
  runUntil(cluster, () => cluster.instances().some(({ stopReason }) => stopReason === "rebalanced"));
  cluster.run(5 * SECOND);
  t.is(layout(cluster), "11");
});

for (const [fields, reason] of [
  [{ rebalance: false }, /rebalance is false.*mesarch service restart \/web$/],
  [{ container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] } }, /their volumes are there$/],
  [{ container: { volumes: [{ containerPath: "data", hostPath: "/srv/data", mode: "RW" }] } }, /write to a directory/],
  [{ primaryCheck: { protocol: "COMMAND", command: { value: "true" } } }, /has a primary/],
  [{ restartPolicy: "on-failure", portDefinitions: [] }, /work would start again/],
  [{ upgradeStrategy: { maximumOverCapacity: 0 } }, /no extra instance/],
  [{ upgradeStrategy: { maxSurge: 0 }, unreachableStrategy: { replaceWhenSilent: true } }, /no extra instance/],
  [{ unreachableStrategy: "disabled" }, /unreachableStrategy/],
  [{ spread: false }, /^none$/],
  [{ instances: 1 }, /^none$/],
  [{ constraints: [["hostname", "CLUSTER"]] }, /^none$/],
  [{ constraints: [["hostname", "UNLIKE", "agent1"]] }, /^none$/],
] as const) {
  test(`nothing moves with ${JSON.stringify(fields)}`, (t) => {
    const cluster = crowded(fields);
    const launched = cluster.tasks.size;
    cluster.run(2 * MINUTE);
    t.deepEqual([layout(cluster), cluster.tasks.size], [`${launched}0`, launched]);
    t.regex(noticeOf(cluster) ?? "none", reason);
  });
}

test("turning rebalance on restarts nothing, and moves an instance", (t) => {
  const cluster = crowded({ rebalance: false });
  cluster.run(2 * MINUTE);
  cluster.apply({ instances: 2, rebalance: true });
  cluster.run(30 * SECOND);
  t.deepEqual([layout(cluster), cluster.tasks.size], ["11", 3]);
});

test("an upgrade moves no instance that an earlier release started, but their replacements move", (t) => {
  const cluster = crowded({}, []);
  for (const [key, value] of cluster.store) cluster.store.set(key, Buffer.from(Buffer.from(value).toString().replace('"isMovable":true,', "")));
  cluster.takeOver();
  cluster.run(SECOND);
  cluster.addAgent();
  cluster.run(3 * MINUTE);
  t.is(layout(cluster), "20");
  t.regex(noticeOf(cluster)!, /an earlier release started them/);
  cluster.setReachable(cluster.agents[1], false);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(5 * SECOND);
  cluster.setReachable(cluster.agents[1], true);
  cluster.run(2 * MINUTE);
  t.is(layout(cluster), "11");
});

test("nothing moves while an instance is unhealthy", (t) => {
  const cluster = crowded({ instances: 3, ...CHECK });
  const [task] = cluster.liveTasks();
  cluster.report(task, { healthy: false });
  cluster.run(3 * MINUTE);
  t.is(layout(cluster), "30");
  cluster.report(task, { healthy: true });
  cluster.run(40 * SECOND);
  t.is(layout(cluster), "21");
});

test("a move without room claims nothing, leaves the service healthy, and is tried again", (t) => {
  const cluster = crowded({ priority: "high" }, [{}]);
  cluster.apply({ id: "/filler", cpus: 8, priority: "low", constraints: [["hostname", "IS", "agent1"]] });
  const seen = watch(cluster);
  cluster.run(3 * MINUTE);
  t.deepEqual([layout(cluster, "/web"), cluster.tasks.size, cluster.liveTasks("/filler").length], ["20", 3, 1]);
  t.deepEqual([seen.health, moveEvents(cluster)], [new Set(["healthy"]), []]);
  t.regex(noticeOf(cluster)!, /no other host had room/);
  cluster.apply({ id: "/filler", instances: 0 });
  cluster.run(5 * MINUTE);
  t.is(layout(cluster), "11");
});

test("a new instance that crashes is no failure of its service, and each attempt waits longer", (t) => {
  const cluster = crowded();
  const seen = watch(cluster);
  const minutes = [0, 1, 2].map(() => {
    const before = cluster.now;
    cluster.crash(nextLaunch(cluster));
    return Math.round((cluster.now - before) / MINUTE);
  });
  cluster.run(5 * SECOND);
  t.deepEqual(minutes, [1, 1, 4]);
  t.deepEqual(seen, { fewestListed: 2, mostTasks: 3, health: new Set(["healthy"]) });
  t.like(cluster.service(), { restarts: 0, lastFailure: undefined, waiting: [] });
  t.like(moveEvents(cluster), [{ count: 3, message: "stays on agent0, because a new instance on agent1 ended: Command exited with status 1" }]);
});

test("a new instance that never becomes ready is stopped, and the next one tries another host", (t) => {
  const cluster = crowded(CHECK, [{}, {}]);
  const seen = watch(cluster);
  const first = nextLaunch(cluster);
  const report = cluster.report.bind(cluster);
  cluster.report = (task, changes) => report(task, task === first && "healthy" in changes ? { healthy: false } : changes);
  const second = nextLaunch(cluster);
  cluster.run(30 * SECOND);
  t.deepEqual([first.status.state, second.agent === first.agent, layout(cluster)[0]], [TaskState.TASK_KILLED, false, "1"]);
  t.deepEqual(seen, { fewestListed: 2, mostTasks: 3, health: new Set(["healthy"]) });
});

/** Lets `spoil` ruin three moves in a row, and returns the minutes before the second and the third. */
function pausesAfter(cluster: SimulatedCluster, spoil: (arriving) => void): number[] {
  const minutes = [0, 1, 2].map(() => {
    const before = cluster.now;
    const arriving = nextLaunch(cluster);
    const waited = Math.round((cluster.now - before) / MINUTE);
    spoil(arriving);
    return waited;
  });
  return minutes.slice(1);
}

test("moves wait longer each time if the extra instance makes another one fail its checks", (t) => {
  const cluster = crowded(CHECK);
  const pauses = pausesAfter(cluster, (arriving) => {
    const other = cluster.liveTasks().find(({ env }) => env["MESARCH_INSTANCE_INDEX"] !== arriving.env["MESARCH_INSTANCE_INDEX"])!;
    cluster.report(other, { healthy: false });
    runUntil(cluster, () => layout(cluster) === "20");
    cluster.report(other, { healthy: true });
  });
  t.deepEqual(pauses, [1, 4]);
});

test("moves wait longer each time if the new instance makes the old one fail its checks, and then crashes", (t) => {
  const cluster = crowded(CHECK);
  const pauses = pausesAfter(cluster, (arriving) => {
    const old = cluster.liveTasks().find(({ env }) => env["MESARCH_INSTANCE_INDEX"] === arriving.env["MESARCH_INSTANCE_INDEX"])!;
    cluster.report(old, { healthy: false });
    cluster.run(SECOND);
    cluster.crash(arriving);
    cluster.run(SECOND);
    cluster.report(old, { healthy: true });
  });
  t.deepEqual(pauses, [1, 4]);
});

test("moves wait longer each time if the instance crashes soon after it has moved", (t) => {
  const cluster = crowded();
  const pauses = pausesAfter(cluster, (arriving) => {
    runUntil(cluster, () => layout(cluster) === "11");
    // Its replacements crash on that host too, until one takes the first offer.
    for (let task = arriving; task.agent === arriving.agent; cluster.run(5 * SECOND)) {
      cluster.crash(task);
      runUntil(cluster, () => cluster.liveTasks().length === 2);
      task = cluster.liveTasks().at(-1)!;
    }
  });
  t.deepEqual(pauses, [1, 4]);
});

test("a move that meets a quota stops nothing, and succeeds when the quota is raised", (t) => {
  const cluster = crowded({ role: "web", cpus: 1 });
  const limit = (cpus: number) => cluster.operator("updateQuota", updateQuotaRequest("web", { limits: { cpus } }, false));
  limit(2);
  const seen = watch(cluster);
  cluster.run(3 * MINUTE);
  t.deepEqual([layout(cluster), seen], ["20", { fewestListed: 2, mostTasks: 2, health: new Set(["healthy"]) }]);
  t.regex(noticeOf(cluster)!, /within the quota/);
  limit(3);
  cluster.run(5 * MINUTE);
  t.is(layout(cluster), "11");
});

test("the new instance takes over if the old one crashes during the move", (t) => {
  const cluster = crowded();
  const arriving = nextLaunch(cluster);
  const index = arriving.env["MESARCH_INSTANCE_INDEX"];
  cluster.crash(cluster.liveTasks().find((task) => task !== arriving && task.env["MESARCH_INSTANCE_INDEX"] === index)!);
  cluster.run(MINUTE);
  t.deepEqual([layout(cluster), cluster.tasks.size], ["11", 3]);
  cluster.crash(arriving);
  cluster.run(0);
  t.is(cluster.service().restarts, 2);
});

test("the new instance keeps serving if the old one's host falls silent during the move", (t) => {
  const cluster = new SilentCluster(1);
  cluster.apply({ instances: 2 });
  cluster.run(5 * SECOND);
  cluster.addAgent();
  const arriving = nextLaunch(cluster);
  cluster.cutOff("agent0");
  cluster.run(20 * SECOND);
  t.deepEqual([cluster.listed(), arriving.killedAt, cluster.tasks.size], [["agent1", "agent1"], undefined, 4]);
});

for (const [name, command, expected] of [
  ["an update", (state) => commands.restart(state, "/web", {}), "11"],
  ["a removal", (state) => commands.remove(state, "/web", {}), "00"],
] as const) {
  test(`${name} ends a move`, (t) => {
    const cluster = crowded();
    const arriving = nextLaunch(cluster);
    cluster.command(command);
    cluster.run(MINUTE);
    t.deepEqual([arriving.status.state, layout(cluster)], [TaskState.TASK_KILLED, expected]);
    t.is(
      cluster.command((state) => state.placement.rebalancing.moving.size),
      0,
    );
  });
}

test("a takeover after any write or call of a move loses no capacity, and disturbs no other service", (t) => {
  for (let effects = 0; effects < 18; effects++) {
    const cluster = crowded();
    cluster.apply({ id: "/other", constraints: [["hostname", "LIKE", "agent[0]"]] });
    cluster.run(55 * SECOND);
    const seen = watch(cluster);
    cluster.crashAfter(effects);
    cluster.run(2.5 * MINUTE);
    t.deepEqual([layout(cluster, "/web"), seen.fewestListed, seen.mostTasks], ["11", 2, 3], `after ${effects} effects`);
    t.is([...cluster.tasks.keys()].filter((id) => id.startsWith("other")).length, 1);
  }
});

test("many services move a few at a time, and the framework then sleeps", (t) => {
  const apps = Array.from({ length: 20 }, (_, number) => ({ id: `/s${number}`, cmd: "serve", cpus: 0.01, mem: 1, instances: 2 }));
  const cluster = crowded({ id: "/", apps });
  let most = 0;
  cluster.onStep = () =>
    void (most = Math.max(
      most,
      cluster.machine.command(cluster.now, (state) => state.placement.rebalancing.moving.size),
    ));
  cluster.run(9 * MINUTE);
  t.deepEqual([layout(cluster), cluster.tasks.size, most], ["2020", 60, MAX_MOVES]);
  t.is(cluster.machine.take(cluster.now).wakeAt, undefined);
});

test("moves end with even zones, and with even hosts in each zone", async (t) => {
  const zones = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(zones, fc.integer({ min: 2, max: 7 }), fc.boolean(), (joining, instances, isGrouped) => {
      const traits = (zone: string) => (isGrouped ? { attributes: { rack: zone } } : inZone(zone));
      const fields = { instances, minReadySeconds: 0, constraints: isGrouped ? [["rack", "GROUP_BY"]] : [] };
      const cluster = crowded(fields, joining.map(traits), traits("a"));
      cluster.run(3 * MINUTE);
      const byZone = Map.groupBy(Array.from(layout(cluster), Number), (_, agent) => ["a", ...joining][agent]);
      const totals = [...byZone.values()].map((counts) => counts.reduce((sum, count) => sum + count));
      for (const counts of [totals, ...byZone.values()]) t.true(Math.max(...counts) - Math.min(...counts) <= 1, `${joining} ${layout(cluster)}`);
      t.true(cluster.tasks.size < 2 * instances);
    }),
    runs(12),
  );
});

test("after a restore, a replaced instance on an unreachable host does not keep the others from moving", (t) => {
  const cluster = new SilentCluster(2);
  cluster.apply({ instances: 2 });
  cluster.run(5 * SECOND);
  const restore = cluster.backUp();
  cluster.apply({ instances: 2, cmd: "v2" });
  cluster.run(MINUTE);
  const { agentId } = cluster.instances()[0]!;
  restore();
  cluster.run(SECOND);
  cluster.cutOff(agentId);
  cluster.declareUnreachable(agentId);
  cluster.run(10 * MINUTE);
  t.true(cluster.command(({ orphans }) => orphans.byTaskId.size) > 0);
  cluster.addAgent({});
  cluster.run(3 * MINUTE);
  t.is(layout(cluster).at(-1), "1");
});
