/** `apply` refuses a protection that would not hold, and a stored definition with such a gap keeps working. */
import test from "ava";
import { protectionGaps } from "../../../../src/frameworks/services/definitions/protection-gaps.ts";
import { translate } from "../../../cli/compose/project.ts";
import { idle, startApi } from "../api/in-process.ts";
import { app } from "../definitions.ts";

const APPLY = "PUT /mesarch/v1/services?force=true";
const [host, www] = ["shop.example", "www.example"];
const basicAuth = { secret: "staff" };
const allow = ["10.0.0.0/8", "2001:db8::/32"];
const SITE = [{ host }, { host, path: "/admin", basicAuth }];
const portDefinitions = [{ name: "web" }, { name: "db" }];
const web = (routes: object[]) => idle("web", { portDefinitions, routes });

/** In each list, the last route is the bypass. */
const BYPASSES: Record<string, [routes: object[], message: RegExp]> = {
  "a second host name": [[...SITE, { host: www }], /password of the route shop.example\/admin, because www.example\/admin reaches/],
  "the same path of a second host name": [[...SITE, { host: www, path: "/admin" }], /www.example\/admin reaches/],
  "the same path in capitals": [[...SITE, { host, path: "/Admin" }], /shop.example\/Admin reaches/],
  "a wildcard": [[...SITE, { host: "*.example" }], /\*.example\/admin reaches/],
  "the route for all names": [[...SITE, { host: "*" }], /\*\/admin reaches/],
  "a name below a protected wildcard": [[{ host: "*.example", basicAuth }, { host }], /shop.example\/ reaches/],
  "stripPrefix on an open route": [[...SITE, { host, path: "/api", stripPrefix: true }], /shop.example\/api\/admin reaches/],
  "stripPrefix on a longer path": [
    [
      { host, basicAuth },
      { host, path: "/webhook", stripPrefix: true },
    ],
    /shop.example\/webhook reaches/,
  ],
  "the root beside a protected stripPrefix": [[{ ...SITE[1], stripPrefix: true }, { host }], /shop.example\/ reaches/],
  "a redirect in place of the protection": [[...SITE, { host: www, path: "/admin", redirect: host }, { host: www }], /www.example\/admin/],
  "another name of the same port": [[...SITE, { host: www, port: "web" }], /www.example\/admin reaches/],
  "a public port": [[...SITE, { publicPort: 7000 }], /whole connections/],
  "a public port with only an allow list": [[{ ...SITE[1] }, { publicPort: 7000, allow }], /password/],
  "TLS passthrough": [[...SITE, { host: www, tls: "passthrough" }], /whole connections/],
  "the httpPort of a passthrough": [[...SITE, { host: www, tls: "passthrough", port: "db", httpPort: "web" }], /whole connections/],
  "another password file": [[SITE[1], { host: www, basicAuth: { secret: "customers" } }], /password/],
  "a wider allow list": [
    [
      { host, allow },
      { host: www, allow: [...allow, "192.0.2.1"] },
    ],
    /allow list/,
  ],
  "an open route to a restricted public port": [[{ publicPort: 7000, allow }, { host }], /allow list of the route port 7000/],
  "a third route beside one that is open": [[{ host, basicAuth, open: true }, { host: "lan.example", allow }, { host: www }], /password/],
};

for (const [title, [routes, message]] of Object.entries(BYPASSES)) {
  test(`${title} is refused as a way around a protection, unless the route has open: true`, async (t) => {
    const { call, succeed, queries } = await startApi(t);
    for (const endpoint of [APPLY, `${APPLY}&dryRun=true`, "POST /v2/apps"]) {
      const refusal = await call(endpoint, web(routes));
      t.regex(refusal.message, new RegExp(`routes\\[${routes.length - 1}\\]: leads around`));
      t.regex(refusal.message, message);
      t.regex(refusal.remedy, /open: true/);
    }
    t.deepEqual(queries.serviceIds(), []);
    await succeed(APPLY, web(routes.with(-1, { ...routes.at(-1), open: true })));
  });
}

const SAFE: Record<string, object[]> = {
  "a longer open path": [
    { host, basicAuth },
    { host, path: "/webhook" },
    { host: www, path: "/webhook" },
  ],
  "a path that only begins alike": [...SITE, { host: www, path: "/adm" }, { host: www, path: "/administration" }],
  "the password on both names": [...SITE, { host: www }, { host: www, path: "/admin", basicAuth: { secret: "/staff" } }],
  "the password below a stripped prefix": [...SITE, { host, path: "/api", stripPrefix: true }, { host, path: "/api/admin", basicAuth }],
  "a narrower allow list": [
    { host, path: "/admin", allow },
    { publicPort: 7000, allow: ["2001:db8:1::/48", "10.2.0.0/16", "10.1.0.1"] },
  ],
  "a redirect": [...SITE, { host: www, redirect: host }],
  "another port": [...SITE, { host: www, port: "db" }, { publicPort: 7000, port: "db" }],
  "two audiences, of which one is declared": [
    { host, basicAuth },
    { host: www, allow, open: true },
  ],
};

for (const [title, routes] of Object.entries(SAFE)) {
  test(`${title} is accepted beside a protection`, (t) => t.is(app(web(routes)).routes.length, routes.length));
}

const docker = (network: string) => ({ container: { docker: { image: "a", parameters: [{ key: "network", value: network }] } } });
const networks = (...names: string[]) => ({ networks: names.map((name) => ({ name })) });

test("allowFrom and outbound: false are refused in the networks in which they have no effect", (t) => {
  const refusedIn = (place: object) =>
    [{ allowFrom: ["/reports"] }, { outbound: false }].flatMap((field) => {
      try {
        app({ ...place, ...field });
        return [];
      } catch (error) {
        t.regex(error.message, /has no effect/);
        return error.problem.field;
      }
    });
  for (const place of [{}, docker("host"), networks("own"), docker("own")]) t.deepEqual(refusedIn(place), ["allowFrom", "outbound"]);
  t.deepEqual(refusedIn(docker("none")), ["allowFrom"]);
  t.deepEqual(refusedIn(networks("cluster", "own")), ["outbound"]);
  for (const place of [networks("cluster"), { networks: [{ mode: "container/bridge" }] }, docker("default")]) t.deepEqual(refusedIn(place), []);
  t.is(app({ outbound: true, allowFrom: [] }).outbound, undefined);
});

test("a Compose file is refused at the key that has the gap", (t) => {
  const refuses = (service: string, message: RegExp, top = "") =>
    t.throws(() => translate(`services:\n  web: { image: a, ${service} }\n${top}`), { message });
  const routes = JSON.stringify([...SITE, { host: www }]);
  refuses(`expose: [80], x-mesarch: { routes: ${routes} }`, /services.web.x-mesarch.routes\[2\]: leads around the password/);
  refuses("network_mode: host, x-mesarch: { allowFrom: [/a] }", /x-mesarch.allowFrom: has no effect on the host's network/);
  refuses("network_mode: host, x-mesarch: { outbound: false }", /x-mesarch.outbound: has no effect on the host's network/);
  refuses("networks: [back]", /web.networks: internal: true has no effect/, "networks: { back: { internal: true } }\nx-mesarch: { network: own }");
  const declared = JSON.stringify([...SITE, { host: www, open: true }]);
  t.true(translate(`services: { web: { image: a, expose: [80], x-mesarch: { routes: ${declared} } } }`).apps.web.routes[2].open);
});

test("a stored definition with gaps is scaled, edited, restarted and rolled back, but its file is refused", async (t) => {
  const { call, succeed, context, queries } = await startApi(t);
  const stored = { ...app(web(SITE)), routes: [...SITE, { host: www }], outbound: false };
  await context.services.apply({ apps: [stored], groups: [] }, { owner: { principal: "admin" }, isAdmin: true });
  const { version } = queries.definition("/web");
  t.is(protectionGaps(queries.definition("/web").app).length, 2);
  await succeed("PUT /mesarch/v1/scale/web?instances=1&force=true");
  await succeed("PUT /v2/apps?force=true", [{ id: "web", instances: 2 }]);
  await succeed("PUT /v2/apps/web?force=true", { ...(await call("GET /v2/apps/web")).app, instances: 0 });
  await succeed("PATCH /v2/apps/web?force=true", { cmd: "new" });
  await succeed("POST /mesarch/v1/restart/web?force=true");
  await succeed(`POST /mesarch/v1/rollback/web?force=true&version=${version}`);
  await succeed("PATCH /v2/apps/web?force=true", { cmd: "newer" });
  await succeed("PUT /v2/apps?force=true", [{ id: "web", version }]);
  t.is(queries.definition("/web").app.cmd, "serve");
  t.regex((await call(APPLY, web(stored.routes))).message, /leads around/);
});

test("a partial update cannot open a gap in the fields that it omits", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed(APPLY, idle("db", { ...networks("cluster"), outbound: false }));
  t.regex((await call("PATCH /v2/apps/db", { networks: [{ mode: "host" }] })).message, /outbound has no effect on the host's network/);
  await succeed(APPLY, web([...SITE, { host: www, port: "db" }]));
  const swapped = { portDefinitions: portDefinitions.toReversed() };
  t.regex((await call("PATCH /v2/apps/web", swapped)).message, /the route www.example leads around/);
});
