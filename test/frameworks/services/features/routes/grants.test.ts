/** What a change of grants takes from a principal, and that the principal cannot prevent it. */
import test from "ava";
import { addGrant, removeGrant, requireGrant } from "../../../../../src/frameworks/services/features/routes/machine/grants.ts";
import { unpublish } from "../../../../../src/frameworks/services/features/routes/machine/unpublish.ts";
import { idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const APPLY = "PUT /mesarch/v1/services?force=true";
const ADS = { owner: { principal: "ads" }, author: "ads", force: true };
const routed = (id: string, ...hosts: string[]) => idle(id, { routes: hosts.map((host) => ({ host })) });

test("a wildcard leaves out the names that are granted to others, also by a later grant", (t) => {
  const cluster = new SimulatedCluster();
  const reader = new TableReader(cluster);
  const exceptions = () => reader.read().services["/web"].pools[0].httpRoutes.map(({ except }) => except);
  cluster.command((state) => addGrant(state, "shop.example", "ads"));
  cluster.apply(routed("web", "*.shop.example", "*"), { ...ADS, isAdmin: true });
  t.deepEqual(exceptions(), [undefined, undefined]);
  for (const target of ["PAY.shop.example", "a.b.shop.example", "7000"]) cluster.command((state) => addGrant(state, target, "pay"));
  t.deepEqual(exceptions(), [["pay.shop.example"], ["a.b.shop.example", "pay.shop.example"]]);
  cluster.command((state) => removeGrant(state, requireGrant(state, "pay.shop.example")));
  t.deepEqual(exceptions(), [undefined, ["a.b.shop.example"]]);
});

test("a grant within another principal's domain keeps that principal's routes with a warning, until the admin removes them", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  await succeed("PUT /mesarch/v1/grants/shop.example", { principal: "ann" });
  await succeed(APPLY, routed("web", "*.shop.example", "pay.shop.example", "*.pay.shop.example", "old.shop.example"), "ann");
  await succeed("PUT /mesarch/v1/grants/pay.shop.example", { principal: "bob" });
  t.regex((await call("PUT /mesarch/v1/grants/pay.shop.example?routes=", { principal: "bob" })).warnings[0], /routes of \/web use this domain/);
  t.is(queries.routes("/web").length, 4);
  await succeed("PUT /mesarch/v1/grants/pay.shop.example?routes=remove", { principal: "bob" });
  await succeed("PUT /mesarch/v1/grants/old.shop.example?routes=keep", { principal: "bob" });
  t.deepEqual(
    queries.routes("/web").map(({ url }) => url),
    ["http://*.shop.example", "http://old.shop.example"],
  );
  await succeed(APPLY, routed("pay", "pay.shop.example"), "bob");
});

test("an admin's rollback does not bring back a withdrawn name that only an earlier version had", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("PUT /mesarch/v1/grants/shop.example", { principal: "ann" });
  const { version } = await succeed(APPLY, routed("web", "shop.example"), "ann");
  await succeed(APPLY, routed("web"), "ann");
  await succeed("DELETE /mesarch/v1/grants/shop.example");
  await succeed(`POST /mesarch/v1/rollback/web?version=${version}`);
  t.deepEqual(queries.routes("/web"), []);
});

test("a principal cannot claim a name while its grant is being withdrawn", async (t) => {
  const { call, succeed, context } = await startApi(t);
  await succeed("PUT /mesarch/v1/grants/shop.example", { principal: "ann" });
  await succeed(APPLY, routed("web", "shop.example"), "ann");
  const { machine } = context.services;
  const { command } = machine;
  machine.command = async (run) => {
    t.regex((await call(APPLY, routed("late", "www.shop.example"), "ann")).message, /an admin is changing the grant/);
    return command(run);
  };
  await succeed("DELETE /mesarch/v1/grants/shop.example?routes=remove");
  t.deepEqual(await call("GET /mesarch/v1/routes"), []);
});

test("an owner's limit stops neither its own removal of a route nor an admin's", (t) => {
  const cluster = new SimulatedCluster(1, { capacityPerOwner: { objects: 9, instances: 9, bytes: 15_000 } });
  const deploy = (...hosts: string[]) => cluster.apply({ ...routed("web", ...hosts), env: { TEXT: "x".repeat(10_000) } }, ADS);
  cluster.command((state) => addGrant(state, "shop.example", "ads"));
  deploy("a.shop.example", "b.shop.example", "c.shop.example");
  t.throws(() => deploy("d.shop.example"), { code: "exhausted" });
  deploy("b.shop.example", "c.shop.example");
  cluster.command((state) => unpublish(state, "/web", (_, { host }) => host === "b.shop.example"));
  cluster.takeOver();
  t.deepEqual(
    cluster.service().routes.map(({ url }) => url),
    ["http://c.shop.example"],
  );
});

test("an automatic rollback succeeds without a name that was withdrawn during the rollout", (t) => {
  const cluster = new SimulatedCluster(2);
  const fields = { routes: [{ host: "shop.example" }], healthChecks: [{ protocol: "TCP" }], autoRollback: true, progressDeadlineSeconds: 10 };
  cluster.command((state) => addGrant(state, "shop.example", "ads"));
  for (const cmd of ["v1", "sick"]) {
    cluster.apply({ ...fields, cmd }, ADS);
    cluster.run(3_000);
  }
  cluster.command((state) => unpublish(state, "/web", () => true));
  cluster.run(20_000);
  t.deepEqual([cluster.service().app.cmd, cluster.service().routes], ["v1", undefined]);
});
