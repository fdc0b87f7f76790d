import test from "ava";
import { waitingOwner } from "../../../../../src/frameworks/routing/waiting.ts";
import * as orders from "../../../../../src/frameworks/services/features/routes/machine/acme-orders.ts";
import { FAILURES, ORDERS } from "../../../../../src/frameworks/services/features/routes/machine/order-budgets.ts";
import { nextAttempt, nextOrder } from "../../../../../src/frameworks/services/features/routes/machine/order-schedule.ts";
import { routingKeys } from "../../../../../src/frameworks/services/features/routes/machine/routing-records.ts";
import { SimulatedCluster } from "../../driver.ts";
import { DAY_MS, selfSigned } from "./self-signed.ts";
import { TableReader } from "./table-reader.ts";

const HOUR_MS = 3_600_000;
const settings = { directory: "https://ca.invalid/", accountKey: "key" };
const names = (owner, count) => Array.from({ length: count }, (_, i) => `h${i}.${owner}.example`);

function start() {
  const cluster = new SimulatedCluster(0);
  const reader = new TableReader(cluster);
  const run = (change, ...args) => cluster.command((state) => change(state, ...args));
  run(orders.enableAcme, settings);
  const rig = {
    cluster,
    reader,
    run,
    route: (principal, routes) => cluster.apply({ id: `/${principal}`, instances: 0, routes }, { owner: { principal }, isAdmin: true }),
    publish: (principal, hosts) =>
      rig.route(
        principal,
        hosts.map((host) => ({ host, tls: "auto" })),
      ),
    problem: (principal, index = 0) => cluster.service(`/${principal}`).routes[index].problem,
    /** Returns the host whose order has begun. */
    begin(inProgress = []) {
      reader.report();
      const host = run(nextOrder, new Set(inProgress));
      if (host !== undefined) run(orders.beginOrder, host);
      return host;
    },
    issue: async (host, ageDays = 0) =>
      run(orders.completeOrder, host, settings.directory, (await selfSigned(host, cluster.now - ageDays * DAY_MS)).pem),
  };
  return rig;
}

test("new names and takeovers do not refill an owner's failures, and neither its renewal nor another owner waits", async (t) => {
  const { cluster, run, publish, begin, issue, problem } = start();
  await issue("old.ads.example", 70);
  cluster.skip(HOUR_MS);
  let count = 0;
  for (const host of names("ads", 2 * FAILURES.burst)) {
    publish("ads", [host]);
    if (begin() !== undefined) count += 1;
    run(orders.failOrder, host, "no such name");
    cluster.takeOver();
  }
  t.is(count, FAILURES.burst);
  t.is(begin(), undefined);
  t.regex(problem("ads").message, /waits until .*too many of this owner's orders have failed/);
  publish("pay", ["pay.example"]);
  publish("ads", ["new.ads.example", "old.ads.example"]);
  t.deepEqual([begin(), begin(), begin()], ["old.ads.example", "pay.example", undefined]);
  cluster.skip(FAILURES.refillMs);
  t.is(begin(["old.ads.example", "pay.example"]), "new.ads.example");
});

test("renewals on request stay within the owner's budget", async (t) => {
  const { run, publish, begin, issue, problem } = start();
  publish("ads", ["ads.example"]);
  let count = 0;
  for (; count <= ORDERS.burst && begin() !== undefined; count++) {
    await issue("ads.example");
    t.is(begin(), undefined);
    run(orders.requestRenewal, "ads.example");
  }
  t.is(count, ORDERS.burst);
  t.regex(problem("ads").message, /used up its budget/);
});

for (const [scope, continuing] of [
  ["host", ["h1.ads.example", "pay.example"]],
  ["owner", ["pay.example"]],
  ["account", []],
]) {
  test(`a pause for the ${scope} outlasts a takeover, new settings and a request`, (t) => {
    const { cluster, run, publish, begin, problem } = start();
    publish("ads", names("ads", 2));
    const host = begin();
    run(orders.pauseOrders, host, settings.directory, { scope, ms: HOUR_MS }, "slow down");
    run(orders.failOrder, host, "slow down");
    publish("pay", ["pay.example"]);
    run(orders.enableAcme, settings);
    run(orders.requestRenewal, host);
    cluster.takeOver();
    t.deepEqual([begin(), begin(), begin()].filter(Boolean).sort(), continuing);
    t.regex(problem("ads").message, /because the authority/);
    cluster.skip(HOUR_MS);
    t.is(run(nextAttempt, host).at, cluster.now);
  });
}

test("the limits of two domains pause only the new certificates in them, also after a takeover and new settings", async (t) => {
  const { cluster, run, publish, begin, issue } = start();
  await issue("due.a.example", 70);
  cluster.skip(HOUR_MS);
  for (const domain of ["a.example", "b.example"]) {
    publish("ads", [`first.${domain}`]);
    run(orders.pauseOrders, begin(), settings.directory, { scope: "owner", ms: HOUR_MS, domain }, "too many");
  }
  publish("ads", ["due.a.example", "new.a.example", "b.example", "nota.example"]);
  run(orders.enableAcme, settings);
  cluster.takeOver();
  t.deepEqual([begin(), begin(), begin()], ["due.a.example", "nota.example", undefined]);
  t.deepEqual(run(nextAttempt, "new.a.example"), { at: cluster.now + HOUR_MS, obstacle: "the authority limits the orders of a.example (too many)" });

  run(orders.pauseOrders, "due.a.example", settings.directory, { scope: "owner", ms: HOUR_MS, domain: "a.example" }, "too many");
  t.is(run(nextAttempt, "due.a.example").at, cluster.now + HOUR_MS);
});

test("the limit of a domain that 0.9.0 has stored still holds, for that domain only", (t) => {
  const { cluster, run, publish, begin } = start();
  const limit = { directory: settings.directory, until: cluster.now + HOUR_MS, reason: "too many", domain: "a.example" };
  run((state) => state.put("", routingKeys.orderBudget("ads"), { principal: "ads", settingsId: "old", buckets: {}, lastOrderAt: 0, limit }));
  cluster.takeOver();
  publish("ads", ["new.a.example", "b.example"]);
  t.deepEqual([begin(), begin()], ["b.example", undefined]);
});

test("owners with slow validations leave room for another owner", (t) => {
  const { publish, begin } = start();
  const inProgress = [];
  for (const owner of ["a", "b", "c"]) {
    publish(owner, names(owner, 5));
    for (let host; (host = begin(inProgress)) !== undefined;) inProgress.push(host);
  }
  t.deepEqual(inProgress, [...names("a", 2), ...names("b", 2), ...names("c", 1)]);
});

test("a failing renewal is still tried in the last hour of its certificate", async (t) => {
  const { cluster, run, publish, begin, issue } = start();
  const expiresAt = cluster.now + 30 * DAY_MS;
  publish("ads", ["ads.example"]);
  await issue("ads.example", 60);
  const times = [];
  for (let at; (at = run(nextAttempt, "ads.example").at) < expiresAt; times.push(at)) {
    cluster.skip(Math.ceil(at - cluster.now));
    run(orders.failOrder, begin(), "no such name");
  }
  t.true(times.at(-1) > expiresAt - HOUR_MS);
  t.true(times.length < 60);
});

test("an owner that cycles through names does not displace another's unused certificate", async (t) => {
  const { cluster, run, publish, begin, issue } = start();
  publish("pay", ["pay.example"]);
  await issue(begin());
  publish("pay", []);
  for (const host of names("ads", 210)) {
    publish("ads", [host]);
    run(orders.beginOrder, host);
    run(orders.failOrder, host, "no such name");
  }
  cluster.run(0);
  t.deepEqual([cluster.store.has("certificate/pay.example"), cluster.store.has("certificate/h0.ads.example")], [true, false]);
});

test("a route shows that it waits for a reload, and only to its owner", (t) => {
  const { reader, route, problem } = start();
  route("ads", [{ publicPort: 7000 }, { host: "ads.example" }]);
  route("pay", [{ publicPort: 7001 }]);
  reader.report({ failedPorts: [7000], waiting: [waitingOwner("ads", "old_workers", new Set([7000]))] });
  t.regex(problem("ads").message, /a change of this route waits for a reload .* old workers/);
  t.deepEqual([problem("ads", 1), problem("pay")], [undefined, undefined]);
});

test("a clock that was a year ahead delays no order after it is corrected", async (t) => {
  const { cluster, run, publish, begin } = start();
  const hosts = names("ads", 2);
  publish("ads", hosts);
  const { pem } = await selfSigned(hosts[0], cluster.now);
  run((state) => {
    state.now += 365 * DAY_MS;
    for (const host of hosts) orders.beginOrder(state, host);
    orders.completeOrder(state, hosts[0], settings.directory, pem);
    orders.pauseOrders(state, hosts[1], settings.directory, { scope: "account", ms: HOUR_MS }, "unavailable");
    state.now -= 365 * DAY_MS;
  });
  t.deepEqual([begin(), begin(), begin()], [...hosts, undefined]);
});
