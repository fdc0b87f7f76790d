/** TLS connections that a real HAProxy passes to instances by their server name. */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http2 from "node:http2";
import https from "node:https";
import { connect } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import tls from "node:tls";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { CONFIG_FILE } from "../../../src/ingress/haproxy/names.ts";
import { eventually } from "../../support/time/eventually.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const OTHER_ADDRESS = "127.0.0.2";

/** It greets with its name, and then echoes. */
async function tlsInstance(t, rig, name) {
  const { chain, key } = (rig.own ??= rig.certificate("own.test"));
  const server = tls.createServer({ cert: chain, key }, (socket) => {
    socket.on("error", () => {}).write(name);
    socket.pipe(socket);
  });
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  return { id: randomBytes(16).toString("hex"), address: LOOPBACK, port: server.address().port };
}

function passed(host, backends, { plain, isPrimary, ...more } = {}) {
  const pool = (passthrough, backends) => {
    return { name: passthrough, httpRoutes: [{ host, path: "/", tls: false, passthrough, ...more }], tcpPorts: [], backends, isPrimary };
  };
  return { pools: [pool("tls", backends), ...(plain === undefined ? [] : [pool("http", [plain])])] };
}

/** `greeting` is "refused" if the handshake fails. */
async function open(t, rig, servername, more = {}) {
  const socket = tls.connect({ host: LOOPBACK, port: rig.options.httpsPort, servername, rejectUnauthorized: false, ...more });
  t.teardown(() => socket.destroy());
  const chunks = socket[Symbol.asyncIterator]();
  const read = () =>
    chunks.next().then(
      ({ value = "refused" }) => String(value),
      () => "refused",
    );
  return { greeting: await read(), read, echo: (message) => (socket.write(message), read()), close: () => socket.destroy() };
}

async function greeting(t, rig, servername, more?) {
  const connection = await open(t, rig, servername, more);
  connection.close();
  return connection.greeting;
}

test.serial("the server name chooses between an instance's certificate and the ingress's, as the host does for HTTP", async (t) => {
  const syslog = createSocket("udp4").bind(0, LOOPBACK);
  t.teardown(() => syslog.close());
  await once(syslog, "listening");
  const lines = [];
  syslog.on("message", (line) => lines.push(String(line)));
  const rig = await openRig(t, { accessLog: `${LOOPBACK}:${syslog.address().port}` });
  const certificate = rig.certificate("*.a.test");
  const ca = certificate.chain;
  const table = {
    shop: service(["https://*.a.test", "plain.b.test"], await rig.instance("shop")),
    blog: passed("blog.a.test", [await tlsInstance(t, rig, "blog")], { plain: await rig.instance("plain blog") }),
    sites: passed("*.b.test", [await tlsInstance(t, rig, "sites")], { except: ["granted.b.test"] }),
    rest: passed("*", [await tlsInstance(t, rig, "rest")], { except: ["granted.test"] }),
  };
  await rig.apply(table, { "*.a.test": certificate });
  const expected = {
    ...{ "blog.a.test": "blog", "BLOG.a.test.": "blog", "x.b.test": "sites", "x.y.b.test": "rest", other: "rest", "": "rest" },
    ...{ "plain.b.test": "refused", "granted.b.test": "refused", "granted.test": "refused", "x.granted.test": "refused" },
  };
  for (const [name, result] of Object.entries(expected)) t.is(await greeting(t, rig, name), result, name);
  t.is(await rig.get("blog.a.test/.well-known/acme-challenge/token"), "plain blog");
  t.like(await rig.request("x.b.test/y"), { status: 308, headers: { location: `https://x.b.test:${rig.options.httpsPort}/y` } });

  const socket = tls.connect({
    host: LOOPBACK,
    port: rig.options.httpsPort,
    servername: "shop.a.test",
    ca,
    ALPNProtocols: ["h2"],
    localAddress: OTHER_ADDRESS,
  });
  const session = http2.connect("https://shop.a.test", { createConnection: () => socket });
  t.teardown(() => session.destroy());
  const headers = JSON.parse(await text(session.request({ ":path": "/headers" })));
  t.like(headers, { "x-real-ip": OTHER_ADDRESS, "x-forwarded-proto": "https", "x-forwarded-port": String(rig.options.httpsPort) });
  const [reused] = await once(session.request({ ":authority": "blog.a.test" }).resume(), "response");
  t.is(reused[":status"], 421);
  await eventually("both kinds of log lines", () =>
    [/127.0.0.1:\d+ .* tls-\d.*=blog/, /127.0.0.2:\d+ .*=shop/].every((line) => line.test(lines.join("\n"))),
  );
});

test.serial("the allowed addresses apply to both ports, also behind a PROXY header and to a ClientHello in pieces", async (t) => {
  const balancer = "127.0.0.3";
  const rig = await openRig(t, { proxyProtocol: [balancer] });
  const certificate = rig.certificate("shop.test");
  const [instance, plain] = [await tlsInstance(t, rig, "blog"), await rig.instance("plain")];
  const shop = { owner: "other", ...service(["https://shop.test"], plain) };
  const apply = (allow) => rig.apply({ shop, blog: passed("blog.test", [instance], { allow, plain }) }, { "shop.test": certificate });
  await apply([OTHER_ADDRESS, "203.0.113.0/24"]);
  const localAddress = OTHER_ADDRESS;
  t.deepEqual([await greeting(t, rig, "blog.test"), await greeting(t, rig, "blog.test", { localAddress })], ["refused", "blog"]);
  t.deepEqual([await rig.get("blog.test"), await rig.get("blog.test", { localAddress })], [403, "plain"]);
  const through = (client) => {
    const socket = connect({ host: LOOPBACK, port: rig.options.httpsPort, localAddress: balancer, noDelay: true }).on("error", () => {});
    t.teardown(() => socket.destroy());
    socket.write(`PROXY TCP4 ${client} 198.51.100.1 40000 443\r\n`);
    // A request to the health port lets HAProxy read the first piece by itself.
    const write = (chunk, _encoding, done) =>
      socket.write(chunk.subarray(0, 20), () => {
        const health = fetch(`http://${LOOPBACK}:${rig.options.healthPort}/livez`).then((response) => response.text());
        void health.catch(String).then(() => socket.write(chunk.subarray(20), () => done()));
      });
    const pieces = new Duplex({ write, read() {} });
    socket.on("data", (chunk) => pieces.push(chunk)).on("close", () => pieces.push(null));
    return pieces;
  };
  t.is(await greeting(t, rig, "blog.test", { socket: through("203.0.113.9") }), "blog");
  t.is(await greeting(t, rig, "blog.test", { socket: through("192.0.2.9") }), "refused");
  const ended = tls.connect({ socket: through("192.0.2.9"), servername: "shop.test", ca: certificate.chain });
  ended.write("GET /headers HTTP/1.0\r\nhost: shop.test\r\n\r\n");
  t.regex(await text(ended), /"x-real-ip":"192.0.2.9"/);
  await apply(["not a range"]);
  t.is(await greeting(t, rig, "blog.test", { localAddress }), "refused");
});

test.serial("only the first and the last route reload, and connections outlast reloads and drain", async (t) => {
  const rig = await openRig(t);
  const certificate = rig.certificate("shop.test");
  const shop = service(["https://shop.test"], await rig.instance("shop"));
  const apply = (more) => rig.apply({ shop, ...more }, { "shop.test": certificate });
  const getShop = () => rig.get("shop.test", { ca: certificate.chain });
  const inspectsHellos = () => readFileSync(join(rig.options.directory, CONFIG_FILE), "utf8").includes("ssl_sni");
  const [old, next] = [await tlsInstance(t, rig, "old"), await tlsInstance(t, rig, "next")];
  await apply({});
  t.false(inspectsHellos());
  const kept = { ca: certificate.chain, servername: "shop.test", agent: new https.Agent({ keepAlive: true }) };
  t.teardown(() => kept.agent.destroy());
  await rig.get("shop.test", kept);
  await apply({ blog: passed("blog.test", [old]) });
  t.is(await rig.get("blog.test", kept), 421, "over a connection of the old worker");
  const worker = await rig.worker();
  const first = await open(t, rig, "blog.test");
  await apply({ blog: passed("blog.test", [next]), wiki: passed("wiki.test", [next]) });
  const second = await open(t, rig, "wiki.test");
  t.deepEqual([first.greeting, second.greeting, await greeting(t, rig, "blog.test"), await getShop()], ["old", "next", "next", "shop"]);
  t.deepEqual([await rig.worker(), rig.ingress.status().draining, await first.echo("still")], [worker, [old.id], "still"]);
  first.close();
  await rig.untilDraining();

  const accepted = connect(rig.options.httpsPort, LOOPBACK);
  await once(accepted, "connect");
  // HAProxy accepts connections in order.
  await getShop();
  await apply({});
  t.false(inspectsHellos());
  const late = tls.connect({ socket: accepted, servername: "shop.test", ca: certificate.chain });
  late.write("GET /hold HTTP/1.0\r\nhost: shop.test\r\n\r\n");
  await eventually("the request", () => rig.held.length > 0);
  await rig.untilDraining(next);
  rig.held[0].end("late");
  t.regex(await text(late), /late$/);
  t.deepEqual([await second.echo("still"), await greeting(t, rig, "wiki.test"), await getShop()], ["still", "refused", "shop"]);
});

test.serial("a former primary loses its connections, also in an old worker whose slots differ", async (t) => {
  const rig = await openRig(t);
  const [a, b, c] = [await tlsInstance(t, rig, "a"), await tlsInstance(t, rig, "b"), await tlsInstance(t, rig, "c")];
  const db = (primary) => passed("db.test", [primary], { isPrimary: true });
  await rig.apply({ db: db(a), blog: passed("blog.test", [c]) });
  const [early, unrelated] = [await open(t, rig, "db.test"), await open(t, rig, "blog.test")];
  const blog = passed("blog.test", []);
  const port = service(await freePorts(1));
  await rig.apply({ blog, db: db(a), port });
  const late = await open(t, rig, "db.test");
  await rig.apply({ blog, db: db(b), port });
  t.deepEqual([early.greeting, late.greeting, await early.read(), await late.read()], ["a", "a", "refused", "refused"]);
  t.is(await unrelated.echo("still"), "still");
});
