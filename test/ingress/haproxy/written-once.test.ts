/** A client is never asked to repeat a write that an instance may have carried out. */
import http from "node:http";
import http2 from "node:http2";
import ava from "ava";
import { IngressTools } from "../../support/hosts/host-programs.ts";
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

test("an upload on a new connection gets its 502 without a second step, which could lose an instance's early refusal", async (t) => {
  const { rig, failed } = await failingService(t, "HTTP/1.1");
  for (const close of ["destroy", "resetAndDestroy"]) t.is(await rig.get(`a.test/${close}/late`, { ...POST, body: LARGE }), 502);
  const frontends = await rig.haproxy.control.stats({ of: "frontends", columns: ["stot"] });
  t.deepEqual([failed().length, frontends.find(({ proxy }) => proxy === "second-step").stot], [2, 0]);
});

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
