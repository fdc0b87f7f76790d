import assert from "node:assert/strict";
import test from "ava";
import { drainingReport } from "../../../../../src/frameworks/routing/draining.ts";
import * as fc from "fast-check";
import { HOST_ADDRESS_LABEL } from "../../../../../src/core/model/labels.ts";
import { remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { stopInstance } from "../../../../../src/frameworks/services/machine/instances/instances.ts";
import { RoutingState } from "../../../../../src/frameworks/services/features/routes/machine/routing-state.ts";
import { MesarchError } from "../../../../../src/sdk/index.ts";
import { runs } from "../../../../support/property-runs.ts";
import { SilentCluster } from "../../silent-cluster.ts";
import { TableReader } from "./table-reader.ts";

const routes = [{ host: "shop.example" }];
const idle = (id: string, own: object[]) => ({ id, cmd: "serve", instances: 0, routes: own });

function start(fields: object = {}) {
  const cluster = new SilentCluster();
  cluster.apply({ instances: 2, routes, ...fields });
  cluster.run(4_000);
  return { cluster, reader: new TableReader(cluster) };
}

test("the table lists ready instances only, and is the same after a takeover", (t) => {
  const { cluster, reader } = start();
  const endpoints = () => reader.backends().map(({ address, port }) => `${address}:${port}`);
  t.deepEqual(
    endpoints(),
    cluster.instances().map(({ host, hostAddress, ports }) => `${hostAddress ?? host}:${ports[0].hostPort}`),
  );
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(1_000);
  t.is(endpoints().length, 1);
  cluster.run(4_000);
  const before = reader.backends();
  cluster.takeOver();
  cluster.run(0);
  t.true(reader.page().startsSnapshot);
  t.is(before.length, 2);
  t.deepEqual(reader.backends(), before);
});

test("an instance on a silent host leaves the table, unless the service has no other", (t) => {
  const { cluster, reader } = start({ constraints: [["hostname", "UNIQUE"]] });
  const [first, second] = cluster.instances();
  const both = reader.backends();
  cluster.cutOff(first.agentId);
  t.deepEqual(reader.backends(), [both[1]]);
  cluster.cutOff(second.agentId);
  t.deepEqual(reader.backends(), both);
  cluster.reconnect(first.agentId);
  t.deepEqual(reader.backends(), [both[0]]);
});

test("a running instance follows its host's new address, also after a takeover", (t) => {
  const { cluster, reader } = start({ instances: 1 });
  const [{ port }] = reader.backends();
  cluster.report(cluster.liveTasks()[0], { labels: { labels: [{ key: HOST_ADDRESS_LABEL, value: "10.9.0.2" }] } });
  cluster.run(0);
  t.like(reader.backends(), [{ address: "10.9.0.2", port }]);
  cluster.takeOver();
  cluster.run(0);
  t.like(reader.backends(), [{ address: "10.9.0.2", port }]);
});

test("an instance on a named network is reached at its own address, also on a port that it does not declare", (t) => {
  const { cluster, reader } = start({ instances: 1, networks: [{ name: "inner" }], routes: [{ host: "shop.example", port: 8000 }] });
  t.deepEqual(reader.backends(), []);
  const containerStatus = { networkInfos: [{ ipAddresses: [{ ipAddress: "10.9.0.2" }], groups: [], portMappings: [] }] };
  cluster.report(cluster.liveTasks()[0], { containerStatus });
  cluster.run(0);
  t.like(reader.backends(), [{ address: "10.9.0.2", port: 8000 }]);
  cluster.takeOver();
  cluster.run(0);
  t.like(reader.backends(), [{ address: "10.9.0.2", port: 8000 }]);
});

test("adding, changing and removing routes restarts no instance", (t) => {
  const { cluster, reader } = start({ routes: undefined });
  for (const changed of [routes, [{ publicPort: 5432 }], undefined]) {
    t.is(cluster.apply({ instances: 2, routes: changed }).changes[0].action, "update");
    cluster.run(1_000);
    t.is(reader.read().services["/web"]?.pools[0].backends.length, changed && 2);
  }
  t.is(cluster.tasks.size, 2);
});

test("old instances keep their port while an update moves the route to another one", (t) => {
  const version = (name: string) => ({ instances: 2, portDefinitions: [{ name }], routes: [{ host: "shop.example", port: name }] });
  const { cluster, reader } = start(version("old"));
  const before = reader.backends();
  cluster.apply(version("new"));
  t.is(before.length, 2);
  t.deepEqual(reader.backends(), before);
});

/** Stops one of two instances. Returns how many seconds it ran on, with `eachSecond` acting as the ingress. */
function secondsUntilKill(eachSecond): number {
  const { cluster, reader } = start();
  const draining = reader.backends().map(({ id }) => id);
  reader.report();
  cluster.command((state) => scale(state, "/web", 1, {}));
  let second = 0;
  for (; cluster.liveTasks().length === 2 && second < 60; second++) {
    eachSecond({ cluster, reader, second, draining });
    cluster.run(1_000);
  }
  return second - 1;
}

test("a kill waits until the ingress has applied the table", (t) => {
  const seconds = secondsUntilKill(({ reader, second }) => {
    if (second === 8) reader.read();
    reader.report();
  });
  t.is(seconds, 8);
});

for (const [busySeconds, expected] of [
  [0, 2],
  [10, 10],
  [50, 30],
]) {
  test(`an instance with requests for ${busySeconds} s is killed after ${expected} s`, (t) => {
    const seconds = secondsUntilKill(({ reader, second, draining }) => {
      reader.read();
      reader.report({ draining: second < busySeconds ? draining : [] });
    });
    t.is(seconds, expected);
  });
}

for (const [isAmongThem, expected] of [
  [false, 2],
  [true, 30],
]) {
  test(`with 500 other draining instances, one ${isAmongThem ? "with" : "without"} requests is killed after ${expected} s`, (t) => {
    const others = Array.from({ length: 500 }, (_, i) => i.toString(16).padStart(32, "a"));
    const seconds = secondsUntilKill(({ reader, draining }) => {
      reader.read();
      reader.report(drainingReport(isAmongThem ? [...others, ...draining] : others));
    });
    t.is(seconds, expected);
  });
}

test("a drain continues after a takeover", (t) => {
  const seconds = secondsUntilKill(({ cluster, reader, second, draining }) => {
    if (second === 3) return cluster.takeOver();
    reader.read();
    reader.report({ draining: second < 12 ? draining : [] });
  });
  t.is(seconds, 12);
});

test("a kill stops waiting for an ingress that no longer reports", (t) => {
  t.is(
    secondsUntilKill(() => {}),
    30,
  );
});

test("a large table comes in pages, and a change sends only its own entry", (t) => {
  const { cluster, reader } = start();
  cluster.apply({ apps: Array.from({ length: 400 }, (_, i) => idle(`s${i}`, [{ host: `s${i}.example` }])) });
  t.false(reader.page().isComplete);
  cluster.command((state) => remove(state, "/s0", { force: true }));
  t.is(Object.keys(reader.read().services).length, 400);
  cluster.command((state) => scale(state, "/web", 1, {}));
  t.deepEqual(
    reader.page().entries.map(({ key }) => key),
    ["/web"],
  );
});

test("a reader that has missed a compacted deletion gets a snapshot", (t) => {
  const { cluster, reader } = start();
  reader.read();
  cluster.command((state) => remove(state, "/web", {}));
  cluster.command((state) => {
    const routing = state.of(RoutingState);
    for (let i = 0; i < 3_000; i++) routing.log.record("challenges", "token");
  });
  t.true(reader.page().startsSnapshot);
  t.deepEqual(reader.read().services, {});
  t.false(reader.page().startsSnapshot);
});

test("through interrupted commands, changes add up to the snapshot, a route has one service, and a host has one owner", async (t) => {
  const route = fc.record({
    host: fc.constantFrom("a.example", "b.example"),
    path: fc.constantFrom("/", "/x"),
    tls: fc.constantFrom(undefined, "auto"),
  });
  const service = fc.record({ id: fc.constantFrom("a", "b", "c"), instances: fc.nat(2), routes: fc.array(route, { maxLength: 1 }) });
  const step = fc.record({
    apps: fc.uniqueArray(service, { selector: ({ id }) => id, maxLength: 3 }),
    principal: fc.constantFrom("ann", "bob"),
    crashAfter: fc.constantFrom(Infinity, Infinity, 2, 3, 5),
    prune: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { minLength: 8, maxLength: 12 }), (steps) => {
    const { cluster, reader } = start();
    for (const { apps, principal, crashAfter, prune } of steps) {
      cluster.crashAfter(crashAfter);
      try {
        const group = { id: "g", apps: apps.map((each) => ({ ...each, cmd: "serve", cpus: 0.1, instances: 0 })) };
        cluster.apply(group, { owner: { principal }, isAdmin: true, force: true, prune });
      } catch (error) {
        if (!(error instanceof MesarchError) || error.code !== "conflict") throw error;
      }
      cluster.tryCommand((state) => scale(state, "/web", apps[0]?.instances ?? 3, { force: true }));
      cluster.run(1_500);
      assert.deepEqual(reader.read(), new TableReader(cluster).read());
      const published = Object.entries(reader.table.services).flatMap(([id, { pools }]) =>
        pools.flatMap(({ httpRoutes }) => httpRoutes.map((each) => ({ ...each, owner: cluster.service(id).owner.principal }))),
      );
      for (const ofHost of Map.groupBy(published, ({ host }) => host).values()) {
        assert.equal(new Set(ofHost.map(({ path }) => path)).size, ofHost.length);
        assert.equal(new Set(ofHost.map(({ owner, tls }) => `${owner} ${tls}`)).size, 1);
      }
    }
  });
  await t.notThrowsAsync(fc.assert(property, runs(15)));
});

test("a route that an interrupted command left in two services stays with the older one, until the command is repeated", (t) => {
  const { cluster, reader } = start();
  const move = { apps: [idle("next", routes), idle("web", [])] };
  cluster.crashAfter(2);
  cluster.apply(move);
  cluster.run(0);
  t.deepEqual(reader.read().services["/next"], { owner: "", pools: [] });
  t.is(cluster.service("/next").routes[0].problem.code, "conflict");
  cluster.apply(move);
  t.is(reader.read().services["/next"].pools.length, 1);
});

test("URLs have the ports of the ingress, and a problem if it is missing or cannot listen", (t) => {
  const { cluster, reader } = start({ routes: [{ host: "Shop.Example.", path: "/api/" }, { publicPort: 5432 }] });
  const views = () => cluster.service().routes.map(({ url, problem }) => [url, problem?.code]);
  t.deepEqual(views(), [
    ["http://shop.example/api", "no_ingress"],
    ["tcp://*:5432", "no_ingress"],
  ]);
  reader.report({ httpPort: 8088, failedPorts: [5432] });
  t.deepEqual(views(), [
    ["http://shop.example:8088/api", undefined],
    ["tcp://192.0.2.1:5432", "port_unavailable"],
  ]);
});

test("I64: a removal waits until the ingress has drained a replaced instance on a silent host", (t) => {
  const { cluster, reader } = start({ instances: 1 });
  const [{ agentId, taskId }] = cluster.instances();
  const draining = reader.backends().map(({ id }) => id);
  cluster.cutOff(agentId);
  cluster.run(20_000);
  reader.report({ draining });
  cluster.command((state) => remove(state, "/web", { force: true }));
  cluster.run(5_000);
  t.true(cluster.instances().some((each) => each.taskId === taskId));
  reader.read();
  reader.report();
  cluster.run(2_000);
  t.is(cluster.service(), undefined);
});

test("I64: the kill of an instance that was stopped on a silent host waits until the ingress has dropped it", (t) => {
  const { cluster, reader } = start({ constraints: [["hostname", "UNIQUE"]] });
  const agentIds = cluster.instances().map(({ agentId }) => agentId);
  for (const agentId of agentIds) cluster.cutOff(agentId);
  t.is(reader.backends().length, 2);
  reader.report();
  const [task] = cluster.liveTasks();
  cluster.command((state) => stopInstance(state, state.instances.byTaskId.get(task.id), "requested"));
  for (const agentId of agentIds) cluster.reconnect(agentId);
  cluster.run(5_000);
  t.is(task.killedAt, undefined);
  reader.read();
  reader.report();
  cluster.run(2_000);
  t.not(task.killedAt, undefined);
});
