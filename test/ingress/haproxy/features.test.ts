/** What a route does besides forwarding, in a real HAProxy. */
import { hash, randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { parsePasswords } from "../../../src/frameworks/services/features/routes/machine/password-files.ts";
import { MIN_UNUSED_LISTS } from "../../../src/ingress/access-lists.ts";
import { servePasswords } from "../../../src/ingress/passwords/server.ts";
import { eventually } from "../../support/time/eventually.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const usersOf = (file) => parsePasswords(Buffer.from(file)).value;
const login = (credentials) => ({ headers: { authorization: `Basic ${Buffer.from(credentials).toString("base64")}` } });
const backendAt = (port) => ({ id: randomBytes(16).toString("hex"), address: LOOPBACK, port });

/** `features` is keyed by the routes of `service`. */
function routed(features, ...backends) {
  const [pool] = service(Object.keys(features), ...backends).pools;
  return { pools: [{ ...pool, httpRoutes: pool.httpRoutes.map((route, index) => ({ ...route, ...Object.values(features)[index] })) }] };
}

/** It responds with the prefix and the URL that it has received. */
async function mirror(t) {
  const server = http.createServer(({ url, headers }, response) => response.end(`${headers["x-forwarded-prefix"] ?? "-"} ${url}`));
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return backendAt(server.address().port);
}

/** Features that are added to a running worker must not need a reload. */
function testBothWays(title, run, settings = {}) {
  for (const when of ["at a start", "at run time"]) {
    test.serial(`${title}, ${when}`, async (t) => {
      const rig = await openRig(t, settings);
      if (when === "at run time") await rig.apply({});
      const worker = await rig.worker();
      await run(t, rig);
      if (when === "at run time") t.is(await rig.worker(), worker);
      t.deepEqual(rig.warnings, []);
    });
  }
}

testBothWays("a route asks for a password, and follows a change of its users", async (t, rig) => {
  const web = await rig.instance("web");
  const users = usersOf(`ann:pä ss:|;%[src]\r\nbob:{SHA}${hash("sha1", "secret", "base64")}\n`);
  await rig.apply({ web: routed({ "a.test": { users }, "b.test": { users: usersOf("cy:other") } }, web) }, {}, { token: "token.print" });
  const challenge = await rig.request("a.test");
  t.is(challenge.status, 401);
  t.regex(challenge.headers["www-authenticate"], /^Basic realm="restricted"/);
  for (const credentials of ["ann:pä ss:|;%[src]", "bob:secret"]) t.is(await rig.get("A.test.:80", login(credentials)), "web");
  for (const credentials of ["ann:secret", "bob:secret ", "bob:", ":", "bob", "cy:other"]) t.is(await rig.get("a.test", login(credentials)), 401);
  t.is(await rig.get("a.test", { headers: { authorization: "Bearer secret" } }), 401);
  t.is(await rig.get("a.test/.well-known/acme-challenge/token"), "token.print");
  await rig.apply({ web: routed({ "a.test": { users: usersOf("bob:new") } }, web) });
  t.is(await rig.get("a.test", login("bob:secret")), 401);
  t.is(await rig.get("a.test", login("bob:new")), "web");
});

const HASHED =
  "ann:$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.\nbob:$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a\ncy:$1$saltsalt$9xy1btjgzLYfb7hivXtC//";

testBothWays("the daemon checks a slow hash once, and the request then continues with its body", async (t, rig) => {
  const web = await rig.instance("web");
  // With several owners, HAProxy also counts the requests of each.
  const other = { owner: "other", ...service(["other.test"], web) };
  const apply = (file) => rig.apply({ other, web: routed({ "a.test/api": { users: usersOf(file), stripPrefix: true, allow: [LOOPBACK] } }, web) });
  await apply(HASHED);
  {
    await using _daemon = await servePasswords(rig.options.directory, () => rig.ingress.table);
    const wrong = ["ann:wrong", "bob:", ":", "nobody:secret", `ann:${"x".repeat(255)}`, `ann:${"x".repeat(9_000)}`];
    for (const credentials of wrong) t.is(await rig.get("a.test/api", login(credentials)), 401, credentials.slice(0, 20));
    t.is(await rig.get("a.test/api"), 401);
    const body = "x".repeat(200_000);
    t.is(await rig.get("a.test/api", { ...login("ann:secret"), method: "POST", body }), `web${body}`);
    const burst = await Promise.all(Array.from({ length: 30 }, () => rig.get("a.test/api/headers", login("bob:secret"))));
    for (const headers of burst) t.like(JSON.parse(headers), { "x-forwarded-prefix": "/api", "x-real-ip": LOOPBACK });
    await apply(HASHED.replace("ann", "dee"));
    t.is(await rig.get("a.test/api", login("ann:secret")), 401);
    t.is(await rig.get("a.test/api", login("bob:secret")), "web");
  }
  t.is(await rig.get("a.test/api", login("bob:secret")), "web");
  t.is(await rig.get("a.test/api", login("cy:secret")), 503);
});

test.serial("a host with TLS asks for no password over HTTP", async (t) => {
  const rig = await openRig(t, { trustedProxies: [LOOPBACK] });
  const certificate = rig.certificate("a.test");
  await rig.apply({ web: routed({ "https://a.test": { users: usersOf("ann:x") } }, await rig.instance("web")) }, { "a.test": certificate });
  t.like(await rig.request("a.test/x", { headers: { "x-forwarded-port": "81" } }), {
    status: 308,
    headers: { location: `https://a.test:${rig.options.httpsPort}/x` },
  });
  t.like(await rig.request("a.test/x", { headers: { "x-forwarded-port": "80" } }), { status: 308, headers: { location: "https://a.test/x" } });
  t.is(await rig.get("a.test", { ca: certificate.chain }), 401);
  t.is(await rig.get("a.test", { ca: certificate.chain, ...login("ann:x") }), "web");
});

testBothWays(
  "a route accepts only the addresses in its ranges",
  async (t, rig) => {
    const allow = ["10.64.0.0/10", "192.0.2.7", "2001:db8:8000::/33", "::ffff:198.51.100.0/120"];
    const routes = { "a.test": { allow }, "v4.test": { allow: ["0.0.0.0/0"] }, "v6.test": { allow: ["::/0"] }, "closed.test": { allow: [] } };
    await rig.apply({ web: routed(routes, await rig.instance("web")) });
    const from = (host, address) => rig.get(host, { headers: { "x-forwarded-for": address } });
    const inside = ["10.64.0.0", "10.127.255.255", "192.0.2.7", "::ffff:192.0.2.7", "198.51.100.9", "2001:db8:8000::", "2001:db8:ffff::1"];
    const outside = ["10.63.255.255", "10.128.0.0", "192.0.2.6", "2001:db8:7fff::1", "a40::1", "32.1.13.184", "unknown"];
    for (const address of inside) t.is(await from("a.test", address), "web", address);
    for (const address of outside) t.is(await from("a.test", address), 403, address);
    t.deepEqual(await Promise.all(["v4.test", "v6.test"].map((host) => from(host, "203.0.113.1"))), ["web", 403]);
    t.deepEqual(await Promise.all(["v4.test", "v6.test"].map((host) => from(host, "2001:db8::1"))), [403, "web"]);
    t.is(await rig.get("a.test", { localAddress: "127.0.0.2", headers: { "x-forwarded-for": "192.0.2.7", "x-real-ip": "192.0.2.7" } }), 403);
    t.is(await rig.get("closed.test"), 503);
  },
  { trustedProxies: [LOOPBACK] },
);

test.serial("an IPv6 address that embeds an IPv4 address is not taken for it, unless it is a mapped address", async (t) => {
  const rig = await openRig(t, { trustedProxies: [LOOPBACK] });
  await rig.apply({ web: routed({ "v4.test": { allow: ["0.0.0.0/0"] }, "v6.test": { allow: ["::/0"] } }, await rig.instance("web")) });
  const from = (address) => Promise.all(["v4.test", "v6.test"].map((host) => rig.get(host, { headers: { "x-forwarded-for": address } })));
  for (const address of ["::1", "::10.70.0.1", "2002:a46:1::"]) t.deepEqual(await from(address), [403, "web"], address);
  t.deepEqual(await from("::ffff:10.70.0.1"), ["web", 403]);
});

test.serial("no request passes or fails wrongly while lists of addresses change, and unused lists leave the worker", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const users = usersOf(Array.from({ length: 100 }, (_, index) => `user${index}:secret`).join("\n"));
  const long = Array.from({ length: 63 }, (_, index) => `2001:db8::${index}`);
  const apply = (round) => rig.apply({ web: routed({ "a.test": { allow: [`10.0.0.${round}`, ...long.slice(1), LOOPBACK], users } }, web) });
  await rig.apply({});
  await apply(0);
  const worker = await rig.worker();
  const results = new Set();
  const done = new AbortController();
  t.teardown(() => done.abort());
  const clients = [LOOPBACK, "127.0.0.2"].map(async (localAddress) => {
    while (!done.signal.aborted) results.add(`${localAddress} ${await rig.get("a.test", { localAddress, ...login("user99:secret") })}`);
  });
  for (let round = 1; round <= MIN_UNUSED_LISTS + 8; round++) await apply(round);
  done.abort();
  await Promise.all(clients);
  t.deepEqual([...results].sort(), [`${LOOPBACK} web`, "127.0.0.2 403"]);
  await rig.haproxy.control.run({ line: "show map", success: /access\.map.*curr_ver=1 .*entry_cnt=\d{3}\b/ });
  t.is(await rig.worker(), worker);
});

test.serial("a public port accepts only the addresses in its ranges, which change without a reload", async (t) => {
  const rig = await openRig(t);
  const [port] = await freePorts(1);
  const [pool] = service([port], await rig.instance("web")).pools;
  const answers = () =>
    Promise.all(["127.0.0.2", "127.0.0.4"].map((localAddress) => rig.get("a.test", { port, localAddress }).catch(() => "refused")));
  const expectations = [
    [["127.0.0.2/31"], ["web", "refused"]],
    [["127.0.0.4"], ["refused", "web"]],
    [undefined, ["web", "web"]],
    [[], ["refused", "refused"]],
  ];
  const workers = new Set();
  for (const [allow, expected] of expectations) {
    await rig.apply({ db: { pools: [{ ...pool, allowByPort: allow && { [port]: allow } }] } });
    t.deepEqual(await answers(), expected);
    workers.add(await rig.worker());
  }
  t.is(workers.size, 1);
});

testBothWays("no other spelling of a protected path reaches the service", async (t, rig) => {
  await rig.apply({ web: routed({ "a.test": {}, "a.test/admin": { users: usersOf("ann:x") }, "a.test/admin/public": {} }, await mirror(t)) });
  const statusOf = async (target) => {
    const socket = connect(rig.options.httpPort, LOOPBACK);
    socket.write(`GET ${target} HTTP/1.1\r\nhost: a.test\r\nconnection: close\r\n\r\n`);
    return Number((await text(socket)).split(" ", 2)[1]);
  };
  const expected = [
    [200, "/", "/?//admin", "/administrator", "/a//b", "/a;b", "/a%2Fb", "/caf%C3%A9", "/x/admin", "/.admin", "/admin/public/x", "http://a.test/x"],
    [401, "/admin", "/admin/", "/admin?x", "/admin//public", "/admin/%70ublic", "http://a.test/admin"],
    [400, "//admin", "/%61dmin", "/./admin", "/%2e/admin", "/admin;x", "/;x/admin", "/.;/./admin", "/ADMIN", "/admin%2fx", "/%2fadmin", "/admin#x"],
    [400, "/\\admin", "/%5cadmin", "//host/admin", "/;a%2fb/admin", "/admin%00", "/admin%0a", "/%zz/admin", "/admin/public/../x", "admin"],
    [400, "//admin/public", "http://a.test//admin", `${"/.".repeat(2_000)}/admin`],
    [414, `${"/.".repeat(3_000)}/admin`],
  ];
  for (const [status, ...targets] of expected) for (const target of targets) t.is(await statusOf(target), status, target.slice(0, 40));
});

test.serial("a route with an invalid feature is closed, and does not fall back to a shorter path", async (t) => {
  const rig = await openRig(t);
  const invalid = [{ allow: ["10.0.0.0/8 x"] }, { redirect: "b.test\nshow info" }, { users: { key: "|", digests: [] } }];
  const routes = Object.fromEntries(invalid.map((features, index) => [`a.test/${index}`, features]));
  await rig.apply({ web: routed({ "a.test": {}, ...routes }, await rig.instance("web")) });
  for (const target of Object.keys(routes)) t.is(await rig.get(target), 503);
  t.is(await rig.get("a.test"), "web");
});

test.serial("a connection to an old worker gets the protection that was added after the reload", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  await rig.apply({ web: routed({ "a.test": {} }, web) });
  const agents = ["127.0.0.2", "127.0.0.3"].map((localAddress) => new http.Agent({ keepAlive: true, localAddress }));
  t.teardown(() => agents.forEach((agent) => agent.destroy()));
  for (const agent of agents) t.is(await rig.get("a.test", { agent }), "web");
  await rig.apply({ web: routed({ "a.test": { allow: ["127.0.0.2"] } }, web), db: service(await freePorts(1)) });
  const [old] = (await rig.haproxy.processes()).oldWorkers;
  await eventually("the old worker stops accepting", async () => !(await rig.haproxy.control.isAccepting(old)));
  t.like(await rig.request("a.test", { agent: agents[0] }), { status: 200, isReused: true });
  t.like(await rig.request("a.test", { agent: agents[1] }), { status: 403, isReused: true });
});

testBothWays("a redirect keeps the path and the query, and needs no instance", async (t, rig) => {
  const certificate = rig.certificate("www.b.test");
  const routes = {
    "www.a.test": { redirect: "a.test" },
    "old.test/docs": { redirect: "https://a.test:8443" },
    "https://www.b.test": { redirect: "b.test" },
  };
  await rig.apply({ www: routed(routes) }, { "www.b.test": certificate });
  const locationOf = async (target, more) => (await rig.request(target, more)).headers.location;
  t.like(await rig.request("www.a.test/x/%20y?q=1&r"), { status: 308, headers: { location: "http://a.test/x/%20y?q=1&r" } });
  t.is(await locationOf("www.a.test:8088//other.test"), "http://a.test:8088//other.test");
  t.is(await locationOf("old.test:8088/docs?q"), "https://a.test:8443/docs?q");
  t.is(await locationOf("www.b.test/x?q", { ca: certificate.chain }), "https://b.test/x?q");
});

testBothWays("a stripped prefix moves from the path to a header", async (t, rig) => {
  await rig.apply({ web: routed({ "a.test": {}, "a.test/api/v.1": { stripPrefix: true } }, await mirror(t)) });
  const expected = { "": "/", "/": "/", "?q=/a": "/?q=/a", "/x/api/v.1/%20?q": "/x/api/v.1/%20?q", "//x": "/x" };
  const forged = { headers: { "x-forwarded-prefix": "/forged" } };
  for (const [rest, url] of Object.entries(expected)) t.is(await rig.get(`a.test/api/v.1${rest}`, forged), `/api/v.1 ${url}`);
  t.is(await rig.get("a.test/api/v.10", forged), "- /api/v.10");
});

test.serial("redirects and cookie paths get a stripped prefix back, unless they have it or lead elsewhere", async (t) => {
  const rig = await openRig(t);
  const server = http.createServer(({ headers }, response) => response.writeHead(302, JSON.parse(headers["x-send"])).end());
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const rewriting = { stripPrefix: true, rewritesResponses: true };
  await rig.apply({});
  await rig.apply({ web: routed({ "a.test/app": rewriting, "a.test/old": { stripPrefix: true } }, backendAt(server.address().port)) });
  const send = async (path, headers) =>
    (await rig.request(`a.test${path}`, { headers: { host: "a.test:81", "x-send": JSON.stringify(headers) } })).headers;
  const cases = [
    ["/app/docs", "/docs/?a=/b#c", "/app/docs/?a=/b#c"],
    ["/app/x", "/", "/app/"],
    ["/app/x", "/apple", "/app/apple"],
    ["/app/app", "/app/", "/app/app/"],
    ["/app/x", "http://A.test:81/y", "http://A.test:81/app/y"],
    ["/app/x", "https://a.test?q", "https://a.test/app/?q"],
    ["/app/x", "//a.test:443/y,z", "//a.test:443/app/y,z"],
    ["/app", "login?to=a:b", "/app/login?to=a:b"],
    ...["/app", "/app?q", "/app/y", "http://a.test:81/app/y", "y", "../y"].map((location) => ["/app/x", location, location]),
    ...["http://b.test/y", "//a.test.b.test/y", "http://a.test:82/y", "mailto:a@a.test", "?q"].map((location) => ["/app", location, location]),
    ["/old/x", "/y", "/y"],
  ];
  for (const [path, location, expected] of cases) t.is((await send(path, { location })).location, expected, `${path} to ${location}`);
  const unchanged = ["a=1", "b=1; Path=/", "c=1; Path=/; Secure", "d=1; Path=/app", "e=path=/x|y; Path=/app/x; Secure"];
  const received = await send("/app", { "set-cookie": [...unchanged, "f=1; path=/admin; Secure", "g=1;Path=/apple"] });
  t.deepEqual([received.location, ...received["set-cookie"]], [undefined, ...unchanged, "f=1; path=/app/admin; Secure", "g=1;Path=/app/apple"]);
});

test.serial("a page at a stripped prefix leads to the prefix with a slash, and other responses there do not", async (t) => {
  const rig = await openRig(t);
  const server = http.createServer(({ headers }, response) => response.setHeader("content-type", headers["x-type"]).end());
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const routes = { "a.test/app": { stripPrefix: true, rewritesResponses: true }, "a.test/old": { stripPrefix: true } };
  await rig.apply({ web: routed(routes, backendAt(server.address().port)) });
  async function send(path, type = "text/html; charset=utf-8", method = "GET") {
    const { status, headers } = await rig.request(`a.test${path}`, { method, headers: { "x-type": type } });
    return headers.location ?? status;
  }
  t.deepEqual([await send("/app"), await send("/app?q=/a"), await send("/app", "text/html", "HEAD")], ["/app/", "/app/?q=/a", "/app/"]);
  for (const request of [["/app/"], ["/app/x"], ["/old"], ["/app", "application/json"], ["/app", "text/html", "POST"]]) {
    t.is(await send(...request), 200, String(request));
  }
});

testBothWays("a cookie keeps a client on one instance, on every ingress, until that instance is gone", async (t, rig) => {
  const instances = { a: await rig.instance("a"), b: await rig.instance("b"), c: await rig.instance("c") };
  const table = (...backends) => ({ web: routed({ "a.test": { sticky: true }, "plain.test": {} }, ...backends) });
  const other = await openRig(t);
  await rig.apply(table(...Object.values(instances)));
  await other.apply({ first: service(["first.test"]), ...table(...Object.values(instances).reverse()) });
  const first = await rig.request("a.test");
  const [cookie] = first.headers["set-cookie"];
  t.regex(cookie, new RegExp(`^mesarch-[0-9a-f]{8}=${instances[first.body].id}; Path=/; HttpOnly$`));
  t.is(first.headers["cache-control"], "private");
  const headers = { cookie: `x=1; mesarch-00000000=${"0".repeat(32)}; ${cookie.split(";")[0]}; y=2` };
  for (const each of [rig, rig, rig, other, other]) {
    const { body, headers: received } = await each.request("a.test", { headers });
    t.deepEqual([body, received["set-cookie"]], [first.body, undefined]);
  }
  t.is((await rig.request("plain.test")).headers["set-cookie"], undefined);
  const { [first.body]: chosen, ...remaining } = instances;
  const [deadPort] = await freePorts(1);
  for (const dead of [[{ ...chosen, port: deadPort }], []]) {
    await rig.apply(table(...dead, ...Object.values(remaining)));
    const moved = await rig.request("a.test", { headers });
    t.true(moved.headers["set-cookie"][0].includes(remaining[moved.body].id));
  }
});

testBothWays("only a route that allows duplicate writes skips their second step, and it keeps its other features", async (t, rig) => {
  const fast = { allowDuplicateWrites: true };
  const routes = {
    "a.test": fast,
    "a.test/pay": {},
    "a.test/api": { ...fast, stripPrefix: true },
    "a.test/admin": { ...fast, allow: ["192.0.2.1"] },
    "plain.test": fast,
  };
  await rig.apply({ web: routed(routes, await mirror(t)) });
  async function post(target) {
    const result = await rig.get(target, { method: "POST", body: "x" });
    const frontends = await rig.haproxy.control.stats({ of: "frontends", columns: ["stot"] });
    return [result, frontends.find(({ proxy }) => proxy === "second-step").stot];
  }
  t.deepEqual(await post("plain.test/x"), ["- /x", 0]);
  t.deepEqual(await post("a.test/x"), ["- /x", 0]);
  t.deepEqual(await post("a.test/api/x"), ["/api /x", 0]);
  t.deepEqual(await post("a.test/admin"), [403, 0]);
  t.deepEqual(await post("a.test/pay"), ["- /pay", 1]);
  await rig.apply({ web: routed({ "plain.test": {} }, await mirror(t)) });
  t.deepEqual(await post("plain.test/x"), ["- /x", 2]);
});

testBothWays("gRPC calls have streams and trailers, with and without TLS", async (t, rig) => {
  const same = (bytes) => bytes;
  const server = new grpc.Server();
  const echo = (call) => {
    const trailers = new grpc.Metadata();
    trailers.set("result", "done");
    call.on("data", (message) => call.write(message)).on("end", () => call.end(trailers));
  };
  server.register("/test.Echo/Chat", echo, same, same, "bidi");
  const port = await promisify(server.bindAsync).call(server, `${LOOPBACK}:0`, grpc.ServerCredentials.createInsecure());
  t.teardown(() => server.forceShutdown());
  const certificate = rig.certificate("tls.test");
  await rig.apply(
    { api: routed({ "a.test": { h2c: true }, "https://tls.test": { h2c: true, users: usersOf(HASHED) } }, backendAt(port)) },
    { "tls.test": certificate },
  );
  await using _daemon = await servePasswords(rig.options.directory, () => rig.ingress.table);
  const metadata = grpc.Metadata.fromHttp2Headers(login("ann:secret").headers);
  const ways = [
    ["a.test", rig.options.httpPort, grpc.credentials.createInsecure()],
    ["tls.test", rig.options.httpsPort, grpc.credentials.createSsl(Buffer.from(certificate.chain))],
  ];
  for (const [host, ingressPort, credentials] of ways) {
    const options = { "grpc.default_authority": host, "grpc.ssl_target_name_override": host, "grpc.enable_http_proxy": 0 };
    const client = new grpc.Client(`${LOOPBACK}:${ingressPort}`, credentials, options);
    t.teardown(() => client.close());
    const call = client.makeBidiStreamRequest("/test.Echo/Chat", same, same, metadata);
    for (const message of ["one", "two"]) {
      call.write(Buffer.from(message));
      t.is(String((await once(call, "data"))[0]), message);
    }
    const [status] = await once(call.end(), "status");
    t.deepEqual([status.code, status.metadata.get("result")], [grpc.status.OK, ["done"]]);
    const [error] = await once(client.makeBidiStreamRequest("/test.Echo/Missing", same, same, metadata), "error");
    t.is(error.code, grpc.status.UNIMPLEMENTED);
    t.regex(error.details, /does not implement/);
  }
});

testBothWays("a wildcard gets no request for a name that is granted to another owner", async (t, rig) => {
  const ads = routed({ "*.shop.test": { except: ["pay.shop.test", "live.shop.test"] } }, await rig.instance("ads"));
  const rest = routed({ "*": { except: ["pay.shop.test"] } }, await rig.instance("rest"));
  await rig.apply({ live: service(["live.shop.test"], await rig.instance("live")), ads, rest });
  const expected = { "www.shop.test": "ads", "live.shop.test": "live", "other.test": "rest", "xpay.shop.test": "ads" };
  for (const [target, result] of Object.entries(expected)) t.is(await rig.get(target), result, target);
  for (const target of ["pay.shop.test", "PAY.shop.test.:80", "a.b.pay.shop.test"]) t.is(await rig.get(target), 404, target);
});
