/** Hosts go silent and return at random, between commands, takeovers and failovers. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { runs } from "../../../../support/property-runs.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const AGENTS = 4;
const FAULTS = ["link", "link", "link", "wait", "wait", "wait", "crashFramework", "failover"];
const SETTINGS = { silenceMs: 2_000, hostStableMs: 4_000, minReadyMs: 1_000 };

const steps = (kinds: string[]) => fc.array(fc.tuple(fc.constantFrom(...kinds), fc.nat(11)), { minLength: 10, maxLength: 50, size: "max" });
const services = fc.record({
  instances: fc.integer({ min: 1, max: 3 }),
  constraints: fc.constantFrom([], [["hostname", "UNIQUE"]]),
  healthChecks: fc.constantFrom([], [{ protocol: "TCP" }]),
  upgradeStrategy: fc.record({ minimumHealthCapacity: fc.constantFrom(0, 0.5, 1), maximumOverCapacity: fc.constantFrom(0, 0.2, 1, 1) }),
  unreachableStrategy: fc.constantFrom({}, { expungeAfterSeconds: 600 }, { inactiveAfterSeconds: 1, expungeAfterSeconds: 600 }),
});

/** Performs the steps, repairs everything, and checks that exactly the defined instances are left. */
function play(service, list: [string, number][], check: (cluster: SilentCluster) => void): void {
  const cluster = new SilentCluster(AGENTS, SETTINGS);
  const apply = (changes: object): void => {
    cluster.crashAfter(Infinity);
    cluster.apply((service = { ...service, ...changes }), { force: true });
  };
  apply({});
  cluster.run(5_000);
  cluster.onStep = (): void => check(cluster);
  for (const [kind, pick] of list) {
    const agent = cluster.agents[pick % AGENTS];
    if (kind === "link") cluster[agent.isReachable ? "cutOff" : "reconnect"](agent.id);
    else if (kind === "wait") cluster.run(pick * 500);
    else if (kind === "crashFramework") cluster.crashAfter(pick);
    else if (kind === "failover") cluster.failOver();
    else if (kind === "unreachable") cluster.declareUnreachable(agent.id);
    else if (kind === "drain") cluster[agent.isDraining ? "undrain" : "drain"](agent);
    else apply(kind === "scale" ? { instances: pick % 4 } : { cmd: `serve ${pick % 2}` });
    cluster.sendList();
  }
  cluster.crashAfter(Infinity);
  for (const agent of cluster.agents) {
    cluster.reconnect(agent.id);
    cluster.undrain(agent);
  }
  cluster.sendList();
  cluster.run(70_000);
  const isMoving = () => cluster.command(({ placement }) => placement.rebalancing.moving.size > 0) || cluster.service().counts.stopping > 0;
  for (let seconds = 0; seconds < 120 && isMoving(); seconds++) cluster.run(1_000);
  const { deploymentId, notices, app } = cluster.service();
  const problems = notices.filter(({ code }) => code !== "one_host");
  assert.deepEqual([deploymentId, problems, cluster.listed().length], [undefined, [], app.instances]);
  assert.deepEqual(
    cluster.liveTasks().map(({ info }) => info.command.value),
    Array(app.instances).fill(app.cmd),
  );
  assert(!cluster.store.keys().some((key) => key.startsWith("silent/")));
}

test("silence alone never stops the last instance of an index, and never doubles one without over capacity", async (t) => {
  const property = fc.property(services, steps(FAULTS), (service, list) =>
    play(service, list, (cluster) => {
      const wanted = cluster.instances().filter(({ startedAt, stopReason }) => startedAt !== undefined && stopReason === undefined);
      assert.equal(new Set(wanted.map(({ index }) => index)).size, service.instances);
      if (cluster.machine.isReconciled) assert.notEqual(cluster.listed().length, 0);
      if (service.upgradeStrategy.maximumOverCapacity === 0) assert.equal(cluster.tasks.size, service.instances);
    }),
  );
  await t.notThrowsAsync(fc.assert(property, runs(25)));
});

test("updates, scaling and drains during silence end with exactly the defined instances", async (t) => {
  const property = fc.property(services, steps([...FAULTS, "update", "scale", "drain", "unreachable"]), (service, list) =>
    play(service, list, () => {}),
  );
  await t.notThrowsAsync(fc.assert(property, runs(25)));
});
