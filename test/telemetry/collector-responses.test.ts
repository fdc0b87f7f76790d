/** A connection obeys the collector's responses, with the real exporters. The tests are serial, because those read the process's environment. */
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import * as grpc from "@grpc/grpc-js";
import { emptyResource } from "@opentelemetry/resources";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { CollectorConnection } from "../../src/telemetry/collector-connection.ts";
import { ExportFailures } from "../../src/telemetry/export-failures.ts";
import { logExporters } from "../../src/telemetry/exporters.ts";
import { eventually } from "../support/time/eventually.ts";
import { JsonCollector } from "./json-collector.ts";

const RECORD = { hrTime: [1, 0], hrTimeObserved: [1, 0], body: "a", resource: emptyResource(), instrumentationScope: { name: "t" }, attributes: {} };
const field = (number, ...parts) => {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, bytes.length]), bytes]);
};
const PARTIAL_SUCCESS = field(1, [8, 3], field(2, "too old"));

async function connect(t, protocol, url, options = {}) {
  const failures = new ExportFailures();
  Object.assign(process.env, { OTEL_EXPORTER_OTLP_ENDPOINT: url, OTEL_EXPORTER_OTLP_HEADERS: "authorization=Bearer%20very-secret" });
  const create = () => logExporters[protocol]({});
  const connection = await CollectorConnection.open({ signal: "logs", protocol, failures, create, ...options });
  t.teardown(async () => {
    await connection.shutdown();
    delete process.env.OTEL_EXPORTER_OTLP_ENDPOINT;
    delete process.env.OTEL_EXPORTER_OTLP_HEADERS;
  });
  return { connection, failures, send: () => new Promise((resolve) => connection.export([RECORD], resolve)) };
}

async function serveGrpc(t, handle) {
  const server = new grpc.Server();
  const same = (bytes) => bytes;
  server.register("/opentelemetry.proto.collector.logs.v1.LogsService/Export", (_call, respond) => handle(respond), same, same, "unary");
  const port = await new Promise((resolve) => server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (_, bound) => resolve(bound)));
  t.teardown(() => server.forceShutdown());
  return `http://127.0.0.1:${port}`;
}

for (const [form, value] of Object.entries({ seconds: () => "120", "a date": () => new Date(Date.now() + 120_000).toUTCString() })) {
  test.serial(`nothing is sent during a pause that Retry-After gives as ${form}`, async (t) => {
    await using collector = await JsonCollector.start();
    Object.assign(collector, { status: 429, headers: { "retry-after": value() } });
    const { send, connection, failures } = await connect(t, "http/json", collector.url);
    t.like([await send(), await send()], [{ code: 1 }, { code: 1 }]);
    t.deepEqual([collector.refusals, connection.state], [1, "refused"]);
    t.regex(failures.describe(), /is overloaded or unavailable .*, and asks for a pause of \d+ s$/);
  });
}

test.serial("exports resume after the pause", async (t) => {
  await using collector = await JsonCollector.start();
  Object.assign(collector, { status: 503, headers: { "retry-after": "1" } });
  const { send, failures } = await connect(t, "http/json", collector.url, { retriesWhenBusy: false });
  const started = performance.now();
  await send();
  collector.status = 200;
  await eventually("an accepted export", async () => (await send()).code === 0);
  t.true(performance.now() - started >= 1_000);
  t.deepEqual([collector.refusals, collector.lines.length, failures.describe()], [1, 1, undefined]);
});

test.serial("a batch that the next one replaces is sent to a busy collector only once", async (t) => {
  await using collector = await JsonCollector.start();
  collector.status = 429;
  await (await connect(t, "http/json", collector.url, { retriesWhenBusy: false })).send();
  t.is(collector.refusals, 1);
});

test.serial("nothing is sent during a pause that gRPC's RetryInfo gives", async (t) => {
  const metadata = new grpc.Metadata();
  const retryInfo = field(3, field(1, "type.googleapis.com/google.rpc.RetryInfo"), field(2, field(1, [8, 120])));
  metadata.set("grpc-status-details-bin", Buffer.concat([Buffer.from([8, 8]), retryInfo]));
  let calls = 0;
  const url = await serveGrpc(t, (respond) => (calls++, respond({ code: grpc.status.RESOURCE_EXHAUSTED, metadata })));
  const { send, failures } = await connect(t, "grpc", url);
  await send();
  await send();
  t.is(calls, 1);
  t.regex(failures.describe(), /is overloaded, and asks for a pause of 120 s$/);
});

test.serial("over gRPC, a collector that answers UNAVAILABLE is distinguished from one that is down", async (t) => {
  // It leaves no time for a second attempt.
  process.env.OTEL_EXPORTER_OTLP_TIMEOUT = "790";
  t.teardown(() => delete process.env.OTEL_EXPORTER_OTLP_TIMEOUT);
  const busy = await connect(t, "grpc", await serveGrpc(t, (respond) => respond({ code: grpc.status.UNAVAILABLE })));
  const down = await connect(t, "grpc", `http://127.0.0.1:${(await freePorts(1))[0]}`);
  await eventually("the answer", async () => (await busy.send()).error.code === grpc.status.UNAVAILABLE);
  await down.send();
  t.deepEqual([busy.connection.state, down.connection.state], ["refused", "disconnected"]);
});

test.serial("a partial success stays listed after a full one, with its reason and without our secrets", async (t) => {
  await using collector = await JsonCollector.start();
  const { send, failures } = await connect(t, "http/json", collector.url);
  collector.body = { partialSuccess: { errorMessage: "only a warning" } };
  await send();
  t.is(failures.describe(), undefined);
  collector.body = { partialSuccess: { rejectedLogRecords: "1", errorMessage: "no quota\nfor Bearer very-secret" } };
  t.like(await send(), { code: 0, rejection: { count: 1 } });
  collector.body = {};
  t.like(await send(), { code: 0, rejection: undefined });
  t.is(failures.describe(), `logs: the collector at ${collector.url} has rejected 1 line of a batch (no quota?for Bearer …)`);
});

test.serial("a partial success is also read from protobuf, over HTTP and gRPC", async (t) => {
  const server = createHttpServer((request, response) => request.resume().on("end", () => response.end(PARTIAL_SUCCESS)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const urls = {
    "http/protobuf": `http://127.0.0.1:${server.address().port}`,
    grpc: await serveGrpc(t, (respond) => respond(null, PARTIAL_SUCCESS)),
  };
  for (const [protocol, url] of Object.entries(urls)) {
    const { send, failures } = await connect(t, protocol, url);
    await send();
    t.regex(failures.describe(), /has rejected 3 lines of a batch \(too old\)$/);
  }
});
