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
import { FailureLog } from "../../../src/ingress/failures/failure-log.ts";
import { servePasswords } from "../../../src/ingress/passwords/server.ts";
import { followSpans } from "../../../src/ingress/spans/follow.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { recordingInstance } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.skipIf(IngressTools.missing);
const [TRUSTED, PROXY, OUTSIDE] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
const PARENT = "b7ad6b7169203331";
const newId = () => randomBytes(16).toString("hex");
const addressOf = ({ address, port }) => `${address}:${port}`;

async function openTraced(t, tracing = {}, settings = {}) {
  const rig = await openRig(t, { tracing: { share: 1, trustedClients: [], trustedRate: 1_000, ...tracing }, ...settings });
  const telemetry = new TelemetryRecorder();
  /** Returns a function that stops it. */
  function follow() {
    const stopping = new AbortController();
    const onDropped = () => t.fail("a span was dropped");
    const following = followSpans({ ingress: rig.ingress, telemetry, failures: new FailureLog(0), onDropped }, stopping.signal);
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

/** Two ingresses that share a key. The first chooses the requests of `TRUSTED`. Tasks connect from `LOOPBACK`. */
async function openTiers(t, tracing = {}) {
  const traceKey = randomBytes(32).toString("base64");
  const tiers = await Promise.all([{ trustedClients: [TRUSTED] }, tracing].map((more) => openTraced(t, { share: 0, ...more })));
  for (const { rig } of tiers) {
    const services = new Map([["web", service(["a.test"], await rig.instance("web"))]]);
    await rig.ingress.apply({ services, certificates: new Map(), challenges: new Map(), traceKey });
    await rig.ingress.setTraceRanges(["192.0.2.0/24", LOOPBACK, "::1"]);
  }
  const [first, second] = tiers;
  const choose = (headers = {}) => first.headersAtInstance({ traceparent: `00-${newId()}-${PARENT}-01`, ...headers }, { localAddress: TRUSTED });
  /** As an application does that passes its headers on. Returns whether the second ingress has chosen the request. */
  const passOn = async ({ host: _, ...headers }, more = {}) => (await second.headersAtInstance(headers, more)).traceparent !== headers.traceparent;
  return { first, second, choose, passOn };
}

test("a trace that one ingress has chosen continues at the next, with the client's own tracestate", async (t) => {
  const { second, choose } = await openTiers(t);
  for (const [tracestate, rest] of [
    [undefined, ""],
    ["a=b, c=d", ",a=b, c=d"],
    ["mesarch=1,a=b", ",a=b"],
    ["a=b, mesarch=0,c=d", ",a=b,c=d"],
  ]) {
    const chosen = await choose(tracestate && { tracestate });
    t.regex(chosen.tracestate, new RegExp(`^mesarch=[0-9a-f]{32}${rest}$`));
    for (const method of ["GET", "POST"]) {
      // An instrumented application has a span of its own, and may add a member.
      const traceparent = chosen.traceparent.split("-").with(2, PARENT).join("-");
      const next = await second.headersAtInstance({ traceparent, tracestate: `app=1,${chosen.tracestate}` }, { method });
      t.is(next.tracestate, `${chosen.tracestate.split(",")[0]},app=1${rest}`);
      t.like(await second.spanOf(next.traceparent), { parent: traceparent });
    }
  }
});

test("an outside client cannot force a span with a mark, neither directly nor through an application", async (t) => {
  const { first, choose, passOn } = await openTiers(t);
  const { traceparent, tracestate: mark } = await choose();
  t.true(await passOn({ traceparent, tracestate: mark }));
  t.false(await passOn({ traceparent, tracestate: mark }, { localAddress: OUTSIDE }));
  t.false(await passOn({ traceparent, tracestate: mark, "x-real-ip": LOOPBACK, "x-forwarded-for": LOOPBACK }, { localAddress: OUTSIDE }));
  for (const tracestate of [mark, `${mark},${mark}`, [mark, "a=b"], ["a=b", mark], `a="b,${mark},c="`, `a=b,\t${mark}`, mark.toUpperCase()]) {
    const atApplication = await first.headersAtInstance({ traceparent, tracestate }, { localAddress: OUTSIDE });
    t.is(atApplication.traceparent, traceparent);
    t.notRegex(atApplication.tracestate, new RegExp(mark, "i"));
    t.false(await passOn(atApplication));
  }
  // These reach the application without an HTTP route.
  for (const tracestate of [mark, "mesarch=1", "mesarch=", `mesarch=${newId()}`]) {
    t.false(await passOn({ traceparent: `00-${newId()}-${PARENT}-01`, tracestate }));
  }
});

test("an application on a host of trace-clients does not pass on the demands of its own clients", async (t) => {
  const { first, passOn } = await openTiers(t, { trustedClients: [LOOPBACK] });
  const traceparent = `00-${newId()}-${PARENT}-01`;
  t.true(await passOn({ traceparent }));
  for (const headers of [{ traceparent }, { traceparent, tracestate: "mesarch=1" }, { traceparent, "mesarch-trace-id": newId() }]) {
    t.false(await passOn(await first.headersAtInstance(headers, { localAddress: OUTSIDE })));
  }
  t.false(await passOn(await first.headersAtInstance({ "mesarch-trace-id": newId() }, { localAddress: OUTSIDE })));
});

test("the requests that continue a trace are limited each second", async (t) => {
  const trustedRate = 3;
  const { choose, passOn } = await openTiers(t, { trustedRate });
  const chosen = await choose();
  const second = () => Math.floor(Date.now() / 1_000);
  const first = second();
  for (let traced = 0; traced <= 2 * trustedRate;) traced += Number(await passOn(chosen));
  t.true(second() - first >= 2);
});

test("a span names the hosts and tasks of its attempts, or that there was no instance, and links to the losses that it met", async (t) => {
  const { rig, send } = await openTraced(t);
  const loss = { host: "h2", traceparent: `00-${newId()}-${PARENT}-01` };
  const on = (host, backend) => ({ ...backend, host, taskId: `task-on-${host}` });
  const good = on("h1", await rig.instance("good"));
  const closing = on("h2", (await recordingInstance(t, "", ({ socket }) => socket.destroy())).backend);
  const withLoss = (host, ...backends) => ({ ...service([host], ...backends), lostHosts: [loss] });
  await rig.apply({
    good: withLoss("good.test", good),
    half: withLoss("half.test", closing, good),
    closing: withLoss("closing.test", closing),
    other: withLoss("other.test", on("h3", closing)),
    empty: withLoss("empty.test"),
  });
  const post = { method: "POST", body: "x" };
  const halves = [await send("half.test"), await send("half.test")];
  const failures = [await send("closing.test"), await send("closing.test", post)];
  const empties = [await send("empty.test"), await send("empty.test", post)];
  const [served, unrelated] = [await send("good.test"), await send("other.test", post)];
  const summary = async ({ span }) => {
    const { attributes, links, error } = await span();
    const [host, task, lost] = ["mesarch.host.name", "mesos.task.id", "mesarch.ingress.lost_hosts"].map((name) => attributes[name]);
    return { host, task, lost, links, isEmpty: attributes["mesarch.ingress.no_ready_instance"], message: error?.message.replace(/^.*?; /, "") };
  };
  const linked = { lost: ["h2"], links: [loss.traceparent] };
  for (const each of failures) {
    const message = "the last attempt went to h2; lost hosts: h2";
    t.deepEqual(await summary(each), { host: "h2", task: "task-on-h2", ...linked, isEmpty: undefined, message });
  }
  for (const each of empties) {
    const message = "the service had no ready instance; lost hosts: h2";
    t.deepEqual(await summary(each), { host: undefined, task: undefined, ...linked, isEmpty: true, message });
  }
  const retried = (await Promise.all(halves.map(({ span }) => span()))).find(({ attributes }) => attributes["mesarch.ingress.retries"] > 0);
  t.like(retried, { links: linked.links, attributes: { "mesarch.ingress.failed_host": "h2", "mesarch.ingress.failed_task": "task-on-h2" } });
  t.like(await summary(served), { host: "h1", task: "task-on-h1", lost: undefined });
  t.like(await summary(unrelated), { host: "h3", lost: undefined });
});

test("a request that outlasts its instance's place in the table still names its host and the loss", async (t) => {
  const { rig, send } = await openTraced(t);
  const [lost, next] = [{ ...(await rig.instance("lost")), host: "h2" }, await rig.instance("next")];
  await rig.apply({ web: { ...service(["a.test"], lost), lostHosts: [{ host: "h2" }] } });
  await (await send("a.test")).span();
  const holding = send("a.test/hold", { method: "POST" });
  await eventually("the request", () => rig.held.length === 1);
  await rig.apply({ web: service(["a.test"], next) });
  await (await send("a.test")).span();
  rig.held[0].destroy();
  t.like(await (await holding).span(), { attributes: { "mesarch.host.name": "h2", "mesarch.ingress.lost_hosts": ["h2"] } });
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
  for (let count = 0; count < 2_000; count++) t.is(await rig.get(target), "web");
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
  t.notRegex(readdirSync(directory).join(), /trace/);
  t.notRegex(readFileSync(join(directory, "haproxy.cfg"), "utf8"), /tracestate|txn\.chosen|mesarch-trace/);
});
