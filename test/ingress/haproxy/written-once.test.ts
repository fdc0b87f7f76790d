/** A client is never asked to repeat a write that an instance may have carried out. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import grpc from "@grpc/grpc-js";
import ava from "ava";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { eventually } from "../../support/eventually.ts";
import { IngressTools } from "../../support/host-programs.ts";
import { approveAll, recordingInstance, untilReused } from "./recording.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);
const POST = { method: "POST", body: "x" };
const LARGE = Buffer.alloc(8_000_000);

/** Each client sends a write on a connection that has served a request, and returns its status or the code of its error. */
const CLIENTS = {
  "HTTP/1.1": (t, rig) => {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
    t.teardown(() => agent.destroy());
    return async (path, { method, body }) => {
      await rig.get("a.test", { agent });
      const sent = http.request({ host: LOOPBACK, port: rig.options.httpPort, path, method, agent });
      sent.setHeader("host", "a.test").setHeader("content-length", body.length);
      return await new Promise((resolve) => {
        sent.on("response", (response) => resolve(response.resume().statusCode)).on("error", ({ code }) => resolve(code));
        sent.end(body);
      });
    };
  },
  "HTTP/2": (t, rig, ca) => {
    return async (path, { method, body }) => {
      const session = http2.connect(`https://${LOOPBACK}:${rig.options.httpsPort}`, { ca, servername: "tls.test" }).on("error", () => {});
      t.teardown(() => session.destroy());
      const headers = { ":authority": "tls.test", ":method": method, ":path": path, "content-length": body.length };
      const stream = session.request(headers, { endStream: false });
      return await new Promise((resolve) => {
        stream.on("response", (response) => resolve(response[":status"])).on("error", ({ message }) => resolve(message));
        stream.on("close", () => resolve("closed")).end(body);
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
  const rig = await openRig(t);
  const server = http2.createServer().on("stream", (stream) => onStream(stream.on("error", () => {})));
  server.on("session", (session) => t.teardown(() => session.destroy()));
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  const [pool] = service(["a.test"], { id: randomBytes(16).toString("hex"), address: LOOPBACK, port: server.address().port }).pools;
  await rig.apply({ api: { pools: [{ ...pool, httpRoutes: [{ ...pool.httpRoutes[0], h2c: true }] }] } });
  const options = { "grpc.default_authority": "a.test", "grpc.enable_http_proxy": 0 };
  const client = new grpc.Client(`${LOOPBACK}:${rig.options.httpPort}`, grpc.credentials.createInsecure(), options);
  t.teardown(() => client.close());
  const same = (bytes) => bytes;
  return () => client.makeServerStreamRequest("/test.Shop/Order", same, same, Buffer.from("x"));
}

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
