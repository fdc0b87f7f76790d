import { promisify } from "node:util";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import test from "ava";
import { logExporters, metricExporters, spanExporters } from "../../src/telemetry/exporters.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { TestAuthority } from "../support/test-authority.ts";

const SIGNALS = [
  ["trace.v1.TraceService", spanExporters, []],
  ["metrics.v1.MetricsService", metricExporters, { resource: { attributes: {} }, scopeMetrics: [] }],
  ["logs.v1.LogsService", logExporters, []],
];
const OpenSsl = { missing: missingProgram("openssl") };
const unchanged = (bytes) => bytes;

test.skipIf(OpenSsl.missing)("each signal reaches a collector over gRPC and TLS at its IP address, if its certificate is trusted", async (t) => {
  await using authority = await TestAuthority.create();
  await using otherAuthority = await TestAuthority.create();
  const { key, cert } = await authority.issue("collector");
  const server = new Server();
  t.teardown(() => server.forceShutdown());
  const received = [];
  for (const [service] of SIGNALS) {
    const handle = (_call, respond) => {
      received.push(service);
      respond(null, Buffer.alloc(0));
    };
    server.register(`/opentelemetry.proto.collector.${service}/Export`, handle, unchanged, unchanged, "unary");
  }
  const credentials = ServerCredentials.createSsl(null, [{ private_key: Buffer.from(key), cert_chain: Buffer.from(cert) }]);
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", credentials);

  const environment = process.env;
  t.teardown(() => (process.env = environment));
  const exportAll = async ({ path }) => {
    process.env = { OTEL_EXPORTER_OTLP_ENDPOINT: `https://127.0.0.1:${port}`, OTEL_EXPORTER_OTLP_CERTIFICATE: path };
    for (const [, exporters, batch] of SIGNALS) {
      const exporter = await exporters.grpc({});
      await new Promise((resolve) => exporter.export(batch, resolve));
      await exporter.shutdown();
    }
  };
  await exportAll(authority);
  await exportAll(otherAuthority);
  t.deepEqual(
    received,
    SIGNALS.map(([service]) => service),
  );
});
