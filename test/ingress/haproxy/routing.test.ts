import { createSocket } from "node:dgram";
import { once } from "node:events";
import http2 from "node:http2";
import { text } from "node:stream/consumers";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

for (const when of ["at a start", "at run time"]) {
  test(`a request goes to its host's longest path prefix, or to a wildcard, with routes added ${when}`, async (t) => {
    const rig = await openRig(t);
    if (when === "at run time") await rig.apply({});
    await rig.apply({
      web: service(["shop.test"], await rig.instance("web")),
      api: service(["shop.test/api", "own.shop.test/api"], await rig.instance("api")),
      any: service(["*.shop.test"], await rig.instance("any")),
      down: service(["down.test"]),
    });
    const expected = [
      ["web", "shop.test", "SHOP.test.:8088/", "shop.test/apis", "shop.test/?/api", "shop.test/a..b"],
      ["api", "shop.test/api", "shop.test/api?x", "shop.test/api/v1", "own.shop.test/api/"],
      ["any", "a.shop.test/api"],
      [404, "a.b.shop.test", "own.shop.test", "shop.test.other"],
      [400, "own.shop.test/api/../admin", "own.shop.test/api/%2E%2e%2fadmin", "own.shop.test/api/..;/admin"],
      [503, "down.test"],
    ];
    for (const [result, ...targets] of expected) for (const target of targets) t.is(await rig.get(target), result, target);
    // Newer versions of HAProxy reject these hosts themselves.
    for (const host of ["own.shop.test/api", "other.test,shop.test"])
      t.true([400, 404].includes(await rig.get("/admin", { headers: { host } })), host);
  });
}

test("the host * gets the requests for names and addresses without routes of their own", async (t) => {
  const rig = await openRig(t);
  await rig.apply({ api: service(["a.test/api", "*.b.test"], await rig.instance("api")), rest: service(["*"], await rig.instance("rest")) });
  const expected = { "192.0.2.1/x": "rest", localhost: "rest", "b.test": "rest", "x.b.test": "api", "a.test/api": "api", "a.test": 404 };
  for (const [target, result] of Object.entries(expected)) t.is(await rig.get(target), result, target);
});

test("only a trusted proxy can set the forwarding headers", async (t) => {
  const rig = await openRig(t, { trustedProxies: ["127.0.0.2/32"] });
  await rig.apply({ web: service(["a.test", "https://tls.test"], await rig.instance("web")) });
  const names = ["Forwarded", "X-Forwarded-Host", "X-Forwarded-Prefix", "X_Forwarded_For", "X-Real-IP", "Proxy"];
  const claimed = { "x-forwarded-for": "192.0.2.1, 192.0.2.2", "x-forwarded-proto": "https", "x-forwarded-port": "443" };
  const headers = { ...Object.fromEntries(names.map((name) => [name, "forged"])), ...claimed };
  const response = await rig.request("a.test/headers", { headers });
  t.deepEqual(JSON.parse(response.body), {
    connection: "close",
    host: "a.test",
    "x-forwarded-for": LOOPBACK,
    "x-forwarded-host": "a.test",
    "x-forwarded-port": String(rig.options.httpPort),
    "x-forwarded-proto": "http",
    "x-real-ip": LOOPBACK,
    "x-request-id": response.headers["x-request-id"],
  });
  t.is(await rig.get("tls.test", { headers }), 308);
  t.like(JSON.parse(await rig.get("tls.test/headers", { headers, localAddress: "127.0.0.2" })), { ...claimed, "x-real-ip": "192.0.2.2" });
});

test("a route with TLS serves HTTP/2, and redirects HTTP except for ACME challenges", async (t) => {
  const rig = await openRig(t);
  const { httpsPort } = rig.options;
  const services = { web: service(["https://a.test"], await rig.instance("web")) };
  await rig.apply(services);
  await rig.apply(services, {}, { "-token": "-token.print" });
  t.is(await rig.get("a.test/.well-known/acme-challenge/-token"), "-token.print");
  t.like(await rig.request("a.test:80/x?y=%20"), { status: 308, headers: { location: `https://a.test:${httpsPort}/x?y=%20` } });

  const certificate = rig.certificate("a.test");
  await rig.apply(services, { "a.test": certificate });
  t.is(await rig.get("a.test/.well-known/acme-challenge/-token"), 308);
  const session = http2.connect(`https://${LOOPBACK}:${httpsPort}`, { ca: certificate.chain, servername: "a.test" });
  t.teardown(() => session.destroy());
  t.like(JSON.parse(await text(session.request({ ":authority": "a.test", ":path": "/headers" }))), { "x-forwarded-proto": "https" });
});

test("certificates are added and renewed without a reload, and each serves only its own host", async (t) => {
  const rig = await openRig(t);
  const services = { web: service(["https://a.test", "https://b.test", "https://*.c.test"], await rig.instance("web")) };
  const [first, renewed, wildcard] = [rig.certificate("a.test", "b.test"), rig.certificate("a.test"), rig.certificate("*.c.test")];
  await rig.apply(services, { "a.test": first });
  const worker = await rig.worker();
  t.is(await rig.get("a.test", { ca: first.chain }), "web");
  await t.throwsAsync(rig.get("b.test", { ca: first.chain }), { message: /unrecognized name/ });

  await rig.apply(services, { "a.test": renewed, "*.c.test": wildcard });
  t.is(await rig.get("a.test", { ca: renewed.chain }), "web");
  t.is(await rig.get("x.c.test", { ca: wildcard.chain }), "web");
  await rig.apply(services, { "a.test": renewed });
  await t.throwsAsync(rig.get("x.c.test", { ca: wildcard.chain }), { message: /unrecognized name/ });
  t.is(await rig.worker(), worker);
  await rig.apply(services);
  await t.throwsAsync(rig.get("a.test", { ca: renewed.chain }), { message: /unrecognized name/ });
});

test("a certificate that is too large for a command is served", async (t) => {
  const rig = await openRig(t);
  const services = { web: service(["https://a.test"], await rig.instance("web")) };
  const large = rig.certificate("a.test", ...Array.from({ length: 300 }, (_, i) => `${"x".repeat(50)}${i}.test`));
  await rig.apply(services);
  await rig.apply(services, { "a.test": large });
  t.is(await rig.get("a.test", { ca: large.chain }), "web");
});

test("a certificate that HAProxy rejects blocks no other, and its predecessor stays", async (t) => {
  const rig = await openRig(t);
  const services = { web: service(["https://a.test", "https://b.test"], await rig.instance("web")) };
  const [a, b] = [rig.certificate("a.test"), rig.certificate("b.test")];
  const mismatched = { chain: b.chain, key: a.key };
  await rig.apply(services, { "b.test": mismatched, "a.test": a });
  t.is(await rig.get("a.test", { ca: a.chain }), "web");
  await rig.apply(services, { "b.test": mismatched, "a.test": mismatched });
  t.is(await rig.get("a.test", { ca: a.chain }), "web");
  t.deepEqual(
    rig.warnings.map(({ host }) => host),
    ["b.test", "a.test"],
  );
});

test("text in the table never becomes HAProxy syntax, and an invalid entry blocks no other", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const certificate = rig.certificate("a.test");
  for (const bad of ["x\nbackend slot-0", "x; clear map haproxy-config/hosts.map", "x\n", "x <<", '"${PATH}"', "#1"]) {
    const backends = [{ id: bad }, { address: bad }, { address: `::1%${bad}` }, { port: bad }].map((part) => ({ ...web, ...part }));
    const [pool] = service([bad, `a.test/${bad}`, "a.test"], web, ...backends).pools;
    const services = { [bad]: { pools: [{ ...pool, name: bad, tcpPorts: [bad, 0, 1.5] }] } };
    await rig.apply(services, { [bad]: certificate, "b.test": { ...certificate, key: `\n\n${bad}` } }, { [bad]: "x", token: bad });
    t.is(await rig.get("a.test"), "web", bad);
    t.is(await rig.get("a.test/.well-known/acme-challenge/token"), "web", bad);
    t.true(rig.warnings.some(({ key }) => key === bad));
  }
  t.like(await rig.haproxy.processes(), { reloads: 1 });
});

test("a request moves on from an instance that refuses it, but is never sent twice", async (t) => {
  const rig = await openRig(t);
  const [one, two] = [await rig.instance("got "), await rig.instance("got ")];
  const [closed] = await freePorts(1);
  await rig.apply({ web: service(["a.test"], { ...one, port: closed }, one, two) });
  for (const body of ["1", "2", "3"]) t.is(await rig.get("a.test", { method: "POST", body }), `got ${body}`);
  const broken = rig.get("a.test/hold", { method: "POST" });
  (await eventually("the request", () => rig.held[0])).destroy();
  t.is(await broken, 502);
  t.is(rig.held.length, 1);
});

test("the access log gets the host, path and status of a request", async (t) => {
  await using syslog = createSocket("udp4").bind(0, LOOPBACK);
  await once(syslog, "listening");
  const lines = [];
  syslog.on("message", (line) => lines.push(String(line)));
  const rig = await openRig(t, { accessLog: `${LOOPBACK}:${syslog.address().port}` });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  await rig.get("a.test/page");
  t.regex(await eventually("the line", () => lines.find((line) => line.includes("GET /page"))), / 200 .*\{a\.test\}/);
});
