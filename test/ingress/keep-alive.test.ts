import test from "ava";
import { KeepAliveServers, MIN_SPARE_SERVERS } from "../../src/ingress/keep-alive.ts";
import { newLayout, planFor } from "../../src/ingress/plan.ts";

const backends = (from, count) => Array.from({ length: count }, (_, i) => ({ id: String(from + i), address: "192.0.2.1", port: 80 }));
const service = (owner, list, sticky) => ({
  owner,
  pools: [{ name: "default", httpRoutes: [{ host: `${owner}.test`, path: "/", tls: false, sticky }], tcpPorts: [], backends: list }],
});

/** The owner ads has slot-0, and pay has slot-1. */
function planOf(ads, pay = [], isSticky = false) {
  const services = new Map(Object.entries({ ads: service("ads", ads, isSticky), pay: service("pay", pay) }));
  const table = { services, certificates: new Map(), challenges: new Map() };
  return planFor(table, newLayout(table, new Set(), []));
}

const reuses = (servers, slot) => new Map(servers.mapEntries()).has(slot);

test("an owner that keeps replacing its instances leaves keep-alive servers to the others", async (t) => {
  const servers = await KeepAliveServers.forStart(planOf([]));
  for (let from = 0; from < MIN_SPARE_SERVERS; from += 8) servers.update(planOf(backends(from, 8)));
  const plan = planOf(backends(1_000, 8), backends(2_000, 8));
  servers.update(plan);
  t.deepEqual([reuses(servers, "slot-0"), reuses(servers, "slot-1")], [false, true]);
  t.deepEqual([...servers.poolsWithoutRoom(plan)], [], "its removed instances will make room");
  for (const path of Array.from(servers.instances())) if (path.startsWith("slot-0/")) servers.release(path);
  servers.update(plan);
  t.true(reuses(servers, "slot-0"));
});

test("the owner that takes most of the servers needs the reload", async (t) => {
  const servers = await KeepAliveServers.forStart(planOf([]));
  const plan = planOf(backends(0, MIN_SPARE_SERVERS), backends(2_000, 1));
  servers.update(plan);
  t.deepEqual([...servers.poolsWithoutRoom(plan)], ["slot-0"]);
});

test("a pool does not wait for servers that a route has kept since it became sticky", async (t) => {
  const servers = await KeepAliveServers.forStart(planOf([]));
  servers.update(planOf(backends(0, 190)));
  const plan = planOf(backends(0, 190), backends(2_000, 100), true);
  servers.update(plan);
  t.deepEqual([...servers.poolsWithoutRoom(plan)], ["slot-1"]);
});

test("a large pool begins to wait with one command", async (t) => {
  const servers = await KeepAliveServers.forStart(planOf(backends(0, 2_000)));
  t.is(servers.update(planOf(backends(0, 4_000))).length, 1);
  t.false(reuses(servers, "slot-0"));
});
