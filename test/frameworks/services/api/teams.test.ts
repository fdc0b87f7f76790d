/** Members of a team apply services through the API, and a real master judges their rights and their launches. */
import test from "ava";
import { Delegation } from "../../../../src/api/master/delegation.ts";
import { ITSELF } from "../../../../src/core/model/access/caller.ts";
import { labelOf, STARTED_BY_LABEL } from "../../../../src/core/model/labels.ts";
import { handleRequest } from "../../../../src/frameworks/services/assembly/endpoints.ts";
import { apply } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { move, recover } from "../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import { putSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { startOneOff } from "../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { Users } from "../../../../src/sdk/index.ts";
import { AuthorizeResponse } from "../../../../src/wire/gen/mesarch/v1/delegation.ts";
import { SimulatedCluster } from "../driver.ts";
import { CopyCluster, VOLUME as COPIED_VOLUME } from "../machine/volumes/copies/copy-cluster.ts";
import { FREE_NAMES } from "./in-process.ts";

const ADMIN = { kind: "admin", principal: "root" };
const ANN = { kind: "framework", principal: "shop", holder: "ann", roles: ["shop", "batch"], users: ["web"] };
const BEN = { kind: "framework", principal: "shop", holder: "ben", roles: ["shop"], users: ["daemon"] };
const SUE = { kind: "framework", principal: "sales", holder: "sue", roles: ["sales", "shop"], users: ["sales"] };
const READER = { kind: "reader", principal: "shop", holder: "rita" };
const VOLUME = { container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }] } };
const app = (id, fields = {}) => ({ id, role: "shop", cmd: "serve", cpus: 0.1, mem: 32, ...fields });

function start(cluster = new SimulatedCluster(2)) {
  const { scenario } = cluster;
  const operators = { call: async ({ call }) => void scenario.operator(call, ITSELF) };
  const policy = { trustedFrameworks: new Map([["services", "services"]]) };
  const delegation = new Delegation(
    policy,
    operators,
    () => scenario.tables.meta,
    (owner) => scenario.tables.owners.get(owner),
  );
  const command = async (run) => cluster.command(run);
  const bound =
    (run) =>
    (...args) =>
      command((state) => run(state, ...args));
  const services = {
    get queries() {
      return cluster.machine.queries;
    },
    machine: { read: (run) => cluster.machine.command(cluster.now, run), command, commandInSteps: command },
    apply: bound((state, all, options) => apply(state, all, options)),
    scale: bound(commands.scale),
    putSecret: bound(putSecret),
    startOneOff: bound(startOneOff),
  };
  const context = { services, names: FREE_NAMES, signal: new AbortController().signal };
  const userOf = (grant) => {
    const authorize = (request) => delegation.authorize(request, { kind: "framework", principal: "services" }, async () => grant);
    return new Users({ operator: { authorize }, keepsRights: true, acceptsDeployers: true }).authenticate({ authorization: "Bearer token" });
  };
  const call = async (grant, route, body = {}) => {
    const [method, target] = route.split(" ");
    const { pathname: path, searchParams: query } = new URL(`/mesarch/v1/${target}`, "http://localhost");
    const request = { method, path, query, headers: {}, body: Buffer.from(JSON.stringify(body)), address: "", signal: context.signal };
    const response = await handleRequest(context, { ...request, user: await userOf(grant) });
    cluster.run(30_000);
    return JSON.parse((await Array.fromAsync(response.body ?? "null")).join(""));
  };
  const launched = (id) => cluster.liveTasks(id).map(({ info }) => info);
  return {
    cluster,
    call,
    launched,
    deploy: (grant, document) => call(grant, "PUT services?force=true", document),
    revoke: ($case, value) => scenario.operator({ $case: "revoke", value: { target: { $case, value }, force: true } }, ADMIN),
    mayLaunch: async (id) => (await (await userOf(ADMIN)).may("launch", [cluster.service(id)]))[0],
    /** Crashes the instance, and returns the user of its replacement. */
    userAfterCrash(id) {
      cluster.crash(cluster.liveTasks(id)[0]);
      cluster.run(30_000);
      return launched(id)[0].command.user;
    },
  };
}

test("6.11: a service keeps its rights when its author leaves, and when a member with others applies another one or scales it", async (t) => {
  const { cluster, call, deploy, revoke, userAfterCrash } = start();
  await deploy(ANN, app("shop/web"));
  await deploy(ANN, app("shop/batch", { role: "batch" }));
  await deploy(BEN, app("shop/api"));
  await call(BEN, "PUT scale/shop/web?instances=2");
  revoke("holder", "ann");
  cluster.failOver();
  cluster.takeOver();
  cluster.run(70_000);
  t.deepEqual(["/shop/web", "/shop/batch", "/shop/api"].map(userAfterCrash), ["web", "web", "daemon"]);
  t.like(cluster.service("/shop/web"), { appliedBy: { principal: "shop", holder: "ann" }, changedBy: { holder: "ben" } });
  t.regex(JSON.stringify(await call(READER, "GET events/shop/web")), /"author":"ben \(shop\)"/);
});

test("6.11: a member's version and one-off command get only that member's rights, and a rollback returns to the earlier ones", async (t) => {
  const { cluster, call, deploy, launched, userAfterCrash } = start();
  await deploy(ANN, app("shop/web", { role: "batch" }));
  await t.throwsAsync(deploy(BEN, app("shop/web", { role: "batch", cmd: "other" })), { message: /'shop' \(held by ben\) may not .*batch/ });
  await deploy(BEN, app("shop/web", { cmd: "crash" }));
  cluster.command((state) => commands.rollback(state, "/shop/web", undefined, { force: true }));
  cluster.run(60_000);
  t.is(userAfterCrash("/shop/web"), "web");
  await deploy(ANN, app("shop/api"));
  await call(BEN, "POST run/shop/api", { cmd: "serve", timeLimitSeconds: 600 });
  t.is([...cluster.tasks.values()].at(-1).info.command.user, "daemon");
  t.is(launched("/shop/api")[0].command.user, "web");
});

test("a one-off command names the person who has started it, also if it has the service's volumes", async (t) => {
  const { cluster, call, deploy } = start();
  await deploy(ANN, app("shop/web"));
  await deploy(ANN, app("shop/db", { ...VOLUME, instances: 0 }));
  for (const id of ["shop/web", "shop/db"]) await call(BEN, `POST run/${id}?volumes=true`, { cmd: "serve", timeLimitSeconds: 600 });
  const people = Array.from(cluster.tasks.values(), ({ info }) => labelOf(info, STARTED_BY_LABEL));
  t.deepEqual(people, [undefined, "ben", "ben"]);
});

test("6.11: after its principal is revoked, each service resumes only when it is applied again", async (t) => {
  const { deploy, revoke, mayLaunch } = start();
  for (const id of ["shop/web", "shop/api"]) await deploy(ANN, app(id));
  revoke("principal", "shop");
  await deploy(ADMIN, app("shop/web"));
  t.false(await mayLaunch("/shop/web"));
  await deploy(ANN, app("shop/web"));
  t.deepEqual([await mayLaunch("/shop/web"), await mayLaunch("/shop/api")], [true, false]);
});

test("6.11: any admin releases a new version of a departed admin's service", async (t) => {
  const { cluster, call, deploy, revoke, launched } = start();
  const departed = { kind: "admin", principal: "dora" };
  await deploy(departed, app("tools/web"));
  revoke("principal", "dora");
  cluster.run(70_000);
  await call(ADMIN, "PUT secrets/tools/key?service=/tools/web", "new");
  await deploy(ADMIN, app("tools/web", { cmd: "serve 2", secrets: { s: { source: "tools/key" } }, env: { S: { secret: "s" } } }));
  t.deepEqual(
    launched("/tools/web").map(({ command }) => command.value),
    ["serve 2"],
  );
});

test("a reader sees only its team's services, without their secrets, and changes nothing", async (t) => {
  const { call, deploy } = start();
  await deploy(ANN, app("shop/web", { env: { PASSWORD: "swordfish" } }));
  await deploy(SUE, app("sales/web"));
  const listed = await call(READER, "GET services");
  t.deepEqual(
    listed.map(({ id }) => id),
    ["/shop/web"],
  );
  t.notRegex(JSON.stringify(listed), /swordfish/);
  for (const route of ["PUT scale/shop/web?instances=0", "PUT secrets/key", "PUT services", "POST run/shop/web"]) {
    const body = route.includes("run") ? { cmd: "env", timeLimitSeconds: 1 } : app("shop/new");
    await t.throwsAsync(call(READER, route, body), { code: "refused" }, route);
  }
});

test("6.11: a transferred project keeps its volumes, secrets and routes, also when the earlier owner is revoked", async (t) => {
  const { cluster, call, deploy, revoke, launched, userAfterCrash } = start();
  const route = { portDefinitions: [{ port: 0 }], routes: [{ host: "shop.example" }] };
  const secret = { secrets: { s: { source: "key" } }, env: { S: { secret: "s" } } };
  const project = (fields = {}) => ({ id: "shop", apps: [app("db", { ...VOLUME, ...secret, ...fields }), app("web", route)] });
  const volumeIds = () => launched("/shop/db").flatMap(({ resources }) => resources.flatMap(({ disk }) => disk?.persistence?.id ?? []));
  await call(ADMIN, "PUT grants/shop.example", { principal: "shop" });
  await call(ANN, "PUT secrets/key", "swordfish");
  await deploy(ANN, project());
  await deploy(SUE, app("sales/web"));
  const before = volumeIds();
  t.is(before.length, 1);

  await t.throwsAsync(call(ANN, "POST transfer-project/shop?to=sales"), { code: "refused" });
  await call(ADMIN, "POST transfer-project/shop?to=sales&dryRun=true");
  t.is(cluster.service("/shop/db").owner.principal, "shop");
  t.like(await call(ADMIN, "POST transfer-project/shop?to=sales"), { secrets: ["key"] });
  t.deepEqual(await call(ADMIN, "POST transfer-project/shop?to=sales").then(({ services }) => services), {});
  t.deepEqual(await call(ANN, "GET services"), []);
  revoke("principal", "shop");
  cluster.takeOver();
  cluster.run(70_000);
  t.is(userAfterCrash("/shop/db"), "sales");
  await deploy(SUE, project({ cpus: 0.2 }));
  t.deepEqual(volumeIds(), before);
  t.like(cluster.service("/shop/db"), { status: "running", app: { cpus: 0.2 } });
  t.like(cluster.service("/shop/web").routes, [{ url: "http://shop.example" }]);
});

test("6.11: a transferred service keeps its copy, gets new ones, and can be moved and recovered under another name", async (t) => {
  const { cluster, call, deploy, revoke } = start(new CopyCluster(3));
  await deploy(ANN, app("web", { ...COPIED_VOLUME, durability: { everySeconds: 10 } }));
  const { host } = cluster.view();
  await call(ADMIN, "POST transfer-project/web?to=sales");
  revoke("principal", "shop");
  cluster.takeOver();
  cluster.run(70_000);
  t.like(cluster.view(), { host, copies: [{ state: "current" }] });
  const copyHost = cluster.view().copies[0].host;
  const to = cluster.agents.find(({ hostname }) => ![host, copyHost].includes(hostname)).hostname;
  cluster.command((state) => move(state, "/web", { index: 0, requestId: "r1", to }, {}));
  cluster.run(120_000);
  t.like(cluster.view(), { host: to, transfer: { stage: "done" }, copies: [{ state: "current" }] });
  cluster.command((state) => recover(state, "/web", { index: 0, requestId: "r2", as: "/staging" }, { isAdmin: true }));
  cluster.run(120_000);
  t.like(cluster.service("/staging"), { status: "running", owner: { principal: "sales" } });
});

test("a transfer changes nothing if a secret, a host name or the new owner's rights conflict", async (t) => {
  const { cluster, call, deploy } = start();
  const routed = (path) => ({ portDefinitions: [{ port: 0 }], routes: [{ host: "shop.example", path }] });
  await call(ADMIN, "PUT grants/shop.example", { principal: "shop" });
  await call(ANN, "PUT secrets/a/key", "one");
  await call(SUE, "PUT secrets/a/key", "another");
  for (const each of [app("a/web"), app("b/web", routed("/b")), app("c/web", routed("/c")), app("d/web", { user: "web" })]) await deploy(ANN, each);
  const refusals = { a: /two secrets named a\/key/, b: /\/c\/web has a route on shop.example/, d: /may not run tasks as this user/ };
  for (const [project, message] of Object.entries(refusals)) {
    await t.throwsAsync(call(ADMIN, `POST transfer-project/${project}?to=sales`), { message });
    t.is(cluster.service(`/${project}/web`).owner.principal, "shop");
  }
});

test("6.11: a transfer to an admin does not let a tenant's service run as root, and an admin's service keeps its user", async (t) => {
  const { call, deploy, launched } = start();
  await deploy(ANN, app("shop/web"));
  await deploy({ kind: "admin", principal: "dora" }, app("tools/web"));
  for (const project of ["shop", "tools"]) await call(ADMIN, `POST transfer-project/${project}?to=root`);
  t.deepEqual(
    ["/shop/web", "/tools/web"].map((id) => launched(id)[0].command.user),
    ["nobody", undefined],
  );
});

test("a transfer is refused if the leader does not know transfers", async (t) => {
  const operator = { authorize: async () => AuthorizeResponse.create({ principal: "root" }) };
  const user = await new Users({ operator, keepsRights: true }).authenticate({ authorization: "Bearer token" });
  const launch = { role: "shop", task: { resources: [] }, transfer: { to: "sales", reservedFor: ["shop"] } };
  await t.throwsAsync(user.authorizeLaunch(launch), { message: /too old for a transfer/ });
});
