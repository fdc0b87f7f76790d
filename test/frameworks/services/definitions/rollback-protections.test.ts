/** The definition that a rollback restores: its cases, and its promises for random pairs of versions. */
import test from "ava";
import * as fc from "fast-check";
import type { App } from "../../../../src/frameworks/services/definitions/app.ts";
import { isClosed } from "../../../../src/frameworks/services/definitions/closed-routes.ts";
import { protectionGaps } from "../../../../src/frameworks/services/definitions/protection-gaps.ts";
import { lostProtection } from "../../../../src/frameworks/services/definitions/protections.ts";
import { restoredApp } from "../../../../src/frameworks/services/definitions/rollback-protections.ts";
import { portIndexOf, type Route, routeKey, routesOf } from "../../../../src/frameworks/services/definitions/routes.ts";
import { writeApp } from "../../../../src/frameworks/services/definitions/write-app.ts";
import { sameContent } from "../../../../src/util/base/same-content.ts";
import { runs } from "../../../support/property-runs.ts";
import { app } from "../definitions.ts";

const [A, B] = ["a.example", "b.example"];
const [STAFF, OLD] = [{ secret: "staff" }, { secret: "old" }];
const [OFFICE, DESK, HOME] = ["10.0.0.0/8", "10.1.0.0/16", "192.0.2.0/24"];
const ADMIN = { host: A, path: "/admin", basicAuth: STAFF };
const CLUSTER = { networks: [{ name: "cluster" }] };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] } };
const BACKUP = { repository: "s3:https://s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } };
const named = (...names: string[]) => ({ portDefinitions: names.map((name) => ({ name, port: 0 })) });

function restore(current: App, target: App, options: object = {}) {
  return restoredApp({ current, target, isAutomatic: true, hasVolumes: true, otherRoutes: [], returningRoutes: [], ...options });
}

/** Throws unless `apply` would accept the definition. */
const reread = (given: App): App => app(JSON.parse(JSON.stringify(writeApp(given))));

/** A stored definition may have routes that `apply` refuses. */
function stored(routes: object[], fields: object = {}): App {
  const read = app({
    ...named("web", "metrics"),
    ...fields,
    routes: routes.map((route) => ({ open: !("redirect" in route) || undefined, ...route })),
  });
  return { ...read, routes: read.routes!.map((route, index) => ({ ...route, open: routes[index]!["open"] })) };
}

function describe(route: Route): string {
  const { basicAuth, allow, tls, port, portIndex, open } = route;
  if (isClosed(route)) return `${routeKey(route)} closed`;
  const parts = [routeKey(route), basicAuth?.secret, ...(allow ?? []), tls?.["secret"] ?? tls, open && "open"];
  return [...parts, (port ?? portIndex) === undefined ? undefined : `>${port ?? portIndex}`].filter(Boolean).join(" ");
}

const ROUTES: Record<string, [current: object[], target: object[], result: string[]]> = {
  "keeps a protected route that the target lacks": [[{ host: A }, ADMIN], [{ host: A }], [A, `${A}/admin staff`]],
  "keeps the current password": [[{ host: A, basicAuth: STAFF }], [{ host: A, basicAuth: OLD }], [`${A} staff`]],
  "restores a password that the current version lacks": [[{ host: A }], [{ host: A }, ADMIN], [A, `${A}/admin staff`]],
  "combines a password with an allow list": [[{ host: A, basicAuth: STAFF }], [{ host: A, allow: [HOME] }], [`${A} staff ${HOME}`]],
  "takes the narrower allow list": [[{ host: A, allow: [OFFICE] }], [{ host: A, allow: [DESK] }], [`${A} ${DESK}`]],
  "keeps the current allow list if neither is narrower": [[{ host: A, allow: [OFFICE] }], [{ host: A, allow: [HOME] }], [`${A} ${OFFICE}`]],
  "restores open routes, and drops newer ones": [[{ host: B, tls: "auto" }], [{ host: A }], [A]],
  "protects a longer path of the target": [[{ host: A, basicAuth: STAFF }], [{ host: A, path: "/api" }], [`${A}/api staff`, `${A} staff`]],
  "keeps an exception from a password that it keeps": [
    [
      { host: A, basicAuth: STAFF },
      { host: A, path: "/webhook" },
    ],
    [{ host: A }],
    [`${A} staff`, `${A}/webhook`],
  ],
  "protects the path on a second host name": [
    [{ host: A }, ADMIN],
    [{ host: A }, { host: B }],
    [A, B, `${A}/admin staff`, `${B}/admin staff`],
  ],
  "protects a route that strips its prefix": [[ADMIN], [{ host: A, path: "/api", stripPrefix: true }], [`${A}/api staff`, `${A}/admin staff`]],
  "protects a path below the protected one on a second host name": [
    [ADMIN],
    [{ host: B, path: "/admin/users" }],
    [`${B}/admin/users staff`, `${A}/admin staff`],
  ],
  "gives an earlier host name the current password": [[{ host: B, basicAuth: STAFF }], [{ host: A, basicAuth: OLD }], [`${A} staff`, `${B} staff`]],
  "closes a public port that would lead around a password": [[ADMIN], [{ publicPort: 8000 }], ["port 8000 closed", `${A}/admin staff`]],
  "leaves a route to another port open": [[ADMIN], [{ host: B, port: "metrics" }], [`${B} >metrics`, `${A}/admin staff`]],
  "leaves a route open that the current version declares open": [[ADMIN, { host: B, open: true }], [{ host: B }], [`${B} open`, `${A}/admin staff`]],
  "does not apply an earlier declaration to a later password": [
    [ADMIN],
    [{ host: B, open: true }],
    [`${B} open`, `${A}/admin staff`, `${B}/admin staff`],
  ],
  "leaves a way around a password that both versions have": [
    [ADMIN, { host: B }],
    [ADMIN, { host: B }],
    [`${A}/admin staff`, B],
  ],
  "moves a protected route with the program": [
    [
      { host: A, port: "metrics" },
      { ...ADMIN, port: "metrics" },
    ],
    [{ host: A, port: "web" }],
    [`${A} >web`, `${A}/admin staff >web`],
  ],
  "protects the port from which a protected route returns": [
    [{ host: A, port: "metrics", allow: [HOME] }],
    [
      { host: A, port: "web" },
      { host: B, port: "metrics" },
    ],
    [`${A} ${HOME} >web`, `${B} ${HOME} >metrics`],
  ],
  "keeps TLS": [[{ host: A, path: "/new", tls: "auto" }], [{ host: A }], [`${A} auto`]],
  "keeps the current certificate": [[{ host: A, tls: { secret: "pem" } }], [{ host: A, tls: "auto" }], [`${A} pem`]],
  "keeps TLS passthrough in place of plain HTTP": [[{ host: A, tls: "passthrough" }], [{ host: A }], [`${A} passthrough`]],
  "does not return to TLS passthrough from a password": [[{ ...ADMIN, tls: "auto" }], [{ host: A, tls: "passthrough" }], [`${A}/admin staff auto`]],
};

for (const [title, [current, target, result]] of Object.entries(ROUTES)) {
  test(`a rollback ${title}`, (t) => {
    t.deepEqual(routesOf(restore(stored(current), stored(target), { isAutomatic: false }).app).map(describe), result);
  });
}

test("without the port of a protected route, a manual rollback is refused, and an automatic one closes the route", (t) => {
  const [current, target] = [stored([{ host: A }, { ...ADMIN, port: "metrics" }]), stored([{ host: A }], named("web", "debug"))];
  t.throws(() => restore(current, target, { isAutomatic: false }), { code: "conflict", message: /no port for the protected route a.example\/admin/ });
  const { app: restored, kept } = restore(current, target);
  t.deepEqual([routesOf(reread(restored)).map(describe), kept], [[A, `${A}/admin closed`], [`the route ${A}/admin closed`]]);
});

test("a rollback keeps the route that gives TLS to the routes of other services", (t) => {
  const { app: restored } = restore(stored([{ host: A, path: "/new", tls: "auto" }]), stored([]), { otherRoutes: [{ host: A }] });
  t.deepEqual(routesOf(restored).map(describe), [`${A}/new auto`]);
});

test("a rollback is refused if the routes of both versions exceed the limit", (t) => {
  const many = (name: string) => stored(Array.from({ length: 20 }, (_, index) => ({ host: `${name}${index}.example`, basicAuth: STAFF })));
  t.throws(() => restore(many("a"), many("b")), { code: "conflict", message: /more than 32/ });
});

const ISOLATION: [current: object, target: object, result: object][] = [
  [{ outbound: false }, {}, { outbound: false }],
  [{}, { outbound: false }, { outbound: false }],
  [{}, { allowFrom: ["*"] }, { allowFrom: undefined }],
  [{ allowFrom: [{ owner: "bob" }] }, { allowFrom: [{ owner: "bob", group: "/a" }] }, { allowFrom: [{ owner: "bob", group: "/a" }] }],
  [{ allowFrom: ["/a"] }, { allowFrom: ["/b"] }, { allowFrom: [{ group: "/a" }] }],
  [{ networkGroups: ["back"] }, { networkGroups: ["back", "front"] }, { networkGroups: ["back"] }],
  [{ networkGroups: ["back", "front"] }, { networkGroups: ["back"] }, { networkGroups: ["back"] }],
  [{ networkGroups: ["back"] }, {}, { networkGroups: ["back"] }],
];

test("a rollback keeps the stricter isolation, and does not take an isolated service to the host's network", (t) => {
  for (const [current, target, result] of ISOLATION) t.like(restore(app({ ...CLUSTER, ...current }), app({ ...CLUSTER, ...target })).app, result);
  t.throws(() => restore(app({ ...CLUSTER, outbound: false }), app()), { code: "conflict", message: /host's network/ });
  t.deepEqual(restore(app(CLUSTER), app()).app.networks, app().networks);
});

test("a rollback does not take an isolated service to a network that is never isolated", (t) => {
  const own = app({ networks: [{ name: "own" }] });
  for (const fields of [{ outbound: false }, { allowFrom: ["/a"] }]) {
    t.throws(() => restore(app({ ...CLUSTER, ...fields }), own), { code: "conflict", message: /has no effect in the network own/ });
  }
  t.deepEqual(restore({ ...own, outbound: false }, own).app.networks, own.networks);
});

test("a rollback makes a port public only if it is public now, or another port has taken its place", (t) => {
  const mapped = (...portMappings: object[]) => app({ ...CLUSTER, container: { portMappings } });
  const target = mapped({ containerPort: 5432, hostPort: 5432, public: true });
  const isPublicAfter = (current: App) => restore(current, target).app.ports[0]!.public === true;
  const currents = [target, mapped({ containerPort: 6432, hostPort: 6432, public: true }), mapped({ containerPort: 5432, hostPort: 5432 }), mapped()];
  t.deepEqual(currents.map(isPublicAfter), [true, true, false, false]);
  t.deepEqual(restore(mapped(), target).kept, ["the port 5432 private"]);
});

test("a rollback opens no port that the program chooses itself, unless that is public now", (t) => {
  const listening = (...listenPorts: object[]) => app({ listenPorts });
  const after = (current: App, target: App) =>
    reread(restore(current, target).app).listenPorts?.map(({ port, endPort, public: isPublic }) => [port, endPort, isPublic]);
  const range = listening({ port: 8000, endPort: 8099, public: true });
  t.deepEqual(after(listening({ port: 8080, public: true }), range), [[8080, undefined, true]]);
  t.deepEqual(after(listening({ port: 8080, public: false }), range), [[8000, 8099, false]]);
  t.deepEqual(after(listening(), range), [[8000, 8099, false]]);
  t.deepEqual(after(listening({ port: 9000, public: true }), range), [[8000, 8099, true]]);
  const ofEarlierRelease = { ...app(), opensAllPorts: true };
  t.deepEqual(after(ofEarlierRelease, range), [[8000, 8099, true]]);
  t.like(restore(range, ofEarlierRelease), { app: { opensAllPorts: undefined, listenPorts: range.listenPorts } });
  const bridged = app({ container: { docker: { image: "proxy" }, portMappings: [{ containerPort: 443, public: true }, { containerPort: 9000 }] } });
  t.deepEqual(after(bridged, ofEarlierRelease), [[443, undefined, true]]);
  t.is(restore(bridged, ofEarlierRelease).app.opensAllPorts, undefined);
  t.like(restore(ofEarlierRelease, ofEarlierRelease), { app: { opensAllPorts: true } });
});

const DURABILITY: [current: object | undefined, target: object | undefined, result: object][] = [
  [{ copies: 1 }, undefined, { copies: 1 }],
  [{ copies: 0 }, { copies: 1 }, { copies: 1 }],
  [{ copies: 0, backup: BACKUP }, { everySeconds: 600 }, { copies: 1, everySeconds: 600, backup: { repository: BACKUP.repository } }],
  [{ everySeconds: 5, keep: { daily: 1 } }, { keep: { daily: 30 } }, { everySeconds: 5, keep: { daily: 30 } }],
  [{ onHostLoss: "wait" }, { onHostLoss: "recover" }, { onHostLoss: "wait" }],
  [{ backup: BACKUP }, { backup: { ...BACKUP, repository: "s3:https://s3.example/other", keep: "all" } }, { backup: { keep: { last: 3 } } }],
  [{ backup: BACKUP }, { backup: { ...BACKUP, keep: "all" } }, { backup: { keep: "all" } }],
];

test("a rollback keeps the stricter durability", (t) => {
  for (const [current, target, result] of DURABILITY)
    t.like(restore(app({ ...VOLUME, durability: current }), app({ ...VOLUME, durability: target })).app.durability, result);
});

test("without the volume of a copy, a manual rollback is refused, and an automatic one keeps a volume that exists", (t) => {
  const [current, target] = [app({ ...VOLUME, durability: {} }), app({ cmd: "old", canary: { instances: 1 } })];
  t.throws(() => restore(current, target, { isAutomatic: false }), { code: "conflict", message: /lacks the volume of the service's copies/ });
  t.like(reread(restore(current, target).app), { cmd: "old", durability: { copies: 1 }, container: current.container });
  t.is(restore(current, target, { hasVolumes: false }).app.durability, undefined);
});

const sometimes = <T>(...values: T[]) => fc.constantFrom(undefined, undefined, ...values);
const anyRoute = fc
  .record({
    kind: fc.constantFrom("http", "http", "http", "http", "http", "http", "redirect", "passthrough", "tcp"),
    host: fc.constantFrom(A, A, B),
    path: sometimes("/admin", "/admin/hook", "/api"),
    port: sometimes("web", "metrics"),
    basicAuth: sometimes(undefined, STAFF, STAFF, OLD),
    allow: sometimes(undefined, undefined, undefined, [OFFICE], [DESK], [HOME]),
    tls: sometimes("auto"),
    strips: sometimes(undefined, undefined, true),
    open: sometimes(undefined, undefined, true),
  })
  .map(({ kind, host, path, port, basicAuth, allow, tls, strips, open }) => {
    if (kind === "tcp") return { publicPort: 8000, port, allow, open };
    if (kind === "passthrough") return { host, tls: kind, port, allow, open };
    if (kind === "redirect") return { host, path, tls, redirect: "c.example" };
    return { host, path, port, basicAuth, allow, tls, open, stripPrefix: path && strips };
  });
const anyApp = fc.record({
  routes: fc.uniqueArray(anyRoute, { selector: routeKey, maxLength: 4 }),
  ports: fc.constantFrom(["web", "metrics"], ["web", "metrics"], ["metrics", "web"], ["web"]),
  durability: sometimes({}, { copies: 0 }, { everySeconds: 5 }, { keep: { daily: 30 } }, { copies: 0, backup: BACKUP }),
});

/** Leaves out the last routes until `apply` accepts the definition. */
function accepted({ routes, ports, durability }): App {
  try {
    return app(JSON.parse(JSON.stringify({ ...VOLUME, ...named(...ports), durability, routes })));
  } catch (error) {
    if (routes.length === 0) throw error;
    return accepted({ routes: routes.slice(0, -1), ports, durability });
  }
}

const PATHS = ["", "/admin", "/admin/hook", "/api"];
const URLS = [A, B].flatMap((host) => PATHS.flatMap((outer) => PATHS.map((inner) => ({ host, path: `${outer}${inner}/x` }))));
const CLIENTS = ["10.1.0.1", "10.2.0.1", "192.0.2.1", "198.51.100.1"].flatMap((address) =>
  [undefined, "staff", "old"].map((secret) => ({ address, secret })),
);

/** A model of the ingress. */
function routeFor(given: App, { host, path }: (typeof URLS)[number]): Route | undefined {
  const matching = routesOf(given).filter((route) => route.host === host && path.startsWith(`${route.path ?? ""}/`));
  return matching.sort((a, b) => (b.path ?? "").length - (a.path ?? "").length)[0];
}

function admits(route: Route, { address, secret }: (typeof CLIENTS)[number]): boolean {
  return (
    (route.basicAuth?.secret ?? secret) === secret && (route.allow?.some((range) => address.startsWith(range.replace(/(\.0)+\/\d+$/, "."))) ?? true)
  );
}

/** By a port's name and the path that the program receives: the routes that lead there. */
function contentsOf(given: App): Map<string, Route[]> {
  const contents = new Map<string, Route[]>();
  const add = (route: Route, path: string) => contents.getOrInsert(`${given.ports[portIndexOf(given, route)]!.name} ${path}`, []).push(route);
  for (const url of URLS) {
    const route = routeFor(given, url);
    if (route !== undefined && route.redirect === undefined) add(route, route.stripPrefix ? url.path.slice(route.path!.length) : url.path);
  }
  for (const route of routesOf(given)) if (route.host === undefined) for (const { path } of URLS) add(route, path);
  // A stripped prefix leads to the longer paths too, but only from URLs that are not in the model.
  return new Map([...contents].filter(([content]) => PATHS.some((path) => content.endsWith(` ${path}/x`))));
}

test("a rollback loses no protection of either version, is valid, and changes nothing when it is repeated (6.11)", async (t) => {
  const property = fc.property(fc.tuple(anyApp, anyApp), (versions) => {
    const [current, target] = versions.map(accepted);
    const { app: result } = restore(current, target);
    const check = (isTrue: boolean, what: string): void => {
      if (!isTrue)
        throw new Error(
          `${what}\n${[current, target, result].map(({ ports, routes }) => JSON.stringify([ports.map(({ name }) => name), routes])).join("\n")}`,
        );
    };
    check(protectionGaps(result).length === 0, "a route leads around a protection");
    check(sameContent(reread(result).routes, result.routes), "it reads back differently");
    check(sameContent(restore(result, target).app, result), "a repetition changes it");
    check(sameContent(restore(target, target).app, target), "a rollback to the current version changes it");
    for (const url of URLS) {
      const [now, earlier, restored] = [current, target, result].map((each) => routeFor(each, url));
      if (restored === undefined || isClosed(restored)) continue;
      const where = url.host + url.path;
      check(now === undefined || CLIENTS.every((client) => admits(now, client) || !admits(restored, client)), `${where} admits a new client`);
      // The current password and allow list may replace those of the target.
      for (const field of ["basicAuth", "allow"])
        check(!earlier?.[field] || restored[field] !== undefined, `${where} has lost the target's ${field}`);
      const hasTls = (each: App) => routesOf(each).some(({ host, tls }) => host === url.host && tls !== undefined);
      check(hasTls(result) || !(hasTls(current) || hasTls(target)), `${where} has lost TLS`);
    }
    // An open route may have hidden a part of a shorter one. That is no protection.
    const staying = current.routes!.filter((route) => route.allow ?? route.basicAuth);
    const variants = current.routes!.map((route) => [...new Set([...staying, route])]);
    const before = [current.routes, ...variants].map((routes) => contentsOf({ ...current, routes }));
    for (const [content, routes] of contentsOf(result)) {
      const earlier = before.flatMap((each) => each.get(content) ?? []);
      const isNew = (client) => routes.some((route) => admits(route, client)) && !earlier.some((route) => admits(route, client));
      check(!before[0]!.has(content) || !CLIENTS.some(isNew), `a new client reaches ${content}`);
    }
    for (const version of [current, target]) {
      const [one, other] = [version, result].map((each) => [{ ...each, routes: [] }]);
      check(lostProtection({ before: one, after: other, otherRoutes: [], rollbackTargets: [] }) === undefined, "it has lost durability");
    }
  });
  await t.notThrowsAsync(fc.assert(property, runs(400)));
});
