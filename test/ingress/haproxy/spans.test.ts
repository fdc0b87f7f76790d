import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { Agent, createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { parsePasswords } from "../../../src/frameworks/services/features/routes/machine/password-files.ts";
import { servePasswords } from "../../../src/ingress/passwords/server.ts";
import { followSpans } from "../../../src/ingress/spans/follow.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { recordingInstance } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.skipIf(IngressTools.missing);
const [TRUSTED, PROXY] = ["127.0.0.2", "127.0.0.3"];
const PARENT = "b7ad6b7169203331";
const newId = () => randomBytes(16).toString("hex");
const addressOf = ({ address, port }) => `${address}:${port}`;

async function openTraced(t, tracing = {}, settings = {}) {
  const rig = await openRig(t, { tracing: { share: 1, trustedClients: [], trustedRate: 1_000, ...tracing }, ...settings });
  const telemetry = new TelemetryRecorder();
  /** Returns a function that stops it. */
  function follow() {
    const stopping = new AbortController();
    const following = followSpans({ ingress: rig.ingress, telemetry, onDropped: () => t.fail("a span was dropped") }, stopping.signal);
    const stop = () => (stopping.abort(), following);
    t.teardown(stop);
    return stop;
  }
  const stop = follow();
  const spanOf = (id) => eventually(`the span of ${id}`, () => telemetry.spans.find(({ traceparent }) => traceparent.includes(id)));
  /** Returns the response, and a function that waits for the span. */
  async function send(target, options = {}) {
    const id = newId();
    const response = await rig.request(target, { ...options, headers: { traceparent: `00-${id}-${PARENT}-01` } });
    return { ...response, span: () => spanOf(id) };
  }
  const headersAtInstance = async (headers, more = {}) => JSON.parse(await rig.get("a.test/headers", { headers, ...more }));
  return { rig, spans: telemetry.spans, stop, follow, spanOf, send, headersAtInstance };
}

test("a request has one span with its route and instance, which is the parent that the instance gets, on each path through HAProxy", async (t) => {
  const { rig, spans, spanOf } = await openTraced(t);
  await using _passwords = await servePasswords(rig.options.directory, () => rig.ingress.table);
  const received = [];
  const { backend } = await recordingInstance(t, "web", ({ headers }) => void received.push(headers));
  const web = service(["a.test", "*.b.test/api", "login.test"], backend);
  web.pools[0].httpRoutes[2].users = parsePasswords(Buffer.from("ann:$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.")).value;
  await rig.apply({ "/web": web });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const before = Date.now();
  const cases = [
    ["GET a.test/", "a.test/secret?secret", {}],
    ["GET *.b.test/api", "secret.b.test/api/secret", {}],
    ["GET a.test/", "a.test", { headers: { accept: "text/event-stream" } }],
    ["POST a.test/", "a.test", { method: "POST", body: "x" }],
    ["PUT a.test/", "a.test", { method: "PUT", body: "x", headers: { "transfer-encoding": "chunked" } }],
    ["HTTP a.test/", "a.test", { method: "PURGE" }],
    ["GET login.test/", "login.test", { auth: "ann:secret", agent }],
  ];
  for (const [, target, options] of cases) t.like(await rig.request(target, options), { status: 200 });
  await spanOf(received.at(-1).traceparent);
  await rig.apply({ "/web": web, "/db": service(await freePorts(1)) });
  t.like(await rig.request("a.test/old", { agent }), { body: "web", isReused: true });
  for (const [index, [name]] of [...cases, ["GET a.test/"]].entries()) {
    const span = await spanOf(received[index].traceparent);
    t.like(span, { name: `mesarch.ingress ${name}`, parent: undefined, ended: true, error: undefined });
    t.like(span.attributes, {
      "url.scheme": "http",
      "http.response.status_code": 200,
      "mesarch.service.id": "/web",
      "mesarch.ingress.instance": addressOf(backend),
      "mesarch.ingress.retries": 0,
      "mesarch.ingress.termination_state": "--",
    });
    t.true(before <= span.startTime && span.startTime <= span.endTime && span.endTime <= Date.now());
  }
  t.is(spans.length, cases.length + 1);
  t.like(spans[1].attributes, { "http.request.method": "GET", "server.address": "*.b.test", "http.route": "/api" });
  t.notRegex(JSON.stringify(spans), /secret|PURGE/);
  t.notRegex(JSON.stringify(received), /mesarch/);
});

test("a request over HTTPS has its span, also beside a route with TLS passthrough", async (t) => {
  const { rig, spans, send } = await openTraced(t, { share: 0, trustedClients: [TRUSTED] });
  const certificate = rig.certificate("a.test");
  const web = service(["https://a.test"], await rig.instance("web"));
  const passed = service(["own.test"], await rig.instance("own"));
  passed.pools[0].httpRoutes[0].passthrough = "tls";
  for (const services of [{ web }, { web, passed }]) {
    await rig.apply(services, { "a.test": certificate });
    for (const method of ["GET", "POST"]) {
      const { body, span } = await send("a.test", { method, ca: certificate.chain, localAddress: TRUSTED });
      t.is(body, "web");
      t.like(await span(), { name: `mesarch.ingress ${method} a.test/`, attributes: { "url.scheme": "https", "mesarch.service.id": "web" } });
    }
  }
  t.is(spans.length, 4);
});

test("a span has the retries and the instance that responded, and a failure marks it", async (t) => {
  const { rig, spans, send } = await openTraced(t);
  const good = await rig.instance("good");
  const { backend: closing } = await recordingInstance(t, "", ({ socket }) => socket.destroy());
  const { backend: flaky, requests } = await recordingInstance(t, "flaky", ({ socket }) => requests.length === 1 && socket.destroy());
  const { backend: breaking } = await recordingInstance(t, "", (_, response) => {
    response.write("half", () => response.socket.end());
    return true;
  });
  const leaving = createServer((_, response) => response.end("leaving")).listen(0, LOOPBACK);
  t.teardown(() => leaving.close());
  await once(leaving, "listening");
  const refusing = { id: newId(), address: LOOPBACK, port: leaving.address().port };
  await rig.apply({
    flaky: service(["flaky.test"], flaky),
    half: service(["half.test"], refusing, good),
    closing: service(["closing.test"], closing),
    breaking: service(["breaking.test"], breaking),
    empty: service(["empty.test", "https://tls.test/app"]),
  });
  const post = { method: "POST", body: "x" };
  const repeated = await send("flaky.test");
  await eventually("the instance that will refuse", async () => (await rig.get("half.test", post)) === "leaving");
  await leaving[Symbol.asyncDispose]();
  const writes = [await send("half.test", post), await send("half.test", post)];
  const failures = [await send("closing.test"), await send("closing.test", post), await send("empty.test")];
  const [unknown, redirected] = [await send("unknown.test/x"), await send("tls.test/app/x")];
  await t.throwsAsync(send("breaking.test"));

  t.like((await repeated.span()).attributes, {
    "http.response.status_code": 200,
    "mesarch.ingress.retries": 1,
    "mesarch.ingress.instance": addressOf(flaky),
    "mesarch.ingress.failed_instance": addressOf(flaky),
  });
  const ofWrites = await Promise.all(writes.map(async ({ span }) => (await span()).attributes));
  for (const each of ofWrites) t.like(each, { "mesarch.ingress.instance": addressOf(good), "http.response.status_code": 200 });
  t.true(ofWrites.some((each) => each["mesarch.ingress.retries"] > 0));
  for (const [index, [status, id, instance, state]] of [
    [502, "closing", addressOf(closing), "SH"],
    [502, "closing", addressOf(closing), "SH"],
    [503, "empty", undefined, "SC"],
  ].entries()) {
    const { attributes, error } = await failures[index].span();
    t.like(attributes, { "mesarch.service.id": id, "mesarch.ingress.instance": instance, "mesarch.ingress.termination_state": state });
    t.deepEqual([failures[index].status, attributes["http.response.status_code"], error.name], [status, status, String(status)]);
  }
  t.like(await unknown.span(), { name: "mesarch.ingress GET", error: undefined, attributes: { "http.response.status_code": 404 } });
  t.like(await redirected.span(), { name: "mesarch.ingress GET tls.test/app", attributes: { "http.response.status_code": 308 } });
  t.like(await eventually("the broken response", () => spans.find(({ name }) => name.includes("breaking"))), { error: { name: "SD" } });
  t.is(new Set(spans.map(({ traceparent }) => traceparent)).size, spans.length);
});

test("a valid traceparent is continued, and any other begins a new trace", async (t) => {
  const { rig, spanOf, headersAtInstance } = await openTraced(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const id = newId();
  for (const [traceparent, flags] of [
    [`00-${id}-${PARENT}-01`, "01"],
    [`00-${id}-${PARENT}-02`, "03"],
    [`01-${id}-${PARENT}-01-more`, "01"],
  ]) {
    const headers = await headersAtInstance({ traceparent, tracestate: "a=b" });
    t.regex(headers.traceparent, new RegExp(`^00-${id}-(?!${PARENT})[0-9a-f]{16}-${flags}$`));
    t.is(headers.tracestate, "a=b");
    t.like(await spanOf(headers.traceparent), { parent: `00-${id}-${PARENT}-${flags}` });
  }
  const valid = `00-${id}-${PARENT}-01`;
  const invalid = [`${valid}-more`, `ff${valid.slice(2)}`, `00-${id}-${"0".repeat(16)}-01`, valid.toUpperCase(), "a ] b", [valid, valid]];
  for (const headers of await Promise.all(invalid.map((traceparent) => headersAtInstance({ traceparent, tracestate: "a=b" })))) {
    t.regex(headers.traceparent, new RegExp(`^00-(?!${id})[0-9a-f]{32}-[0-9a-f]{16}-01$`));
    t.is(headers.tracestate, undefined);
    t.like(await spanOf(headers.traceparent), { parent: undefined });
  }
});

test("only trusted clients can demand a span, and other requests keep their header", async (t) => {
  const { rig, spans, spanOf, headersAtInstance } = await openTraced(t, { share: 0, trustedClients: [TRUSTED] }, { trustedProxies: [PROXY] });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const traceparent = `00-${newId()}-${PARENT}-01`;
  const forged = { "x-forwarded-mesarch-trace": `${newId()}-${PARENT}-01-${PARENT}-${Date.now()}000`, "x-real-ip": TRUSTED };
  for (const localAddress of [LOOPBACK, PROXY]) {
    for (const method of ["GET", "POST"]) t.like(await headersAtInstance({ traceparent, ...forged }, { localAddress, method }), { traceparent });
  }
  const ask = async (localAddress, id, headers = {}) =>
    (await rig.request("a.test", { localAddress, headers: { "mesarch-trace-id": id, ...headers } })).headers["mesarch-trace-id"];
  t.is(await ask(LOOPBACK, newId(), { "x-forwarded-for": TRUSTED }), undefined);
  t.like(await headersAtInstance({}, { localAddress: TRUSTED }), { traceparent: undefined });

  t.not((await headersAtInstance({ traceparent }, { localAddress: TRUSTED })).traceparent, traceparent);
  const ids = [newId(), newId()];
  t.deepEqual([await ask(TRUSTED, ids[0]), await ask(PROXY, ids[1], { "x-forwarded-for": TRUSTED })], ids);
  for (const id of ids) t.like(await spanOf(id), { parent: undefined });
  t.is(spans.length, 3);
});

test("a trusted client's demands are limited each second, and it can decline a span", async (t) => {
  const trustedRate = 3;
  const { rig, headersAtInstance } = await openTraced(t, { share: 1e-9, trustedClients: [TRUSTED], trustedRate });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const traceparent = `00-${newId()}-${PARENT}-01`;
  const second = () => Math.floor(Date.now() / 1_000);
  const first = second();
  let traced = 0;
  while (traced <= 2 * trustedRate)
    traced += Number((await headersAtInstance({ traceparent }, { localAddress: TRUSTED })).traceparent !== traceparent);
  t.true(second() - first >= 2);

  rig.options.tracing.share = 1;
  await rig.startDaemon();
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const unsampled = { traceparent: traceparent.replace(/1$/, "0") };
  t.like(await headersAtInstance(unsampled, { localAddress: TRUSTED }), unsampled);
  t.regex((await headersAtInstance(unsampled)).traceparent, /-01$/);
});

test("about the given share of requests is traced", async (t) => {
  const { rig, spans, headersAtInstance } = await openTraced(t, { share: 0.25 });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  let traced = 0;
  for (let count = 0; count < 400; count++) traced += Number((await headersAtInstance({})).traceparent !== undefined);
  // Seven standard deviations.
  t.true(traced > 40 && traced < 160, String(traced));
  await eventually("their spans", () => spans.length === traced);
});

test("no request waits for a daemon that has stalled, and the next daemon repeats no span", async (t) => {
  const { rig, spans, stop, follow, send } = await openTraced(t);
  // Long names fill the ring with few requests.
  const target = `a.test/${"x".repeat(250)}`;
  await rig.apply({ ["w".repeat(2_000)]: service([target], await rig.instance("web")) });
  await (await send(target)).span();
  await stop();
  await using directory = await open(rig.options.directory);
  const stalled = connect(`/proc/self/fd/${directory.fd}/spans.sock`);
  stalled.write("show events spans -w\n");
  await once(stalled, "readable");
  for (let count = 0; count < 800; count++) t.is(await rig.get(target), "web");
  stalled.destroy();

  const restartedAt = Date.now();
  follow();
  await eventually("a new span", async () => (await rig.get(target)) === "web" && spans.length > 1);
  t.true(spans.slice(1).every(({ endTime }) => endTime >= restartedAt));
});

test("a request that outlasts a reload has its span, and the old worker still ends", async (t) => {
  const { rig, spans, send } = await openTraced(t);
  const web = service(["a.test"], await rig.instance("web"));
  await rig.apply({ web });
  await (await send("a.test")).span();
  const holding = send("a.test/hold");
  await eventually("the request", () => rig.held.length === 1);
  await rig.apply({ web, db: service(await freePorts(1)) });
  await (await send("a.test")).span();
  rig.held[0].end();
  t.like(await (await holding).span(), { attributes: { "http.response.status_code": 200, "mesarch.service.id": "web" } });
  await eventually("the end of the old workers", async () => (await rig.haproxy.processes()).oldWorkers.length === 0);
  t.is(spans.length, 3);
});

test("the access log keeps its format, and has one line for a traced request", async (t) => {
  const syslog = createSocket("udp4").bind(0, LOOPBACK);
  t.teardown(() => syslog.close());
  await once(syslog, "listening");
  const lines = [];
  syslog.on("message", (line) => lines.push(String(line).trim()));
  const { rig, spans, send } = await openTraced(t, { share: 0, trustedClients: [TRUSTED] }, { accessLog: `${LOOPBACK}:${syslog.address().port}` });
  await rig.apply({ "/web": service(["a.test"], await rig.instance("web")) });
  await send("a.test/secret");
  await send("a.test/secret", { localAddress: TRUSTED });
  await (await send("a.test/secret", { localAddress: TRUSTED, method: "POST" })).span();
  const ofRequests = lines.filter((line) => line.includes("/secret"));
  t.is(ofRequests.length, 3);
  for (const line of ofRequests) t.regex(line, /^<134>[^[]*\[\d+\]: 127\.0\.0\.\d:\d+ \[.*\{a\.test\} "\w+ \/secret HTTP\/1\.1" service=\/web$/);
  t.is(spans.length, 2);
  t.notRegex(JSON.stringify(spans), /secret/);
});

test("without tracing, no file of HAProxy's configuration has a part of it", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const directory = join(rig.options.directory, "haproxy-config");
  t.false(readdirSync(directory).includes("route-names.map"));
  t.notRegex(readFileSync(join(directory, "haproxy.cfg"), "utf8"), /trace|span|\bring\b|route-names/);
});
