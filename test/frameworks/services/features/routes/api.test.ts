import test from "ava";
import { CLIENT_HEADER } from "../../../../../src/frameworks/common/service-access.ts";
import { drainingReport } from "../../../../../src/frameworks/routing/draining.ts";
import { FEED_PATH } from "../../../../../src/frameworks/routing/feed.ts";
import { INGRESS_PRINCIPAL } from "../../../../../src/frameworks/routing/table.ts";
import { RoutingState } from "../../../../../src/frameworks/services/features/routes/machine/routing-state.ts";
import { idle, startApi } from "../../api/in-process.ts";
import { app } from "../../definitions.ts";

const APPLY = "PUT /mesarch/v1/services";
const INGRESS = { id: "a", host: "192.0.2.1", knowsPassthrough: true };
const FEED = `GET ${FEED_PATH}?request=${JSON.stringify(INGRESS)}`;
const routed = (id: string, ...routes: object[]) => idle(id, { routes });
const labels = { HAPROXY_GROUP: "external", HAPROXY_0_VHOST: "shop.example, www.shop.example" };
const urlsOf = (routes = []) => routes.map(({ url }) => url);

for (const [route, message] of [
  [{}, /needs a host or a publicPort/],
  [{ host: "a.example\nb" }, /not a valid host/],
  [{ host: "https://a.example" }, /not a valid host/],
  [{ host: "10.0.0.1" }, /not a valid host/],
  [{ host: "a.example", path: "/a b" }, /not a valid path/],
  [{ host: "a.example", path: "/a/.." }, /not a valid path/],
  [{ host: "a.example", paths: "/a" }, /not a field of a route/],
  [{ host: "*.a.example", tls: "auto" }, /wildcard/],
  [{ host: "a.example", port: 22 }, /no TCP port/],
  [{ host: "a.example", publicPort: 81 }, /cannot be combined/],
  [{ hosts: "a.example", port: 80 }, /not a field of a route/],
  [{ publicPort: 443 }, /reserved/],
]) {
  test(`the route ${JSON.stringify(route)} is refused, for a new service and for one that has routes`, async (t) => {
    const { call, succeed, queries } = await startApi(t);
    const valid = { host: "shop.example" };
    t.regex((await call(APPLY, routed("web", valid, route))).message, message);
    t.deepEqual(queries.serviceIds(), []);
    await succeed(APPLY, routed("web", valid));
    t.regex((await call(APPLY, routed("web", route))).message, message);
    t.is(queries.routes("/web").length, 1);
  });
}

for (const routes of ["/api", ["/api"], { "/api": "backend" }, [{ route: "shop.example" }], [{ path: "/api", upstream: "backend" }]]) {
  test(`the routes ${JSON.stringify(routes)} are refused, and the labels of the service still apply`, async (t) => {
    const { call, succeed, queries } = await startApi(t);
    await succeed(APPLY, idle("web", { labels }));
    t.like(await call(APPLY, idle("web", { labels, routes })), { code: "invalid" });
    t.is(queries.routes("/web").length, 3);
  });
}

test("a list of bare host names does not remove the routes of a service", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  await succeed(APPLY, routed("web", { host: "shop.example" }));
  t.like(await call(APPLY, idle("web", { routes: ["shop.example"] })), { code: "invalid" });
  t.is(queries.routes("/web").length, 1);
});

test("a tenant claims only what is granted to it, and may keep its routes when the grant is removed", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("PUT /mesarch/v1/grants/shop.example", { principal: "ann" });
  await succeed("PUT /mesarch/v1/grants/pay.shop.example", { principal: "bob" });
  await succeed("PUT /mesarch/v1/grants/7000-7009", { principal: "ann" });
  t.like(await call("PUT /mesarch/v1/grants/7009", { principal: "bob" }), { code: "conflict" });
  for (const route of [{ host: "myshop.example" }, { host: "*.example" }, { host: "*" }, { host: "x.pay.shop.example" }, { publicPort: 7010 }]) {
    t.like(await call(APPLY, routed("web", route), "ann"), { code: "refused" });
  }
  const web = routed("web", { host: "shop.example" }, { host: "*.shop.example" }, { publicPort: 7009 });
  await succeed(APPLY, web, "ann");
  await succeed("DELETE /mesarch/v1/grants/shop.example?routes=keep");
  await succeed(APPLY, { ...web, cmd: "other" }, "ann");
  t.like(await call(APPLY, routed("new", { host: "new.shop.example" }), "ann"), { code: "refused" });
  t.deepEqual(await call("GET /mesarch/v1/grants", undefined, "bob"), [{ target: "pay.shop.example", principal: "bob" }]);
  t.deepEqual(await call("GET /mesarch/v1/routes", undefined, "bob"), []);
});

test("removing a grant takes back the routes that only it allowed, and only on request", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  for (const target of ["shop.example", "a.shop.example", "b.shop.example"]) await succeed(`PUT /mesarch/v1/grants/${target}`, { principal: "ann" });
  const web = routed("web", { host: "a.shop.example" }, { host: "b.shop.example" });
  const { version } = await succeed(APPLY, [web, idle("old", { labels })], "ann");
  await succeed(APPLY, routed("admins", { host: "c.shop.example" }));
  await succeed("DELETE /mesarch/v1/grants/a.shop.example");
  t.regex((await call("DELETE /mesarch/v1/grants/shop.example")).message, /\/web.* depend on this grant/);
  t.is(queries.routes("/old").length, 2);
  await succeed("DELETE /mesarch/v1/grants/shop.example?routes=remove");
  t.deepEqual(urlsOf(await call("GET /mesarch/v1/routes")).sort(), ["http://b.shop.example", "http://c.shop.example"]);
  for (const user of ["ann", "admin"]) {
    await succeed(APPLY, { ...routed("web", { host: "b.shop.example" }), mem: 99 }, "ann");
    await succeed(`POST /mesarch/v1/rollback/web?version=${version}`, undefined, user);
    t.deepEqual(urlsOf(queries.routes("/web")), ["http://b.shop.example"]);
  }
});

test("a host has one owner and a route has one service, also within a file and in a rollback", async (t) => {
  const { call, succeed } = await startApi(t);
  const host = "shop.example";
  await succeed(`PUT /mesarch/v1/grants/${host}`, { principal: "ann" });
  t.like(await call(APPLY, [routed("a", { host }), routed("b", { host })]), { code: "conflict" });
  const { version } = await succeed(APPLY, [routed("a", { host }), routed("b", { host, path: "/b" })]);
  t.like(await call(APPLY, routed("c", { host, path: "/c" }), "ann"), { message: "/c: shop.example belongs to another owner" });
  await succeed(APPLY, [routed("b", { host }), routed("a")]);
  t.like(await call(`POST /mesarch/v1/rollback/a?version=${version}`), { code: "conflict" });
  await succeed("DELETE /mesarch/v1/services/b");
  await succeed(APPLY, routed("c", { host }), "ann");
});

test("only admins manage grants and ACME, and only the ingress reads the table", async (t) => {
  const { call, succeed, session } = await startApi(t);
  for (const principal of ["ann", "operator", INGRESS_PRINCIPAL]) {
    for (const route of ["PUT grants/a.example", "DELETE grants/a.example", "GET acme", "PUT acme", "DELETE acme"]) {
      t.like(await call(route.replace(" ", " /mesarch/v1/"), { principal }, principal), { code: "refused" });
    }
  }
  await succeed("PUT /mesarch/v1/acme", { directory: "https://ca.invalid/" });
  t.deepEqual(await call("GET /mesarch/v1/acme"), { isEnabled: true, directory: "https://ca.invalid/" });
  const headers = { [CLIENT_HEADER]: "ingress" };
  for (const principal of ["ann", "viewer", "admin"]) t.like(await call(FEED, undefined, principal, headers), { code: "refused" });
  t.like(await call(FEED, undefined, INGRESS_PRINCIPAL, headers), { isComplete: true });
  t.like(await call(FEED, undefined, INGRESS_PRINCIPAL), { code: "refused" }, "a web page cannot send the header");
  session.leader = undefined;
  t.like(await call(FEED, undefined, INGRESS_PRINCIPAL, headers), { code: "unavailable" });
});

test("a client of Marathon neither sees nor removes routes", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed(APPLY, routed("web", { host: "shop.example" }));
  const { app: saved } = await succeed("GET /v2/apps/web");
  t.false("routes" in saved);
  await succeed("PUT /v2/apps/web?partialUpdate=false", { ...saved, mem: 64 });
  t.deepEqual(urlsOf(queries.routes("/web")), ["http://shop.example"]);
});

test("the labels of marathon-lb publish virtual hosts and service ports, with warnings about the others", async (t) => {
  const { succeed } = await startApi(t);
  const web = idle("web", { labels: { ...labels, HAPROXY_0_BALANCE: "true" }, portDefinitions: [{ labels: { VIP_0: "/web:80" } }] });
  const { routes, warnings } = await succeed(APPLY, web);
  t.deepEqual(urlsOf(routes), ["http://shop.example", "http://www.shop.example", "tcp://*:10000"]);
  t.regex(warnings.join(), /ignores HAPROXY_0_BALANCE\..*VIP_0/);
  t.is((await succeed(APPLY, web)).changes[0].action, "none");
  t.is((await succeed(APPLY, { ...web, routes: [] })).routes, undefined);
});

for (const [changed, principal, warning] of [
  [{}, "ann", /not granted/],
  [{ HAPROXY_GROUP: "internal" }, "admin", /ignores HAPROXY_GROUP/],
  [{ HAPROXY_0_ENABLED: "false" }, "admin", /ignores/],
  [{ HAPROXY_0_AUTH: "realm:user:hash" }, "admin", /cannot be enforced/],
  [{ HAPROXY_0_PATH: "-i /a -i /b" }, "admin", /not a plain prefix/],
  [{ HAPROXY_0_VHOST: "{{host}}", HAPROXY_0_PORT: "80" }, "admin", /invalid host/],
] as const) {
  test(`the labels ${JSON.stringify(changed)} of ${principal} are accepted, and publish nothing`, async (t) => {
    const { succeed } = await startApi(t);
    const { routes, warnings } = await succeed(APPLY, idle("web", { labels: { ...labels, ...changed } }), principal);
    t.is(routes, undefined);
    t.regex(warnings.join(), warning);
  });
}

test("labels that an earlier release stored publish nothing until the file is applied again", async (t) => {
  const { succeed, queries, context } = await startApi(t);
  const web = idle("web", { labels, cpus: 1, mem: 64 });
  await context.services.apply({ apps: [{ ...app(web), labelRoutes: undefined }], groups: [] }, { owner: { principal: "admin" } });
  await succeed("POST /mesarch/v1/restart/web");
  await succeed("PUT /v2/apps/web", { mem: 48 });
  await succeed("PUT /v2/apps/web", { ...(await succeed("GET /v2/apps/web")).app, mem: 64 });
  t.deepEqual(queries.routes("/web"), []);
  t.is((await succeed(APPLY, web)).changes[0].action, "update");
  t.is(queries.routes("/web").length, 3);
});

test("only admins accept a restore, and tenants do not see what it has left over", async (t) => {
  const { call, succeed } = await startApi(t);
  const kept = { routes: 1, certificates: 0, examples: ["shop.example"] };
  const request = encodeURIComponent(JSON.stringify({ ...INGRESS, kept }));
  const poll = () => call(`GET /mesarch/v1/routing-table?request=${request}`, undefined, "mesarch-ingress", { "sec-mesarch-client": "ingress" });
  t.deepEqual((await poll()).entries, []);
  t.deepEqual((await succeed("GET /mesarch/v1/accept-restore", undefined, "viewer")).ingresses, [{ host: "192.0.2.1", ...kept }]);
  t.regex((await succeed("GET /mesarch/v1/health", undefined, "viewer")).leftByRestore, /shop\.example/);
  t.is((await succeed("GET /mesarch/v1/health", undefined, "bob")).leftByRestore, undefined);
  t.like(await call("GET /mesarch/v1/accept-restore", undefined, "bob"), { code: "refused" });
  for (const principal of ["bob", "operator"]) t.like(await call("POST /mesarch/v1/accept-restore", undefined, principal), { code: "refused" });
  await succeed("POST /mesarch/v1/accept-restore");
  t.like((await poll()).entries, [{ kind: "acceptedLineages", value: true }]);
});

test("only admins forget an ingress, and not one that is in contact", async (t) => {
  const { call } = await startApi(t);
  const request = encodeURIComponent(JSON.stringify({ ...INGRESS, saved: { feed: "unknown", revision: 0, snapshotRevision: 0 } }));
  await call(`GET /mesarch/v1/routing-table?request=${request}`, undefined, "mesarch-ingress", { "sec-mesarch-client": "ingress" });
  for (const principal of ["bob", "operator"])
    t.like(await call("DELETE /mesarch/v1/ingresses/192.0.2.1", undefined, principal), { code: "refused" });
  t.like(await call("DELETE /mesarch/v1/ingresses/192.0.2.1"), { code: "conflict" });
});

test("only a name's owner and admins may ask for its renewal", async (t) => {
  const { call, succeed } = await startApi(t);
  const renew = (principal, name = "shop.example") => call(`POST /mesarch/v1/acme/renew/${name}`, undefined, principal);
  await succeed("PUT /mesarch/v1/grants/shop.example", { principal: "ann" });
  await succeed(APPLY, [routed("web", { host: "shop.example", tls: "auto" }), routed("plain", { host: "plain.shop.example" })], "ann");
  t.like(await renew("ann"), { code: "conflict" });
  await succeed("PUT /mesarch/v1/acme", { directory: "https://ca.invalid/" });
  for (const principal of ["ann", "admin"]) t.deepEqual(Object.keys(await renew(principal)), ["nextOrderAt"]);
  for (const principal of ["viewer", "operator", "ci"]) t.like(await renew(principal), { code: "refused" });
  t.deepEqual(await renew("bob"), await renew("bob", "unknown.example"));
  t.like(await renew("ann", "plain.shop.example"), { code: "invalid" });
});

test("13.1 an ingress that would ignore the protection of routes gets no table", async (t) => {
  const { call } = await startApi(t);
  const request = JSON.stringify({ ...INGRESS, knowsPassthrough: undefined });
  const error = await call(`GET ${FEED_PATH}?request=${request}`, undefined, INGRESS_PRINCIPAL, { [CLIENT_HEADER]: "ingress" });
  t.like(error, { code: "refused" });
  t.regex(error.message, /older than 0\.9\.0.*restart mesarch-ingress/);
});

test("the feed takes a report of many draining instances", async (t) => {
  const { call, context } = await startApi(t);
  const report = drainingReport(Array.from({ length: 5_000 }, (_, i) => String(i)));
  const request = encodeURIComponent(JSON.stringify({ ...INGRESS, ...report }));
  await call(`GET ${FEED_PATH}?request=${request}`, undefined, INGRESS_PRINCIPAL, { [CLIENT_HEADER]: "ingress" });
  const stored = context.services.machine.read((state) => state.of(RoutingState).ingresses.get("a"));
  t.like(stored, report);
});
