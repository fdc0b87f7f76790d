/** Plaintext connections to TLS-only ports, including those from processes on the same host. */
import { request } from "node:http";
import test from "ava";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { connectScheduler } from "../../../src/sdk/index.ts";
import { HttpClient, describeHttpError } from "../../../src/sdk/transport/http-client.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

test("a framework that uses http:// with HTTPS-only masters fails immediately", async (t) => {
  const { log } = new TelemetryRecorder();
  const security = { tls: { material: () => undefined, isOptional: false }, callerOf: () => ANONYMOUS };
  const { port, close } = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    daemon: "master",
    routes: [],
    log,
    security,
  });
  t.teardown(close);
  // The timeout is so long that the test hangs if the SDK waits for it.
  const connected = connectScheduler({ masters: `http://127.0.0.1:${port}`, framework: { name: "hello" }, connectTimeoutMs: 3_600_000 });
  await t.throwsAsync(connected, { code: "invalid", message: /accepts only HTTPS/ });
});

test("a plaintext request to a TLS-only gRPC port fails immediately", async (t) => {
  const security = { tls: { material: () => undefined, isOptional: false }, callerOf: () => ANONYMOUS };
  const { port, close } = await openServer("127.0.0.1:0", security, () => {});
  t.teardown(close);
  using client = new HttpClient();
  const error = await t.throwsAsync(client.request(`127.0.0.1:${port}`, { path: "/", silenceMs: 0 }));
  t.regex(describeHttpError(error!), /uses another protocol|closes the connection/);
});

test("a TLS client of a plaintext port reports that the port does not use TLS", async (t) => {
  const { log } = new TelemetryRecorder();
  const { port, close } = await openHttpServer({ listen: { host: "127.0.0.1", port: 0 }, hostname: "127.0.0.1", daemon: "master", routes: [], log });
  t.teardown(close);
  using client = new HttpClient({ server: "master" });
  const error = await t.throwsAsync(client.request(`127.0.0.1:${port}`, { path: "/", silenceMs: 0 }));
  t.is(describeHttpError(error!), "does not use TLS");
});

test("an agent accepts plaintext from its own host and from container networks on that host", async (t) => {
  const { log } = new TelemetryRecorder();
  const { port, close } = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    daemon: "slave(1)",
    routes: [{ path: "/here", isPublic: true, handle: (exchange) => exchange.answer(200, String(exchange.isLocal)) }],
    log,
    security: {
      tls: { material: () => undefined, isOptional: false, isPlainFromHere: true },
      isNeighbour: (address) => address === "127.0.0.3",
      callerOf: () => ANONYMOUS,
    },
  });
  t.teardown(close);
  const from = (localAddress: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const sent = request({ host: "127.0.0.1", port, path: "/here", localAddress, agent: false }, (response) => {
        let text = `${response.statusCode} `;
        response.on("data", (chunk) => void (text += chunk)).on("end", () => resolve(text));
      });
      sent.on("error", reject).end();
    });
  t.is(await from("127.0.0.1"), "200 true");
  t.is(await from("127.0.0.3"), "200 true");
  t.regex(await from("127.0.0.2"), /^400 /);
});
