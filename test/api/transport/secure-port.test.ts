/** One port for TLS and plaintext connections, with an HTTP server and with a gRPC server. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import { request as secureRequest } from "node:https";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import test from "ava";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { requireCaller } from "../../../src/api/grpc/authentication.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import { openSecurePort } from "../../../src/api/transport/secure-port.ts";
import { IdentityServiceClient, IdentityServiceService } from "../../../src/wire/gen/mesarch/v1/identity.ts";
import { eventually } from "../../support/time/eventually.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const master = await issueCertificate({ kind: "master", principal: "m1" });
const admin = await issueCertificate({ kind: "admin", principal: "ann" });

function responseText(sent: ReturnType<typeof request>): Promise<string> {
  return new Promise((resolve, reject) => {
    sent.on("error", reject).on("response", (response) => {
      let text = "";
      response.on("data", (part) => (text += part)).on("end", () => resolve(text));
    });
    sent.end("{}");
  });
}

for (const isOptional of [true, false]) {
  test(`HTTP: TLS is accepted, and plaintext is ${isOptional ? "accepted too" : "rejected"}`, async (t) => {
    const server = createServer(
      (incoming, response) => void incoming.resume().on("end", () => response.end(`hello ${"encrypted" in incoming.socket}`)),
    );
    const onSocket = (socket: Socket): void => void server.emit("connection", socket);
    const onPlainRefused = (socket: Socket): void => void socket.end("HTTP/1.1 400 Bad Request\r\nContent-Length: 2\r\n\r\nno");
    const port = await openSecurePort({
      listen: { host: "127.0.0.1", port: 0 },
      tls: { material: () => master, isOptional },
      protocol: "http/1.1",
      maxConnections: 100,
      onSocket,
      onPlainRefused,
    });
    const where = { host: "127.0.0.1", port: port.port, method: "POST", agent: false } as const;
    t.is(await responseText(secureRequest({ ...where, ca: master.ca, servername: "localhost" })), "hello true");
    t.is(await responseText(request(where)), isOptional ? "hello false" : "no");
    port.close();
    server.closeAllConnections();
  });

  test(`gRPC: a certificate identifies the caller; ${isOptional ? "plaintext is accepted" : "plaintext is rejected with a remedy"}`, async (t) => {
    const seen: string[] = [];
    const service = {
      createToken: (call: never, respond: (error: unknown, value?: object) => void) => (
        seen.push(JSON.stringify(requireCaller(call))),
        respond(null, { token: "x" })
      ),
    };
    const security = { tls: { material: () => master, isOptional }, callerOf: authentication({ isRequired: !isOptional }) };
    const grpcServer = await openServer("127.0.0.1:0", security, (server) =>
      server.addService({ createToken: IdentityServiceService.createToken }, service as never),
    );
    const call = (given: ReturnType<typeof credentials.createInsecure>): Promise<string> => {
      const client = new IdentityServiceClient(`127.0.0.1:${grpcServer.port}`, given);
      return new Promise<string>((resolve) => {
        client.createToken({ grant: "", lifeMs: 0 }, new Metadata(), { deadline: Date.now() + WAIT_TIMEOUT_MS }, (error: ServiceError | null) =>
          resolve(error?.details ?? "done"),
        );
      }).finally(() => client.close());
    };
    t.is(await call(identityCredentials({ material: () => admin, server: "master" })), "done");
    t.like(JSON.parse(seen[0]!), { kind: "admin", principal: "ann" });
    const plain = await call(credentials.createInsecure());
    if (isOptional) t.is(plain, "done");
    else t.regex(plain, /takes TLS only/);
    t.regex(await call(identityCredentials({ material: () => admin, server: "agent" })), /kind agent was expected/);
    grpcServer.close();
  });
}

test("a client stays rejected when another connection from the same address and port closes", async (t) => {
  const port = await openSecurePort({
    listen: { host: "0.0.0.0", port: 0 },
    tls: { material: () => master, isOptional: false },
    protocol: "h2",
    maxConnections: 100,
    onSocket: () => t.fail(),
    onPlainRefused: (socket) => void socket.pipe(socket),
  });
  let localPort: number | undefined;
  const open = async (host: string): Promise<Socket> => {
    const socket = connect({ host, port: port.port, localAddress: "127.0.0.1", localPort });
    socket.write("hello");
    await once(socket, "data");
    localPort = socket.localPort;
    return socket;
  };
  const [first, second] = [await open("127.0.0.1"), await open("127.0.0.2")];
  const peer = `127.0.0.1:${localPort}`;
  second.end();
  await once(second, "close");
  t.regex(port.refusal(peer)!, /takes TLS only/);
  first.end();
  await eventually("forgotten", async () => port.refusal(peer) === undefined);
  port.close();
});

test("idle connections are evicted to make room for new ones", async (t) => {
  const port = await openSecurePort({
    listen: { host: "127.0.0.1", port: 0 },
    tls: { material: () => master, isOptional: true },
    protocol: "http/1.1",
    maxConnections: 4,
    onSocket: (socket) => void socket.pipe(socket),
    onPlainRefused: () => {},
  });
  const silent = Array.from({ length: 4 }, () => connect(port.port, "127.0.0.1").resume());
  const ended = silent.slice(0, 2).map((socket) => once(socket, "close"));
  await Promise.all(ended);
  const active = connect(port.port, "127.0.0.1");
  active.write("hello");
  t.is(String((await once(active, "data"))[0]), "hello");
  port.close();
  active.destroy();
});

test("incomplete handshakes and clients without a certificate are evicted, but authenticated clients are not", async (t) => {
  const port = await openSecurePort({
    listen: { host: "127.0.0.1", port: 0 },
    tls: { material: () => master, isOptional: false },
    protocol: "http/1.1",
    maxConnections: 5,
    onSocket: (socket) => void socket.on("error", () => {}).pipe(socket),
    onPlainRefused: () => t.fail(),
  });
  const echo = async (): Promise<Socket> => {
    const socket = connectTls({ port: port.port, host: "127.0.0.1", servername: "localhost", ca: master.ca, ALPNProtocols: ["http/1.1"] });
    socket.on("error", () => {}).write("hello");
    t.is(String((await once(socket, "data"))[0]), "hello");
    return socket;
  };
  const known = await echo();
  port.identified(`127.0.0.1:${known.localPort}`);
  const unauthenticated = [await echo()];
  const ends = [once(unauthenticated[0]!, "close")];
  for (let i = 0; i < 6; i += 1) {
    const half = connect(port.port, "127.0.0.1").on("error", () => {});
    half.write(Buffer.from([0x16, 3, 1, 2, 0, 1]));
    if (i < 3) ends.push(once(half.resume(), "close"));
    unauthenticated.push(half);
    await once(half, "connect");
  }
  await Promise.all(ends);
  unauthenticated.push(await echo());
  known.write("again");
  t.is(String((await once(known, "data"))[0]), "again");
  port.close();
  for (const socket of [known, ...unauthenticated]) socket.destroy();
});

test("13.17 an address that opens many connections evicts its own, not an older one from another address", async (t) => {
  const port = await openSecurePort({
    listen: { host: "127.0.0.1", port: 0 },
    tls: { material: () => master, isOptional: false },
    protocol: "http/1.1",
    maxConnections: 8,
    onSocket: (socket) => void socket.on("error", () => {}).pipe(socket),
    onPlainRefused: () => t.fail(),
  });
  const open = (localAddress: string): Socket => connect({ host: "127.0.0.1", port: port.port, localAddress }).on("error", () => {});
  const slow = open("127.0.0.2");
  await once(slow, "connect");
  const many = Array.from({ length: 20 }, () => open("127.0.0.1").resume());
  t.teardown(() => (port.close(), [slow, ...many].forEach((socket) => socket.destroy())));
  await eventually("most are closed", async () => many.filter((socket) => socket.closed).length >= 16);
  const secure = connectTls({ socket: slow, servername: "localhost", ca: master.ca });
  secure.write("hello");
  t.is(String((await once(secure, "data"))[0]), "hello");
});

test.serial("a handshake that the client abandons times out, but one that the server's own stall delays does not", async (t) => {
  const handshakeMs = 2_000;
  let onHandshake = () => {};
  const port = await openSecurePort({
    listen: { host: "127.0.0.1", port: 0 },
    tls: { material: () => (onHandshake(), master), isOptional: false },
    protocol: "http/1.1",
    maxConnections: 100,
    handshakeMs,
    onSocket: (socket) => void socket.pipe(socket),
    onPlainRefused: (socket) => void socket.destroy(),
  });
  t.teardown(() => port.close());

  onHandshake = () => queueMicrotask(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, handshakeMs + 100));
  const delayed = connectTls({ host: "127.0.0.1", port: port.port, ca: master.ca, servername: "localhost" });
  t.teardown(() => delayed.destroy());
  const echo = async (text) => (delayed.write(text), String((await once(delayed, "data"))[0]));
  t.is(await echo("first"), "first");

  onHandshake = () => {};
  const abandoned = connect({ host: "127.0.0.1", port: port.port }).on("error", () => {});
  abandoned.write(Buffer.of(0x16));
  await new Promise((resolve) => abandoned.resume().once("close", resolve));
  t.is(await echo("after the limit"), "after the limit");
});
