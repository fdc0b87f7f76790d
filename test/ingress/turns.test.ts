import test from "ava";
import { BURST_MS, ReloadBudget } from "../../src/ingress/reload-budget.ts";
import { CHANGES_PER_TURN, nextTurn } from "../../src/ingress/service-turns.ts";

const backends = (from, count) => Array.from({ length: count }, (_, i) => ({ id: String(from + i), address: "192.0.2.1", port: 80 }));
const service = (owner, host, list = []) => ({
  owner,
  pools: [{ name: "default", httpRoutes: [{ host, path: "/", tls: false }], tcpPorts: [], backends: list }],
});
const many = (count) => Array.from({ length: count }, (_, i) => [`ads-${i}`, service("ads", `h${i}.test`, backends(i, 1))]);
const itemsOf = (services) => new Set([...services].flatMap(([id, { pools }]) => [id, ...pools[0].backends.map((backend) => `${id} ${backend.id}`)]));

for (const [name, before, after] of [
  ["new services", [], many(1_000)],
  ["removed services", many(1_000), []],
  ["replaced instances", [["ads", service("ads", "a.test", backends(0, 2_000))]], [["ads", service("ads", "a.test", backends(2_000, 2_000))]]],
  ["the instances of a removed service", [["ads", service("ads", "a.test", backends(0, 2_000))]], []],
]) {
  test(`${name} take bounded turns, and another owner's change is in the first`, (t) => {
    const pay = service("pay", "pay.test");
    const wanted = new Map(after).set("pay", pay);
    let turn = { services: new Map(before).set("pay", service("pay", "pay.test", backends(0, 1))), isLast: false };
    for (let count = 0; count < 100 && !turn.isLast; count++) {
      const previous = turn.services;
      turn = nextTurn(previous, wanted);
      t.is(turn.services.get("pay"), pay);
      t.true(itemsOf(previous).symmetricDifference(itemsOf(turn.services)).size <= 2 * CHANGES_PER_TURN);
    }
    t.is(turn.services, wanted);
  });
}

test("an owner's backends come before its new routes, and a name leaves its previous owner immediately", (t) => {
  const web = service("ads", "web.test");
  const served = new Map([
    ["web", service("ads", "web.test", backends(0, 1))],
    ["old", service("ads", "sold.test", backends(1, 1))],
  ]);
  const { services } = nextTurn(served, new Map([...many(1_000), ["web", web], ["new", service("pay", "sold.test")]]));
  t.is(services.get("web"), web);
  t.deepEqual([services.has("old"), services.has("new"), services.has("ads-999")], [false, true, false]);
});

test("slow reloads make only their owner wait, until they are paid off", (t) => {
  const budget = new ReloadBudget(64);
  budget.charge("ads", 1, [], 0, BURST_MS / 4);
  t.deepEqual([budget.obstacle("ads", [], BURST_MS), budget.obstacle("pay", [], BURST_MS)], ["reload_rate", undefined]);
  t.is(budget.obstacle("ads", [], 2 * BURST_MS), undefined);
});

test("each owner may cause half of the old workers that remain", (t) => {
  const budget = new ReloadBudget(64);
  const pids = [];
  const counts = ["a", "b", "c"].map((owner) => {
    const before = pids.length;
    for (let now = 0; budget.obstacle(owner, pids, now) === undefined; now += BURST_MS)
      budget.charge(owner, pids.push(pids.length + 1), pids, now, now);
    return pids.length - before;
  });
  t.deepEqual(counts, [32, 16, 8]);
});

test("a protected route is added in the first turn, and removed in the last", (t) => {
  const admin = service("ads", "h0.test");
  Object.assign(admin.pools[0].httpRoutes[0], { path: "/admin", allow: [] });
  t.true(nextTurn(new Map(), new Map([...many(1_000), ["admin", admin]])).services.has("admin"));
  t.true(nextTurn(new Map([["admin", admin], ...many(1_000)]), new Map()).services.has("admin"));
});

test("services keep their instances when an upgraded framework begins to name their owners", (t) => {
  const table = (owner) => new Map(Array.from({ length: 50 }, (_, i) => [`web-${i}`, service(owner, `h${i}.test`, backends(10 * i, 10))]));
  t.deepEqual(nextTurn(table(undefined), table("shop")).services, table("shop"));
});

test("no instance of a service's previous owner lingers", (t) => {
  const table = (owner, from) => new Map([["web", service(owner, "a.test", backends(from, 500))]]);
  const { services, lingering } = nextTurn(table("ads", 0), table("pay", 500));
  t.deepEqual([services.get("web").pools[0].backends, lingering], [backends(500, CHANGES_PER_TURN), []]);
});
