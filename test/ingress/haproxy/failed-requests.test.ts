/** The ids of requests, and the records and spans of those that fail, with a real HAProxy. */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { open } from "node:fs/promises";
import { Agent } from "node:http";
import { connect, createServer } from "node:net";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { isRequestId } from "../../../src/core/model/drill-application.ts";
import { FailureLog } from "../../../src/ingress/failures/failure-log.ts";
import { followSpans } from "../../../src/ingress/spans/follow.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { recordingInstance } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.skipIf(IngressTools.missing);
const SECOND_ID = "x-forwarded-mesarch-request-id";
const POST = { method: "POST", body: "x" };
const CHUNKED = { method: "PATCH", body: "x", headers: { "transfer-encoding": "chunked" } };
const idOf = ({ headers }) => headers["x-request-id"];

async function openRecording(t, settings = {}) {
  const rig = await openRig(t, settings);
  const [telemetry, failures, stopping] = [new TelemetryRecorder(), new FailureLog(0), new AbortController()];
  const following = followSpans({ ingress: rig.ingress, telemetry, failures, onDropped: () => t.fail("a span was dropped") }, stopping.signal);
  t.teardown(() => (stopping.abort(), following));
  const spanOf = (id) => eventually(`the span of ${id}`, () => telemetry.spans.find(({ attributes }) => attributes["mesarch.request.id"] === id));
  /** Waits for the span too, because the record is final only then. */
  async function recordOf(requestId) {
    const { id } = await eventually(`the record of ${requestId}`, () => failures.find({ requestId }).requests[0]);
    await spanOf(id);
    const { requests } = failures.find({ requestId });
    t.is(requests.length, 1);
    return requests[0];
  }
  async function instance(name, handle) {
    const { backend } = await recordingInstance(t, name, handle);
    return { ...backend, host: `host-${name}`, taskId: `task-${name}`, version: `version-${name}` };
  }
  return { rig, spans: telemetry.spans, failures, spanOf, recordOf, instance };
}

test("the instance and the client get the same new id on each path through HAProxy, and a client's own id replaces neither", async (t) => {
  const rig = await openRig(t, { trustedProxies: ["127.0.0.2"] });
  const web = service(["a.test"], await rig.instance("web"));
  await rig.apply({ web });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const ids = [];
  async function check(options) {
    const plain = await rig.request("a.test/headers", { ...options, headers: { ...options.headers, [SECOND_ID]: "forged" } });
    t.like(JSON.parse(plain.body), { "x-request-id": idOf(plain), [SECOND_ID]: undefined, traceparent: undefined });
    const own = await rig.request("a.test/headers", { ...options, headers: { ...options.headers, "x-request-id": idOf(plain) } });
    t.like(JSON.parse(own.body), { "x-request-id": idOf(plain), [SECOND_ID]: idOf(own) });
    ids.push(idOf(plain), idOf(own));
  }
  for (const options of [{ agent }, POST, CHUNKED, { localAddress: "127.0.0.2" }]) await check(options);
  await rig.apply({ web, db: service(await freePorts(1)) });
  await check({ agent });
  t.true(ids.every(isRequestId));
  t.is(new Set(ids).size, ids.length);
});

for (const [mode, settings] of [
  ["by default", async () => ({})],
  ["while other requests are traced", async () => ({ tracing: { share: 0, trustedClients: ["192.0.2.1"], trustedRate: 1 } })],
  ["with an access log", async (t) => ({ accessLog: await syslog(t) })],
]) {
  test(`each kind of failure has one record and one span, and no other request has any, ${mode}`, async (t) => {
    const { rig, spans, failures, recordOf, instance } = await openRecording(t, { responseTimeoutMs: 2_000, ...(await settings(t)) });
    const handlers = {
      failing: (_, response) => response.writeHead(500, { "x-request-id": "of the instance" }).end("broken"),
      closing: ({ socket }) => socket.destroy(),
      hanging: () => true,
      breaking: (_, response) => (response.writeHead(200, { "content-length": 9 }).write("half", () => response.socket.end()), true),
      missing: (_, response) => response.writeHead(404).end(),
      good: () => false,
    };
    const services = { empty: { ...service(["empty.test/app"]), owner: "ann", lostHosts: [{ host: "h2" }] } };
    for (const [name, handle] of Object.entries(handlers))
      services[name] = { ...service([`${name}.test/app`], await instance(name, handle)), owner: "ann" };
    await rig.apply(services);
    const before = Date.now();
    for (const name of ["good", "missing", "unknown"]) for (const options of [{}, POST]) await rig.request(`${name}.test/app`, options);

    const cases = [
      ["failing", 500, "--"],
      ["closing", 502, "SH"],
      ["hanging", 504, "sH"],
      ["empty", 503, "SC"],
    ].flatMap((each) => [{}, POST, CHUNKED].map((options) => [...each, options]));
    const check = async ([name, status, state, options]) => {
      const response = await rig.request(`${name}.test/app/secret?secret`, options);
      const id = idOf(response);
      t.is(response.status, status);
      t.true(status === 500 || response.body.endsWith(`\nrequest id: ${id}\n`), response.body);
      const record = await recordOf(id);
      t.like(record, { id, service: name, owner: "ann", method: options.method ?? "GET", route: `${name}.test/app`, status, state });
      if (name === "empty") t.like(record, { hadNoInstance: true, instance: undefined, lostHosts: ["h2"] });
      else t.like(record, { hadNoInstance: false, instance: { host: `host-${name}`, taskId: `task-${name}`, version: `version-${name}` } });
      t.true(before - 1_000 <= record.startTime && record.startTime <= record.endTime && record.endTime <= Date.now());
      t.true(name !== "hanging" || record.endTime - record.startTime > 1_900);
    };
    const checkBroken = async (options) => {
      await t.throwsAsync(rig.request("breaking.test/app", { ...options, headers: { "x-request-id": `broken ${options.method}` } }));
      t.like(await recordOf(`broken ${options.method}`), { service: "breaking", status: 200, state: "SD" });
    };
    await Promise.all([...cases.map(check), ...[{}, POST].map(checkBroken)]);

    const records = Object.keys(services).flatMap((name) => failures.find({ service: name, owner: "ann" }).requests);
    t.deepEqual([records.length, spans.length], [cases.length + 2, cases.length + 2]);
    t.true(spans.every(({ error }) => error !== undefined));
    t.notRegex(JSON.stringify([records, spans]), /secret/);
  });
}

async function syslog(t) {
  const socket = createSocket("udp4").bind(0, LOOPBACK);
  t.teardown(() => socket.close());
  await once(socket, "listening");
  return `${LOOPBACK}:${socket.address().port}`;
}

test("a write that its instance resets before its end is recorded", async (t) => {
  const { rig, recordOf } = await openRecording(t);
  const resetting = createServer((socket) => socket.once("data", () => socket.resetAndDestroy())).listen(0, LOOPBACK);
  t.teardown(() => resetting.close());
  await once(resetting, "listening");
  await rig.apply({ web: service(["a.test"], { id: randomBytes(16).toString("hex"), address: LOOPBACK, port: resetting.address().port }) });
  const client = connect(rig.options.httpPort, LOOPBACK);
  t.teardown(() => client.destroy());
  client.write("POST / HTTP/1.1\r\nhost: a.test\r\ncontent-length: 9\r\n\r\nhalf");
  const response = String(await once(client, "data"));
  const [, id] = /^HTTP\/1.1 502 .*x-request-id: (\S+)/s.exec(response);
  t.true(response.includes(`request id: ${id}`));
  t.like(await recordOf(id), { service: "web", method: "POST" });
});

test("the ingress's refusals show the id too", async (t) => {
  const rig = await openRig(t);
  const web = service(["a.test"], await rig.instance("web"));
  web.pools[0].httpRoutes[0].allow = ["192.0.2.1"];
  await rig.apply({ web });
  for (const [target, status] of Object.entries({ "a.test": 403, "b.test": 404, "a.test/%2e%2e/x": 400 })) {
    const response = await rig.request(target);
    t.is(response.status, status);
    t.true(isRequestId(idOf(response)) && response.body.endsWith(`\nrequest id: ${idOf(response)}\n`), response.body);
  }
});

test("the span of a failure joins the client's trace even if that is not sampled, and the instance gets the header unchanged", async (t) => {
  const { rig, spanOf, recordOf, instance } = await openRecording(t);
  const failing = await instance("web", ({ headers }, response) => response.writeHead(500).end(headers.traceparent));
  await rig.apply({ web: service(["a.test"], failing) });
  const parent = `00-${randomBytes(16).toString("hex")}-b7ad6b7169203331`;
  const check = async (traceparent, options, isValid) => {
    const response = await rig.request("a.test", { ...options, headers: traceparent && { traceparent } });
    t.is(response.body, traceparent ?? "");
    const traceId = isValid ? parent.split("-")[1] : idOf(response).replaceAll("-", "");
    const span = await spanOf(idOf(response));
    t.is(span.parent, isValid ? `${parent}-01` : undefined);
    t.regex(span.traceparent, new RegExp(`^00-${traceId}-[0-9a-f]{16}-01$`));
    t.like(span.attributes, { "mesarch.service.version": "version-web", "http.response.status_code": 500 });
    t.like(await recordOf(idOf(response)), { traceId });
  };
  const checks = [{}, POST].flatMap((options) => [
    ...[`${parent}-00`, `${parent}-01`].map((header) => check(header, options, true)),
    ...[undefined, `${parent}-01-more`, "a ] b"].map((header) => check(header, options, false)),
  ]);
  await Promise.all(checks);
});

test("a client's own id and method stay text, and are bounded", async (t) => {
  const { rig, recordOf, instance } = await openRecording(t);
  await rig.apply({ web: service(["a.test"], await instance("web", (_, response) => response.writeHead(500).end())) });
  const check = async (own, clientId, options) => {
    const response = await rig.request("a.test", { ...options, headers: { "x-request-id": own } });
    t.like(await recordOf(idOf(response)), { clientId, service: "web", status: 500, method: options.method === "PURGE" ? undefined : "GET" });
  };
  const cases = [
    ["a ] 200 -- %[src] \\", "a ] 200 -- %[src] \\"],
    ["x".repeat(9_000), "x".repeat(128)],
    ["-", "-"],
    ["", undefined],
  ];
  await Promise.all(cases.flatMap(([own, clientId]) => [{}, { method: "PURGE" }].map((options) => check(own, clientId, options))));
});

test("after HAProxy has dropped lines, the records no longer claim to be complete", async (t) => {
  const { rig, failures, recordOf } = await openRecording(t);
  // Long names fill the ring with few requests.
  const target = `a.test/${"x".repeat(1_000)}`;
  await rig.apply({ ["w".repeat(2_000)]: service([target]) });
  await recordOf(idOf(await rig.request(target)));
  const since = () => failures.find({ requestId: "" }).since;
  t.is(since(), 0);
  await using directory = await open(rig.options.directory);
  const stalled = connect(`/proc/self/fd/${directory.fd}/spans.sock`);
  stalled.write("show events spans -w\n");
  await once(stalled, "readable");
  for (let count = 0; count < 1_600; count++) await rig.request(target);
  stalled.destroy();
  await eventually("the gap", async () => (await rig.get(target)) === 503 && since() > 0);
});
