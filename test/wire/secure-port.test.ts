/** One port for TLS and plain connections, under both kinds of server. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import { request as secureRequest } from "node:https";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import test from "ava";
import { openServer } from "../../src/grpc/listen.ts";
import { callerOf } from "../../src/grpc/authentication.ts";
import { authentication } from "../../src/identity/authentication.ts";
import { identityCredentials } from "../../src/identity/channel-credentials.ts";
import { openSecurePort } from "../../src/wire/secure-port.ts";
import { IdentityServiceClient, IdentityServiceService } from "../../src/wire/gen/mesarch/v1/identity.ts";
import { eventually } from "../support/eventually.ts";
import { issued } from "../support/issued.ts";

const master = await issued({ kind: "master", principal: "m1" });
const admin = await issued({ kind: "admin", principal: "ann" });

function answerOf(sent: ReturnType<typeof request>): Promise<string> {
  return new Promise((resolve, reject) => {
    sent.on("error", reject).on("response", (response) => {
      let text = "";
      response.on("data", (part) => (text += part)).on("end", () => resolve(text));
    });
    sent.end("{}");
  });
}

for (const isOptional of [true, false]) {
  test(`HTTP: TLS is taken, plain connections ${isOptional ? "too" : "are not"}`, async (t) => {
    const server = createServer((asked, response) => void asked.resume().on("end", () => response.end(`hello ${"encrypted" in asked.socket}`)));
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
    t.is(await answerOf(secureRequest({ ...where, ca: master.ca, servername: "localhost" })), "hello true");
    t.is(await answerOf(request(where)), isOptional ? "hello false" : "no");
    port.close();
    server.closeAllConnections();
  });

  test(`gRPC: who calls is known by its certificate; ${isOptional ? "others may do all" : "others are told what to do"}`, async (t) => {
    const seen: string[] = [];
    const service = {
      createToken: (call: never, answer: (error: unknown, value?: object) => void) => (
        seen.push(JSON.stringify(callerOf(call))),
        answer(null, { token: "x" })
      ),
    };
    const security = { tls: { material: () => master, isOptional }, callerOf: authentication({ isRequired: !isOptional }) };
    const door = await openServer("127.0.0.1:0", security, (server) =>
      server.addService({ createToken: IdentityServiceService.createToken }, service as never),
    );
    const call = (given: ReturnType<typeof credentials.createInsecure>): Promise<string> => {
      const client = new IdentityServiceClient(`127.0.0.1:${door.port}`, given);
      return new Promise<string>((resolve) => {
        client.createToken({ grant: "", lifeMs: 0 }, new Metadata(), { deadline: Date.now() + 20_000 }, (error: ServiceError | null) =>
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
    door.close();
  });
}

test("a client that is refused stays so while another connection comes and goes from its address", async (t) => {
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

test("connections on which nothing is said make room for others", async (t) => {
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
  const speaks = connect(port.port, "127.0.0.1");
  speaks.write("hello");
  t.is(String((await once(speaks, "data"))[0]), "hello");
  port.close();
  speaks.destroy();
});

test("so do half handshakes and those who show no certificate; who said who it is stays", async (t) => {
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
  const strangers = [await echo()];
  const ends = [once(strangers[0]!, "close")];
  for (let i = 0; i < 6; i += 1) {
    const half = connect(port.port, "127.0.0.1").on("error", () => {});
    half.write(Buffer.from([0x16, 3, 1, 2, 0, 1]));
    if (i < 3) ends.push(once(half.resume(), "close"));
    strangers.push(half);
    await once(half, "connect");
  }
  await Promise.all(ends);
  strangers.push(await echo());
  known.write("again");
  t.is(String((await once(known, "data"))[0]), "again");
  port.close();
  for (const socket of [known, ...strangers]) socket.destroy();
});

test("13.17 an address that opens many connections loses its own, not the older one of another address", async (t) => {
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
