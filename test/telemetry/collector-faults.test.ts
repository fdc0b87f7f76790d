/** Each fault of a collector has the same effect with every protocol and signal. The tests are serial, because the exporters read the environment. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import ava from "ava";
import { CollectorConnection } from "../../src/telemetry/collector-connection.ts";
import { ExportFailures } from "../../src/telemetry/export-failures.ts";
import { logExporters, metricExporters, spanExporters } from "../../src/telemetry/exporters.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { TestAuthority } from "../support/test-authority.ts";
import { eventually } from "../support/time/eventually.ts";
import { FaultyCollector } from "./faulty-collector.ts";

const test = ava.serial;
const OpenSsl = { missing: missingProgram("openssl") };
const SIGNALS = [
  ["traces", spanExporters, []],
  ["metrics", metricExporters, { resource: { attributes: {} }, scopeMetrics: [] }],
  ["logs", logExporters, []],
];
/** With this timeout, there is no time for a second attempt. */
const ONE_ATTEMPT = { OTEL_EXPORTER_OTLP_TIMEOUT: "700" };
const BUSY = { http: 503, grpc: status.UNAVAILABLE };

/** Returns a connection for each protocol and signal, each to a collector of its own. `send` resolves with true if the batch was accepted. */
async function connectAll(t, { env = {}, tls, ...options } = {}) {
  const original = process.env;
  t.teardown(() => (process.env = original));
  const rigs = [];
  for (const protocol of ["grpc", "http/protobuf", "http/json"]) {
    for (const [signal, exporters, batch] of SIGNALS) {
      const collector = await FaultyCollector.start(t, protocol, tls);
      const useEnv = () => (process.env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_EXPORTER_OTLP_TIMEOUT: "60000", ...env });
      const failures = new ExportFailures();
      useEnv();
      const connection = await CollectorConnection.open({ signal, protocol, failures, create: () => exporters[protocol]({}), ...options });
      t.teardown(() => connection.shutdown());
      const send = () => new Promise((resolve) => connection.export(batch, ({ code }) => resolve(code === 0)));
      rigs.push({ name: `${signal} over ${protocol}`, collector, connection, failures, send, useEnv });
    }
  }
  return rigs;
}

const forAll = async (t, options, check) => Promise.all((await connectAll(t, options)).map(check));

for (const [title, answer, options, requests, problem] of [
  ["a batch is repeated for a busy collector", BUSY, {}, 2],
  ["a batch is repeated for a collector that has aborted it", { http: 502, grpc: status.ABORTED }, {}, 2],
  ["a batch is repeated after the pause that the collector asks for", { http: 429, grpc: status.RESOURCE_EXHAUSTED, pauseS: 2 }, {}, 2],
  ["a batch is not repeated before a long pause", { ...BUSY, pauseS: 120 }, {}, 1, /is overloaded or unavailable .* a pause of 120 s$/],
  ["a batch that the next one replaces is not repeated", BUSY, { retriesWhenBusy: false }, 1, /is overloaded or unavailable/],
  ["invalid data is not repeated", { http: 400, grpc: status.INVALID_ARGUMENT }, {}, 1, /refuses the data with/],
  ["a batch is not repeated after a final refusal", { http: 500, grpc: status.RESOURCE_EXHAUSTED }, {}, 1, /the collector at/],
  ["wrong credentials are not repeated", { http: 401, grpc: status.UNAUTHENTICATED }, {}, 1, /refuses our credentials/],
]) {
  test(title, (t) =>
    forAll(t, options, async ({ name, collector, failures, send }) => {
      collector.answers.push(answer);
      t.deepEqual([await send(), collector.requests.length], [problem === undefined, requests], name);
      t.regex(failures.describe() ?? "", problem ?? /^$/, name);
      // A lower bound holds on any machine.
      if (requests === 2) t.true(collector.requests[1] - collector.requests[0] >= (answer.pauseS ?? 0.8) * 990, name);
    }),
  );
}

test("a batch outlasts a connection that is reset", (t) =>
  forAll(t, { retriesWhenBusy: false }, async ({ name, collector, send }) => {
    collector.relay = "reset";
    const sent = send();
    await eventually("the first attempt", () => collector.connections > 0);
    collector.relay = "pass";
    t.deepEqual([await sent, collector.requests.length], [true, 1], name);
  }));

for (const relay of ["reset", "hang"]) {
  test(`after connections that ${relay}, each export connects again, and leaves no socket open`, (t) =>
    forAll(t, { env: ONE_ATTEMPT }, async ({ name, collector, connection, failures, send }) => {
      collector.relay = relay;
      for (let attempt = 0; attempt < 3; attempt++) t.false(await send(), name);
      t.is(connection.state, "disconnected", name);
      await eventually(`three closed connections for ${name}`, () => collector.connections >= 3 && collector.sockets.size === 0);
      collector.relay = "pass";
      await eventually(`the export of ${name}`, send);
      t.is(failures.describe(), undefined, name);
    }));
}

for (const [fault, damage, problem] of [
  ["does not match", (path, other) => writeFile(path, other.key), /certificate and its key do not match/],
  ["is empty", (path) => writeFile(path, ""), /the collector at/],
  ["is half written", (path, other) => writeFile(path, other.key.slice(0, 60)), /the collector at/],
  ["is missing", (path) => rm(path), /client\.key cannot be read/],
]) {
  test.skipIf(OpenSsl.missing)(`the export begins when a key that ${fault} at the start is replaced`, async (t) => {
    await using authority = await TestAuthority.create();
    const [server, client] = [await authority.issue("collector"), await authority.issue("client")];
    const keyFile = join(authority.directory, "client.key");
    await damage(keyFile, server);
    const env = {
      ...ONE_ATTEMPT,
      OTEL_EXPORTER_OTLP_CERTIFICATE: authority.path,
      OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: join(authority.directory, "client.pem"),
      OTEL_EXPORTER_OTLP_CLIENT_KEY: keyFile,
    };
    const rigs = await connectAll(t, { env, tls: { ...server, ca: authority.pem } });
    for (const { name, failures, send } of rigs) {
      t.false(await send(), name);
      t.regex(failures.describe(), problem, name);
    }
    await writeFile(keyFile, client.key);
    for (const { name, failures, send, useEnv } of rigs) {
      useEnv();
      await eventually(`the export of ${name}`, send);
      t.is(failures.describe(), undefined, name);
    }
  });
}
