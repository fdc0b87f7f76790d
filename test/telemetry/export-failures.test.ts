/** Failing exports are explained, and resume. The tests are serial, because the exporters read the process's environment. */
import { once } from "node:events";
import { copyFile } from "node:fs/promises";
import { createServer } from "node:http2";
import { join } from "node:path";
import test from "ava";
import { LogRecorder } from "../../src/telemetry/recorder.ts";
import { startTelemetry } from "../../src/telemetry/start.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { TestAuthority } from "../support/test-authority.ts";
import { Collector } from "./collector.ts";
import { JsonCollector } from "./json-collector.ts";

const OpenSsl = { missing: missingProgram("openssl") };
/** With this timeout, the exporter does not retry by itself. */
const QUICK = { OTEL_BSP_SCHEDULE_DELAY: "1", OTEL_METRICS_EXPORTER: "none", OTEL_EXPORTER_OTLP_TIMEOUT: "700" };

async function start(t, variables: Record<string, string>) {
  const clear = () => Object.keys(process.env).forEach((name) => name.startsWith("OTEL_") && delete process.env[name]);
  clear();
  Object.assign(process.env, QUICK, variables);
  const log = new LogRecorder();
  const telemetry = await startTelemetry({ role: "master", version: "1", name: "m1", log });
  t.teardown(() => telemetry[Symbol.asyncDispose]().then(clear));
  telemetry.clusterIs("test");
  return Object.assign(telemetry, { warnings: () => log.lines.filter(({ level }) => level === "warn").map(({ message }) => message) });
}

/** On a busy machine an export may time out first, so this keeps exporting. */
async function failsWith(t, telemetry, cause: RegExp): Promise<void> {
  await eventually(`the cause ${cause}`, () => {
    if (cause.test(telemetry.exportFailure() ?? "")) return true;
    telemetry.startSpan("mesarch.accept").end();
    throw new Error(`the cause is: ${telemetry.exportFailure()}`);
  });
  t.pass();
}

test.serial("HTTP that is sent to a gRPC port is explained", async (t) => {
  await using collector = await Collector.start();
  const telemetry = await start(t, { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("grpc") });
  await failsWith(t, telemetry, /^traces: the collector at http:.* \(if this is its gRPC port, set OTEL_EXPORTER_OTLP_PROTOCOL=grpc/);
});

test.serial("gRPC that is sent to an HTTP port is explained", async (t) => {
  await using collector = await JsonCollector.start();
  const telemetry = await start(t, { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" });
  await failsWith(t, telemetry, /does not answer in gRPC \(if this is its HTTP port/);
});

test.serial("TLS that is sent to a plain port is explained, without the endpoint's secrets", async (t) => {
  await using collector = await JsonCollector.start();
  const telemetry = await start(t, { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url.replace("http://", "https://me:secret@")}/?key=secret` });
  await failsWith(t, telemetry, /^traces: the collector at https:\/\/127.0.0.1:\d+\/ does not use TLS/);
});

test.serial("a failure shows the endpoint's path only if it is the standard one, because another may hold a token", async (t) => {
  await using collector = await JsonCollector.start();
  const origin = collector.url.replace("http://", "https://");
  for (const [path, shown] of Object.entries({ "/secret/v1/traces": "/…", "/v1/traces": "/v1/traces" })) {
    const telemetry = await start(t, { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: origin + path });
    await failsWith(t, telemetry, /does not use TLS/);
    t.is(telemetry.exportFailure().split(" does not")[0], `traces: the collector at ${origin}${shown}`);
  }
});

test.serial("refused credentials over gRPC are explained", async (t) => {
  const headers = { ":status": 200, "content-type": "application/grpc", "grpc-status": "16" };
  const server = createServer().on("stream", (stream) =>
    stream
      .on("error", () => {})
      .resume()
      .respond(headers, { endStream: true }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const telemetry = await start(t, { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${server.address().port}`, OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" });
  await failsWith(t, telemetry, /refuses our credentials/);
});

test.serial("settings with which nothing is exported are a failure from the start", async (t) => {
  const { exportFailure } = await start(t, { OTEL_TRACES_EXPORTER: "otlp", OTEL_EXPORTER_OTLP_PROTOCOL: "udp" });
  t.regex(exportFailure(), /^traces: the protocol udp is not supported/);
  t.regex((await start(t, { OTEL_CONFIG_FILE: "/missing.yaml" })).exportFailure(), /OTEL_CONFIG_FILE=\/missing.yaml cannot be used/);
});

test.serial("a failure ends when the collector accepts exports again, although the process has nothing to export", async (t) => {
  await using collector = await JsonCollector.start();
  collector.status = 401;
  const telemetry = await start(t, collector.env);
  await failsWith(t, telemetry, /refuses our credentials \(check OTEL_EXPORTER_OTLP_HEADERS\)/);
  collector.status = 200;
  await eventually("the end of the failure", () => telemetry.exportFailure() === undefined);
});

test.serial("5.7 a failover's spans arrive after an outage of the collector, also if they found the queue full", async (t) => {
  await using collector = await JsonCollector.start();
  collector.status = 503;
  const telemetry = await start(t, { ...collector.env, OTEL_BSP_MAX_QUEUE_SIZE: "2" });
  telemetry.startSpan("mesarch.failover").end();
  for (let i = 0; i < 10; i++) telemetry.startSpan("mesarch.accept").end();
  telemetry.startSpan("mesarch.failover.elected").end();
  await eventually("the failure", () => telemetry.exportFailure() !== undefined);
  collector.status = 200;
  const arrived = (name) => collector.spans.some((span) => span.name === name);
  await eventually("both spans", () => arrived("mesarch.failover") && arrived("mesarch.failover.elected"));
  t.pass();
});

test.serial.skipIf(OpenSsl.missing)("a renewed client certificate is used without a restart", async (t) => {
  await using earlier = await TestAuthority.create();
  await using later = await TestAuthority.create();
  const [server] = [await later.issue("collector"), await later.issue("m1"), await earlier.issue("m1")];
  await using collector = await JsonCollector.start({ ...server, ca: later.pem, requestCert: true });
  const [certificate, key] = ["m1.pem", "m1.key"].map((name) => join(earlier.directory, name));
  const telemetry = await start(t, {
    ...collector.env,
    OTEL_EXPORTER_OTLP_CERTIFICATE: later.path,
    OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: certificate,
    OTEL_EXPORTER_OTLP_CLIENT_KEY: key,
  });
  await failsWith(t, telemetry, /the collector at https:/);
  await copyFile(join(later.directory, "m1.pem"), certificate);
  await failsWith(t, telemetry, /certificate and its key do not match/);
  await copyFile(join(later.directory, "m1.key"), key);
  telemetry.startSpan("mesarch.handover").end();
  await eventually("the span", () => collector.spans.some(({ name }) => name === "mesarch.handover") && telemetry.exportFailure() === undefined);
});

test.serial("an invalid resource attribute is named, and the others are exported", async (t) => {
  await using collector = await JsonCollector.start();
  const telemetry = await start(t, {
    ...collector.env,
    OTEL_METRICS_EXPORTER: "otlp",
    OTEL_METRIC_EXPORT_INTERVAL: "200",
    OTEL_RESOURCE_ATTRIBUTES: "team=a%2Cb,objective=99.9%,zone=z1",
  });
  const { resource } = await eventually("an export", () => collector.exports[0]);
  t.like(resource, { team: "a,b", objective: undefined, zone: "z1" });
  t.deepEqual(telemetry.warnings(), ["a part of OTEL_RESOURCE_ATTRIBUTES is ignored: objective has an invalid percent sign (write it as %25)"]);
});

test.serial("enumerations are read in any case, and a timeout of 0 means no limit", async (t) => {
  await using collector = await Collector.start();
  const telemetry = await start(t, {
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("grpc"),
    OTEL_EXPORTER_OTLP_PROTOCOL: "GRPC",
    OTEL_EXPORTER_OTLP_COMPRESSION: "GZIP",
    OTEL_TRACES_EXPORTER: "OTLP",
    OTEL_TRACES_SAMPLER: "Always_On",
    OTEL_PROPAGATORS: "TraceContext",
    OTEL_EXPORTER_OTLP_TIMEOUT: "0",
    OTEL_BSP_EXPORT_TIMEOUT: "0",
    OTEL_METRIC_EXPORT_TIMEOUT: "0",
  });
  telemetry.startSpan("mesarch.accept").end();
  await eventually("the span", () => collector.spans.length === 1);
  t.deepEqual(telemetry.warnings(), []);
});

test.serial("a shutdown also stops the metrics, with a last export, if the spans cannot be flushed", async (t) => {
  await using refusing = await JsonCollector.start();
  await using collector = await JsonCollector.start();
  refusing.status = 401;
  const telemetry = await start(t, {
    ...collector.env,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${refusing.url}/v1/traces`,
    OTEL_EXPORTER_OTLP_TIMEOUT: "60000",
    OTEL_BSP_SCHEDULE_DELAY: "3600000",
    OTEL_METRICS_EXPORTER: "otlp",
    OTEL_METRIC_EXPORT_INTERVAL: "3600000",
  });
  await eventually("the first export", () => collector.exports[0]);
  telemetry.startSpan("mesarch.accept").end();
  await telemetry[Symbol.asyncDispose]();
  await eventually("the last export", () => collector.exports[1]);
  t.true(telemetry.warnings().includes("telemetry could not be flushed"));
});

test.serial("5.7 refused spans are not sent again, and count as received", async (t) => {
  await using collector = await JsonCollector.start();
  collector.status = 400;
  const telemetry = await start(t, { ...collector.env, OTEL_EXPORTER_OTLP_TIMEOUT: "60000" });
  telemetry.startSpan("mesarch.failover").end();
  await telemetry.received();
  t.regex(telemetry.exportFailure(), /refuses the data with HTTP status 400/);
  collector.status = 200;
  telemetry.startSpan("mesarch.accept").end();
  await eventually("the end of the failure", () => telemetry.exportFailure() === undefined);
  // A shutdown sends all spans that are kept for a retry.
  await telemetry[Symbol.asyncDispose]();
  t.like(collector.spans, [{ name: "mesarch.accept" }, undefined]);
});

test.serial("a failure lasts while the collector accepts only empty requests", async (t) => {
  await using collector = await JsonCollector.start();
  collector.status = 500;
  const telemetry = await start(t, { ...collector.env, OTEL_EXPORTER_OTLP_TIMEOUT: "60000" });
  telemetry.startSpan("mesarch.accept").end();
  await eventually("a refused probe", () => collector.refusals >= 2);
  t.regex(telemetry.exportFailure(), /HTTP status 500/);
});
