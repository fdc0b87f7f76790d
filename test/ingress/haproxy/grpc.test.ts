/** gRPC calls stay on HTTP/2 from the client to the instance. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { text } from "node:stream/consumers";
import grpc from "@grpc/grpc-js";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { parsePasswords } from "../../../src/frameworks/services/features/routes/machine/password-files.ts";
import { servePasswords } from "../../../src/ingress/passwords/server.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { openGrpcRig, same } from "./grpc-rig.ts";
import { LOOPBACK, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

/** An instance with HTTP/2, and a gRPC client that reaches it through the ingress. */
async function grpcService(t, onStream, features = {}) {
  const server = http2.createServer().on("stream", (stream, headers) =>
    onStream(
      stream.on("error", () => {}),
      headers,
    ),
  );
  server.on("session", (session) => t.teardown(() => session.destroy()));
  const route = await grpcRoute(t, server, features);
  return { ...route, call: () => route.client.makeServerStreamRequest("/test.Shop/Order", same, same, Buffer.from("x")) };
}

async function grpcRoute(t, server, features = {}) {
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  return await openGrpcRig(t, server.address().port, features);
}

/** Like Pekko gRPC, it states the length of its reply. */
function replyWithAuthority(stream, { ":authority": authority = "" }) {
  const reply = Buffer.from([0, 0, 0, 0, authority.length, ...Buffer.from(authority)]);
  stream.resume().once("end", () => {
    stream.respond({ "content-type": "application/grpc", "content-length": reply.length }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).end(reply);
  });
}

test("a call keeps its authority, and a reply with a length keeps its status", async (t) => {
  const { unary } = await grpcService(t, replyWithAuthority);
  t.is(await unary("/test.Shop/Order"), "a.test");
});

test("a call keeps its authority and status if it reaches a worker from before a reload", async (t) => {
  const { rig } = await grpcService(t, replyWithAuthority);
  const socket = net.connect(rig.options.httpPort, LOOPBACK);
  await once(socket, "connect");
  const worker = await rig.worker();
  await rig.apply({ ...Object.fromEntries(rig.ingress.table.services), db: service(await freePorts(1)) });
  t.not(await rig.worker(), worker);
  const session = http2.connect("http://a.test", { createConnection: () => socket }).on("error", () => {});
  t.teardown(() => session.destroy());
  const stream = session.request({ ":method": "POST", ":path": "/test.Shop/Order", "content-type": "application/grpc" });
  let status;
  stream.on("trailers", (trailers) => (status = trailers["grpc-status"])).end(Buffer.alloc(5));
  t.deepEqual([(await text(stream)).slice(5), status], ["a.test", "0"]);
});

test("a call keeps its authority and status while the daemon checks its password", async (t) => {
  const users = parsePasswords(Buffer.from("ann:$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.")).value;
  const { rig, unary } = await grpcService(t, replyWithAuthority, { users });
  await using _daemon = await servePasswords(rig.options.directory, () => rig.ingress.table);
  t.is(await unary("/test.Shop/Order", { authorization: `Basic ${btoa("ann:secret")}` }), "a.test");
});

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

test("a call fails if its instance closes the connection, and only HAProxy 2.6 lets the client repeat it", async (t) => {
  const paths = [];
  const { rig, call, unary } = await grpcService(t, (stream, headers) => {
    paths.push(headers[":path"]);
    if (headers[":path"] === "/test.Shop/Crash") stream.resume().once("end", () => stream.session.destroy());
  });
  // The next call could share the connection of this one.
  call().on("error", () => {});
  await eventually("the open call", () => paths[0]);
  await t.throwsAsync(unary("/test.Shop/Crash"), { code: grpc.status.UNAVAILABLE });
  const { stdout } = spawnSync(rig.options.program, ["-v"], { encoding: "utf8" });
  t.true(paths.filter((path) => path === "/test.Shop/Crash").length <= (stdout.startsWith("HAProxy version 2.6.") ? 2 : 1));
});

test("a write over HTTP/1.1 gets 502 if an instance with HTTP/2 closes the connection", async (t) => {
  const { rig } = await grpcService(t, (stream, headers) => {
    if (headers[":method"] === "GET") stream.respond({}, { endStream: true });
    else stream.resume().once("end", () => stream.session.destroy());
  });
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  await rig.get("a.test", { agent });
  t.like(await rig.request("a.test", { agent, method: "POST", body: "x" }), { status: 502, isReused: true });
});

test("a response with a gRPC status in its headers keeps its body", async (t) => {
  const { call } = await grpcService(t, (stream) => {
    stream.resume().respond({ "content-type": "application/grpc", "grpc-status": "0" });
    stream.end(Buffer.from([0, 0, 0, 0, 1, 0x61]));
  });
  const started = call().on("error", () => {});
  const message = await new Promise((resolve) => started.on("data", resolve).on("end", resolve));
  t.is(String(message), "a");
});

for (const when of ["before", "after"]) {
  test(`a silent instance learns that a call was cancelled ${when} its response began, and other calls go on`, async (t) => {
    const streams = [];
    const { call } = await grpcService(t, (stream) => stream.resume().once("end", () => streams.push(stream)));
    const bystander = once(call(), "error");
    await eventually("the other call", () => streams[0]);
    const started = call().on("error", () => {});
    const served = await eventually("the call", () => streams[1]);
    if (when === "after") {
      served.respond({ "content-type": "application/grpc" });
      await once(started, "metadata");
    }
    started.cancel();
    await eventually("the end of the call", () => served.closed);
    streams[0].respond({ "content-type": "application/grpc", "grpc-status": "5" }, { endStream: true });
    t.like(await bystander, [{ code: grpc.status.NOT_FOUND }]);
  });
}
