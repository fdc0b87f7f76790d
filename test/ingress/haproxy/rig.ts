/** An ingress with a real HAProxy on loopback, with instances in this process. */
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Haproxy } from "../../../src/ingress/haproxy/process.ts";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { Ingress } from "../../../src/ingress/ingress.ts";
import { eventually } from "../../support/time/eventually.ts";

export const LOOPBACK = "127.0.0.1";
const WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/** A route is a public port, or a URL without a port. `http://` may be left out. */
export function service(routes, ...backends) {
  const httpRoutes = routes
    .filter((route) => typeof route === "string")
    .map((route) => {
      const [host, ...segments] = route.replace("https://", "").split("/");
      return { host, path: `/${segments.join("/")}`, tls: route.startsWith("https://") };
    });
  return { pools: [{ name: "default", httpRoutes, tcpPorts: routes.filter((route) => typeof route === "number"), backends }] };
}

export async function openRig(t, settings = {}) {
  // The name is too long for the path of a socket, and has a space.
  const directory = mkdtempSync(join(tmpdir(), `mesarch-ingress ${"x".repeat(90)}`));
  const [httpPort, httpsPort, healthPort] = await freePorts(3);
  const haproxy = new Haproxy(directory);
  const onExit = () => haproxy.signal("SIGTERM");
  process.on("exit", onExit);
  t.teardown(async () => {
    await haproxy.stop(0);
    process.off("exit", onExit);
    rmSync(directory, { recursive: true });
  });
  const options = {
    ...{ directory, httpPort, httpsPort, healthPort, ip: LOOPBACK, advertiseHost: LOOPBACK, program: await findHaproxy(process.env.MESARCH_HAPROXY) },
    ...{ connectTimeoutMs: 30_000, responseTimeoutMs: 600_000, trustedProxies: [], maxOldWorkers: 32, maxHeaderSize: 65_536, ...settings },
    connectionCapacity: settings.connectionCapacity ?? 10_000,
    log: { info() {}, warn: (message, fields) => rig.warnings.push({ message, ...fields }) },
    now: () => rig.now,
  };
  const rig = {
    options,
    haproxy,
    now: 0,
    warnings: [],
    ingress: undefined,
    /** The responses to `/hold`, which the test ends. */
    held: [],
    worker: async () => (await haproxy.processes()).worker,

    async startDaemon() {
      rig.ingress = await Ingress.start(options);
      if (!settings.staysUnchecked) await rig.ingress.setReadiness(undefined);
    },

    async apply(services, certificates = {}, challenges = {}, position?) {
      await rig.firstTurn(services, certificates, challenges, position);
      while (rig.ingress.hasMoreTurns) await rig.ingress.maintain();
    },

    firstTurn(services, certificates = {}, challenges = {}, position?) {
      const map = (entries) => new Map(Object.entries(entries));
      return rig.ingress.apply({ services: map(services), certificates: map(certificates), challenges: map(challenges) }, position);
    },

    /** It responds with its name, and echoes after an upgrade. */
    async instance(name) {
      const server = http.createServer({ keepAliveTimeout: 0, maxHeaderSize: 1_048_576 }, (request, response) => {
        if (request.url === "/hold") rig.held.push(response);
        else if (request.url === "/headers") response.end(JSON.stringify(request.headers));
        else void text(request).then((body) => response.end(name + body));
      });
      server.on("upgrade", ({ headers }, socket) => {
        const accept = hash("sha1", headers["sec-websocket-key"] + WEBSOCKET_GUID, "base64");
        socket.write(`HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${accept}\r\n\r\n`);
        socket.on("error", () => {}).pipe(socket);
      });
      await once(server.listen(0, LOOPBACK), "listening");
      t.teardown(() => server.close().closeAllConnections());
      return { id: randomBytes(16).toString("hex"), address: LOOPBACK, port: server.address().port };
    },

    /** With `ca`, it uses HTTPS. */
    async request(target, { headers, body, ...more } = {}) {
      const [host, ...segments] = target.split("/");
      const [client, port] = more.ca === undefined ? [http, options.httpPort] : [https, httpsPort];
      const sent = client.request({ host: LOOPBACK, port, path: `/${segments.join("/")}`, agent: false, headers: { host, ...headers }, ...more });
      const [response] = await once(sent.end(body), "response");
      return { status: response.statusCode, headers: response.headers, body: await text(response), isReused: sent.reusedSocket };
    },

    /** Returns the body, or a status other than 200. */
    async get(target, more) {
      const { status, body } = await rig.request(target, more);
      return status === 200 ? body : status;
    },

    async webSocket(host, port = httpPort) {
      const socket = connect(port, LOOPBACK).on("error", () => {});
      t.teardown(() => socket.destroy());
      const chunks = socket[Symbol.asyncIterator]();
      const echo = async (message) => {
        socket.write(message);
        return String((await chunks.next()).value);
      };
      const key = `sec-websocket-key: ${randomBytes(16).toString("base64")}`;
      t.regex(await echo(`GET / HTTP/1.1\r\nhost: ${host}\r\nconnection: upgrade\r\nupgrade: websocket\r\n${key}\r\n\r\n`), /^HTTP\/1.1 101/);
      return { echo, close: () => socket.destroy() };
    },

    seemBusy: () => rig.setRequestRate(1_000_000),

    /** For the next second, both lanes of the first three slots count as having had this many requests. */
    async setRequestRate(rate) {
      for (const key of [0, 1, 2].flatMap((slot) => [`slot-${slot}`, `slot-${slot}+`])) {
        await haproxy.control.run({ line: `set table turns key ${key} data.http_req_rate ${rate}` });
      }
    },

    untilDraining: (...instances) =>
      eventually(`${instances.length} draining instances`, async () => {
        await rig.ingress.maintain();
        return String(rig.ingress.status().draining) === String(instances.map(({ id }) => id));
      }),

    certificate(...names) {
      const keyFile = join(directory, "test.key");
      const args = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=test", "-keyout", keyFile];
      const chain = execFileSync("openssl", [...args, "-addext", `subjectAltName=${names.map((name) => `DNS:${name}`)}`], { stdio: "pipe" });
      return { chain: String(chain), key: readFileSync(keyFile, "utf8") };
    },
  };
  await rig.startDaemon();
  return rig;
}
