/** A client is never asked to repeat a write that an instance may have carried out. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import grpc from "@grpc/grpc-js";
import ava from "ava";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { approveAll, recordingInstance, untilReused } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);
const POST = { method: "POST", body: "x" };
const same = (bytes) => bytes;
const LARGE = Buffer.alloc(8_000_000);

/** Each client sends a write on a connection that has served a request, and returns its status or the code of its error. */
const CLIENTS = {
  "HTTP/1.1": (t, rig) => {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
    t.teardown(() => agent.destroy());
    return async (path, { method, body, missingBytes = 0 }) => {
      await rig.get("a.test", { agent });
      const sent = http.request({ host: LOOPBACK, port: rig.options.httpPort, path, method, agent });
      sent.setHeader("host", "a.test").setHeader("content-length", body.length + missingBytes);
      return await new Promise((resolve) => {
        sent.on("response", (response) => resolve(response.resume().statusCode)).on("error", ({ code }) => resolve(code));
        sent[missingBytes === 0 ? "end" : "write"](body);
      }).finally(() => missingBytes === 0 || sent.destroy());
    };
  },
  "HTTP/2": (t, rig, ca) => {
    return async (path, { method, body, missingBytes = 0 }) => {
      const session = http2.connect(`https://${LOOPBACK}:${rig.options.httpsPort}`, { ca, servername: "tls.test" }).on("error", () => {});
      t.teardown(() => session.destroy());
      const headers = { ":authority": "tls.test", ":method": method, ":path": path, "content-length": body.length + missingBytes };
      const stream = session.request(headers, { endStream: false });
      return await new Promise((resolve) => {
        stream.on("response", (response) => resolve(response[":status"])).on("error", ({ message }) => resolve(message));
        stream.on("close", () => resolve("closed"));
        stream[missingBytes === 0 ? "end" : "write"](body);
      });
    };
  },
};

/** The path determines how the instance fails: `/destroy/late` after it has read the body, and `/destroy/early` before. */
async function failingService(t, protocol) {
  const rig = await openRig(t);
  const web = await recordingInstance(t, "web", (request) => {
    const [, close, when] = request.url.split("/");
    if (close === "") return false;
    if (when === "early") request.socket[close]();
    else request.resume().once("end", () => request.socket[close]());
    return true;
  });
  const certificate = rig.certificate("tls.test");
  await rig.apply({ web: service(["a.test", "https://tls.test"], web.backend) }, { "tls.test": certificate });
  const failed = () => web.requests.filter(({ url }) => url !== "/");
  return { rig, web, failed, send: CLIENTS[protocol](t, rig, certificate.chain) };
}

for (const protocol of Object.keys(CLIENTS)) {
  test(`a write gets 502 over ${protocol} if its instance closes a new connection`, async (t) => {
    const { failed, send } = await failingService(t, protocol);
    const writes = ["POST", "PUT", "PATCH", "DELETE", "LOCK", "GET"].map((method) => ({ ...POST, method }));
    let count = 0;
    for (const path of ["/destroy/late", "/resetAndDestroy/late", "/destroy/early"]) {
      for (const write of writes) t.deepEqual([await send(path, write), failed().length], [502, ++count], `${write.method} ${path}`);
    }
    t.deepEqual([await send("/destroy/late", { ...POST, body: LARGE }), failed().length], [502, ++count]);
  });

  test(`a write gets 502 over ${protocol} if its instance resets the connection before the body has arrived`, async (t) => {
    const { failed, send } = await failingService(t, protocol);
    t.deepEqual([await send("/resetAndDestroy/early", { ...POST, body: "", missingBytes: 1 }), failed().length], [502, 1]);
  });

  test(`a write gets 502 over ${protocol} if its instance closes a reused connection`, async (t) => {
    const { rig, web, failed, send } = await failingService(t, protocol);
    await approveAll(rig);
    let count = 0;
    for (const path of ["/destroy/late", "/resetAndDestroy/late"]) {
      do {
        await untilReused(rig, "a.test", web, POST);
        t.deepEqual([await send(path, POST), failed().length], [502, ++count]);
      } while (!failed().at(-1).isReused);
    }
  });
}

test("the refusal of an upload reaches the client, whatever its size", async (t) => {
  const { rig, send } = await failingService(t, "HTTP/2");
  const certificates = Object.fromEntries(rig.ingress.table.certificates);
  const closed = service(["https://tls.test"], await rig.instance("web"));
  closed.pools[0].httpRoutes[0].allow = ["192.0.2.0/24"];
  for (const [web, status] of [
    [closed, 403],
    [service(["https://tls.test"]), 503],
  ]) {
    await rig.apply({ web }, certificates);
    t.is(await send("/", { ...POST, body: LARGE }), status);
  }
});

/** An instance with HTTP/2, and a gRPC client that reaches it through the ingress. */
async function grpcService(t, onStream) {
  const server = http2.createServer().on("stream", (stream) => onStream(stream.on("error", () => {})));
  server.on("session", (session) => t.teardown(() => session.destroy()));
  const { client } = await grpcRoute(t, server);
  return () => client.makeServerStreamRequest("/test.Shop/Order", same, same, Buffer.from("x"));
}

async function grpcRoute(t, server) {
  const rig = await openRig(t);
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  const [pool] = service(["a.test"], { id: randomBytes(16).toString("hex"), address: LOOPBACK, port: server.address().port }).pools;
  await rig.apply({ api: { pools: [{ ...pool, httpRoutes: [{ ...pool.httpRoutes[0], h2c: true }] }] } });
  const options = { "grpc.default_authority": "a.test", "grpc.enable_http_proxy": 0 };
  const client = new grpc.Client(`${LOOPBACK}:${rig.options.httpPort}`, grpc.credentials.createInsecure(), options);
  t.teardown(() => client.close());
  return { rig, client };
}

/** It refuses each call as Go's gRPC does: with headers that end the stream, and RST_STREAM (NO_ERROR) in the same packet. */
function refusingServer(headers) {
  const [HEADERS, RST_STREAM, SETTINGS, END_STREAM_AND_HEADERS, ACK] = [1, 3, 4, 5, 1];
  const frame = (type, flags, stream, payload = []) => [0, 0, payload.length, type, flags, 0, 0, 0, stream, ...payload];
  const literal = (text) => [text.length, ...Buffer.from(text)];
  const block = Object.entries(headers).flatMap(([name, value]) => [0, ...literal(name), ...literal(value)]);
  const refusal = [...frame(HEADERS, END_STREAM_AND_HEADERS, 1, block), ...frame(RST_STREAM, 0, 1, [0, 0, 0, 0])];
  return net.createServer((socket) => {
    let received = Buffer.alloc(0);
    // The frames follow a preface of 24 bytes, and each has a header of 9.
    let offset = 24;
    socket.on("error", () => {}).write(Buffer.from([...frame(SETTINGS, 0, 0), ...frame(SETTINGS, ACK, 0)]));
    socket.on("data", (chunk) => {
      received = Buffer.concat([received, chunk]);
      for (; offset + 9 <= received.length; offset += 9 + received.readUIntBE(offset, 3)) {
        if (received[offset + 3] === HEADERS) socket.write(Buffer.from(refusal));
      }
    });
  });
}

test("a gRPC error keeps its status and metadata if the instance also resets the open stream", async (t) => {
  const server = refusingServer({ ":status": "200", "content-type": "application/grpc", "grpc-status": "16", reason: "expired" });
  const { client } = await grpcRoute(t, server);
  for (let count = 0; count < 20; count++) {
    const call = client.makeBidiStreamRequest("/test.Shop/Watch", same, same);
    const error = await new Promise((resolve) => call.on("error", resolve).on("metadata", () => resolve("the stream has stayed open")));
    t.deepEqual([error.code, error.metadata?.get("reason")], [grpc.status.UNAUTHENTICATED, ["expired"]]);
  }
});

test("an open gRPC call outlasts a reload, and only its instance counts as draining", async (t) => {
  const server = http2.createServer();
  server.on("session", (session) => t.teardown(() => session.destroy()));
  const { rig, client } = await grpcRoute(t, server);
  const { id } = rig.ingress.table.services.get("api").pools[0].backends[0];
  const arrival = once(server, "stream");
  const result = new Promise((resolve) => client.makeUnaryRequest("/test.Shop/Order", same, same, Buffer.from("x"), resolve));
  const [stream] = await arrival;
  await once(stream.resume(), "end");
  await rig.startDaemon();
  await rig.apply({ api: service(["a.test"]) });
  await rig.untilDraining({ id });
  stream.respond({ "content-type": "application/grpc", "grpc-status": "5" }, { endStream: true });
  t.is((await result).code, grpc.status.NOT_FOUND);
  await rig.untilDraining();
});

test("a gRPC call is not repeated if its instance closes the connection", async (t) => {
  let calls = 0;
  const call = await grpcService(t, (stream) => {
    calls++;
    stream.resume().once("end", () => stream.session.destroy());
  });
  const [error] = await once(call(), "error");
  t.deepEqual([error.code, calls], [grpc.status.UNAVAILABLE, 1]);
});

test("a response with a gRPC status in its headers keeps its body", async (t) => {
  const call = await grpcService(t, (stream) => {
    stream.resume().respond({ "content-type": "application/grpc", "grpc-status": "0" });
    stream.end(Buffer.from([0, 0, 0, 0, 1, 0x61]));
  });
  const started = call().on("error", () => {});
  const message = await new Promise((resolve) => started.on("data", resolve).on("end", resolve));
  t.is(String(message), "a");
});

test("an instance learns that a gRPC call was cancelled; with HAProxy 2, at its next message", async (t) => {
  const { stdout } = spawnSync(await findHaproxy(process.env.MESARCH_HAPROXY), ["-v"], { encoding: "utf8" });
  let served;
  const call = await grpcService(t, (stream) => stream.resume().once("end", () => (served = stream)));
  const started = call().on("error", () => {});
  await eventually("the call", () => served);
  served.respond({ "content-type": "application/grpc" });
  await once(started, "metadata");
  started.cancel();
  const hasEnded = await eventually("the end of the call", () => {
    if (stdout.startsWith("HAProxy version 2.")) served.write(Buffer.alloc(5));
    return served.closed;
  });
  t.true(hasEnded);
});
