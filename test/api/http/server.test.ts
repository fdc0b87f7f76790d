/** The guarantees about connections, framing and bodies that every route relies on. */
import { EventEmitter } from "node:events";
import { connect as connectSecurely } from "node:tls";
import { gzipSync } from "node:zlib";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { readBody } from "../../../src/api/http/body.ts";
import { Connections } from "../../../src/api/http/connections.ts";
import type { Exchange } from "../../../src/api/http/exchange.ts";
import { RecordStream } from "../../../src/api/http/record-stream.ts";
import type { HttpError } from "../../../src/api/http/http-error.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Collector } from "../../support/collector.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";
import { rawRequest, RawClient } from "./raw-client.ts";
import { MemoryPool } from "../../../src/api/transport/memory-pool.ts";
import { pools } from "../../../src/core/model/bounds/pools.ts";

const echo = async (exchange: Exchange): Promise<void> => exchange.answer(200, await exchange.body());

async function* counted(): AsyncGenerator<string> {
  for (let i = 0; i < 3; i += 1) yield `part ${i};`;
}

async function* abandoned(): AsyncGenerator<string> {
  yield "part 0;";
  throw new MesarchError("no_leader", "another master leads now");
}

async function serve(headersMs?: number, security?: ServerSecurity) {
  const telemetry = new TelemetryRecorder();
  const heard = new Collector<string>();
  const wait = (exchange: Exchange): void => {
    exchange.onEnd((ours) => heard.add(`${exchange.rest} ended, ours: ${ours}`));
    heard.add(`${exchange.rest} came`);
  };
  const { port, close } = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "node1.example",
    daemon: "master",
    routes: [
      { path: "/echo", handle: echo },
      { path: "/stream", handle: (exchange) => exchange.records({}, () => {}).send(Buffer.from("first")) },
      { path: "/parts", handle: (exchange) => exchange.parts({ "Content-Type": "text/x" }, counted()) },
      { path: "/abandoned", handle: (exchange) => exchange.parts({ "Content-Type": "text/x" }, abandoned()) },
      { path: "/wait", handle: wait },
      { path: "/bug", handle: () => Promise.reject(new TypeError("secret")) },
    ],
    log: telemetry.log,
    security,
    ...(headersMs === undefined ? {} : { headersMs }),
  });
  return { port, telemetry, heard, [Symbol.dispose]: close };
}

const status = (response: string): number => Number(response.split(" ")[1]);
const post = (port: number, headers: string, body: string | Buffer = ""): Promise<string> => rawRequest(port, "POST /echo", headers, body);

const master = await issueCertificate({ kind: "master", principal: "m1" });
const overTls: ServerSecurity = { tls: { material: () => master, isOptional: true }, callerOf: authentication({ isRequired: false }) };
const trusting = { host: "127.0.0.1", servername: "localhost", ca: master.ca };
const openPlain = (port: number): RawClient => new RawClient(port);
const openSecure = (port: number): RawClient => new RawClient(port, connectSecurely({ ...trusting, port }));

for (const [name, open, security] of [
  ["", openPlain, undefined],
  [", on a port that also accepts TLS", openPlain, overTls],
  [", over TLS", openSecure, overTls],
] as const) {
  test(`an idle connection stays open before and after its first request, but an incomplete request times out${name}`, async (t) => {
    using server = await serve(50, security);
    using fresh = open(server.port);
    using used = open(server.port);
    used.send("GET /echo HTTP/1.1\r\n\r\n");
    await used.until("200 OK");
    using slow = open(server.port);
    slow.send("GET /echo HTTP/1.1\r\nHost:");
    t.is(status(await slow.end()), 408);
    for (const client of [fresh, used]) client.send("GET /echo HTTP/1.1\r\n\r\n");
    t.true((await fresh.until("200 OK")).startsWith("HTTP/1.1 200 OK"));
    t.true((await used.until(/200 OK[^]*200 OK/)).startsWith("HTTP/1.1 200 OK"));
  });
}

test("13.12 a client that pipelines too many requests over TLS is disconnected, and no error is logged", async (t) => {
  using server = await serve(undefined, overTls);
  const { key, cert } = await issueCertificate({ kind: "framework", principal: "ads" });
  using client = new RawClient(server.port, connectSecurely({ ...trusting, key, cert, port: server.port }));
  client.send("GET /wait/x HTTP/1.1\r\n\r\n".repeat(limits.requestsPerConnection + 50));
  await client.end();
  t.deepEqual(server.telemetry.lines, []);
  t.is(server.heard.items.filter((each) => each === "x came").length, limits.requestsPerConnection);
});

test("F3 a streaming response has one chunk per record, even with Connection: close", async (t) => {
  using server = await serve();
  using client = new RawClient(server.port);
  client.send("POST /stream HTTP/1.1\r\nConnection: close\r\nAccept-Encoding: gzip\r\nContent-Length: 0\r\n\r\n");
  const text = await client.until("first");
  t.regex(text, /^HTTP\/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n[^]*\r\n\r\n5\r\nfirst\r\n$/);
  t.false(client.closed);
  client.send("what is no request\r\n\r\n");
  t.is(await client.end(), text, "nothing is written into the stream");
});

test("every request is notified when its connection closes, including a pipelined one that is still waiting", async (t) => {
  using server = await serve();
  const client = new RawClient(server.port);
  client.send("GET /wait/1 HTTP/1.1\r\n\r\nGET /wait/2 HTTP/1.1\r\n\r\n");
  await server.heard.until("both", ({ length }) => length === 2);
  client[Symbol.dispose]();
  await server.heard.until("the end of both", ({ length }) => length === 4);
  t.deepEqual(server.heard.items, ["1 came", "2 came", "1 ended, ours: false", "2 ended, ours: false"]);
});

test("ambiguous framing is rejected and closes the connection", async (t) => {
  using server = await serve();
  for (const headers of [
    "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
    "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n",
    "Content-Length: 5\r\nContent-Length: 6\r\n",
    "Content-Length: +5\r\n",
    "Content-Length: 5, 5\r\n",
    "Transfer-Encoding: identity, chunked, x\r\n",
    "X: a\rContent-Length: 5\r\n",
    "X: a\r\rB: c\r\n",
    "Content-Length : 5\r\n",
    "X: \0\r\n",
  ]) {
    t.is(status(await post(server.port, headers, "5\r\nhello\r\n0\r\n\r\n")), 400, JSON.stringify(headers));
  }
});

test("J6 a body may be chunked, have a fixed length, or be compressed", async (t) => {
  using server = await serve();
  t.regex(await post(server.port, "Transfer-Encoding: chunked\r\n", "2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n"), /^HTTP\/1.1 200 [^]*\r\n\r\nhello$/);
  const compressed = gzipSync("hello");
  t.regex(await post(server.port, `Content-Encoding: gzip\r\nContent-Length: ${compressed.length}\r\n`, compressed), /\r\n\r\nhello$/);
  t.regex(await post(server.port, "Expect: 100-continue\r\nContent-Length: 5\r\n", "hello"), /^HTTP\/1.1 100 [^]*HTTP\/1.1 200 [^]*hello$/);
});

test("13.4 a body is rejected if it is too long, before or after decompression, or cannot be decompressed", async (t) => {
  using server = await serve();
  t.is(status(await post(server.port, `Content-Length: ${limits.callBytes + 1}\r\n`)), 413);
  t.is(status(await post(server.port, `Expect: 100-continue\r\nContent-Length: ${limits.callBytes + 1}\r\n`)), 413);
  const bomb = gzipSync(Buffer.alloc(limits.callBytes + 1));
  t.is(status(await post(server.port, `Content-Encoding: gzip\r\nContent-Length: ${bomb.length}\r\n`, bomb)), 413);
  t.is(status(await post(server.port, "Content-Encoding: gzip\r\nContent-Length: 5\r\n", "hello")), 400);
  t.is(status(await post(server.port, "Content-Encoding: br\r\nContent-Length: 5\r\n", "hello")), 415);
  t.is(status(await post(server.port, `X: ${"x".repeat(limits.requestHeadersBytes)}\r\n`)), 431);
});

const read = (request: EventEmitter, clock: ManualClock): Promise<Buffer> => {
  const lease = new MemoryPool(pools.requestMemory).lease({ key: "a", tier: "user" });
  return readBody(request as never, { lease, maxBytes: limits.callBytes, onAccepted: () => {}, clock });
};

test("13.4 reading a slow body times out", async (t) => {
  const clock = new ManualClock();
  const body = read(Object.assign(new EventEmitter(), { headers: {}, headersDistinct: {}, complete: false }), clock);
  clock.advance(limits.requestBodyMs);
  t.is(await body.catch(({ status }: HttpError) => status), 408);
});

test("13.8 a large body is assembled intact over many event-loop turns", async (t) => {
  const request = Object.assign(new EventEmitter(), { headers: {}, headersDistinct: {}, complete: false });
  const parts = Array.from({ length: 320 }, (_, i) => Buffer.alloc(64 * 1024, i));
  const reading = read(request, new ManualClock());
  for (const part of parts) request.emit("data", part);
  let turns = 0;
  let isDone = false;
  const count = (): void => void (!isDone && ((turns += 1), setImmediate(count)));
  count();
  request.emit("end");
  const body = await reading;
  isDone = true;
  t.true(body.equals(Buffer.concat(parts)));
  t.true(turns > 15, `${turns} turns`);
});

test("a large response is streamed, and an internal error returns 500 without details", async (t) => {
  using server = await serve();
  t.regex(await rawRequest(server.port, "GET /parts"), /^HTTP\/1.1 200 [^]*Content-Type: text\/x\r\n[^]*part 0;[^]*part 2;/);
  const response = await rawRequest(server.port, "GET /bug");
  t.is(status(response), 500);
  t.false(response.includes("secret"));
  t.true(server.telemetry.lines.some(({ message }) => message.includes("HTTP request failed")));
});

test("a response that cannot be finished ends before its last chunk, and the reason is logged", async (t) => {
  using server = await serve();
  const text = await rawRequest(server.port, "GET /abandoned");
  t.false(text.endsWith("0\r\n\r\n"), text);
  const [line] = server.telemetry.lines;
  t.like(line, { level: "warn", message: "an HTTP response was cut short", fields: { path: "/abandoned" } });
  t.regex(String(line?.fields["error"]), /another master leads now/);
});

test("cross-origin writes are rejected (CSRF), and so are foreign host names on loopback (DNS rebinding)", async (t) => {
  using server = await serve();
  const from = async (method: string, host: string, origin = ""): Promise<number> => {
    using client = new RawClient(server.port);
    client.send(`${method} /echo HTTP/1.1\r\nConnection: close\r\nHost: ${host}\r\n${origin && `Origin: ${origin}\r\n`}\r\n`);
    return status(await client.end());
  };
  for (const host of ["localhost:5050", "127.0.0.1", "[::1]:5050", "10.0.0.1:5050", "node1.example:5050", "NODE1.example", "master", "a.localhost"])
    t.is(await from("POST", host), 200, host);
  for (const host of ["evil.example", "evil.example:5050", "node1.example.evil.example", "127.0.0.1.evil.example"])
    t.is(await from("GET", host), 403, host);
  t.is(await from("POST", "localhost:5050", "http://localhost:5050"), 200);
  t.is(await from("POST", "localhost", "https://localhost"), 200);
  t.is(await from("GET", "localhost:5050", "http://evil.example"), 200);
  for (const origin of ["http://evil.example", "http://localhost", "http://localhost:5051", "null", "http://localhost:5050.evil.example"]) {
    t.is(await from("POST", "localhost:5050", origin), 403, origin);
  }
});

test("on loopback, cross-site script requests are rejected, and same-site ones are allowed from any port", async (t) => {
  using server = await serve();
  const asScript = async (site: string): Promise<number> =>
    status(await rawRequest(server.port, "GET /echo", `Sec-Fetch-Dest: script\r\nSec-Fetch-Site: ${site}\r\n`));
  t.deepEqual([await asScript("cross-site"), await asScript("same-site"), await asScript("same-origin")], [403, 200, 200]);
  t.is(status(await rawRequest(server.port, "GET /echo", "Sec-Fetch-Dest: document\r\nSec-Fetch-Site: cross-site\r\n")), 200);
});

test("13.12 at the connection limit, the connection that has been idle longest is evicted", (t) => {
  const open = (): never =>
    Object.assign(new EventEmitter(), {
      destroyed: false,
      destroy(this: { destroyed: boolean } & EventEmitter) {
        this.destroyed = true;
        this.emit("close");
      },
    }) as never;
  const connections = new Connections(3);
  const [busy, first, second, third, fourth] = Array.from({ length: 5 }, open) as { destroyed: boolean }[] as never[];
  for (const socket of [busy!, first!, second!]) connections.opened(socket);
  const end = (): void => {};
  connections.begun(busy!, end);
  connections.begun(first!, end);
  connections.requestFinished(first!, end);
  connections.opened(third!);
  connections.opened(fourth!);
  t.deepEqual(
    [busy!, first!, second!, third!, fourth!].map(({ destroyed }) => destroyed),
    [false, true, true, false, false],
  );
});

test("13.4 a stalled stream reader is disconnected after a timeout, but a slow reader is not", (t) => {
  const clock = new ManualClock();
  const disconnected: string[] = [];
  const open = (name: string): EventEmitter => {
    const socket = Object.assign(new EventEmitter(), { write: () => false, cork: () => {}, uncork: () => {} });
    const stream = new RecordStream(socket as never, () => disconnected.push(name), clock);
    for (let i = 0; i < 8; i += 1) stream.send(Buffer.alloc(limits.streamQueueBytes / 4));
    return socket;
  };
  open("stuck");
  const slow = open("slow");
  for (let i = 0; i < 4; i += 1) {
    clock.advance(limits.streamPatienceMs * 0.9);
    slow.emit("drain");
  }
  t.deepEqual(disconnected, ["stuck"]);
});
