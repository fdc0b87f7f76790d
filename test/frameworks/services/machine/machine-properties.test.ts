/** Random commands and faults, with the framework crashing between any two of its writes and calls. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { apply as applyDefinitions } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { capacityOf } from "../../../../src/frameworks/services/machine/rules/rollout.ts";
import type { State } from "../../../../src/frameworks/services/machine/state.ts";
import { restore } from "../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { MesarchError, TaskState } from "../../../../src/sdk/index.ts";
import { runs } from "../../../support/property-runs.ts";
import { definitions } from "../definitions.ts";
import { SimulatedCluster, type SimulatedTask } from "../driver.ts";

const AGENTS = 4;
const FORCE = { force: true };
const IDS = ["/web", "/db"] as const;

const strategies = fc.record({ minimumHealthCapacity: fc.constantFrom(0, 0.5, 0.75, 1), maximumOverCapacity: fc.constantFrom(0, 0.2, 1) });
const pick = fc.nat(20);
const id = fc.constantFrom(...IDS);
const faults = [
  fc.record({ kind: fc.constant("wait"), ms: fc.constantFrom(0, 250, 1_000, 3_000, 10_000) }),
  fc.record({ kind: fc.constant("crashFramework"), effects: fc.nat(12) }),
  fc.record({ kind: fc.constant("failover") }),
] as const;
const actions = fc.oneof(
  ...faults,
  faults[0],
  fc.record({ kind: fc.constant("apply"), id, cmd: fc.constantFrom("a", "b", "sick", "crash"), instances: fc.nat(4), strategy: strategies }),
  fc.record({ kind: fc.constant("scale"), id, instances: fc.nat(4) }),
  fc.record({ kind: fc.constantFrom("restart", "rollback", "remove", "cancel", "end", "restore"), id }),
  fc.record({ kind: fc.constantFrom("crashTask", "kill", "killAndScale", "toggleReachable", "toggleDrain"), pick }),
);
type Action = typeof actions extends fc.Arbitrary<infer T> ? T : never;
type Strategy = typeof strategies extends fc.Arbitrary<infer T> ? T : never;

/** `/db` has volumes, and `/web` depends on it. */
function definition(serviceId: string, cmd: string, instances: number, strategy: Strategy): ReturnType<typeof definitions> {
  const common = { id: serviceId, cmd, instances, cpus: 0.1, maxLaunchDelaySeconds: 5, healthChecks: [{ protocol: "TCP" }] };
  if (serviceId === "/web") {
    const unreachableStrategy = { inactiveAfterSeconds: 2, expungeAfterSeconds: 8 };
    return definitions({ ...common, upgradeStrategy: strategy, unreachableStrategy, dependencies: ["/db"] });
  }
  const container = { volumes: [{ containerPath: "data", persistent: { size: cmd === "final" ? 20 : 10 } }] };
  // In some versions, the instances need each other's addresses.
  const text = Array.from({ length: cmd === "b" ? 0 : instances }, (_, index) => `{{address db ${index}}}`).join() || "none";
  const stateful = { container, templates: [{ env: "PEERS", text }], constraints: [["hostname", "UNIQUE"]] };
  return definitions({ ...common, ...stateful, upgradeStrategy: { ...strategy, maximumOverCapacity: 0 } });
}

function apply(...args: Parameters<typeof definition>): (state: State) => unknown {
  return (state) => applyDefinitions(state, definition(...args), { owner: { principal: "" }, ...FORCE });
}

function perform(cluster: SimulatedCluster, action: Action): void {
  const command = (run: (state: State) => unknown): void => {
    try {
      cluster.tryCommand(run);
    } catch (error) {
      if (!(error instanceof MesarchError && ["not_found", "conflict"].includes(error.code))) throw error;
    }
  };
  if (action.kind === "wait") return cluster.run(action.ms);
  if (action.kind === "crashFramework") return cluster.crashAfter(action.effects);
  if (action.kind === "failover") return cluster.failOver();
  if (action.kind === "apply") return command(apply(action.id, action.cmd, action.instances, action.strategy));
  if (action.kind === "scale") return command((state) => commands.scale(state, action.id, action.instances, FORCE));
  if ("id" in action) {
    if (action.kind === "rollback") return command((state) => commands.rollback(state, action.id, undefined, FORCE));
    if (action.kind === "end") return command((state) => commands.endDeployment(state, cluster.service(action.id)?.deploymentId ?? "", {}));
    if (action.kind === "restore") return command((state) => restore(state, "/db", cluster.machine.queries.removals().at(-1)?.version ?? "", {}));
    if (action.kind === "cancel") return command((state) => commands.cancelDeployment(state, cluster.service(action.id)?.deploymentId ?? "", {}));
    return command((state) => commands[action.kind as "restart" | "remove"](state, action.id, FORCE));
  }
  const tasks = cluster.liveTasks();
  const [task, agent] = [tasks[action.pick % tasks.length], cluster.agents[action.pick % AGENTS]!];
  if (action.kind === "toggleReachable") cluster.setReachable(agent, !agent.isReachable);
  else if (action.kind === "toggleDrain") cluster[agent.isDraining ? "undrain" : "drain"](agent);
  else if (task === undefined) return;
  else if (action.kind === "crashTask") cluster.crash(task);
  else if (action.kind === "kill") command((state) => commands.kill(state, [task.id], false));
  // The templates of /db could name an index forever that was given up before it had a volume.
  else if (cluster.machine.queries.instance(task.id)?.volumes.length !== 0 || task.resources.volumes().length === 0)
    command((state) => commands.killAndScale(state, [task.id], FORCE));
}

function indexOf({ env }: SimulatedTask): string {
  return env["MESARCH_INSTANCE_INDEX"]!;
}

/** Checks after every step that stateful instances are never duplicated, return to their volumes, and never lose data. */
function watchVolumes(cluster: SimulatedCluster): void {
  const volumes = new Map<string, string>();
  const used = new Set<string>();
  cluster.onStep = (): void => {
    const known = cluster.liveTasks("/db").filter(({ id: taskId }) => cluster.store.has(`instance/${taskId}`));
    assert.equal(new Set(known.map(indexOf)).size, known.length, "an index of a stateful service runs twice");
    const existing = new Set(cluster.agents.flatMap(({ total }) => total.volumes().map(({ traits }) => traits.volume.id)));
    assert(used.isSubsetOf(existing), "a volume with data was destroyed");
    if ((cluster.service("/db")?.status ?? "removing") === "removing") return volumes.clear();
    for (const task of known.filter(({ status }) => status.state === TaskState.TASK_RUNNING)) {
      const volume = task.resources.volumes()[0]!.traits.volume.id;
      if (!cluster.instances("/db").some((each) => each.taskId === task.id && each.stopReason === undefined)) continue;
      assert.equal(volumes.get(indexOf(task)) ?? volume, volume, "an instance has not returned to its volume");
      volumes.set(indexOf(task), volume);
      used.add(volume);
    }
  };
}

test("after any commands and faults, exactly the defined instances run, and removing them leaves nothing", async (t) => {
  const property = fc.property(fc.array(actions, { minLength: 15, maxLength: 60, size: "max" }), strategies, (list, strategy) => {
    const cluster = new SimulatedCluster(AGENTS, { volumeRetentionMs: 86_400_000 });
    watchVolumes(cluster);
    for (const serviceId of IDS) cluster.command(apply(serviceId, "a", 2, strategy));
    for (const action of list) perform(cluster, action);

    cluster.crashAfter(Infinity);
    for (const agent of cluster.agents) {
      cluster.setReachable(agent, true);
      cluster.undrain(agent);
    }
    for (const serviceId of IDS) cluster.command(apply(serviceId, "final", 3, strategy));
    cluster.run(120_000);
    for (const serviceId of IDS) {
      const tasks = cluster.liveTasks(serviceId);
      assert.equal(cluster.service(serviceId).status, "running");
      assert.deepEqual(
        tasks.map((task) => task.info.command!.value),
        ["final", "final", "final"],
      );
      assert.equal(new Set(tasks.map(indexOf)).size, 3);
      assert.deepEqual(
        cluster
          .instances(serviceId)
          .map(({ taskId }) => taskId)
          .sort(),
        tasks.map((task) => task.id).sort(),
      );
    }

    cluster.command((state) => commands.remove(state, "/", {}));
    cluster.run(10_000);
    cluster.onStep = (): void => {};
    cluster.skip(86_400_000);
    cluster.run(80_000);
    assert.deepEqual([cluster.liveTasks(), [...cluster.store.keys()]], [[], []]);
    assert(
      cluster.agents.every(({ total }) => !total.hasReservations),
      "a reservation was forgotten",
    );
  });
  await t.notThrowsAsync(fc.assert(property, runs(60)));
});

test("an update stays within its capacities through takeovers and failovers, whether or not the new version works", async (t) => {
  const scenarios = fc.record({
    serviceId: id,
    instances: fc.integer({ min: 1, max: AGENTS }),
    strategy: strategies,
    cmd: fc.constantFrom("b", "sick", "crash"),
    list: fc.array(fc.oneof(...faults), { maxLength: 40, size: "max" }),
  });
  const property = fc.property(scenarios, ({ serviceId, instances, strategy, cmd, list }) => {
    const cluster = new SimulatedCluster(AGENTS);
    cluster.command(apply(serviceId, "a", instances, strategy));
    cluster.run(5_000);
    const { minReady, maxTotal } = capacityOf(instances, cluster.service(serviceId).app.upgradeStrategy, serviceId === "/db");
    /** When discovery last listed each task. */
    const listedAt = new Map<string, number>();
    cluster.onStep = (): void => {
      const tasks = cluster.liveTasks();
      for (const { taskId } of cluster.machine.queries.readyInstances(serviceId)!) listedAt.set(taskId, cluster.now);
      assert(tasks.length <= maxTotal, "too many instances");
      assert(
        tasks.filter(({ status, killedAt }) => status.healthy === true && killedAt === undefined).length >= minReady,
        "too few healthy instances",
      );
      for (const task of tasks) assert((task.killedAt ?? Infinity) >= (listedAt.get(task.id) ?? 0) + 2_000, "killed while clients may know it");
    };
    cluster.command(apply(serviceId, cmd, instances, strategy));
    for (const action of list) perform(cluster, action);
    cluster.run(80_000);
    assert.equal(cluster.service(serviceId).status, cmd === "b" ? "running" : "deploying");
  });
  await t.notThrowsAsync(fc.assert(property, runs(100)));
});
