import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import test from "ava";
import { WRITE_SERVERS } from "../../src/ingress/haproxy/keep-alive-config.ts";
import { KeepAliveServers } from "../../src/ingress/keep-alive.ts";
import { newLayout, planFor } from "../../src/ingress/plan.ts";
import { KEEP_ALIVE_PATH, keepsConnections } from "../../src/ingress/probe.ts";
import { PROBE_AGAIN_MS, WriteReuse } from "../../src/ingress/write-reuse.ts";

const OK = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";

async function listen(t, server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close());
  return { host: "127.0.0.1", port: server.address().port };
}

test("a server that keeps its connections passes the probe", async (t) => {
  const requests = [];
  const server = http.createServer(({ url, headers }, response) => requests.push(headers.host + url) && response.writeHead(404).end("none"));
  t.true(await keepsConnections(await listen(t, server), "a.test"));
  t.deepEqual(requests, Array(2).fill(`a.test${KEEP_ALIVE_PATH}`));
});

const UNFIT = {
  "closes each connection without announcing it": (socket) => socket.end(OK),
  "closes an idle connection soon": (socket) => socket.write(OK) && setTimeout(() => socket.destroy(), 50),
  "takes an unread body for the next request": (socket) => socket.end(`${OK}HTTP/1.1 400 Bad Request\r\n\r\n`),
  "speaks HTTP/1.0": (socket) => socket.write(OK.replace("1.1", "1.0")),
  "resets the connection": (socket) => socket.resetAndDestroy(),
};

for (const [behaviour, respond] of Object.entries(UNFIT)) {
  test(`a server that ${behaviour} fails the probe`, async (t) => {
    const server = net.createServer((socket) => socket.on("error", () => {}).once("data", () => respond(socket)));
    t.false(await keepsConnections(await listen(t, server)));
  });
}

test("a server that responds to an unread body, and keeps the connection, fails the probe", async (t) => {
  // It takes each empty line for the end of a request.
  const server = net.createServer((socket) =>
    socket.on("error", () => {}).on("data", (chunk) => socket.write(OK.repeat(String(chunk).split("\r\n\r\n").length - 1))),
  );
  t.false(await keepsConnections(await listen(t, server)));
});

test("only the instances that pass the probe are approved, and the others are probed again after a while", async (t) => {
  const candidates = new Set([{ name: "fit" }, { name: "unfit" }]);
  const probed = [];
  const lane = { writeCandidates: async () => [...candidates], approveForWrites: async (list) => list.forEach((each) => candidates.delete(each)) };
  const reuse = new WriteReuse(lane, async ({ name }) => probed.push(name) && name === "fit");
  for (const now of [0, PROBE_AGAIN_MS - 1]) await reuse.check(now);
  t.deepEqual(probed, ["fit", "unfit"]);
  await reuse.check(PROBE_AGAIN_MS);
  t.deepEqual(probed, ["fit", "unfit", "unfit"]);
});

function planOf(count, route = {}) {
  const backends = Array.from({ length: count }, (_, id) => ({ id: String(id), address: "192.0.2.1", port: 80 }));
  const pools = [{ name: "default", httpRoutes: [{ host: "a.test", path: "/", tls: false, ...route }], tcpPorts: [], backends }];
  const table = { services: new Map([["web", { pools }]]), certificates: new Map(), challenges: new Map() };
  return planFor(table, newLayout(table, new Set(), []));
}

const unapproved = (servers, plan, rate, key = "slot-0+") =>
  Array.from(servers.unapproved(plan, new Map([[key, rate]])), ([slot, name]) => ({ slot, name }));

test("a pool needs approval only if the writes of each instance are frequent, and servers exist for all", (t) => {
  const servers = KeepAliveServers.forWrites();
  t.is(unapproved(servers, planOf(3), 300).length, 3);
  t.deepEqual(unapproved(servers, planOf(3), 299), []);
  t.deepEqual(unapproved(servers, planOf(3), 300, "slot-0"), []);
  t.deepEqual(unapproved(servers, planOf(WRITE_SERVERS + 1), Infinity), []);
});

test("a pool's writes reuse connections only while all its instances are approved", (t) => {
  const servers = KeepAliveServers.forWrites();
  const reuses = () => new Map(servers.mapEntries()).has("slot-0+");
  t.deepEqual(servers.update(planOf(1)), []);
  for (const plan of [planOf(1), planOf(2)]) {
    servers.update(plan);
    t.false(reuses());
    servers.approve(plan, unapproved(servers, plan, Infinity));
    t.true(reuses());
  }
});

test("the writes of a pool with a protected route do not reuse connections, even if its instances were approved before", (t) => {
  const servers = KeepAliveServers.forWrites();
  const [open, closed] = [planOf(1), planOf(1, { allow: ["10.0.0.0/8"] })];
  t.deepEqual(unapproved(servers, closed, Infinity), []);
  servers.approve(open, unapproved(servers, open, Infinity));
  t.true(new Map(servers.mapEntries()).has("slot-0+"));
  closed.backends.get("slot-0").servers = open.backends.get("slot-0").servers;
  servers.update(closed);
  t.false(new Map(servers.mapEntries()).has("slot-0+"));
});
