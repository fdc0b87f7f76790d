/** Each client runs in its own process, whose host CAs are given by SSL_CERT_FILE. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import test from "ava";
import { TestAuthority } from "../../support/test-authority.ts";

const load = (path: string): string => `(await import(${JSON.stringify(import.meta.resolve(`../../../src/${path}`))}))`;

const exportSpan = (protocol: string): string => `
  Object.assign(process.env, { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: url, OTEL_EXPORTER_OTLP_PROTOCOL: "${protocol}", OTEL_TRACES_SAMPLER: "always_on", OTEL_BSP_SCHEDULE_DELAY: "1" });
  const log = ${load("telemetry/logs/logger.ts")}.createLogger({ service: "test", role: "master", name: "m", level: "error" });
  const telemetry = await ${load("telemetry/start.ts")}.startTelemetry({ role: "master", version: "1", name: "m", log });
  telemetry.startSpan("mesarch.commit").end();`;

const clients = {
  "the registry client": `
    const sources = new ${load("agent/images/sources.ts")}.Sources({ registry: url, stallMs: 30_000 });
    await (await sources.open(sources.parse("app"))).document(undefined, new AbortController().signal);`,
  "the client of a key server": `await ${load("security/key-server.ts")}.fetchKeys(url, { timeoutMs: 30_000 });`,
  "the OTLP exporter over HTTP": exportSpan("http/protobuf"),
  "the OTLP exporter over gRPC": exportSpan("grpc"),
  "the etcd client without --etcd-ca": `
    const { endpoints } = await ${load("cli/daemons/etcd-access.ts")}.etcdAccess({ etcdEndpoints: [url], etcdPrefix: "test/" });
    await new (await import("etcd3")).Etcd3({ hosts: endpoints }).get("key");`,
};

/** Returns whether the program sent a request to a server whose CA the host trusts, or does not trust. */
async function reachesServer(program: string, isTrusted: boolean): Promise<boolean> {
  await using ca = await TestAuthority.create();
  const outcome = Promise.withResolvers<boolean>();
  const server = createSecureServer({ ...(await ca.issue("localhost")), allowHTTP1: true }, () => outcome.resolve(true));
  server.on("connection", (socket) => socket.on("close", () => outcome.resolve(false)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://localhost:${(server.address() as AddressInfo).port}`;
  // An exporter sends in the background, so the client stays alive unless it fails.
  const script = `const url = "${url}"; try { ${program} } catch { process.exit(1) } setInterval(() => {}, 1000);`;
  const env = { PATH: process.env["PATH"], NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"], ...(isTrusted && { SSL_CERT_FILE: ca.path }) };
  const client = spawn(process.execPath, ["--input-type=module", "-e", script], { env, stdio: "ignore" });
  const exited = once(client, "exit");
  try {
    return await Promise.race([outcome.promise, exited.then(() => false)]);
  } finally {
    client.kill("SIGKILL");
    await exited;
    server.close();
  }
}

for (const [name, program] of Object.entries(clients)) {
  test.serial(`${name} trusts a CA of the host, and no other`, async (t) => {
    t.true(await reachesServer(program, true));
    t.false(await reachesServer(program, false));
  });
}

test.serial("a client that names its own CA does not gain those of the host", async (t) => {
  const request = (options: string): string => `
    ${load("util/net/host-trust.ts")}.trustHostAuthorities();
    const { get } = await import("node:https");
    await new Promise((resolve) => get(url, ${options}, resolve).on("error", resolve));`;
  t.true(await reachesServer(request("{}"), true));
  t.false(await reachesServer(request('{ ca: process.getBuiltinModule("node:tls").rootCertificates[0] }'), true));
});
