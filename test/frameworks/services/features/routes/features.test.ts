/** The features of routes in definitions and in the table. */
import test from "ava";
import { putSecret, removeSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { idle, startApi } from "../../api/in-process.ts";
import { app } from "../../definitions.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const APPLY = "PUT /mesarch/v1/services?force=true";
const host = "shop.example";
const basicAuth = { secret: "users" };
const open = true;
const allow = ["10.0.0.0/8", "2001:db8::/32"];
const store = (cluster: SimulatedCluster, text: string) =>
  cluster.command((state) => putSecret(state, "", "users", Buffer.from(text), { allowsEmpty: true }));

test("an invalid feature is refused with its reason", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed(APPLY, idle("web", { routes: [{ host }] }));
  const refusals: [object, RegExp][] = [
    [{ allow: [] }, /allows no address/],
    ...["10.0.0.0/33", "10.0.0.256", "010.0.0.1", "10.1", "fe80::1%eth0", "::1]?"].map((range): [object, RegExp] => [
      { allow: [range] },
      /not an address or a range/,
    ]),
    [{ allow: Array(65).fill("10.0.0.1") }, /64/],
    [{ basicAuth: "ann:password" }, /^(?!.*ann:password).*must name a secret/s],
    [{ redirect: "other.example/path" }, /not a host to redirect to/],
    [{ redirect: `https://${host}` }, /own host/],
    [{ redirect: "other.example", sticky: true }, /cannot be combined with redirect/],
    [{ redirect: "other.example", open }, /cannot be combined with redirect/],
    [{ stripPrefix: true }, /needs a path/],
    [{ rewriteResponses: false }, /needs stripPrefix/],
    [{ host: undefined, publicPort: 7000, allowDuplicateWrites: true }, /cannot be combined with publicPort/],
    [{ protocol: "quic" }, /not a protocol/],
    [{ host: undefined, publicPort: 7000, basicAuth }, /cannot be combined with publicPort/],
  ];
  for (const [fields, message] of refusals) t.regex((await call(APPLY, idle("web", { routes: [{ host, ...fields }] }))).message, message);
});

test("the features reach the table and the views, also after a takeover, and a change restarts nothing", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({});
  cluster.run(4_000);
  const routes = [
    { host, path: "/api", stripPrefix: true, sticky: true, allow, open: true },
    { host: "grpc.example", protocol: "grpc", allowDuplicateWrites: true, open: true },
    { host: "www.shop.example", redirect: "Shop.example" },
    { publicPort: 7000, allow: "192.0.2.1" },
  ];
  t.like(cluster.apply({ routes }).changes, [{ action: "update" }]);
  cluster.takeOver();
  cluster.run(1_000);
  const { pools } = new TableReader(cluster).read().services["/web"];
  t.like(pools, [
    { httpRoutes: [{ path: "/api", stripPrefix: true, sticky: true, allow }], tcpPorts: [7000], allowByPort: { 7000: ["192.0.2.1"] } },
    { httpRoutes: [{ h2c: true, allowDuplicateWrites: true }] },
    { httpRoutes: [{ redirect: host }] },
  ]);
  t.deepEqual(
    pools.map(({ backends }) => backends.length),
    [1, 1, 0],
  );
  t.deepEqual(
    cluster.service().routes.map(({ features }) => features.join(", ")),
    ["allow 10.0.0.0/8 2001:db8::/32, open, stripPrefix, sticky", "open, grpc, allowDuplicateWrites", "redirect to shop.example", "allow 192.0.2.1"],
  );
});

test("a prefix in an older record leaves responses unchanged until it is applied again", (t) => {
  const cluster = new SimulatedCluster();
  const routes = [{ host, path: "/api", stripPrefix: true }];
  const rewritesAfterTakeover = () => {
    cluster.takeOver();
    cluster.run(1_000);
    return new TableReader(cluster).read().services["/web"].pools[0].httpRoutes[0].rewritesResponses;
  };
  cluster.apply({ routes });
  cluster.run(4_000);
  for (const [key, value] of cluster.store) {
    if (key.startsWith("version/")) cluster.store.set(key, Buffer.from(String(Buffer.from(value)).replace(',"rewritesResponses":true', "")));
  }
  t.is(rewritesAfterTakeover(), undefined);
  t.like(cluster.service().app.routes, [{ rewriteResponses: false }]);
  cluster.apply({ routes: [{ ...routes[0], rewriteResponses: false }], instances: 2 });
  t.is(rewritesAfterTakeover(), undefined);
  t.like(cluster.apply({ routes }, { force: true }).changes, [{ action: "update" }]);
  t.true(rewritesAfterTakeover());
});

test("a route follows its secret, and is closed without a usable one", (t) => {
  const cluster = new SimulatedCluster();
  const reader = new TableReader(cluster);
  const route = () => reader.read().services["/web"].pools[0].httpRoutes[0];
  store(cluster, "ann:$y$j9T$hidden");
  cluster.apply({ routes: [{ host, basicAuth }] });
  t.deepEqual(route().allow, []);
  t.regex(cluster.service().routes[0].problem.message, /^the route is closed.*line 1 has a kind of hash that is not supported/);
  store(cluster, "# staff\nann:hidden\n\nbob:hidden\n");
  const { users } = route();
  t.deepEqual([new Set(users.digests).size, route().allow], [2, undefined]);
  t.notRegex(JSON.stringify([reader.table, cluster.service()]), /hidden/);
  const tooMany = Array.from({ length: 101 }, (_, index) => `user${index}:x`).join("\n");
  for (const text of ["hidden", "ann:", "", tooMany]) t.throws(() => store(cluster, text), { message: /^(?!.*hidden).*cannot hold the passwords/ });
  store(cluster, "ann:other");
  t.notDeepEqual(route().users, users);
  cluster.command((state) => removeSecret(state, "", "users", { force: true }));
  t.deepEqual([route().allow, route().users], [[], undefined]);
});

test("an owner's routes with passwords are limited, and those of others are not affected", (t) => {
  const cluster = new SimulatedCluster(1);
  const deploy = (id: string, principal: string, count: number) => {
    const routes = Array.from({ length: count }, (_, index) => ({ host: `${id}-${index}.example`, basicAuth }));
    return cluster.apply(idle(id, { routes }), { owner: { principal }, isAdmin: true, force: true });
  };
  for (let index = 0; index < 8; index++) deploy(`web${index}`, "ads", 25);
  t.throws(() => deploy("web0", "ads", 26), { code: "exhausted", message: /at most 200 routes with basicAuth/ });
  t.like(deploy("web0", "ads", 24).changes, [{ action: "update" }]);
  for (const principal of ["ads", "shop"]) t.like(deploy(principal, principal, 1).changes, [{ action: "start" }]);
});

test("the label for sticky sessions applies, and one for passwords still publishes nothing", (t) => {
  const labels = { HAPROXY_GROUP: "external", HAPROXY_0_VHOST: host, HAPROXY_0_STICKY: "true" };
  t.like(app({ labels }).labelRoutes, [{ host, sticky: true }]);
  t.is(app({ labels: { ...labels, HAPROXY_0_AUTH: "ann:x" } }).labelRoutes, undefined);
});

test("a deploy token may tighten a protection, but not weaken one or add a redirect", async (t) => {
  const { call, succeed } = await startApi(t);
  const shop = (...routes: object[]) => ({ id: "shop", apps: [idle("web", { routes })] });
  const admin = { host, path: "/admin", allow, basicAuth: { secret: "shop/users" } };
  await succeed(APPLY, shop({ host }, { host, path: "/api" }, admin));
  const refusals: [object[], RegExp][] = [
    [[{ host }], /weaken the protection of the route shop.example\/admin/],
    [[{ ...admin, allow: undefined }], /weaken/],
    [[{ ...admin, allow: ["10.0.0.0/7"] }], /weaken/],
    [[{ ...admin, basicAuth: undefined }], /weaken/],
    [[{ ...admin, basicAuth: { secret: "shop/mine" } }], /weaken/],
    [[admin, { host, basicAuth }], /the passwords in the secret users/],
    [[admin, { host, redirect: "other.example" }], /the redirect from shop.example to other.example/],
    [[admin, { ...admin, path: "/api", stripPrefix: true }], /stripPrefix/],
  ];
  for (const [routes, message] of refusals) t.regex((await call(APPLY, shop(...routes), "ci")).message, message);
  const moved = { id: "shop", apps: [idle("other", { routes: [{ host, path: "/admin" }] })] };
  t.regex((await call(`${APPLY}&prune=true`, moved, "ci")).message, /weaken/);
  t.regex((await call("PUT /mesarch/v1/secrets/shop/users", "me:x", "ci")).message, /may not change the passwords/);
  await succeed(APPLY, shop({ host, allow, sticky: true }, { ...admin, allow: ["10.1.0.0/16"] }), "ci");
});
