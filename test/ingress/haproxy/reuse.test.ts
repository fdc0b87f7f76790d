/** Which requests reuse a connection to an instance, and which are repeated. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { BUSY_RATE, MIN_USER_TIMEOUT_MS } from "../../../src/ingress/haproxy/keep-alive-config.ts";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { MIN_SPARE_SERVERS } from "../../../src/ingress/keep-alive.ts";
import { DELETE_AFTER_MS } from "../../../src/ingress/worker.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { recordingInstance, untilReused } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

for (const when of ["at a start", "at run time"]) {
  test(`before a probe, only requests that may be repeated reuse a connection, with instances added ${when}`, async (t) => {
    const rig = await openRig(t);
    if (when === "at run time") await rig.apply({});
    const web = await recordingInstance(t, "web");
    await rig.apply({ web: service(["a.test"], web.backend) });
    for (const method of ["GET", "HEAD", "OPTIONS"]) await untilReused(rig, "a.test", web, { method });
    const others = [
      ...["POST", "PATCH", "PUT", "DELETE"].map((method) => ({ method })),
      { body: "x", headers: { "content-length": "1" } },
      { body: "x", headers: { "transfer-encoding": "chunked" } },
      ...["NTLM abcd", "Negotiate abcd"].map((authorization) => ({ headers: { authorization } })),
      { headers: { accept: "text/event-stream" } },
      { headers: { connection: "upgrade", upgrade: "other" } },
    ];
    for (const options of [...others, ...others]) {
      await rig.seemBusy();
      t.is(await rig.get("a.test", options), "web");
      t.false(web.requests.at(-1).isReused, JSON.stringify(options));
    }
  });
}

test("a quiet service gets a new connection for each request, and a busy one does not", async (t) => {
  const rig = await openRig(t);
  const web = await recordingInstance(t, "web");
  await rig.apply({ web: service(["a.test"], web.backend) });
  const agent = new http.Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  for (let count = 0; count < 10; count++) t.is(await rig.get("a.test", { agent }), "web");
  t.false(web.requests.some(({ isReused }) => isReused));
  t.true((await rig.request("a.test", { agent })).isReused, "the client keeps its own connection");
  await eventually("a reused connection", async () => {
    // A loaded machine cannot sustain the rate, so only the last step over the threshold is made by real requests.
    await rig.setRequestRate(BUSY_RATE - 1);
    for (let count = 0; count < 5; count++) await rig.get("a.test", { agent });
    return web.requests.some(({ isReused }) => isReused);
  });
});

test("the instances of each service take turns, also after one has left", async (t) => {
  const rig = await openRig(t);
  const [a, b, c, other] = await Promise.all(["a", "b", "c", "other"].map((name) => rig.instance(name)));
  for (const { instances, expected } of [
    { instances: [a, b, c], expected: "aabbcc" },
    { instances: [b, c], expected: "bbbccc" },
    { instances: [a, c], expected: "aaaccc" },
  ]) {
    await rig.apply({ web: service(["a.test"], ...instances), other: service(["b.test"], other) });
    const names = [];
    while (names.length < expected.length) {
      names.push(await rig.get("a.test"));
      t.is(await rig.get("b.test"), "other");
    }
    t.is(names.sort().join(""), expected);
  }
});

for (const close of ["destroy", "resetAndDestroy"]) {
  test(`a request is repeated on a new connection if the instance ends the idle one at that moment (${close})`, async (t) => {
    const rig = await openRig(t);
    const web = await recordingInstance(t, "web", ({ socket }, _response, isReused) => isReused && socket[close]());
    await rig.apply({ web: service(["a.test"], web.backend) });
    let count = 0;
    while (web.requests.filter(({ isReused }) => isReused).length < 3) {
      await rig.seemBusy();
      t.is(await rig.get("a.test"), "web");
      count++;
    }
    await eventually("the counters", async () => (await rig.ingress.traffic()).get("web").hrsp_2xx === count);
    t.like((await rig.ingress.traffic()).get("web"), { stot: count, hrsp_5xx: 0, wredis: 3, wretr: 0 });
  });
}

test("a request that crashes its instance is sent twice at most, and neither that nor a 500 takes an instance out", async (t) => {
  const rig = await openRig(t);
  const fail = ({ url, socket }, response) => (url === "/crash" && socket.resetAndDestroy()) || (url === "/error" && response.writeHead(500).end());
  const instances = await Promise.all(["a", "b", "c"].map((name) => recordingInstance(t, name, fail)));
  await rig.apply({ web: service(["a.test"], ...instances.map(({ backend }) => backend)) });
  const count = (path) => instances.flatMap(({ requests }) => requests).filter(({ url }) => url === path).length;
  for (let round = 1; round <= 9; round++) {
    t.deepEqual([await rig.get("a.test/crash"), await rig.get("a.test/crash", { method: "POST" }), await rig.get("a.test/error")], [502, 502, 500]);
    t.deepEqual([count("/crash"), count("/error")], [3 * round, round]);
  }
  const rows = await rig.haproxy.control.stats({ of: "servers", columns: ["hanafail"] });
  t.false(rows.some(({ hanafail }) => hanafail > 0));
});

test("a request that began before a reload counts as draining, and its second attempt reaches its own service", async (t) => {
  const rig = await openRig(t);
  const [old, other] = [await rig.instance("old"), await rig.instance("other")];
  const next = await recordingInstance(t, "next");
  await rig.apply({ web: service(["a.test"], old) });
  const slow = rig.get("a.test/hold");
  const response = await eventually("the request", () => rig.held[0]);
  await rig.startDaemon();
  await rig.apply({ other: service(["b.test"], other), web: service(["a.test"], next.backend) });
  t.deepEqual(rig.ingress.status().draining, [old.id]);
  response.destroy();
  t.is(await slow, "next");
  await rig.untilDraining();
});

test("idle connections do not delay draining, and close when their instance is removed", async (t) => {
  const rig = await openRig(t);
  const held = [];
  const web = await recordingInstance(t, "web", ({ url }, response) => url === "/hold" && held.push(response));
  await rig.apply({ web: service(["a.test"], web.backend) });
  const slow = rig.get("a.test/hold");
  await eventually("the request", () => held[0]);
  await untilReused(rig, "a.test", web);
  await rig.apply({ web: service(["a.test"]) });
  held[0].end("late");
  t.is(await slow, "late");
  await rig.untilDraining();
  await eventually("no connection", () => web.sockets.size === 0);
  rig.now += DELETE_AFTER_MS;
  await rig.ingress.maintain();
  t.deepEqual(await rig.haproxy.control.stats({ of: "servers", backend: "slot-0", columns: [] }), []);
});

test("a server that passes to another service takes no connection and no counter along", async (t) => {
  const rig = await openRig(t);
  const agent = new http.Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const challenge = ({ url }, response) => url === "/login" && response.writeHead(401, { "www-authenticate": "NTLM" }).end();
  const [first, second] = [await recordingInstance(t, "first", challenge), await recordingInstance(t, "second", undefined, "::1")];
  await rig.apply({});
  const worker = await rig.worker();
  const filler = service(["c.test"], ...copies(await rig.instance("filler"), MIN_SPARE_SERVERS - 1));
  await rig.apply({ filler, first: service(["a.test"], first.backend) });
  t.is(await rig.get("a.test/login", { agent }), 401);
  await untilReused(rig, "a.test", first);

  await rig.apply({ filler, second: service(["b.test"], second.backend) });
  t.is(await rig.get("b.test", { agent }), "second", "it is served while it waits for a server");
  await rig.untilDraining();
  rig.now += DELETE_AFTER_MS;
  await rig.ingress.maintain();
  t.is(await rig.get("b.test", { agent }), "second");
  await untilReused(rig, "b.test", second);
  t.is((await rig.ingress.traffic()).get("second").stot, second.requests.length);
  t.is(await rig.worker(), worker);
});

test("more instances than there are spare servers cause one reload", async (t) => {
  const rig = await openRig(t);
  const web = await recordingInstance(t, "web");
  await rig.apply({});
  const filler = service(["c.test"], ...copies(await rig.instance("filler"), MIN_SPARE_SERVERS));
  await rig.apply({ filler, web: service(["a.test"], web.backend) });
  await untilReused(rig, "a.test", web);
  t.like(await rig.haproxy.processes(), { reloads: 2 });
});

test("a request skips any number of instances that refuse it", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const closed = (await freePorts(8)).map((port) => ({ ...web, port }));
  await rig.apply({ web: service(["a.test"], ...closed, web) });
  for (const _ of [...closed, web]) t.is(await rig.get("a.test"), "web");
});

test("the only instance still gets requests after HAProxy has taken it out", async (t) => {
  const rig = await openRig(t, { connectTimeoutMs: 100 });
  const [port, publicPort] = await freePorts(2);
  const id = randomBytes(16).toString("hex");
  await rig.apply({ web: service(["a.test", publicPort], { id, address: LOOPBACK, port }) });
  await Promise.allSettled([rig.get("a.test"), rig.get("a.test"), rig.get("any", { port: publicPort })]);
  const takenOut = (await rig.haproxy.control.stats({ of: "servers", columns: ["chkdown"] })).filter(({ chkdown }) => chkdown > 0);
  t.is(takenOut.length, 3);
  // No check may bring it back before the requests.
  for (const { proxy, server } of takenOut) await rig.haproxy.control.run({ line: `disable health ${proxy}/${server}` });
  const server = http.createServer((_, response) => response.end("web"));
  await once(server.listen(port, LOOPBACK), "listening");
  t.teardown(() => server.close().closeAllConnections());
  for (const options of [{}, { method: "POST" }, { port: publicPort }]) t.is(await rig.get("a.test", options), "web");
});

test("an instance that is slow to respond or to read an upload gets each request once", async (t) => {
  const rig = await openRig(t, { connectTimeoutMs: 500 });
  const held = [];
  const web = await recordingInstance(t, "web", (request, response) => held.push({ request, response }));
  await rig.apply({ web: service(["a.test"], web.backend) });
  const body = Buffer.alloc(32_000_000);
  const upload = (method) => rig.get("a.test", { method, body, headers: { "content-length": body.length } });
  const responses = Promise.all([rig.get("a.test"), upload("GET"), upload("PUT")]);
  await eventually("the requests", () => held.length === 3);
  // The instance must be slow for longer than the user timeout.
  await delay(2 * MIN_USER_TIMEOUT_MS);
  for (const { request, response } of held) request.resume().once("end", () => response.end("late"));
  t.deepEqual(await responses, ["late", "late", "late"]);
  t.is(web.requests.length, 3);
});

test("HAProxy starts with more instances than it may open files", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-haproxy-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const program = join(directory, "haproxy");
  writeFileSync(program, `#!/bin/sh\nulimit -n 1024\nexec '${await findHaproxy(process.env.MESARCH_HAPROXY)}' "$@"\n`, { mode: 0o755 });
  const rig = await openRig(t, { program });
  await rig.apply({ web: service(["a.test"], ...copies(await rig.instance("web"), 1_100)) });
  t.deepEqual([await rig.get("a.test"), await rig.get("a.test", { method: "POST" })], ["web", "web"]);
});

function copies(backend, count) {
  return Array.from({ length: count }, () => ({ ...backend, id: randomBytes(16).toString("hex") }));
}
