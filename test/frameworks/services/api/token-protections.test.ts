/** No sequence of a deploy token's calls leaves its project less protected. */
import test, { type ExecutionContext } from "ava";
import { allRoutes } from "../../../../src/frameworks/services/assembly/endpoints.ts";
import { protectionInSecret } from "../../../../src/frameworks/services/definitions/protections.ts";
import { remove } from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { definitions } from "../definitions.ts";
import { SimulatedCluster } from "../driver.ts";
import { startApi } from "./in-process.ts";

const APPLY = "PUT /mesarch/v1/services?force=true&prune=true";
const host = "shop.example";
const basicAuth = { secret: "shop/staff" };
const [PUBLIC, ADMIN] = [
  { host, port: 80, tls: "auto" },
  { host, path: "/admin", port: 80, basicAuth },
];
const [DOCS, METRICS, WWW] = [
  { host: "docs.example", port: 80 },
  { host: "metrics.example", port: 9000, allow: ["10.0.0.0/8"] },
  { host: "www.example", redirect: host },
];
const secrets = { password: "shop/restic", accessKeyId: "key", secretAccessKey: "key" };
const backup = { repository: "s3:https://s3.example/bucket", secrets };

const service = (fields: object = {}, volumes: object[] = []) => ({
  instances: 0,
  networks: [{ name: "mesarch" }],
  container: { docker: { image: "app:1" }, volumes },
  ...fields,
});
const routed = (...routes: object[]) => service({ routes });
const stateful = (durability: object | undefined, fields: object = {}) =>
  service({ durability, ...fields }, [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }]);
const withPublicPortAt = (containerPort: number, ...routes: object[]) =>
  service({ routes, container: { docker: { image: "app:1" }, portMappings: [{ containerPort, hostPort: 31_000, public: true }] } });
const withPublicPort = (...routes: object[]) => withPublicPortAt(80, ...routes);
const BRIDGE = { networks: [{ mode: "container/bridge" }] };
const mapped = (portMappings: object[], ...routes: object[]) => service({ routes, container: { docker: { image: "app:1" }, portMappings } });
const anyHostPort = (containerPort: number) => ({ containerPort, hostPort: 0 });
const ON_H1 = { constraints: [["hostname", "IS", "h1"]] };
const guest = (fields: object = {}) =>
  service({ volumesFrom: "/shop/queue", ...fields }, [{ containerPath: "/data", sharedPath: "data", mode: "RW" }]);

/** The services of the project by name. Undefined leaves one out. */
type Project = Readonly<Record<string, object | undefined>>;

const SHOP: Project = {
  web: routed(PUBLIC),
  admin: routed(ADMIN),
  docs: routed(DOCS, METRICS, WWW),
  db: stateful({ copies: 0, backup }, { instances: 2 }),
  queue: stateful({ copies: 1, onHostLoss: "recover" }),
  cache: stateful(undefined),
};
const documentOf = (project: Project) => ({ id: "shop", apps: Object.entries(project).flatMap(([id, app]) => (app ? [{ ...app, id }] : [])) });

async function start(t: ExecutionContext, project: Project = SHOP) {
  const api = await startApi(t);
  for (const name of ["shop/staff", "shop/restic", "key"]) await api.succeed(`PUT /mesarch/v1/secrets/${name}`, "ann:secret");
  await api.succeed(APPLY, documentOf(project));
  const refuse = async (route: string, body: unknown, reason: RegExp): Promise<void> => {
    const stored = () => api.queries.serviceIds().map((id) => [api.queries.definition(id), api.queries.isRemoving(id)]);
    const before = stored();
    const refusal = await api.call(route, body, "ci");
    t.like(refusal, { code: "refused" });
    t.regex(refusal.message, reason);
    t.regex(refusal.remedy, /owner 'admin' or an admin can/);
    t.deepEqual(stored(), before);
  };
  return { ...api, refuse };
}

const db = (fields: object) => ({ db: stateful({ copies: 0, backup: { ...backup, ...fields } }, { instances: 2 }) });
const queue = (fields: object) => ({ queue: stateful({ copies: 1, onHostLoss: "recover", ...fields }) });
const dbWith = (key: string, value: string) => {
  const app = stateful({ copies: 0, backup }, { instances: 2 });
  return { db: { ...app, container: { ...app.container, docker: { ...app.container.docker, parameters: [{ key, value }] } } } };
};
const queueWith = (fields: object) => ({ queue: { ...SHOP["queue"], ...fields } });
/** `open` lets the route pass the checks of a definition, but a token still may not move it. */
const OPEN_DOCS = { ...DOCS, open: true };
const WITH_OPEN_DOCS = { docs: routed(OPEN_DOCS, METRICS) };
const ONE_SERVICE = { web: routed(PUBLIC, ADMIN), admin: undefined };

/** The owner applies `given`. The token applies each of `steps` on top of the one before, and only the last one is refused. */
const LOSSES: Record<string, { given?: Project; steps: Project[]; reason: RegExp }> = {
  "renames a service without its protected route": {
    given: ONE_SERVICE,
    steps: [{ web: undefined, app: routed(PUBLIC) }],
    reason: /shop.example\/admin: its requests would go to the route shop.example$/,
  },
  "prunes the service of a protected path": { steps: [{ admin: undefined }], reason: /requests would go/ },
  "prunes a protected route after moving it": {
    steps: [{ admin: undefined, decoy: routed(ADMIN) }, { decoy: undefined }],
    reason: /requests would go/,
  },
  "prunes a protected host name below a wildcard": {
    given: { any: routed({ host: "*.example", port: 80 }) },
    steps: [{ docs: undefined }],
    reason: /requests would go to the route \*.example$/,
  },
  "adds a pruned route again without its protection": {
    steps: [{ docs: undefined }, { docs: routed({ ...METRICS, allow: undefined }) }],
    reason: /does not have yet: the route metrics.example/,
  },
  "renames a service and drops a password": {
    steps: [{ admin: undefined, app: routed({ ...ADMIN, basicAuth: undefined }) }],
    reason: /other clients/,
  },
  "widens the allowed addresses": { steps: [{ docs: routed(DOCS, { ...METRICS, allow: ["0.0.0.0/0"] }) }], reason: /other clients/ },
  "moves a protected route to a decoy": { steps: [{ admin: routed(), decoy: routed(ADMIN) }], reason: /admin would have no route with that/ },
  "unpublishes a protected service, to publish it later": { steps: [{ docs: routed() }], reason: /docs would have no route with that/ },
  "adds a more specific path": { steps: [{ admin: routed(ADMIN, { host, path: "/admin/x", port: 80 }) }], reason: /does not have yet/ },
  "moves an open route to a protected service": {
    given: WITH_OPEN_DOCS,
    steps: [{ admin: routed(ADMIN, OPEN_DOCS), docs: routed(METRICS) }],
    reason: /admin could also be reached through the route docs.example/,
  },
  "moves an open route to a renamed service": {
    given: WITH_OPEN_DOCS,
    steps: [{ admin: undefined, app: routed(ADMIN, OPEN_DOCS), docs: routed(METRICS) }],
    reason: /app could also be reached through the route docs.example/,
  },
  "points an open route at a protected port": {
    given: WITH_OPEN_DOCS,
    steps: [{ docs: routed({ ...OPEN_DOCS, port: 9000 }, METRICS) }],
    reason: /through the route docs/,
  },
  "declares a route open": { steps: [WITH_OPEN_DOCS], reason: /does not have yet: open for docs.example/ },
  "moves a protected route off its port, to point an open route there": {
    steps: [{ docs: routed(DOCS, { ...METRICS, port: 1234 }) }],
    reason: /would leave its port, and the route docs.example could then be pointed there/,
  },
  "removes a protected route, to point an open route at its port": {
    given: { docs: routed(DOCS, METRICS, { ...METRICS, host: "status.example", port: 9001 }) },
    steps: [{ docs: routed(DOCS, { ...METRICS, host: "status.example", port: 9001 }) }],
    reason: /would leave its port/,
  },
  "points a public port at a protected port": {
    given: { docs: withPublicPort(METRICS) },
    steps: [{ docs: withPublicPortAt(81, METRICS) }, { docs: withPublicPortAt(9000, METRICS) }],
    reason: /through a public port/,
  },
  "moves a protected route off its port, to point a public port there": {
    given: { docs: withPublicPort(METRICS) },
    steps: [{ docs: withPublicPort({ ...METRICS, port: 1234 }) }],
    reason: /a public port could then be pointed there/,
  },
  "makes a redirect forward to a protected port": {
    given: { docs: routed(METRICS, { ...WWW, path: "/a" }) },
    steps: [{ docs: routed(METRICS, { host: WWW.host, path: "/a", port: 9000 }) }],
    reason: /through the route www/,
  },
  "moves a public port to a protected service": {
    given: { game: withPublicPort() },
    steps: [{ game: undefined, admin: withPublicPort(ADMIN) }],
    reason: /does not have yet: the host port 31000\/tcp for \/shop\/admin/,
  },
  "makes the host port of a protected service public": {
    given: { game: withPublicPort(), admin: mapped([{ containerPort: 80, hostPort: 31_000 }], ADMIN) },
    steps: [{ game: undefined, admin: withPublicPort(ADMIN) }],
    reason: /through a public port/,
  },
  "gives a protected port any host port": { steps: [{ admin: mapped([anyHostPort(80)], ADMIN) }], reason: /a host port/ },
  "points a fixed host port at a protected port": {
    given: { admin: mapped([{ containerPort: 81, hostPort: 31_000 }], ADMIN) },
    steps: [{ admin: mapped([{ containerPort: 80, hostPort: 31_000 }], ADMIN) }],
    reason: /through a host port/,
  },
  "moves a protected route to a port that has a host port": {
    given: { admin: mapped([anyHostPort(81)], ADMIN) },
    steps: [{ admin: mapped([anyHostPort(81)], { ...ADMIN, port: 81 }) }],
    reason: /through a host port/,
  },
  "moves a protected service to the default bridge": {
    given: { old: service(BRIDGE) },
    steps: [{ admin: { ...mapped([{ containerPort: 80 }], ADMIN), ...BRIDGE } }],
    reason: /a host port for the port 80/,
  },
  "moves a protected service to the host's network": {
    given: { old: service({ networks: [{ mode: "host" }] }) },
    steps: [{ admin: service({ networks: [{ mode: "host" }], routes: [{ ...ADMIN, port: undefined }] }) }],
    reason: /through the host's network/,
  },
  "drops tls from a route": { steps: [{ web: routed({ ...PUBLIC, tls: undefined }) }], reason: /does not have yet: the route shop.example$/ },
  "prunes the route that gives a host name TLS": { steps: [{ web: undefined }], reason: /turn off TLS for shop.example/ },
  "prunes a service with backups": { steps: [{ db: undefined }], reason: /remove or rename \/shop\/db, which has backups/ },
  "renames a service with backups": { steps: [{ db: undefined, db2: stateful(undefined) }], reason: /remove or rename \/shop\/db/ },
  "drops the backups": { steps: [{ db: stateful({ copies: 1 }, { instances: 2 }) }], reason: /backups of \/shop\/db/ },
  "changes the repository": { steps: [db({ repository: "s3:https://s3.example/other" })], reason: /backups of \/shop\/db/ },
  "changes the schedule": { steps: [db({ schedule: "0 0 1 1 *" })], reason: /backups of \/shop\/db/ },
  "changes the retention": { steps: [db({ keep: { last: 1 } })], reason: /backups of \/shop\/db/ },
  "names another secret": { steps: [db({ secrets: { ...secrets, password: "shop/staff" } })], reason: /backups of \/shop\/db/ },
  "gives the repository another address": { steps: [dbWith("add-host", "s3.example:192.0.2.1")], reason: /extra hosts of \/shop\/db/ },
  "gives the backups another name server": { steps: [dbWith("dns", "192.0.2.1")], reason: /DNS settings/ },
  "scales a service with backups to zero": { steps: [{ db: { ...SHOP["db"], instances: 0 } }], reason: /scale \/shop\/db down/ },
  "scales a service with backups down": { steps: [{ db: { ...SHOP["db"], instances: 1 } }], reason: /scale \/shop\/db down/ },
  "prunes a service with copies": { steps: [{ queue: undefined }], reason: /remove or rename \/shop\/queue, which has copies/ },
  "sets copies: 0": { steps: [{ queue: stateful({ copies: 0 }) }], reason: /turn off the copies of \/shop\/queue/ },
  "drops durability": { steps: [{ queue: stateful(undefined) }], reason: /turn off the copies/ },
  "copies less often": { steps: [queue({ everySeconds: 61 })], reason: /raise everySeconds/ },
  "keeps fewer hourly snapshots": { steps: [queue({ keep: { hourly: 23 } })], reason: /fewer snapshots/ },
  "keeps fewer daily snapshots": { steps: [queue({ keep: { daily: 6 } })], reason: /fewer snapshots/ },
  "delays automatic recovery": { steps: [queue({ leaseSeconds: 3_600 })], reason: /change leaseSeconds/ },
  "constrains a service with copies": { steps: [queueWith(ON_H1)], reason: /change the constraints of \/shop\/queue/ },
  "constrains a service that shares a volume with copies": {
    given: queueWith({ instances: 1 }),
    steps: [{ reader: guest() }, { reader: guest(ON_H1) }],
    reason: /copies of \/shop\/queue: \/shop\/reader would need the constraint hostname/,
  },
  "confines copies to the local region": {
    given: queueWith({ instances: 1, constraints: [["@region", "IS", "far"]] }),
    steps: [{ reader: guest() }],
    reason: /would need the local region/,
  },
  "moves a service with copies to the cluster network": {
    given: { old: service({ networks: [{ name: "cluster" }] }) },
    steps: [queueWith({ networks: [{ name: "cluster" }] })],
    reason: /would need the network cluster/,
  },
  "enlarges a volume with copies": {
    steps: [queueWith({ container: service({}, [{ containerPath: "data", mode: "RW", persistent: { size: 1_000_000 } }]).container })],
    reason: /enlarge the volumes of \/shop\/queue/,
  },
  "turns off automatic recovery": { steps: [queue({ onHostLoss: "wait" })], reason: /change onHostLoss/ },
};

for (const [title, { given, steps, reason }] of Object.entries(LOSSES)) {
  test(`a token is refused if it ${title}, and the owner is not`, async (t) => {
    let project = { ...SHOP, ...given };
    const { succeed, refuse } = await start(t, project);
    for (const step of steps.slice(0, -1)) await succeed(APPLY, documentOf((project = { ...project, ...step })), "ci");
    const last = documentOf({ ...project, ...steps.at(-1) });
    await refuse(APPLY, last, reason);
    await succeed(APPLY, last);
  });
}

test("a token makes ordinary changes to a protected project", async (t) => {
  const site = (port: number) => routed({ host: "site.example", port }, { host: "site.example", path: "/admin", port, basicAuth });
  let project: Project = { ...SHOP, site: site(80), empty: service({ imageVolumes: true, durability: { copies: 1, backup } }) };
  const { succeed } = await start(t, project);
  const steps: Project[] = [
    {},
    Object.fromEntries(Object.entries(SHOP).map(([name, app]) => [name, { ...app, mem: 64 }])),
    { worker: service(), cache: undefined, empty: undefined },
    { site: site(8080), admin: routed({ ...ADMIN, port: 8080 }), ...dbWith("shm-size", "1g") },
    { web: undefined, front: routed(PUBLIC), admin: undefined, back: routed(ADMIN) },
    { docs: routed({ ...DOCS, port: 81 }, { ...METRICS, allow: ["10.1.0.0/16"] }) },
    { docs: routed({ ...METRICS, port: 9001, allow: ["10.1.0.0/16"] }) },
    { docs: undefined },
    { db: stateful({ copies: 1, backup }, { instances: 3 }), ...queue({ everySeconds: 10, keep: { daily: 30 } }) },
  ];
  for (const step of steps) await succeed(APPLY, documentOf((project = { ...project, ...step })), "ci");
  await succeed("POST /mesarch/v1/restart/shop?force=true", undefined, "ci");
  await succeed("POST /mesarch/v1/rollback/shop/db?force=true", undefined, "ci");
});

test("a token reorders and removes host ports, and changes the constraints of one without copies", async (t) => {
  const admin = (port: number, ...ports: number[]) => ({
    ...mapped(
      ports.map((each) => anyHostPort(each)),
      { ...ADMIN, port },
    ),
    ...BRIDGE,
  });
  const { succeed, queries } = await start(t, { ...SHOP, admin: admin(80, 80, 8080, 9000) });
  for (const app of [admin(80, 9000, 8080, 80), admin(8080, 8080, 9000)]) {
    await succeed(APPLY, documentOf({ ...SHOP, admin: app, db: { ...SHOP["db"], ...ON_H1 } }), "ci");
  }
  t.is(queries.definition("/shop/admin")!.app.ports[0]!.containerPort, 8080);
});

test("a token cannot leave a protected path to another project's route", async (t) => {
  const { succeed, refuse } = await start(t, { ...SHOP, web: undefined });
  await succeed(APPLY, { id: "site", apps: [{ ...routed(PUBLIC), id: "web" }] });
  await refuse(APPLY, documentOf({ ...SHOP, web: undefined, admin: undefined }), /requests would go to the route shop.example$/);
});

test("a token's rollback to a version with less protection keeps the current one", async (t) => {
  const earlier = { admin: routed({ ...ADMIN, basicAuth: undefined }), db: stateful(undefined, { instances: 2 }), queue: stateful(undefined) };
  const { succeed, queries } = await start(t, { ...SHOP, ...earlier });
  const { version } = queries.definition("/shop/db")!;
  await succeed(APPLY, documentOf(SHOP));
  for (const name of Object.keys(earlier)) {
    const before = queries.definition(`/shop/${name}`);
    const { warnings } = await succeed(`POST /mesarch/v1/rollback/shop/${name}?force=true&version=${version}`, undefined, "ci");
    t.regex(warnings[0], /the rollback keeps (the password|its backups|its copies)/);
    t.deepEqual(queries.definition(`/shop/${name}`), before);
  }
});

test("a token can store the secret of a protection only with the value that it has", async (t) => {
  const { succeed, refuse } = await start(t);
  await succeed("PUT /mesarch/v1/secrets/shop/blog-restic", "ann:secret");
  const blog = stateful({ backup: { ...backup, secrets: { ...secrets, password: "/shop/blog-restic" } } });
  await succeed(APPLY, { id: "blog", apps: [{ ...blog, id: "db" }] });
  for (const name of ["staff", "restic", "blog-restic"]) {
    await refuse(`PUT /mesarch/v1/secrets/shop/${name}`, "eve:mine", /may not change (the passwords of a route|a secret of a service's backups)/);
    await succeed(`PUT /mesarch/v1/secrets/shop/${name}`, "ann:secret", "ci");
  }
  const [app] = definitions({ ...routed({ ...PUBLIC, tls: { secret: "shop/pem" } }), id: "web" }).apps;
  t.deepEqual([protectionInSecret(app!, "shop/pem"), protectionInSecret(app!, "shop/other")], ["change the certificate of a route", undefined]);
});

test("the calls that a token can make are those above, reads and uploads", async (t) => {
  const { call } = await start(t);
  const routes = Object.keys(allRoutes);
  const accepted: string[] = [];
  for (const route of routes.filter((each) => !each.startsWith("GET "))) {
    const result = await call(route.replace("*", "shop/web").replaceAll(/:\w+/g, "x"), undefined, "ci");
    if (!/may not send/.test(result?.message ?? "")) accepted.push(route);
  }
  t.true(routes.includes("DELETE /v2/deployments/:id"));
  t.deepEqual(accepted.filter((route) => !route.includes("/mesarch/v1/images/")).sort(), [
    "POST /mesarch/v1/promote/*",
    "POST /mesarch/v1/restart/*",
    "POST /mesarch/v1/rollback/*",
    "PUT /mesarch/v1/secrets/*",
    "PUT /mesarch/v1/services",
  ]);
});

const OWNER = { owner: { principal: "alice" }, isAdmin: true, force: true };
const TOKEN = { owner: OWNER.owner, project: { id: "/web", owner: "alice" }, force: true };
const allow = ["10.0.0.0/8"];

/** Each deploy has its command, its route's `allow`, and its caller. Only `v1` becomes healthy. */
function afterRollback(...deploys: [string, string[] | undefined, object][]): unknown {
  const cluster = new SimulatedCluster(2);
  for (const [cmd, ranges, caller] of [["v1", undefined, OWNER] as const, ...deploys]) {
    const routes = [{ host, allow: ranges }];
    cluster.apply({ cmd, routes, healthChecks: [{ protocol: "TCP" }], autoRollback: true, progressDeadlineSeconds: 10 }, caller);
    cluster.run(3_000);
  }
  cluster.takeOver();
  cluster.run(30_000);
  const { app } = cluster.service();
  return [app.cmd, app.routes![0]!.allow];
}

test("an automatic rollback keeps the protections, whether a token or the owner has changed the rollout", (t) => {
  t.deepEqual(afterRollback(["sick", allow, OWNER], ["crash", allow, TOKEN]), ["v1", allow]);
  t.deepEqual(afterRollback(["sick", undefined, TOKEN], ["sick", allow, OWNER]), ["v1", allow]);
  t.deepEqual(afterRollback(["sick", allow, OWNER]), ["v1", allow]);
});

const SHOP_TOKEN = { ...TOKEN, project: { id: "/shop", owner: "alice" }, prune: true };

/** Applies the services of /shop, and lets their rollouts proceed. One with the command `sick` never becomes healthy. */
function deploy(cluster: SimulatedCluster, caller: object, project: Project): void {
  const common = { cmd: "v1", cpus: 0.1, mem: 32, healthChecks: [{ protocol: "TCP" }], autoRollback: true, progressDeadlineSeconds: 10 };
  const apps = documentOf(project).apps.map((app) => ({ ...common, ...app }));
  cluster.apply({ id: "shop", apps }, caller);
  cluster.run(3_000);
}

test("a token cannot remove a protection that a later rollback would leave to an open route", (t) => {
  for (const [guarded, message] of [
    [{ host, path: "/admin", allow }, /a rollback of \/shop\/app would send its requests to the route shop.example$/],
    [{ host, path: "/admin", tls: "auto" }, /turn off TLS for shop.example/],
  ] as const) {
    const cluster = new SimulatedCluster(2);
    const [decoy, failing] = [{ routes: [guarded] }, { cmd: "sick", routes: [] }];
    deploy(cluster, OWNER, { app: { routes: [{ host }] }, decoy });
    t.throws(() => deploy(cluster, SHOP_TOKEN, { app: failing }), { message });
    deploy(cluster, SHOP_TOKEN, { app: failing, decoy });
    t.throws(() => deploy(cluster, SHOP_TOKEN, { app: failing }), { message });
    deploy(cluster, SHOP_TOKEN, { app: { cmd: "v2", routes: [] }, decoy });
    cluster.run(30_000);
    deploy(cluster, SHOP_TOKEN, { app: { cmd: "v2", routes: [] } });
    t.deepEqual(cluster.machine.queries.serviceIds(), ["/shop/app"]);
  }
});

test("an automatic rollback points the routes that it keeps at the ports of the earlier version", (t) => {
  const afterFailure = (from: object, to: object) => {
    const cluster = new SimulatedCluster(2);
    const portDefinitions = [{ port: 0 }, { port: 0 }];
    deploy(cluster, OWNER, { app: { portDefinitions, ...from } });
    deploy(cluster, SHOP_TOKEN, { app: { portDefinitions, ...to, cmd: "sick" } });
    cluster.run(30_000);
    const { cmd, routes } = cluster.service("/shop/app").app;
    return [cmd, ...routes!.map(({ portIndex, protocol, allow: ranges }) => [portIndex, protocol, ranges])];
  };
  const open = { host, portIndex: 0 };
  t.deepEqual(afterFailure({ routes: [open] }, { routes: [{ host, portIndex: 1, protocol: "h2c", allow }] }), ["v1", [0, undefined, allow]]);
  const admin = { ...open, path: "/admin", allow };
  t.deepEqual(afterFailure({ routes: [open, admin] }, { routes: [open, { ...admin, portIndex: 1 }] }), [
    "v1",
    [0, undefined, undefined],
    [0, undefined, allow],
  ]);
});

test("an automatic rollback keeps the constraints of a service with copies", (t) => {
  const cluster = new SimulatedCluster(2);
  const version = (fields: object) => ({ app: service({ instances: 1, healthChecks: [], imageVolumes: true, networks: undefined, ...fields }) });
  deploy(cluster, OWNER, version({ constraints: [["hostname", "UNIQUE"]] }));
  deploy(cluster, SHOP_TOKEN, version({ cpus: 1_000, durability: { copies: 1 } }));
  cluster.run(30_000);
  const { cpus, durability, constraints } = cluster.service("/shop/app").app;
  t.deepEqual([cpus, durability?.copies, constraints], [0.1, 1, []]);
});

test("an automatic rollback that keeps the stronger durability still restores the routes", (t) => {
  const cluster = new SimulatedCluster(2);
  const version = (daily: number, fields: object) => ({
    app: service({ instances: 1, healthChecks: [], imageVolumes: true, durability: { keep: { daily } }, ...fields }),
  });
  deploy(cluster, OWNER, version(7, { networks: undefined, routes: [{ host, sticky: true }] }));
  deploy(cluster, SHOP_TOKEN, version(30, { networks: undefined, cpus: 1_000, routes: [{ host }] }));
  cluster.run(30_000);
  t.like(cluster.service("/shop/app").app, { cpus: 0.1, durability: { keep: { daily: 30 } }, routes: [{ sticky: true }] });
});

test("21.16 a deploy token continues with kept volumes only together with their copies and backups", async (t) => {
  const cluster = new SimulatedCluster();
  for (const name of ["shop/restic", "key"]) cluster.command((state) => putSecret(state, "", name, Buffer.from(name)));
  const file = (durability: object | undefined) => ({
    id: "shop",
    apps: [{ id: "db", cmd: "serve", durability, container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] } }],
  });
  const token = { force: true, hasDataDefaults: true, usesKeptVolumes: () => true, project: { id: "/shop", owner: "" } };
  cluster.apply(file({ copies: 1, backup }));
  cluster.run(10_000);
  cluster.command((state) => remove(state, "/shop/db", { force: true }));
  cluster.run(10_000);
  const refused = (message: RegExp) => ({ code: "refused", message });
  t.throws(() => cluster.apply(file({ copies: 1 }), token), refused(/turn off or change the backups of \/shop\/db/));
  t.throws(() => cluster.apply(file({ copies: 0, backup }), token), refused(/turn off the copies of \/shop\/db/));
  t.throws(() => cluster.apply(file(undefined), { ...token, usesKeptVolumes: undefined }), refused(/without its kept volumes/));
  t.truthy(cluster.apply(file({ copies: 1, backup }), token).changes[0].keptSince);
});
