/** An automatic rollback restores the routes that its rollout gave up, and no others. */
import test from "ava";
import type { ApplyOptions } from "../../../../../src/frameworks/services/machine/commands/apply.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { addGrant, removeGrant, requireGrant } from "../../../../../src/frameworks/services/features/routes/machine/grants.ts";
import { SimulatedCluster } from "../../driver.ts";

const TENANT: ApplyOptions = { owner: { principal: "alice" }, author: "alice", force: true };
const ADMIN: ApplyOptions = { ...TENANT, author: "root", isAdmin: true };
const WWW = "www.shop.example";
const NEW = "new.other.example";

function deploy(cluster: SimulatedCluster, cmd: string, hosts: readonly string[], options: ApplyOptions): void {
  const routes = hosts.map((host) => ({ host }));
  cluster.apply({ cmd, routes, healthChecks: [{ protocol: "TCP" }], autoRollback: true, progressDeadlineSeconds: 10 }, options);
  cluster.run(3_000);
}

/** An admin has published the tenant's service under a name for which the tenant has no grant. */
function published(): SimulatedCluster {
  const cluster = new SimulatedCluster(2);
  deploy(cluster, "v1", [WWW], ADMIN);
  return cluster;
}

function outcomeOf(cluster: SimulatedCluster): string {
  cluster.run(20_000);
  const { app, routes = [], rollout } = cluster.service();
  const refusal = /cannot be rolled back: \/web: (.*)/.exec(rollout!.failure!.message)?.[1];
  return [app.cmd, ...routes.map(({ url }) => new URL(url).hostname), ...(refusal === undefined ? [] : [`(${refusal})`])].join(" ");
}

const NOT_GRANTED = `(${WWW} is not granted to principal 'alice')`;

test("a route that an admin had published returns, also after scaling, a correction and a takeover", (t) => {
  const cluster = published();
  deploy(cluster, "sick", [NEW], ADMIN);
  cluster.command((state) => commands.scale(state, "/web", 2, TENANT));
  deploy(cluster, "crash", [NEW], ADMIN);
  cluster.takeOver();
  t.is(outcomeOf(cluster), `v1 ${WWW}`);
});

test("the route returns if the tenant's own failed version left it out", (t) => {
  const cluster = published();
  deploy(cluster, "sick", [], TENANT);
  t.is(outcomeOf(cluster), `v1 ${WWW}`);
});

test("a route whose grant was removed during the rollout does not return", (t) => {
  const cluster = published();
  cluster.command((state) => addGrant(state, "shop.example", "alice"));
  deploy(cluster, "sick", [], TENANT);
  cluster.command((state) => removeGrant(state, requireGrant(state, "shop.example")));
  t.is(outcomeOf(cluster), `sick ${NOT_GRANTED}`);
});

test("a route that was granted to another tenant during the rollout does not return", (t) => {
  const cluster = published();
  deploy(cluster, "sick", [], TENANT);
  cluster.command((state) => addGrant(state, "shop.example", "bob"));
  t.is(outcomeOf(cluster), `sick ${NOT_GRANTED}`);
});

test("a route that another owner holds by now does not return", (t) => {
  const cluster = published();
  deploy(cluster, "sick", [], TENANT);
  cluster.apply({ id: "rival", routes: [{ host: WWW, path: "/api" }] }, { ...ADMIN, owner: { principal: "bob" } });
  t.is(outcomeOf(cluster), `sick (${WWW} belongs to another owner)`);
});

test("a route that an admin removes during the rollout does not return", (t) => {
  const cluster = published();
  deploy(cluster, "sick", [WWW], ADMIN);
  deploy(cluster, "sick", [], ADMIN);
  t.is(outcomeOf(cluster), `sick ${NOT_GRANTED}`);
});

test("a tenant cannot regain a route by replacing the admin's rollout that removed it", (t) => {
  const cluster = published();
  deploy(cluster, "v2", [], ADMIN);
  deploy(cluster, "sick", [], TENANT);
  t.is(outcomeOf(cluster), `sick ${NOT_GRANTED}`);
});
