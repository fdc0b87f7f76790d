/** What the ingress accepts from clients and load balancers, and what it tells services about them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, renameSync } from "node:fs";
import http2 from "node:http2";
import { Agent } from "node:http";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import tls from "node:tls";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { parsePasswords } from "../../../src/frameworks/services/features/routes/machine/password-files.ts";
import { servePasswords } from "../../../src/ingress/passwords/server.ts";
import { Linux } from "../../support/prerequisites.ts";
import { eventually } from "../../support/time/eventually.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const BALANCER = "127.0.0.2";
const PROXY_V1 = "PROXY TCP4 203.0.113.9 198.51.100.1 40000 80\r\n";
/** The signature, the command, TCP over IPv6, the length, the addresses 2001:db8::9 and 2001:db8::1, and the ports 40000 and 443. */
const PROXY_V2 = Buffer.from(`0d0a0d0a000d0a515549540a2121002420010db8${"9".padStart(24, "0")}20010db8${"1".padStart(24, "0")}9c4001bb`, "hex");

/** Sends the header, and then a request, over TLS if `ca` is given. Returns the whole response, which is empty after a reset. */
async function send(port, { from = BALANCER, header = "", target = "a.test/headers", ca } = {}) {
  const [host, path] = target.split("/");
  const plain = connect({ host: LOOPBACK, port, localAddress: from });
  await new Promise((resolve) => plain.write(header, resolve));
  const socket = ca === undefined ? plain : tls.connect({ socket: plain, servername: host, ca });
  socket.write(`GET /${path} HTTP/1.0\r\nhost: ${host}\r\n\r\n`);
  return text(socket).catch(() => "");
}

const bodyOf = (response) => JSON.parse(response.split("\r\n\r\n")[1]);

async function openSyslog(t) {
  const syslog = createSocket("udp4").bind(0, LOOPBACK);
  t.teardown(() => syslog.close());
  await once(syslog, "listening");
  const lines = [];
  syslog.on("message", (line) => lines.push(String(line).trim()));
  return {
    lines,
    target: `${LOOPBACK}:${syslog.address().port}`,
    lineWith: (part) => eventually(part, () => lines.find((line) => line.includes(part))),
  };
}

test("the client is the last forwarded address that is not a trusted proxy", async (t) => {
  const rig = await openRig(t, { trustedProxies: [BALANCER, "198.51.100.0/24", "2001:db8:1::/48"] });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const clientOf = async (list, localAddress = BALANCER) =>
    JSON.parse(await rig.get("a.test/headers", { localAddress, headers: list && { "x-forwarded-for": list } }))["x-real-ip"];
  const cases = [
    ["192.0.2.1, 203.0.113.9, 198.51.100.7", "203.0.113.9"],
    [["192.0.2.1, 203.0.113.9", "2001:db8:1::7", "198.51.100.7"], "203.0.113.9"],
    ["198.51.100.9, 203.0.113.9", "203.0.113.9"],
    ["203.0.113.9:40000, 198.51.100.7:40001", "203.0.113.9"],
    ["2001:db8::9, 198.51.100.7", "2001:db8::9"],
    ["[2001:db8::9]:40000", "2001:db8::9"],
    ["198.51.100.9, 198.51.100.7", "198.51.100.9"],
    ["192.0.2.1, unknown", BALANCER],
    [undefined, BALANCER],
  ];
  for (const [list, client] of cases) t.is(await clientOf(list), client, String(list));
  t.is(await clientOf("203.0.113.9, 198.51.100.7", LOOPBACK), LOOPBACK);
});

test("behind a proxy that names no port, the service gets the port that the client used", async (t) => {
  const rig = await openRig(t, { trustedProxies: [BALANCER] });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const portOf = async (host, headers, localAddress = BALANCER) =>
    JSON.parse(await rig.get(`${host}/headers`, { localAddress, headers }))["x-forwarded-port"];
  t.is(await portOf("a.test", { "x-forwarded-proto": "https" }), "443");
  t.is(await portOf("a.test", { "x-forwarded-proto": "http" }), "80");
  t.is(await portOf("a.test:8443", { "x-forwarded-proto": "https" }), "8443");
  t.is(await portOf("a.test", { "x-forwarded-proto": "https", "x-forwarded-port": "444" }), "444");
  t.is(await portOf("a.test:8443", { "x-forwarded-proto": "https" }, LOOPBACK), String(rig.options.httpPort));
});

test("the PROXY protocol is accepted from the listed load balancers, and from no other address", async (t) => {
  const rig = await openRig(t, { proxyProtocol: [BALANCER] });
  const { httpPort, httpsPort } = rig.options;
  const certificate = rig.certificate("tls.test");
  await rig.apply({ web: service(["a.test", "https://tls.test"], await rig.instance("web")) }, { "tls.test": certificate });
  t.like(bodyOf(await send(httpPort, { header: PROXY_V1 })), {
    "x-real-ip": "203.0.113.9",
    "x-forwarded-for": "203.0.113.9",
    "x-forwarded-port": "80",
  });
  const secure = await send(httpsPort, { header: PROXY_V2, target: "tls.test/headers", ca: certificate.chain });
  t.like(bodyOf(secure), { "x-real-ip": "2001:db8::9", "x-forwarded-proto": "https", "x-forwarded-port": "443" });
  t.like(bodyOf(await send(httpPort, { from: LOOPBACK })), { "x-real-ip": LOOPBACK });
  t.notRegex(await send(httpPort, { from: LOOPBACK, header: PROXY_V1 }), /203\.0\.113\.9/);
});

test("with the PROXY protocol, health checks work with and without its header", async (t) => {
  const rig = await openRig(t, { proxyProtocol: [BALANCER] });
  await rig.apply({});
  for (const header of ["", PROXY_V1, PROXY_V2]) t.regex(await send(rig.options.healthPort, { header, target: "lb/readyz" }), /^HTTP\/1.. 200 /);
});

test("a client with a public address can write, and its headers keep their underscores", async (t) => {
  const rig = await openRig(t, { proxyProtocol: [BALANCER] });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  for (const method of ["GET", "POST"]) {
    const socket = connect({ host: LOOPBACK, port: rig.options.httpPort, localAddress: BALANCER });
    socket.write(`PROXY TCP4 11.0.0.9 11.0.0.1 40000 80\r\n${method} /headers HTTP/1.0\r\nhost: a.test\r\napi_key: 7\r\n\r\n`);
    t.like(bodyOf(await text(socket)), { api_key: "7", "x-real-ip": "11.0.0.9" });
  }
});

test("an ingress is not ready while writes cannot reach their second step", async (t) => {
  const syslog = await openSyslog(t);
  const rig = await openRig(t, { accessLog: syslog.target });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  const readiness = () => rig.request("any/readyz", { port: rig.options.healthPort, headers: { "x-real-ip": "192.0.2.1" } });
  const socket = join(rig.options.directory, "writes.sock");
  renameSync(socket, `${socket}.away`);
  t.like(await readiness(), { status: 503, body: "not ready: HAProxy cannot connect to its own sockets\n" });
  renameSync(`${socket}.away`, socket);
  t.like(await readiness(), { status: 200, body: "ok\n" });
  t.is(await rig.get("a.test/readyz", { method: "POST", body: "x" }), "webx");
  await syslog.lineWith("POST /readyz");
  t.false(syslog.lines.some((line) => line.includes("GET /readyz")));
});

test.skipIf(Linux.missing)("a core file of HAProxy has none of its memory", async (t) => {
  const rig = await openRig(t);
  t.is(readFileSync(`/proc/${await rig.worker()}/coredump_filter`, "utf8"), "00000000\n");
});

test("the access log names the real client and the service of a request or TCP connection", async (t) => {
  const { target, lineWith } = await openSyslog(t);
  const rig = await openRig(t, { accessLog: target, proxyProtocol: ["127.0.0.3"], trustedProxies: [BALANCER] });
  const [port] = await freePorts(1);
  await rig.apply({ "/shop/db": service([port], await rig.instance("db")) });
  await rig.apply({ "/shop/db": service([port], await rig.instance("db")), "/shop/web": service(["a.test"], await rig.instance("web")) });
  const forwarded = { localAddress: BALANCER, headers: { "x-forwarded-for": "192.0.2.7" } };
  await rig.get("a.test/page", forwarded);
  await rig.get(`a.test/form?${"x".repeat(3_000)}`, { ...forwarded, method: "POST", body: "x" });
  await rig.get("b.test/missing", forwarded);
  t.regex(await lineWith("GET /page"), /: 192\.0\.2\.7:\d+ .* 200 .*\{a\.test\} "GET \/page HTTP\/1\.1" service=\/shop\/web$/);
  t.regex(await lineWith("POST /form"), new RegExp(`: 192\\.0\\.2\\.7:[1-9]\\d* .* port-${rig.options.httpPort} slot-`));
  t.regex(await lineWith("POST /form"), / service=\/shop\/web$/);
  t.regex(await lineWith("GET /missing"), /: 192\.0\.2\.7:\d+ .* 404 .* service=-$/);
  t.regex(await send(port, { from: "127.0.0.3", header: PROXY_V1, target: "db/" }), /db$/);
  t.regex(await lineWith(`port-${port}`), /: 203\.0\.113\.9:40000 .* service=\/shop\/db$/);
  await send(rig.options.httpPort, { from: LOOPBACK, header: "no request\r\n\r\n" });
  t.regex(await lineWith("BADREQ"), /: 127\.0\.0\.1:\d+ .* 400 /);
});

test("64 KiB of headers reach the service over HTTP/1 and HTTP/2, and the limit is an option", async (t) => {
  const cookies = (count) => Array.from({ length: count }, (_, index) => `c${index}=`.padEnd(360, "x"));
  const rig = await openRig(t);
  const certificate = rig.certificate("tls.test");
  const services = { web: service(["a.test", "https://tls.test"], await rig.instance("web")) };
  await rig.apply(services, { "tls.test": certificate });
  const cookie = cookies(180).join("; ");
  t.is(JSON.parse(await rig.get("a.test/headers", { headers: { cookie } })).cookie, cookie);
  const options = { ca: certificate.chain, servername: "tls.test", maxSendHeaderBlockLength: 1_048_576 };
  const session = http2.connect(`https://${LOOPBACK}:${rig.options.httpsPort}`, options);
  t.teardown(() => session.destroy());
  t.is(JSON.parse(await text(session.request({ ":authority": "tls.test", ":path": "/headers", cookie: cookies(180) }))).cookie, cookie);

  const larger = { headers: { cookie: cookies(300).join("; ") } };
  t.not(await rig.get("a.test", larger).catch(() => "reset"), "web");
  const generous = await openRig(t, { maxHeaderSize: 131_072 });
  await generous.apply(services);
  t.is(await generous.get("a.test", larger), "web");
});

test("a request may have 256 header fields besides those that the ingress adds", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  // With host, connection and content-length.
  const withFields = (count) => ({ "content-length": 0, ...Object.fromEntries(Array.from({ length: count - 3 }, (_, i) => [`h${i}`, "x"])) });
  for (const method of ["GET", "POST"]) {
    t.is(await rig.get("a.test", { method, headers: withFields(256) }), "web");
    t.is(await rig.get("a.test", { method, headers: withFields(300) }), 400);
  }
});

test("a service gets the address of an IPv6 client", async (t) => {
  const rig = await openRig(t, { ip: "::1" });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  t.like(JSON.parse(await rig.get("a.test/headers", { host: "::1" })), { "x-real-ip": "::1", "x-forwarded-for": "::1" });
});

test("the access log has one line with the service for a refusal, a password check, and a request to an old worker", async (t) => {
  const { target, lines, lineWith } = await openSyslog(t);
  const rig = await openRig(t, { accessLog: target });
  await using _daemon = await servePasswords(rig.options.directory, () => rig.ingress.table);
  const web = service(["a.test", "login.test", "closed.test"], await rig.instance("web"));
  web.pools[0].httpRoutes[1].users = parsePasswords(Buffer.from("ann:$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.")).value;
  web.pools[0].httpRoutes[2].allow = ["192.0.2.0/24"];
  await rig.apply({ "/web": web });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  t.is(await rig.get("a.test/plain", { agent }), "web");
  t.is(await rig.get("closed.test/forbidden"), 403);
  t.is(await rig.get("login.test/anonymous"), 401);
  t.is(await rig.get("login.test/wrong", { auth: "ann:wrong" }), 401);
  for (const path of ["first", "second"]) t.is(await rig.get(`login.test/${path}`, { auth: "ann:secret" }), "web");
  await rig.apply({ "/web": web, "/db": service(await freePorts(1)) });
  t.like(await rig.request("a.test/old", { agent }), { body: "web", isReused: true });
  await eventually("the end of the old worker", async () => (await rig.haproxy.processes()).oldWorkers.length === 0);
  for (const path of ["plain", "forbidden", "anonymous", "wrong", "first", "second", "old"]) {
    t.regex(await lineWith(`GET /${path} `), /: 127\.0\.0\.1:\d+ .* service=\/web$/);
    t.is(lines.filter((line) => line.includes(`GET /${path} `)).length, 1, path);
  }
});

test("the error of a refused command has no digests of passwords", async (t) => {
  const { haproxy } = await openRig(t);
  const { message } = await t.throwsAsync(haproxy.control.run({ line: "set map missing.map a.test/ |slot-0|||KEY|DIGEST" }));
  t.regex(message, /set map missing\.map a\.test/);
  t.notRegex(message, /KEY|DIGEST/);
});

test("a port whose IPv6 side another program has serves IPv4, also after an upgrade, and the others keep both", async (t) => {
  const rig = await openRig(t, { ip: "0.0.0.0" });
  const [taken, free] = await freePorts(2);
  for (const port of [rig.options.httpPort, taken]) {
    const other = createServer().listen({ host: "::1", port, ipv6Only: true });
    t.teardown(() => other.close());
    await once(other, "listening");
  }
  const web = await rig.instance("web");
  rig.options.ip = "::";
  // The second daemon adopts an HAProxy that has IPv6 sockets of its own.
  for (let start = 0; start < 2; start++) {
    await rig.startDaemon();
    await rig.apply({ web: service(["a.test", taken, free], web) });
    t.deepEqual([await rig.get("a.test"), await rig.get("any", { port: taken })], ["web", "web"]);
    t.is(await rig.get("any", { host: "::1", port: free }), "web");
  }
});
