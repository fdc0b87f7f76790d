/** The outcomes of attempts and the hangs of services, with a real HAProxy. */
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import { connect } from "node:net";
import grpc from "@grpc/grpc-js";
import ava from "ava";
import { HangWatch } from "../../../src/ingress/hangs.ts";
import { DELETE_AFTER_MS } from "../../../src/ingress/worker.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { openGrpcRig, same } from "./grpc-rig.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

const outcomesOf = async (rig, id) => (await rig.ingress.instanceTotals(new Set([id]))).totals.map(({ outcomes }) => outcomes);

/** Returns a function that makes one report about all traffic since now. */
async function watchHangs(rig, id) {
  const watch = new HangWatch(rig.ingress);
  const first = (await rig.ingress.currentTraffic()).get(id);
  return async () => {
    const totals = (await rig.ingress.currentTraffic()).get(id);
    return (await watch.find([{ id, seconds: 1, totals, added: (column) => totals[column] - first[column] }], 0)).get(id);
  };
}

/** Resolves with the clients' requests when the instance holds them all. */
async function hold(t, rig, count, method = "GET", host = "a.test", more = {}) {
  const expected = rig.held.length + count;
  const options = { host: LOOPBACK, port: rig.options.httpPort, path: "/hold", method, headers: { host }, agent: false, ...more };
  const requests = Array.from({ length: count }, () =>
    http
      .request(options)
      .on("error", () => {})
      .end(),
  );
  t.teardown(() => requests.forEach((request) => request.destroy()));
  await eventually("the requests", () => rig.held.length === expected);
  return requests;
}

test("30.2: a refused connection is no attempt, whether the request is a read or a write", async (t) => {
  for (const method of ["GET", "POST"]) {
    const rig = await openRig(t);
    const server = http.createServer((_, response) => response.end());
    await once(server.listen(0, LOOPBACK), "listening");
    await rig.apply({ web: service(["a.test"], { id: "d".repeat(32), address: LOOPBACK, port: server.address().port }, await rig.instance("web")) });
    for (let count = 0; count < 2; count++) await rig.get("a.test", { method });
    server.close().closeAllConnections();
    for (let count = 0; count < 6; count++) t.is(await rig.get("a.test", { method }), "web");
    t.like(await outcomesOf(rig, "web"), [
      { attempts: 1, responses: 1 },
      { attempts: 7, responses: 7 },
    ]);
  }
});

test("30.2: a request that waits is open, and a WebSocket is not", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  await rig.webSocket("a.test");
  await hold(t, rig, 1);
  await hold(t, rig, 1, "POST");
  t.like(await outcomesOf(rig, "web"), [{ attempts: 3, responses: 1, open: 2 }]);
});

test("30.2: informational responses are not counted, but an upgrade is", async (t) => {
  const rig = await openRig(t);
  const instance = await rig.instance("web");
  await rig.apply({ web: service(["a.test"], instance) });
  await rig.webSocket("a.test");
  const requests = [...(await hold(t, rig, 2)), ...(await hold(t, rig, 2, "POST"))];
  const informed = requests.map((request) => once(request, "information"));
  for (const [at, response] of rig.held.entries()) {
    if (at % 2 === 0) response.writeContinue();
    else response.writeEarlyHints({ link: "</a>; rel=preload" });
  }
  await Promise.all(informed);
  const totals = async () => (await rig.ingress.instanceTotals(new Set(["web"]))).totals;
  t.like(await totals(), [{ requests: 1, outcomes: { attempts: 5, responses: 1, open: 4 } }]);
  for (const response of rig.held) response.writeHead(500).end();
  await Promise.all(requests.map((request) => once(request, "response")));
  t.like(await totals(), [{ requests: 5, errors: 4, outcomes: { attempts: 5, responses: 5, open: 0 } }]);
  t.is((await rig.ingress.currentTraffic()).get("web").hrsp_1xx, 0);
});

test("30.2: the upgrades of an instance are forgotten with its server", async (t) => {
  const rig = await openRig(t);
  const [gone, other] = [await rig.instance("gone"), await rig.instance("other")];
  await rig.apply({ web: service(["a.test"], gone) });
  (await rig.webSocket("a.test")).close();
  t.deepEqual([...(await rig.haproxy.control.tableCounts("upgrades")).values()], [1]);
  await rig.apply({ web: service(["a.test"], other) });
  await rig.untilDraining();
  rig.now += DELETE_AFTER_MS;
  await rig.ingress.maintain();
  t.is((await rig.haproxy.control.tableCounts("upgrades")).size, 0);
});

test("30.2: only the gRPC statuses that blame the server are errors", async (t) => {
  const server = new grpc.Server();
  server.register("/test.Shop/Order", ({ metadata }, done) => done({ code: Number(metadata.get("code")[0]) }), same, same, "unary");
  const port = await new Promise((resolve) => server.bindAsync(`${LOOPBACK}:0`, grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)));
  t.teardown(() => server.forceShutdown());
  const { rig, unary } = await openGrpcRig(t, port);
  const errors = [];
  for (let code = 1; code <= 16; code++) {
    await t.throwsAsync(unary("/test.Shop/Order", { code: String(code) }), { code });
    if ((await outcomesOf(rig, "api"))[0].grpcErrors > errors.length) errors.push(grpc.status[code]);
  }
  t.deepEqual(errors, ["UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"]);
  // Such a request would enter a keep-alive lane, which needs the same stick counter.
  await t.throwsAsync(unary("/test.Shop/Order", { code: "13", "content-length": "6" }), { code: 13 });
  t.like(await outcomesOf(rig, "api"), [{ grpcErrors: 7 }]);
});

test("a service hangs only once its clients give up, with a close or a reset", async (t) => {
  for (const [method, leave] of ["GET", "POST"].flatMap((method) => ["destroy", "resetAndDestroy"].map((leave) => [method, leave]))) {
    const rig = await openRig(t);
    await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
    await rig.get("a.test");
    const report = await watchHangs(rig, "web");
    const requests = await hold(t, rig, 2, method);
    await report();
    requests.push(...(await hold(t, rig, 8, method)));
    t.is(await report(), undefined);
    for (const { socket } of requests) socket[leave]();
    t.deepEqual(await eventually("the hang", report), { unansweredPerSecond: 10, hasAnswered: true });
  }
});

test("a service whose long polls begin while another service hangs does not hang", async (t) => {
  for (const [hanging, polling] of [
    ["GET", "GET"],
    ["GET", "POST"],
    ["POST", "GET"],
    ["POST", "POST"],
  ]) {
    const rig = await openRig(t);
    await rig.apply({ web: service(["a.test"], await rig.instance("web")), chat: service(["b.test"], await rig.instance("chat")) });
    const reports = [await watchHangs(rig, "web"), await watchHangs(rig, "chat")];
    const requests = [];
    for (const count of [1, 5]) {
      requests.push(...(await hold(t, rig, 4 * count, hanging)));
      await hold(t, rig, count, polling, "b.test");
      for (const report of reports) t.is(await report(), undefined);
    }
    for (const { socket } of requests) socket.destroy();
    await eventually("the hang", reports[0]);
    t.is(await reports[1](), undefined, `${hanging} and ${polling}`);
  }
});

test("over IPv6 and behind a load balancer, a service hangs only once its clients give up", async (t) => {
  for (const [ip, header] of [
    ["::1", ""],
    [LOOPBACK, "PROXY TCP4 192.0.2.1 192.0.2.2 4711 80\r\n"],
  ]) {
    const rig = await openRig(t, { ip, proxyProtocol: header === "" ? [] : [ip] });
    await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
    const createConnection = () => {
      const socket = connect(rig.options.httpPort, ip);
      socket.write(header);
      return socket;
    };
    const report = await watchHangs(rig, "web");
    const requests = [];
    for (const count of [2, 8]) {
      requests.push(...(await hold(t, rig, count, "GET", "a.test", { agent: undefined, createConnection })));
      t.is(await report(), undefined);
    }
    for (const { socket } of requests) socket.destroy();
    t.like(await eventually("the hang", report), { unansweredPerSecond: 10 });
  }
});

test("streams whose clients leave are no hang", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const report = await watchHangs(rig, "web");
  for (let round = 0; round < 2; round++) {
    const requests = await hold(t, rig, 5);
    for (const response of rig.held.splice(0)) response.write("event");
    await Promise.all(requests.map((request) => once(request, "response").then(([response]) => response.on("error", () => {}).destroy())));
    t.is(await report(), undefined);
  }
});

test("a service whose gRPC calls are cancelled hangs", async (t) => {
  const server = http2.createServer().on("stream", (stream) => [stream.on("error", () => {}), calls.shift().cancel()]);
  server.on("session", (session) => t.teardown(() => session.on("error", () => {}).destroy()));
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  const { rig, client } = await openGrpcRig(t, server.address().port);
  const calls = [];
  const report = await watchHangs(rig, "api");
  const hang = await eventually("the hang", async () => {
    await new Promise((resolve) => calls.push(client.makeUnaryRequest("/test.Shop/Order", same, same, Buffer.from("x"), resolve)));
    return await report();
  });
  t.false(hang.hasAnswered);
});
