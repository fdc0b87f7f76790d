import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";

import test from "ava";

import { MesarchError } from "../../src/util/base/errors.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { newEntry } from "../../src/core/model/change-history.ts";
import { exportEntries } from "../../src/master/assembly/change-history.ts";
import { recordFailover } from "../../src/telemetry/traces/failover.ts";
import { createLogger } from "../../src/telemetry/logs/logger.ts";
import { LogRecorder } from "../../src/telemetry/recorder.ts";
import { startTelemetry } from "../../src/telemetry/start.ts";
import type { Telemetry } from "../../src/telemetry/telemetry.ts";
import { parseTraceparent } from "../../src/telemetry/traces/traceparent.ts";
import { eventually } from "../support/time/eventually.ts";
import { Collector } from "./collector.ts";
import { startTimeout } from "../../src/util/async/timeout.ts";
import { backgroundClock, systemClock } from "../../src/util/async/clock.ts";

/** Serial tests, since the exporters read the process's own environment. */
function setVariables(variables: Record<string, string>): void {
  for (const name of Object.keys(process.env)) if (name.startsWith("OTEL_")) delete process.env[name];
  Object.assign(process.env, variables);
}

async function start(variables: Record<string, string>): Promise<{ telemetry: Telemetry; log: LogRecorder }> {
  setVariables(variables);
  const log = new LogRecorder();
  const telemetry = await startTelemetry({ role: "master", version: "1.2.3", name: "m1", log });
  telemetry.clusterIs("test");
  return { telemetry, log };
}

/** The longest time that a shutdown waits for the collector. */
const SHUTDOWN_MS = 2_000;

/** Shuts down with the unscaled limit. Neither timeout counts a stall of this process, so a stall does not change the result. */
async function shutsDownInTime(telemetry: Telemetry): Promise<boolean> {
  const { timeoutScale } = systemClock;
  Object.assign(systemClock, { timeoutScale: 1 });
  const ended = telemetry[Symbol.asyncDispose]().finally(() => Object.assign(systemClock, { timeoutScale }));
  const expire = (ms: number) => new Promise<void>((resolve) => startTimeout(ms, resolve, backgroundClock));
  const late = expire(SHUTDOWN_MS).then(() => expire(500));
  return Promise.race([ended.then(() => true), late.then(() => false)]);
}

const foreign = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

for (const protocol of ["http/protobuf", "grpc"]) {
  test.serial(`spans arrive over ${protocol} with parents, links, times and outcome`, async (t) => {
    await using collector = await Collector.start();
    const { telemetry, log } = await start({
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: collector.url(protocol) + (protocol === "grpc" ? "" : "v1/traces"),
      OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: protocol,
      // The receiver used here reads compressed requests over gRPC only.
      OTEL_EXPORTER_OTLP_COMPRESSION: protocol === "grpc" ? "gzip" : "none",
      OTEL_RESOURCE_ATTRIBUTES: "deployment.environment.name=ci,service.version=9",
    });
    t.true(telemetry.enabled);
    t.regex(log.lines[0]!.message, /^telemetry: traces to http:.* over .*, metrics off, logs off$/);

    const failed = telemetry.span("mesarch.call ACCEPT", { parent: foreign }, async (call) => {
      const commit = telemetry.startSpan("mesarch.commit", {
        parent: call.traceparent,
        links: [foreign, undefined, "junk"],
        attributes: { "mesarch.launch.id": "l" },
      });
      commit.end({ "mesarch.registry.revision": 7 });
      throw new Error("offer is gone", { cause: new Error("agent left") });
    });
    await t.throwsAsync(failed, { message: "offer is gone" });
    telemetry.startSpan("mesarch.handover", { startTime: 1_000.5, parent: "nonsense" }).end(undefined, 2_000.25);
    await telemetry[Symbol.asyncDispose]();

    const call = collector.span("mesarch.call ACCEPT");
    t.like(call, { traceId: foreign.slice(3, 35), parentSpanId: foreign.slice(36, 52), kind: "SPAN_KIND_SERVER" });
    t.like(call.status, { code: "STATUS_CODE_ERROR", message: "offer is gone: agent left" });
    t.is(call.attributes["error.type"], "Error");

    const commit = collector.span("mesarch.commit");
    t.like(commit, { traceId: call.traceId, parentSpanId: call.spanId, kind: "SPAN_KIND_CLIENT" });
    t.is(commit.links!.length, 1);
    t.like(commit.links![0], { traceId: foreign.slice(3, 35), spanId: foreign.slice(36, 52) });
    t.is(commit.attributes["mesarch.launch.id"], "l");
    t.is(Number(commit.attributes["mesarch.registry.revision"]), 7);

    const handover = collector.span("mesarch.handover");
    t.falsy(handover.parentSpanId);
    t.deepEqual([handover.startTimeUnixNano, handover.endTimeUnixNano], ["1000500000", "2000250000"]);

    t.deepEqual(
      Object.keys(collector.resource).filter((name) => name.startsWith("process.command")),
      [],
    );
    t.like(collector.resource, {
      "service.name": "mesarch-master",
      "service.namespace": "test",
      "service.version": "9",
      "service.instance.id": "m1",
      "mesarch.name": "m1",
      "deployment.environment.name": "ci",
      "process.runtime.name": "nodejs",
      "os.type": "linux",
      "telemetry.sdk.language": "nodejs",
    });
  });
}

for (const protocol of ["http/json", "http/protobuf", "grpc"]) {
  test.serial(`all signals arrive over ${protocol}; log lines with their trace`, async (t) => {
    await using collector = await Collector.start();
    setVariables({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.url(protocol), OTEL_EXPORTER_OTLP_PROTOCOL: protocol, OTEL_LOGS_EXPORTER: "otlp" });
    const printed: string[] = [];
    const log = createLogger({
      service: "mesarch-master",
      role: "master",
      name: "m1",
      destination: { write: (line: string) => void printed.push(line) },
    });
    const telemetry = await startTelemetry({ role: "master", version: "1.2.3", name: "m1", log });
    telemetry.clusterIs("test");
    const span = telemetry.startSpan("mesarch.accept");
    log
      .child({ epoch: "0-1" })
      .warn("cannot launch", { traceparent: span.traceparent, error: new MesarchError("refused", "no", { cause: new Error("why") }) });
    span.end();
    await telemetry[Symbol.asyncDispose]();
    const { spanId, traceId } = collector.span("mesarch.accept");
    const line = collector.lines.find(({ body }) => body === "cannot launch")!;
    t.like(line, { severityText: "warn", spanId, traceId });
    t.deepEqual(line.attributes, { epoch: "0-1", "exception.type": "refused", "exception.message": "no: why" });
    t.is(collector.latest("m1", "mesarch.launches"), 0);
    t.true(printed.some((text) => text.includes("cannot launch")));
  });
}

test.serial("31.7 an entry of the history arrives as a log record with its deployment's trace, at any log level", async (t) => {
  await using collector = await Collector.start();
  const { telemetry, log } = await start({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http/protobuf"), OTEL_LOGS_EXPORTER: "otlp" });
  log.level = "error";
  const [traceId, spanId] = ["a".repeat(32), "b".repeat(16)];
  const change = { holder: "alice", action: "service.update", subject: "/shop/web", fields: ["cpus"], traceparent: `00-${traceId}-${spanId}-01` };
  exportEntries([{ ...newEntry(change), id: 7 }], undefined, telemetry);
  await telemetry[Symbol.asyncDispose]();
  const line = collector.lines.find(({ body }) => body === "service.update /shop/web");
  t.like(line, { traceId, spanId, attributes: { "mesarch.change.holder": "alice", "mesarch.change.subject": "/shop/web" } });
});

test.serial("variables count without the blanks, quotes and line ends that files of them leave", async (t) => {
  await using collector = await Collector.start();
  const { telemetry, log } = await start({ OTEL_EXPORTER_OTLP_ENDPOINT: `"${collector.url("http/protobuf")} "\r`, OTEL_SERVICE_NAME: "masters " });
  telemetry.startSpan("mesarch.accept").end();
  await telemetry[Symbol.asyncDispose]();
  t.truthy(collector.span("mesarch.accept"));
  t.is(collector.resource["service.name"], "masters");
  t.deepEqual(
    log.lines.filter(({ level }) => level === "warn"),
    [],
  );
});

test.serial("a variable that a package cannot use is named", async (t) => {
  const { telemetry, log } = await start({
    OTEL_TRACES_EXPORTER: "otlp",
    OTEL_EXPORTER_OTLP_COMPRESSION: "brotli",
    OTEL_EXPORTER_OTLP_TIMEOUT: "-1",
  });
  await telemetry[Symbol.asyncDispose]();
  const warnings = log.lines.filter(({ level }) => level === "warn").map(({ message }) => message);
  for (const name of ["OTEL_EXPORTER_OTLP_COMPRESSION", "OTEL_EXPORTER_OTLP_TIMEOUT"])
    t.true(
      warnings.some((message) => message.includes(name)),
      warnings.join("\n"),
    );
});

const OVER_GRPC = { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc", OTEL_LOGS_EXPORTER: "otlp" };

test.serial("an endpoint that gRPC does not accept is reported, and does not prevent the start", async (t) => {
  const { telemetry, log } = await start({ ...OVER_GRPC, OTEL_EXPORTER_OTLP_ENDPOINT: "::" });
  t.false(telemetry.enabled);
  await telemetry[Symbol.asyncDispose]();
  const logged = log.lines.map(({ message }) => message).join("\n");
  for (const signal of ["traces", "metrics", "logs"]) t.regex(logged, new RegExp(`^${signal} are not exported over grpc: `, "m"));
});

test.serial("a header that gRPC does not accept is left out, and reported without its value", async (t) => {
  const variables = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:1", OTEL_EXPORTER_OTLP_HEADERS: "key=s%00ecret,Authorization: Basic secret==" };
  const { telemetry, log } = await start({ ...OVER_GRPC, ...variables, OTEL_EXPORTER_OTLP_TIMEOUT: "700" });
  t.true(telemetry.enabled);
  await telemetry[Symbol.asyncDispose]();
  const logged = JSON.stringify(log.lines);
  t.regex(logged, /part 1 is not key=value.*part 2 is not key=value/);
  t.notRegex(logged, /ecret/);
});

test.serial("Prometheus finds the same page at a port of its own, if that is asked for", async (t) => {
  const [port] = await freePorts(1);
  const { telemetry } = await start({
    OTEL_METRICS_EXPORTER: "prometheus",
    OTEL_EXPORTER_PROMETHEUS_HOST: "127.0.0.1",
    OTEL_EXPORTER_PROMETHEUS_PORT: String(port),
  });
  telemetry.instruments.launches.add(3);
  const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${port}${path}`);
  t.regex(await (await get("/metrics")).text(), /^mesarch_launches_total 3$/m);
  t.is((await get("/")).status, 404);
});

test.serial("a failover arrives as one trace rebuilt from kept times", async (t) => {
  await using collector = await Collector.start();
  const { telemetry } = await start({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http/protobuf") });
  const root = recordFailover(telemetry, {
    id: "f1",
    cause: "crash",
    epoch: "0-42",
    master: "m2",
    startedAt: 10_000,
    phases: { detected: 10_005, deposed: 10_010, elected: 10_020, loaded: 10_030, agents_confirmed: 10_090, first_launch: 10_060 },
    carried: [foreign, undefined],
    tasksCarried: 2,
  });
  await telemetry[Symbol.asyncDispose]();

  const times = (name: string): number[] => {
    const span = collector.span(name);
    return [Number(span.startTimeUnixNano) / 1e6, Number(span.endTimeUnixNano) / 1e6];
  };
  t.deepEqual(times("mesarch.failover"), [10_000, 10_090]);
  t.deepEqual(times("mesarch.failover.detected"), [10_000, 10_005]);
  t.deepEqual(times("mesarch.failover.loaded"), [10_020, 10_030]);
  t.deepEqual(times("mesarch.failover.agents_confirmed"), [10_030, 10_090]);
  t.deepEqual(times("mesarch.failover.first_launch"), [10_030, 10_060]);
  t.is(parseTraceparent(root)?.spanId, collector.span("mesarch.failover").spanId);
  t.is(collector.span("mesarch.failover.elected").parentSpanId, collector.span("mesarch.failover").spanId);
  t.is(collector.span("mesarch.failover").links?.length, 1);
  t.is(collector.metric("mesarch.failover.duration").histogram!.dataPoints.length, 6);
  t.is(collector.latest("m1", "mesarch.failover.total", { cause: "crash" }), 1);
  t.is(collector.latest("m1", "mesarch.failover.total", { cause: "silence" }), 0);
});

test.serial("a gauge's series is not exported again after it has ended", async (t) => {
  await using collector = await Collector.start();
  const { telemetry } = await start({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http/protobuf"), OTEL_METRIC_EXPORT_INTERVAL: "1000" });
  const stop = telemetry.instruments.epoch.observe((report) => report(1, { state: "before" }));
  const latest = (state) => collector.latest("m1", "mesarch.epoch", { state });
  await eventually("the first series", () => latest("before") === 1);
  stop();
  telemetry.instruments.epoch.observe((report) => report(1, { state: "after" }));
  await eventually("the second series", () => latest("after") === 1);
  t.is(latest("before"), undefined);
  await telemetry[Symbol.asyncDispose]();
});

test.serial("metrics arrive with unit, attributes and buckets; an ended observation does not", async (t) => {
  await using collector = await Collector.start();
  const { telemetry } = await start({
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http/protobuf"),
    OTEL_TRACES_EXPORTER: "none",
  });
  t.false(telemetry.enabled);
  t.is(telemetry.startSpan("mesarch.accept", { parent: foreign }).traceparent, foreign);
  const { instruments } = telemetry;
  instruments.launches.add(2);
  instruments.launches.add(3);
  instruments.commitDuration.record(0.005, { outcome: "committed" });
  instruments.agents.observe((report) => {
    report(3, { state: "confirmed" });
    report(1, { state: "unreachable" });
  });
  instruments.epoch.observe((report) => report(1))();
  await telemetry[Symbol.asyncDispose]();

  t.is(collector.metric("mesarch.launches").sum!.dataPoints[0]!.asDouble, 5);
  const commit = collector.metric("mesarch.registry.commit.duration");
  t.is(commit.unit, "s");
  t.like(commit.histogram!.dataPoints[0], { count: "1", sum: 0.005, attributes: { outcome: "committed" } });
  t.deepEqual(
    collector.metric("mesarch.agents").sum!.dataPoints.map((point) => [point.asDouble, point.attributes]),
    [
      [3, { state: "confirmed" }],
      [1, { state: "unreachable" }],
      [0, { state: "unconfirmed" }],
      [0, { state: "disconnected" }],
    ],
  );
  t.throws(() => collector.metric("mesarch.epoch"));
  t.deepEqual(collector.spans, []);
});

test.serial("a ratio drops ordinary traces, never failovers or handovers, and follows a sampled parent", async (t) => {
  await using collector = await Collector.start();
  const { telemetry } = await start({
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url("http/protobuf")}v1/traces`,
    OTEL_TRACES_SAMPLER: "parentbased_traceidratio",
    OTEL_TRACES_SAMPLER_ARG: "0",
  });
  const dropped = telemetry.startSpan("mesarch.accept");
  t.false(parseTraceparent(dropped.traceparent)!.sampled);
  telemetry.startSpan("mesarch.commit", { parent: dropped.traceparent }).end();
  dropped.fail(new Error("x"));
  telemetry.startSpan("mesarch.status", { parent: foreign }).end();
  telemetry.startSpan("mesarch.failover").end();
  t.true(telemetry.keepsFailovers);
  const order = telemetry.startSpan("mesarch.call STEP_DOWN");
  telemetry.startSpan("mesarch.handover", { parent: order.traceparent }).end();
  order.end();
  await telemetry[Symbol.asyncDispose]();
  t.deepEqual(
    collector.spans.map((span) => span.name),
    ["mesarch.status", "mesarch.failover", "mesarch.handover", "mesarch.call STEP_DOWN"],
  );
});

test.serial("always_off is obeyed even for failovers", async (t) => {
  await using collector = await Collector.start();
  const { telemetry } = await start({
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url("http/protobuf")}v1/traces`,
    OTEL_TRACES_SAMPLER: "always_off",
  });
  telemetry.startSpan("mesarch.failover", { parent: foreign }).end();
  t.false(telemetry.keepsFailovers);
  await telemetry[Symbol.asyncDispose]();
  t.deepEqual(collector.spans, []);
});

test.serial("5.7 what is only printed is not received", async (t) => {
  const refusing = createHttpServer((_request, response) => response.writeHead(401).end()).listen(0, "127.0.0.1");
  await once(refusing, "listening");
  const print = console.dir;
  t.teardown(() => {
    console.dir = print;
    refusing.close();
  });
  const printed = new Promise<void>((resolve) => (console.dir = () => resolve()));
  const { telemetry } = await start({
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${(refusing.address() as AddressInfo).port}`,
    OTEL_TRACES_EXPORTER: "console,otlp",
    OTEL_BSP_SCHEDULE_DELAY: "1",
  });
  telemetry.startSpan("mesarch.accept").end();
  const received = telemetry.received().then(() => "received");
  await printed;
  t.is(await Promise.race([received, new Promise((resolve) => setImmediate(resolve, "waits"))]), "waits");
  await telemetry[Symbol.asyncDispose]();
});

test.serial("shutdown does not wait for a collector that is away", async (t) => {
  const { telemetry, log } = await start({ OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:1" });
  for (let i = 0; i < 5000; i++) telemetry.startSpan("mesarch.accept").end();
  t.true(await shutsDownInTime(telemetry));
  t.true(log.lines.some(({ level, fields }) => level === "warn" && fields.error !== undefined));
});

for (const protocol of ["http/protobuf", "grpc"]) {
  test.serial(`shutdown does not wait for a collector that hangs (${protocol})`, async (t) => {
    const silent = createServer((socket) => void socket.on("error", () => {}));
    const sockets = new Set<{ destroy(): void }>();
    silent.on("connection", (socket) => sockets.add(socket));
    await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
    const { port } = silent.address() as AddressInfo;
    const { telemetry, log } = await start({
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${port}`,
      OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: protocol,
    });
    telemetry.startSpan("mesarch.accept").end();
    for (const call of ["first", "repeated"]) t.true(await shutsDownInTime(telemetry), call);
    t.is(log.lines.at(-1)?.message, "telemetry could not be flushed");
    for (const socket of sockets) socket.destroy();
    silent.close();
  });
}

for (const events of ["0", "1"]) {
  test.serial(`a span that exceeds its limits or is used after its end causes no warning, with an event limit of ${events}`, async (t) => {
    await using collector = await Collector.start();
    const { telemetry, log } = await start({
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url("http/protobuf")}v1/traces`,
      OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT: "0",
      OTEL_SPAN_EVENT_COUNT_LIMIT: events,
      OTEL_SPAN_LINK_COUNT_LIMIT: "0",
    });
    const span = telemetry.startSpan("mesarch.update", { links: [foreign] });
    for (let pass = 0; pass < 2; pass += 1) {
      span.set({ "mesos.task.id": "t" });
      span.event("durable", 1);
      span.event("given", 2);
      span.fail(new Error("no"));
      span.end();
    }
    await telemetry[Symbol.asyncDispose]();
    t.is(collector.spans.length, 1);
    t.deepEqual(log.lines.slice(1), []);
  });
}
