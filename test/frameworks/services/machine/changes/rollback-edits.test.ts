/** Every kind of rollback changes what runs, and keeps the protections. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";
import { CopyCluster, SECOND, VOLUME } from "../volumes/copies/copy-cluster.ts";

const host = "shop.example";
const allow = ["10.0.0.0/8"];
const [OPEN, ADMIN] = [{ host }, { host, path: "/admin", allow }];
const OWNER = { owner: { principal: "alice" }, author: "alice", isAdmin: true, force: true };
const CHECKED = { cpus: 0.1, mem: 32, healthChecks: [{ protocol: "TCP" }] };
const AUTOMATIC = { autoRollback: true, progressDeadlineSeconds: 10 };
const KEPT = `keeps the allow list of the route ${host}/admin. To change that, apply a file`;

/** A version with the command `sick` never becomes healthy. */
function deploy(cluster: SimulatedCluster, fields: object, options: object = OWNER) {
  const result = cluster.apply("apps" in fields ? fields : { ...CHECKED, ...fields }, options);
  cluster.run(3_000);
  return result;
}

const summaryOf = ({ cmd, routes = [] }) => [cmd, ...routes.map((route) => route.host + (route.path ?? "") + (route.allow ? ` ${route.allow}` : ""))];
const PROTECTED_V1 = ["v1", host, `${host}/admin ${allow}`];

const CALLS: Record<string, (version: string, deploymentId: string) => [route: string, body?: object, principal?: string]> = {
  "without a version": () => ["POST /mesarch/v1/rollback/shop/web?force=true"],
  "to a version": (version) => [`POST /mesarch/v1/rollback/shop/web?force=true&version=${version}`],
  "with a deploy token": () => ["POST /mesarch/v1/rollback/shop/web?force=true", undefined, "ci"],
  "of one of Marathon's apps": (version) => ["PUT /v2/apps/shop/web?force=true", { version }],
  "in Marathon's list of apps": (version) => ["PATCH /v2/apps?force=true", [{ id: "/shop/web", version }]],
  "by cancelling a deployment": (_, deploymentId) => [`DELETE /v2/deployments/${deploymentId}`],
};

for (const [title, callOf] of Object.entries(CALLS)) {
  test(`a rollback ${title} keeps a protected route (6.11)`, async (t) => {
    const { succeed, queries } = await startApi(t);
    const apply = (cmd: string, routes: object[]) => succeed("PUT /mesarch/v1/services?force=true", idle("/shop/web", { cmd, routes, instances: 1 }));
    const { version } = await apply("v1", [OPEN]);
    const { deploymentId } = await apply("v2", [OPEN, ADMIN]);
    await succeed(...callOf(version, deploymentId));
    t.deepEqual(summaryOf(queries.definition("/shop/web")!.app), PROTECTED_V1);
  });
}

test("the dry run of a repeated rollback does not judge a return to the version that it has left", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", idle("/shop/web", { cmd: "v1", routes: [OPEN] }));
  await succeed("PUT /mesarch/v1/services", idle("/shop/web", { cmd: "v2", routes: [OPEN, { host: "new.example" }] }));
  for (const _ of [1, 2]) await succeed("POST /mesarch/v1/rollback/shop/web?requestId=once", undefined, "ci");
  t.is(queries.definition("/shop/web")!.app.cmd, "v1");
});

test("a rollback reports what it keeps, and a file removes that", (t) => {
  const cluster = new SimulatedCluster(2);
  for (const [cmd, ...routes] of [
    ["v1", OPEN],
    ["v2", OPEN],
    ["v2", OPEN, ADMIN],
  ])
    deploy(cluster, { cmd, routes });
  t.deepEqual(cluster.command((state) => commands.rollback(state, "/web", undefined, OWNER)).warnings, [`/web: the rollback ${KEPT}`]);
  t.deepEqual(summaryOf(cluster.service().app), PROTECTED_V1);
  deploy(cluster, { cmd: "v1", routes: [OPEN] });
  t.deepEqual(summaryOf(cluster.service().app), ["v1", host]);
});

test("a repeated rollback is recognized after a takeover", (t) => {
  const cluster = new SimulatedCluster(2);
  for (const [cmd, ...routes] of [
    ["v1", OPEN],
    ["v2", OPEN, ADMIN],
  ])
    deploy(cluster, { cmd, routes });
  const send = () => cluster.command((state) => commands.rollback(state, "/web", undefined, { ...OWNER, requestId: "once" }));
  const { deploymentId, version } = send();
  cluster.takeOver();
  cluster.run(20_000);
  t.like(send(), { deploymentId, version });
  t.deepEqual(summaryOf(cluster.service().app), PROTECTED_V1);
});

for (const [cause, fields] of Object.entries({ rollout: AUTOMATIC, canary: { canary: { instances: 1 }, progressDeadlineSeconds: 10 } })) {
  test(`the automatic rollback of a failed ${cause} keeps a protected route, and reports it`, (t) => {
    const cluster = new SimulatedCluster(2);
    deploy(cluster, { cmd: "v1", routes: [OPEN] });
    deploy(cluster, { cmd: "sick", routes: [OPEN, ADMIN], ...fields });
    cluster.takeOver();
    cluster.run(30_000);
    const { app, rollout } = cluster.service();
    t.deepEqual([rollout!.state, ...summaryOf(app)], ["rolled_back", ...PROTECTED_V1]);
    t.true(rollout!.failure!.message.endsWith(KEPT));
  });
}

test("an automatic rollback protects the path on a host name that it regains without a grant", (t) => {
  const cluster = new SimulatedCluster(2);
  deploy(cluster, { cmd: "v1", routes: [{ host: "www.example" }] });
  deploy(cluster, { cmd: "sick", routes: [ADMIN], ...AUTOMATIC });
  cluster.run(30_000);
  t.deepEqual(summaryOf(cluster.service().app), ["v1", "www.example", `${host}/admin ${allow}`, `www.example/admin ${allow}`]);
});

test("a cancellation that removes a new service keeps the protection of its route, or is refused", (t) => {
  const cancel = (earlier: object[]) => {
    const cluster = new SimulatedCluster(2);
    const project = (...apps: object[]) => ({ id: "shop", apps: apps.map((app) => ({ ...CHECKED, ...app })) });
    deploy(cluster, project({ id: "web", cmd: "v1", routes: earlier }));
    const { deploymentId } = deploy(cluster, project({ id: "web", cmd: "sick", routes: [OPEN] }, { id: "admin", cmd: "sick", routes: [ADMIN] }));
    cluster.command((state) => commands.cancelDeployment(state, deploymentId!, OWNER));
    return summaryOf(cluster.service("/shop/web").app);
  };
  t.deepEqual(cancel([OPEN, { host, path: "/admin" }]), PROTECTED_V1);
  t.throws(() => cancel([OPEN]), { code: "conflict", message: /would remove \/shop\/admin.*requests would go to the route shop.example$/ });
});

/** The last version adds a copy to the one before it. */
function withLaterCopy(cmds: string[], fields: object = {}): CopyCluster {
  const cluster = new CopyCluster(3);
  for (const more of [...cmds.map((cmd) => ({ cmd, durability: undefined })), { cmd: cmds.at(-1) }]) {
    cluster.define({ ...fields, ...more });
    cluster.run(40 * SECOND);
  }
  return cluster;
}

test("a rollback returns to the earlier program, and keeps the copy that was added since (6.11)", (t) => {
  const cluster = withLaterCopy(["v1", "v2"]);
  const [copy] = cluster.tasksWith("follow");
  t.deepEqual(cluster.act(commands.rollback, undefined).warnings, ["/web: the rollback keeps its copies. To change that, apply a file"]);
  cluster.run(60 * SECOND);
  t.like(cluster.service(), { app: { cmd: "v1", durability: { copies: 1 } }, counts: { ready: 1, updated: 1 } });
  t.like(cluster.view().copies[0], { state: "current", host: copy!.agent.id });
});

test("a rollback skips a version that has never worked, also after a copy was added", (t) => {
  const cluster = withLaterCopy(["v1", "crash", "v2"], { healthChecks: [{ protocol: "TCP" }] });
  cluster.act(commands.rollback, undefined);
  t.is(cluster.service().app.cmd, "v1");
});

test("a repeated rollback to a version without the copy restarts nothing", (t) => {
  const cluster = withLaterCopy(["v1", "v2"]);
  const first = cluster.machine.queries.versions("/web").toSorted()[0];
  const { version } = cluster.act(commands.rollback, first);
  cluster.takeOver();
  cluster.run(20 * SECOND);
  const repeated = cluster.act(commands.rollback, first);
  t.deepEqual([repeated.version, repeated.changes[0]!.action], [version, "none"]);
});

test("a rollback that could only remove a copy is refused", (t) => {
  const cluster = withLaterCopy(["v1"]);
  t.throws(() => cluster.act(commands.rollback, undefined), { code: "conflict", message: /same instances, because a rollback keeps its copies/ });
});

test("an automatic rollback to a version without volumes keeps the volume and its copy", (t) => {
  const cluster = new SimulatedCluster(3);
  deploy(cluster, { cmd: "v1" });
  deploy(cluster, { cmd: "sick", ...VOLUME, durability: { everySeconds: 10 }, ...AUTOMATIC, progressDeadlineSeconds: 60 });
  cluster.run(30 * SECOND);
  const { persistenceId } = cluster.machine.queries.volumes("/web")[0]!;
  t.throws(() => cluster.command((state) => commands.rollback(state, "/web", undefined, OWNER)), { message: /lacks the volume/ });
  cluster.run(120 * SECOND);
  t.like(cluster.service(), { app: { cmd: "v1", durability: { copies: 1 } }, counts: { ready: 1, updated: 1 }, rollout: { state: "rolled_back" } });
  t.deepEqual(cluster.machine.queries.volumes("/web")[0]!.persistenceId, persistenceId);
});

test("a rollback that needs new instances for its protections repeats neither the release step nor the canary", (t) => {
  const cluster = new SimulatedCluster(2);
  const version = (cmd: string, isPublic: boolean) => ({ cmd, portDefinitions: [{ name: "web", port: 0, public: isPublic }] });
  deploy(cluster, { ...version("v1", true), canary: { instances: 1 }, releaseStep: "migrate" });
  for (const task of cluster.liveTasks()) cluster.report(task, { state: TaskState.TASK_FINISHED });
  cluster.run(20_000);
  deploy(cluster, version("v2", false));
  cluster.run(20_000);
  const { changes, warnings } = cluster.command((state) => commands.rollback(state, "/web", undefined, OWNER));
  cluster.run(20_000);
  t.deepEqual([changes[0]!.runsStep, warnings], [undefined, ["/web: the rollback keeps the port web private. To change that, apply a file"]]);
  t.like(cluster.service(), { app: { cmd: "v1" }, canary: undefined, counts: { ready: 1, updated: 1 } });
});
