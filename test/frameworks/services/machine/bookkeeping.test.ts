/** The events, counts and limits of the services machine. */
import test from "ava";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { InverseOffers } from "../../../../src/frameworks/services/machine/placement/inverse-offers.ts";
import { putSecret, removeSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { TaskState } from "../../../../src/sdk/index.ts";
import { SimulatedCluster } from "../driver.ts";

const CHECKED = { healthChecks: [{ protocol: "TCP" }] };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 1 } }] } };

function running(fields, settings = {}) {
  const cluster = new SimulatedCluster(2, settings);
  cluster.apply(fields);
  cluster.run(3_000);
  return cluster;
}

test("each change in the life of a service is published once", (t) => {
  const cluster = running(CHECKED);
  const published = () => cluster.events.splice(0).map(({ change, instance }) => (change === "status" ? instance.state : change));
  t.deepEqual(published(), ["defined", "started", "TASK_STAGING", "TASK_RUNNING", "health", "readiness", "succeeded"]);
  cluster.command((state) => commands.remove(state, "/web", {}));
  cluster.run(3_000);
  t.deepEqual(published(), ["started", "readiness", "TASK_KILLED", "succeeded", "removed"]);
});

test("the counts follow the instances, which are unconfirmed after a takeover until they are reconciled", (t) => {
  const cluster = running({ instances: 3, ...CHECKED });
  const [sick, killed, kept] = cluster.liveTasks();
  cluster.takeOver();
  t.deepEqual([cluster.machine.isReconciled, cluster.machine.queries.deployments()], [false, []]);
  cluster.report(sick, { healthy: false });
  cluster.report(kept, { containerStatus: { networkInfos: [{ ipAddresses: [{ ipAddress: "10.0.0.9" }], groups: [], portMappings: [] }] } });
  cluster.run(0);
  cluster.command((state) => commands.kill(state, [killed.id], false));
  cluster.run(0);
  // The replacement passes over the first offer of a host that has instances.
  cluster.skip(50);
  cluster.run(0);
  const { isReconciled, queries } = cluster.machine;
  t.true(isReconciled);
  t.like(cluster.service(), { status: "degraded", counts: { staged: 1, running: 3, healthy: 2, unhealthy: 1, ready: 1, updated: 1, stopping: 1 } });
  t.like(queries.instance(kept.id), { addresses: ["10.0.0.9"], state: "TASK_RUNNING" });
  const metrics = Object.fromEntries(queries.counts().map(([, state, count]) => [state, count]));
  const certificates = { valid: 0, pending: 0, failing: 0 };
  t.deepEqual(metrics, {
    ...certificates,
    defined: 1,
    active: 0,
    waiting: 0,
    unconfirmed: 0,
    staging: 1,
    running: 2,
    unreachable: 0,
    silent: 0,
    ready: 1,
  });
});

test("removing everything frees all capacity and service ports, and leaves nothing in the indexes", (t) => {
  const cluster = new SimulatedCluster(2, { volumeRetentionMs: 5_000, capacity: { objects: 4, instances: 2, bytes: 20_000 } });
  for (let round = 0; round < 2; round++) {
    cluster.command((state) => putSecret(state, "", "key", new Uint8Array(20_000)));
    cluster.command((state) => putSecret(state, "", "key", new Uint8Array(1)));
    const web = { id: "web", cmd: "crash", dependencies: ["db"] };
    cluster.apply({ id: "shop", apps: [{ id: "db", cmd: "serve", ...VOLUME }, web] });
    cluster.run(5_000);
    t.is(cluster.service("/shop/db").app.ports[0].servicePort, 10_000);
    t.throws(() => cluster.apply({ instances: 0 }), { message: /at most 4 services/ });
    t.throws(() => cluster.command((state) => putSecret(state, "", "more", new Uint8Array(1))), { code: "exhausted" });
    cluster.command((state) => commands.remove(state, "/shop", { force: true }));
    cluster.command((state) => removeSecret(state, "", "key", { force: true }));
    cluster.run(90_000);
  }
  const state = cluster.command((all) => all);
  for (const part of [state, state.instances, state.rollouts, state.volumes]) {
    for (const [name, index] of Object.entries(part)) if (index instanceof Map) t.is(index.size, 0, name);
  }
  for (const index of [state.instances.byAgent, state.volumes.byAgent, state.volumes.releasesByAgent]) t.is(index.get("agent0").size, 0);
  t.deepEqual([state.deadlines.next(), state.tracker.size, cluster.store.size], [undefined, 0, 0]);
  t.deepEqual([cluster.machine.queries.group("/shop"), cluster.machine.queries.removals("/shop/db")], [undefined, []]);
});

test("invalid numbers of instances and invalid secrets are refused", (t) => {
  const cluster = running({});
  for (const count of [-1, 0.5, 1e9]) t.throws(() => cluster.command((state) => commands.scale(state, "/web", count, {})), { code: "invalid" });
  const put = (name, bytes) => cluster.command((state) => putSecret(state, "", name, new Uint8Array(bytes)));
  t.throws(() => put("a b", 1), { code: "invalid" });
  t.throws(() => put("a", 65_537), { code: "invalid" });
  put("a", 65_536);
  t.deepEqual(cluster.machine.queries.secretNames(""), ["a"]);
});

test("three dropped launches are repeated without a failure, and a reset ends the backoff after the fourth", (t) => {
  const cluster = new SimulatedCluster(1);
  cluster.apply({ backoffSeconds: 100 });
  for (let drops = 0; drops < 4; drops++) {
    cluster.run(0);
    t.is(cluster.service().lastFailure, undefined);
    cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_DROPPED });
  }
  cluster.run(1_000);
  t.like(cluster.service(), { lastFailure: { state: "TASK_DROPPED" }, waiting: [{ code: "backoff" }] });
  cluster.command((state) => commands.resetBackoff(state, "/web"));
  cluster.run(0);
  t.is(cluster.liveTasks().length, 1);
});

test("scaling down gives up an unhealthy instance first", (t) => {
  const cluster = running({ instances: 2, ...CHECKED });
  cluster.report(cluster.liveTasks()[0], { healthy: false });
  cluster.run(0);
  cluster.command((state) => commands.scale(state, "/web", 1, {}));
  t.like(cluster.instances(), [{ stopReason: "scaled" }, { stopReason: undefined }]);
});

test("an inverse offer is answered once, and a repeated one only if the response or the window has changed", (t) => {
  const offers = new InverseOffers();
  const window = { mode: "window", start: 1, end: 2 };
  offers.add("a", "1", window);
  t.is(offers.agentOf("1"), "a");
  t.like([offers.respond("a", true), offers.respond("a", false), offers.agentOf("1")], [{ type: "acceptInverseOffers" }, undefined, undefined]);
  offers.add("a", "2", window);
  t.like([offers.respond("a", true), offers.respond("a", false)], [undefined, { type: "declineInverseOffers" }]);
  offers.add("a", "3", { ...window, end: 3 });
  t.like(offers.respond("a", false), { inverseOfferId: "3" });
  for (const id of "45") offers.add("a", id, window);
  offers.delete("a");
  t.deepEqual([offers.get("a"), offers.agentOf("4"), offers.agentOf("5")], [undefined, undefined, undefined]);
});
