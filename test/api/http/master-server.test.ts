/** Paths, redirects and connections of a master's HTTP API. */
import { type AddressInfo, createServer, type Socket } from "node:net";
import test from "ava";
import { NO_FILES } from "../../../src/api/daemon-calls.ts";
import { LeaderViews } from "../../../src/api/master/leader-views.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { openMasterHttp } from "../../../src/api/http/master-server.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Collector } from "../../support/collector.ts";
import { rawRequest, RawClient } from "./raw-client.ts";

const epoch = { generation: 1, revision: 1 };
const localLeader = { master: "m1", address: "m1:6050", epoch, http: { hostname: "m1.example", ip: "10.0.0.1", port: 5050 } };
const remoteLeader = { master: "m2", address: "m2:6050", epoch, http: { hostname: "m2.example", ip: "10.0.0.2", port: 5051 } };

const mesosFacts = { version: { version: "1.11.0" }, flags: [], files: NO_FILES, verbosity: { level: 0, set: () => {} }, metrics: () => [] };

async function serve(leader?: typeof localLeader, relay = false, schedulers: object = {}) {
  const views = new LeaderViews("m1", new ManualClock());
  if (leader !== undefined) views.leaderIs(leader);
  const { log } = new TelemetryRecorder();
  const { port, close } = await openMasterHttp({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "m1.example",
    relay,
    log,
    services: () => ({ views, schedulers: schedulers as never, mesosOperator: { factsFor: () => mesosFacts } as never }),
  });
  return { port, views, [Symbol.dispose]: close };
}

const status = (answer: string): number => Number(answer.split(" ")[1]);

test("Mesos 1.1: a path may have the daemon's name, extra segments or percent-encoding, or be an absolute URL", async (t) => {
  using master = await serve(localLeader);
  for (const path of [
    "/health",
    "/master/health",
    "/health/",
    "//health",
    "/health/more/of/it",
    "/%68ealth",
    "/health?_ts=1",
    "http://other:1/master/health?x",
  ]) {
    t.is(status(await rawRequest(master.port, `GET ${path}`)), 200, path);
  }
  for (const path of ["/healthy", "/master", "/master/master/health", "/slave(1)/health", "/health/../health", "/health/%2e%2e", "/%zz", "*"]) {
    t.is(status(await rawRequest(master.port, `GET ${path}`)), 404, path);
  }
});

test("R1 a standby redirects to the leader's host and port with the full target, before it validates the request", async (t) => {
  using master = await serve(remoteLeader);
  for (const [line, path] of [
    ["GET /api/v1/scheduler", "/api/v1/scheduler"],
    ["POST /master/api/v1/scheduler?x=1&y=%20", "/master/api/v1/scheduler?x=1&y=%20"],
    ["POST http://m1.example:5050/api/v1/scheduler", "/api/v1/scheduler"],
  ] as const) {
    const answer = await rawRequest(master.port, line);
    t.is(status(answer), 307);
    t.regex(answer, new RegExp(`^Location: //m2\\.example:5051${path.replaceAll(/[?]/g, "\\?")}\r$`, "m"));
  }
});

test("R2 /redirect points to the leader, also on the leader itself", async (t) => {
  using master = await serve(localLeader);
  for (const path of ["/redirect", "/master/redirect/"])
    t.regex(await rawRequest(master.port, `GET ${path}`), /^HTTP\/1.1 307 [^]*\nLocation: \/\/m1\.example:5050\r/);
  t.is(status(await rawRequest(master.port, "GET /redirect/state")), 404);
  master.views.leaderIs(undefined);
  t.regex(await rawRequest(master.port, "GET /redirect"), /^HTTP\/1.1 503 [^]*No leader elected$/);
});

test("R1 a leader without HTTP is named in a 503, and a leader with only an IPv4 or IPv6 address is redirected to", async (t) => {
  using master = await serve({ ...remoteLeader, http: undefined as never });
  t.regex(await rawRequest(master.port, "POST /api/v1/scheduler"), /^HTTP\/1.1 503 [^]*m2.*--http-port/);
  for (const [http, host] of [
    [{ hostname: "", ip: "10.0.0.2", port: 1 }, "10.0.0.2:1"],
    [{ hostname: "::1", ip: "::1", port: 1 }, "[::1]:1"],
  ] as const) {
    master.views.leaderIs(undefined);
    master.views.leaderIs({ ...remoteLeader, http });
    t.true((await rawRequest(master.port, "GET /redirect")).includes(`Location: //${host}\r`));
  }
});

test("10.6 while there is no leader, a request waits and is then redirected to the new leader", async (t) => {
  using master = await serve();
  const answer = rawRequest(master.port, "POST /api/v1/scheduler");
  while (master.views.watching === 0) await new Promise(setImmediate);
  master.views.leaderIs(remoteLeader);
  t.is(status(await answer), 307);
  t.is(master.views.watching, 0);
});

test("R3 every master serves /health and /version, also while there is no leader", async (t) => {
  using master = await serve();
  t.is(status(await rawRequest(master.port, "GET /health")), 200);
  t.regex(await rawRequest(master.port, "HEAD /health"), /^HTTP\/1.1 200 [^]*\r\n\r\n$/);
  t.regex(await rawRequest(master.port, "GET /version"), /"version":"1\.11\.0"/);
});

test("an unsupported method gets 405 with an Allow header", async (t) => {
  using master = await serve(localLeader);
  t.regex(await rawRequest(master.port, "GET /api/v1/scheduler"), /^HTTP\/1.1 405 [^]*\nAllow: POST\r/);
});

test("pipelined requests get their responses in order", async (t) => {
  using master = await serve(localLeader);
  using client = new RawClient(master.port);
  client.send("GET /nothing HTTP/1.1\r\nHost: x\r\n\r\nGET /health HTTP/1.1\r\nHost: x\r\n\r\nGET /redirect HTTP/1.1\r\nHost: x\r\n\r\n");
  const text = await client.until("307");
  t.deepEqual(text.match(/HTTP\/1.1 \d+/g), ["HTTP/1.1 404", "HTTP/1.1 200", "HTTP/1.1 307"]);
});

test("a request is relayed at most once, and gets 503 if the leader is unreachable", async (t) => {
  using second = await serve(remoteLeader, true);
  using first = await serve({ ...remoteLeader, http: { hostname: "127.0.0.1", ip: "127.0.0.1", port: second.port } }, true);
  t.regex(
    await rawRequest(first.port, "GET /api/v1/scheduler?a=b"),
    /^HTTP\/1.1 307 [^]*\nLocation: \/\/m2\.example:5051\/api\/v1\/scheduler\?a=b\r/,
  );
  second[Symbol.dispose]();
  t.regex(await rawRequest(first.port, "GET /api/v1/scheduler"), /^HTTP\/1.1 503 [^]*cannot be reached/);
});

test("a relayed subscription ends with the last chunk when the leader dies, or hangs and is replaced", async (t) => {
  const subscribed = new Collector<Socket>();
  const leader = createServer((socket) => {
    socket
      .on("error", () => {})
      .once("data", () => {
        socket.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nMesos-Stream-Id: s\r\n\r\n4\r\n2\n{}\r\n");
        subscribed.add(socket);
      });
  });
  await new Promise<void>((done) => leader.listen(0, "127.0.0.1", done));
  t.teardown(() => leader.close());
  const http = { hostname: "127.0.0.1", ip: "127.0.0.1", port: (leader.address() as AddressInfo).port };
  using standby = await serve({ ...remoteLeader, http }, true);
  for (const fail of [
    (socket: Socket) => socket.end(),
    (socket: Socket) => socket.resetAndDestroy(),
    () => standby.views.leaderIs({ ...remoteLeader, epoch: { generation: 1, revision: 2 } }),
  ]) {
    using client = new RawClient(standby.port);
    client.send("POST /api/v1/scheduler HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n");
    await client.until("{}");
    fail(subscribed.items.at(-1)!);
    t.regex(await client.end(), /\r\n2\n\{\}\r\n0\r\n\r\n$/);
  }
});

test("3.18 the body of a call is not read while the leader's queue is full", async (t) => {
  const room = Promise.withResolvers<void>();
  const capacityChecks = new Collector<readonly string[]>();
  const call = (_call: unknown, _caller: unknown, bytes: number, answer: (answer: object) => void): void =>
    answer({ kind: "status", code: 202, message: String(bytes) });
  const schedulers = { call, eventsOf: () => 0, room: (named: readonly string[]) => (capacityChecks.add(named), room.promise) };
  using master = await serve(localLeader, false, schedulers);
  using client = new RawClient(master.port);
  client.send(
    "POST /api/v1/scheduler HTTP/1.1\r\nMesos-Stream-Id: s\r\nContent-Type: application/json\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n",
  );
  await capacityChecks.until("the capacity check", ({ length }) => length === 1);
  t.deepEqual(capacityChecks.items, [["s"]]);
  t.is(client.text, "");
  room.resolve();
  await client.until("100 Continue");
  client.send("{}");
  await client.until("202 Accepted");
});

test("pipelined calls take effect in order, however long each takes to decode", async (t) => {
  const received: (number | undefined)[] = [];
  const schedulers = {
    room: () => undefined,
    call: ({ call }: { readonly call: Call }, _caller: unknown, _bytes: number, answer: (given: object) => void) => {
      received.push(call.type);
      answer({ kind: "status", code: 202, message: "" });
    },
  };
  using master = await serve(localLeader, false, schedulers);
  using client = new RawClient(master.port);
  const tasks = Array.from({ length: limits.callItems }, (_, i) => ({ taskId: { value: `t${i}` }, agentId: { value: "a" } }));
  const calls = [{ type: Call_Type.RECONCILE, reconcile: { tasks } }, { type: Call_Type.KILL }, { type: 1_000 }, { type: Call_Type.REVIVE }];
  for (const call of calls) {
    const body = Buffer.from(Call.encode(Call.fromPartial(call as never)).finish());
    client.send(`POST /api/v1/scheduler HTTP/1.1\r\nContent-Type: application/x-protobuf\r\nContent-Length: ${body.length}\r\n\r\n`);
    client.send(body);
  }
  await client.until(/(202 Accepted[^]*){4}/);
  t.deepEqual(received, [Call_Type.RECONCILE, Call_Type.KILL, 1_000, Call_Type.REVIVE]);
});
