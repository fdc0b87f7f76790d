import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { Agent } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { mock } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { NO_OUTCOMES } from "../../../src/core/model/usage-reports.ts";
import { openDirectory, stopHaproxy } from "../../../src/ingress/directory.ts";
import { Control } from "../../../src/ingress/haproxy/control.ts";
import { RETRY_MS } from "../../../src/ingress/ingress.ts";
import { MIN_SPARE_SLOTS } from "../../../src/ingress/plan.ts";
import { NOT_READY } from "../../../src/ingress/readiness.ts";
import { DELETE_AFTER_MS } from "../../../src/ingress/worker.ts";
import { acceptsConnections } from "../../../src/util/net/ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

const readiness = (rig) => rig.get("any/readyz", { port: rig.options.healthPort });

function keepAliveAgent(t) {
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  return agent;
}

test("a removed instance gets no new request, drains until its last response, and can return", async (t) => {
  const rig = await openRig(t);
  const [old, next] = [await rig.instance("old"), await rig.instance("next")];
  await rig.apply({ web: service(["a.test"], old) });
  const worker = await rig.worker();
  const slow = rig.get("a.test/hold");
  const response = await eventually("the request", () => rig.held[0]);
  await rig.apply({ web: service(["a.test"], next) });
  t.deepEqual(rig.ingress.status().draining, [old.id]);
  t.deepEqual([await rig.get("a.test"), await rig.get("a.test")], ["next", "next"]);
  response.end("finished");
  t.is(await slow, "finished");
  await rig.untilDraining();

  await rig.apply({ web: service(["a.test"], old) });
  t.is(await rig.get("a.test"), "old");
  await rig.untilDraining();
  rig.now += DELETE_AFTER_MS;
  await rig.ingress.maintain();
  t.is((await rig.haproxy.control.stats({ of: "servers", backend: "slot-0", columns: [] })).length, 2);
  await rig.apply({ web: service(["a.test"], next) });
  t.is(await rig.get("a.test"), "next");
  t.is(await rig.worker(), worker);
});

test("WebSockets and TCP connections survive reloads and a restart of the daemon, and count as draining", async (t) => {
  const rig = await openRig(t);
  const [web, db] = [await rig.instance("web"), await rig.instance("db")];
  const [port, otherPort] = await freePorts(2);
  const services = { web: service(["a.test"], web), db: service([port], db) };
  await rig.apply(services);
  const [socket, tcp] = [await rig.webSocket("a.test"), await rig.webSocket("any", port)];
  await rig.apply({ ...services, other: service([otherPort], db) });
  t.deepEqual(rig.ingress.status().draining, []);
  await rig.startDaemon();
  await rig.apply({});
  t.deepEqual(rig.ingress.status().draining.toSorted(), [web.id, db.id].sort());
  t.deepEqual([await socket.echo("one"), await tcp.echo("two")], ["one", "two"]);
  await eventually("the closed port", async () => !(await acceptsConnections({ host: LOOPBACK, port })));
  tcp.close();
  await rig.untilDraining(web);
  socket.close();
  await rig.untilDraining();
});

test("TCP connections to a former primary are closed when it has a successor, also in an old worker", async (t) => {
  const rig = await openRig(t);
  const [first, second] = [await rig.instance("first"), await rig.instance("second")];
  const [port, otherPort] = await freePorts(2);
  const ledBy = (primary) => ({ pools: [{ ...service([port], primary).pools[0], isPrimary: true }] });
  await rig.apply({ db: ledBy(first) });
  const old = await rig.webSocket("any", port);
  const other = service([otherPort], second);
  await rig.apply({ db: ledBy(first), other });
  const current = await rig.webSocket("any", port);
  await rig.apply({ db: service([port]), other });
  t.deepEqual([await old.echo("one"), await current.echo("two")], ["one", "two"], "one failed check closes nothing");
  await rig.apply({ db: ledBy(second), other });
  const next = await rig.webSocket("any", port);
  await rig.untilDraining();
  t.is(await next.echo("three"), "three");
});

test("an idle connection from before a reload stays open, and its next request uses the current routes", async (t) => {
  const rig = await openRig(t);
  const agent = keepAliveAgent(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("old")) });
  await rig.get("a.test", { agent });
  await rig.apply({ web: service(["b.test", ...(await freePorts(1))], await rig.instance("next")) });
  const { body, isReused } = await rig.request("b.test/headers", { agent, headers: { "x-forwarded-for": "forged" } });
  t.true(isReused);
  t.like(JSON.parse(body), { "x-forwarded-for": LOOPBACK });
  await eventually("the end of the old worker", async () => (await rig.haproxy.processes()).oldWorkers.length === 0);
});

test("no request fails while instances, owners of a route and ports change", async (t) => {
  const rig = await openRig(t);
  const instances = [await rig.instance("ok"), await rig.instance("ok")];
  const ports = await freePorts(4);
  await rig.apply({ web: service(["a.test"], instances[0]) });
  const results = new Set();
  const done = new AbortController();
  const clients = [false, false, keepAliveAgent(t), keepAliveAgent(t)].map(async (agent) => {
    while (!done.signal.aborted) results.add(await rig.get("a.test", { agent, method: "POST" }).catch(String));
  });
  t.teardown(() => done.abort());
  for (const port of ports) {
    for (const id of ["one", "two"]) for (const instance of instances) await rig.apply({ [id]: service(["a.test", port], instance) });
  }
  done.abort();
  await Promise.all(clients);
  t.deepEqual([...results], ["ok"]);
});

test("new services need a reload only when their owner's share of the spare slots runs out", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const services = (count) => Object.fromEntries(Array.from({ length: count }, (_, i) => [i, service([`s${i + 1}.test`], web)]));
  await rig.apply({});
  for (const [count, reloads] of [
    [MIN_SPARE_SLOTS / 2, 1],
    [1_000, 2],
    [1_001, 2],
  ]) {
    await rig.apply(services(count));
    t.is(await rig.get(`s${count}.test`), "web");
    t.like(await rig.haproxy.processes(), { reloads });
  }
});

test("a port in use blocks no other, is reported once, and is taken when it is free", async (t) => {
  const [httpPort, busy, free] = await freePorts(3);
  const others = [httpPort, busy].map((port) => createServer().listen(port, LOOPBACK).unref());
  await Promise.all(others.map((server) => once(server, "listening")));
  const rig = await openRig(t, { httpPort });
  const { healthPort } = rig.options;
  await rig.apply({ web: service(["a.test", busy, free, healthPort], await rig.instance("web")) });
  t.is(await rig.get("any", { port: free }), "web");
  t.like(rig.ingress.status(), { httpPort: undefined, failedPorts: [busy, healthPort] });
  t.is(await readiness(rig), 503);
  t.deepEqual(
    rig.warnings.map(({ port }) => port),
    [httpPort, busy],
  );

  await Promise.all(others.map((server) => once(server.close(), "close")));
  rig.now += RETRY_MS;
  await rig.ingress.maintain();
  t.deepEqual([await rig.get("a.test"), await rig.get("any", { port: busy }), await readiness(rig)], ["web", "web", "ok\n"]);
});

test("while reloads fail, the existing routes follow their instances", async (t) => {
  const rig = await openRig(t);
  const [port] = await freePorts(1);
  await rig.apply({ web: service(["a.test"], await rig.instance("old")) });
  rig.options.trustedProxies = ["-m unknown"];
  await t.throwsAsync(rig.apply({ web: service(["a.test", port], await rig.instance("next")) }), { message: /HAProxy did not start: \[ALERT]/ });
  t.is(await rig.get("a.test"), "next");
  rig.options.trustedProxies = [];
  rig.now += RETRY_MS;
  await rig.ingress.maintain();
  t.is(await rig.get("any", { port }), "next");
});

test("a new daemon leaves a running HAProxy alone, and otherwise starts one from the saved table", async (t) => {
  const rig = await openRig(t);
  const file = join(rig.options.directory, "table.jsonl");
  const certificate = rig.certificate("a.test");
  const apply = async (name) =>
    rig.apply({ web: service(["https://a.test"], await rig.instance(name)) }, { "a.test": certificate }, {}, { feed: name });
  t.is(await readiness(rig), 503);
  await apply("saved");
  await rig.ingress.save();
  t.is(statSync(file).mode & 0o777, 0o600);
  await apply("unsaved");
  t.is(rig.ingress.savedPosition.feed, "saved");
  const { haproxyVersion } = rig.ingress.status();
  t.regex(haproxyVersion, /^\d+\.\d+$/);
  await rig.startDaemon();
  t.like(rig.ingress.status(), { haproxyVersion });
  await rig.ingress.maintain();
  t.is(await rig.get("a.test", { ca: certificate.chain }), "unsaved");
  t.like(rig.ingress.status(), { httpPort: rig.options.httpPort });

  await rig.haproxy.stop(0);
  await rig.startDaemon();
  t.deepEqual([await rig.get("a.test", { ca: certificate.chain }), await readiness(rig)], ["saved", "ok\n"]);

  await rig.haproxy.stop(0);
  writeFileSync(file, "damaged");
  // After a reboot, another process may have the id.
  writeFileSync(join(rig.options.directory, "haproxy.pid"), String(process.pid));
  await rig.startDaemon();
  t.is(await readiness(rig), 503);
});

/** Waits until the periodic maintenance no longer connects to HAProxy. */
function untilAtRest(rig) {
  return eventually("maintenance without a connection", async () => {
    let connections = 0;
    const count = () => void (connections += 1);
    subscribe("net.client.socket", count);
    await rig.ingress.maintain().finally(() => unsubscribe("net.client.socket", count));
    return connections === 0;
  });
}

test("an ingress at rest notices a reload by another program, although its own worker keeps running", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  await rig.webSocket("a.test");
  await untilAtRest(rig);
  rig.haproxy.signal("SIGUSR2");
  await eventually("the warning", () => rig.ingress.maintain().then(() => rig.warnings.length > 0));
  t.like(rig.warnings, [{ message: "HAProxy's worker has exited, and is replaced" }]);
  t.is(await rig.get("a.test"), "web");
});

for (const victim of ["master", "worker"]) {
  test(`HAProxy is restarted with the current routes after its ${victim} is killed`, async (t) => {
    const rig = await openRig(t);
    await rig.apply({});
    await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
    const worker = await rig.worker();
    await untilAtRest(rig);
    rig.haproxy.signal("SIGKILL", victim === "worker" ? worker : undefined);
    await eventually("a new worker that serves", async () => {
      // The clock stands still until the exit is noticed, so no periodic listing finds it.
      if (rig.warnings.length > 0) rig.now += RETRY_MS;
      await rig.ingress.maintain();
      return (await rig.worker()) !== worker && (await rig.get("a.test")) === "web";
    });
    t.like(rig.warnings, [{ message: "HAProxy's worker has exited, and is replaced" }]);
  });
}

test("a route does not get a reserved port, even while that is free", async (t) => {
  const [port] = await freePorts(1);
  const rig = await openRig(t, { reservedPorts: [port] });
  await rig.apply({ web: service([port], await rig.instance("web")) });
  t.deepEqual(rig.ingress.status().failedPorts, [port]);
  t.false(await acceptsConnections({ host: LOOPBACK, port }));
});

test("at the limit of old workers, a new port waits, other changes continue, and no connection is dropped", async (t) => {
  const rig = await openRig(t, { maxOldWorkers: 1 });
  const web = await rig.instance("web");
  const ports = await freePorts(2);
  const untilNoOldWorker = () => eventually("no old worker", async () => (await rig.haproxy.processes()).oldWorkers.length === 0);
  await rig.apply({ web: service(["a.test"], web) });
  await untilNoOldWorker();
  const socket = await rig.webSocket("a.test");
  await rig.apply({ web: service(["a.test", ports[0]], web) });
  await rig.apply({ web: service(["b.test", ...ports], web) });
  t.deepEqual(rig.ingress.status().failedPorts, [ports[1]]);
  t.deepEqual([await rig.get("b.test"), await socket.echo("open")], ["web", "open"]);
  socket.close();
  await untilNoOldWorker();
  rig.now += RETRY_MS;
  await rig.ingress.maintain();
  t.is(await rig.get("any", { port: ports[1] }), "web");
});

test("the oldest worker is stopped when restarts of the daemon have doubled the limit", async (t) => {
  const rig = await openRig(t, { maxOldWorkers: 1 });
  const web = await rig.instance("web");
  const [workers, sockets] = [[], []];
  for (const port of await freePorts(4)) {
    await rig.startDaemon();
    await rig.apply({ web: service([port], web) });
    workers.push(await rig.worker());
    sockets.push(await rig.webSocket("any", port));
  }
  await eventually("two old workers", async () => String((await rig.haproxy.processes()).oldWorkers) === String(workers.slice(1, 3)));
  t.is(await sockets[1].echo("open"), "open");
});

test("a stop is refused while the daemon runs, and then serves the connections that are open", async (t) => {
  const rig = await openRig(t);
  const { directory, httpPort: port } = rig.options;
  const agent = keepAliveAgent(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  await rig.get("a.test", { agent });
  {
    await using _lock = await openDirectory(directory);
    await t.throwsAsync(stopHaproxy(directory, 0), { code: "conflict" });
  }
  const stopped = stopHaproxy(directory, 600_000);
  await eventually("the closed port", async () => !(await acceptsConnections({ host: LOOPBACK, port })));
  t.is(await rig.get("a.test", { agent }), "web");
  t.true(await stopped);
  t.false(await stopHaproxy(directory, 0));
});

test("the counters of a service continue across reloads, and end with its routes", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const untilCounted = (id, column, count) => eventually(`${count} ${column}`, async () => (await rig.ingress.traffic()).get(id)[column] === count);
  await rig.apply({ down: service(["down.test"]), web: service(["a.test"], web) });
  for (const host of ["a.test", "a.test", "down.test"]) await rig.get(host);
  await untilCounted("down", "hrsp_5xx", 1);
  await untilCounted("web", "hrsp_2xx", 2);
  await rig.apply({ web: service(["a.test", ...(await freePorts(1))], web) });
  await rig.get("a.test");
  await untilCounted("web", "hrsp_2xx", 3);
  t.like(Object.fromEntries(await rig.ingress.traffic()), { web: { stot: 3, hrsp_5xx: 0 }, down: undefined });
});

test("the reported traffic has the requests that arrive at an old worker, and no TCP connections", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const [port] = await freePorts(1);
  const agent = keepAliveAgent(t);
  await rig.apply({ web: service(["a.test"], web) });
  await rig.get("a.test", { agent });
  const worker = await rig.worker();
  await rig.apply({ web: service(["a.test", port], web) });
  t.not(await rig.worker(), worker);
  await rig.get("a.test", { agent });
  t.is(await rig.get("a.test", { port }), "web");
  await eventually("the counters", async () => (await rig.ingress.traffic()).get("web").stot === 3);
  t.is((await rig.ingress.currentTraffic()).get("web").stot, 2);
});

test("30.2: the totals of an instance have its reads and writes, its 5xx responses, and no failed connection", async (t) => {
  const rig = await openRig(t);
  const [web, other] = [await rig.instance("web"), await rig.instance("other")];
  const dead = { id: "d".repeat(32), address: LOOPBACK, port: (await freePorts(1))[0] };
  await rig.apply({ web: service(["a.test"], web, dead), other: service(["b.test"], other) });
  for (const more of [{}, {}, { method: "POST" }, { method: "POST" }]) t.is(await rig.get("a.test", more), "web");
  const failed = rig.get("a.test/hold");
  (await eventually("the request", () => rig.held[0])).writeHead(500).end();
  t.is(await failed, 500);
  const { totals } = await rig.ingress.instanceTotals(new Set(["web"]));
  t.deepEqual(Object.fromEntries(totals.map(({ id, ...counts }) => [id, counts])), {
    [web.id]: { requests: 5, errors: 1, unanswered: 0, outcomes: { ...NO_OUTCOMES, attempts: 5, responses: 5 } },
    [dead.id]: { requests: 0, errors: 0, unanswered: 0, outcomes: NO_OUTCOMES },
  });
});

test("the response time of a service includes the wait for its instance", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const slow = rig.get("a.test/hold");
  const response = await eventually("the request", () => rig.held[0]);
  t.like((await rig.ingress.traffic()).get("web"), { scur: 1, rtime: 0 });
  // A lower bound holds on any machine.
  await delay(50);
  response.end();
  await slow;
  t.true((await eventually("the time", async () => (await rig.ingress.traffic()).get("web").rtime || false)) >= 40);
});

test("HAProxy's log is rotated when it is large, without a reload", async (t) => {
  const rig = await openRig(t);
  await rig.apply({});
  const worker = await rig.worker();
  const log = join(rig.options.directory, "haproxy.log");
  writeFileSync(log, Buffer.alloc(2_000_000));
  await rig.ingress.maintain();
  t.true(statSync(log).size < 10_000);
  t.true(statSync(`${log}.1`).size >= 2_000_000);
  t.is(await rig.worker(), worker);
});

test("/readyz gives the reason, which changes without a reload, and survives reloads and a restart of the daemon", async (t) => {
  const rig = await openRig(t, { staysUnchecked: true });
  async function expect(status, body) {
    t.like(await rig.request("any/readyz", { port: rig.options.healthPort }), { status, body });
  }
  await expect(503, "not ready: no routing table has been received\n");
  await rig.apply({});
  await expect(503, `not ready: ${NOT_READY.unchecked}\n`);
  const worker = await rig.worker();
  for (const reason of Object.values(NOT_READY)) {
    await rig.ingress.setReadiness(reason);
    await expect(503, `not ready: ${reason}\n`);
  }
  t.is(await rig.worker(), worker);
  for (const reason of [NOT_READY.removed, undefined]) {
    await rig.startDaemon();
    await rig.ingress.setReadiness(reason);
    await rig.startDaemon();
    await rig.apply({});
    await (reason === undefined ? expect(200, "ok\n") : expect(503, `not ready: ${reason}\n`));
  }
});

/** The next command that matches takes effect, but its response comes too late. */
function timeOutOnce(t, pattern) {
  const { run } = Control.prototype;
  const method = mock.method(Control.prototype, "run", async function (command) {
    await run.call(this, command);
    if (!pattern.test(command.line)) return;
    method.mock.restore();
    throw new DOMException("no answer", "TimeoutError");
  });
  t.teardown(() => method.mock.restore());
}

test("/readyz and a reopened port follow the daemon after a command has timed out and yet taken effect", async (t) => {
  const rig = await openRig(t);
  const [port] = await freePorts(1);
  const services = { db: service([port], await rig.instance("db")) };
  await rig.apply(services);
  timeOutOnce(t, /readiness/);
  await t.throwsAsync(rig.ingress.setReadiness(NOT_READY.unreachable), { name: "TimeoutError" });
  await rig.ingress.setReadiness(undefined);
  t.is(await readiness(rig), "ok\n");

  await rig.apply({});
  timeOutOnce(t, /^enable frontend/);
  await rig.apply(services);
  t.deepEqual(rig.ingress.status().failedPorts, []);
  await rig.apply({ ...services, other: service(await freePorts(1)) });
  t.is(await rig.get("any", { port }), "db");
});
