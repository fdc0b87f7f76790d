/** Tests the permissions for listing copies, moving and recovering. */
import test from "ava";
import { handleRequest } from "../../../../src/frameworks/services/assembly/endpoints.ts";
import { apply } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import { move, purgeCopy, recover } from "../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import { MesarchError } from "../../../../src/sdk/index.ts";
import { CopyCluster, SECOND, VOLUME } from "../machine/volumes/copies/copy-cluster.ts";
import { clientOf, FREE_NAMES, idle, userOf } from "./in-process.ts";

/** The service /web belongs to alice. */
function start(fields: object = {}) {
  const cluster = new CopyCluster(3);
  cluster.apply({ ...VOLUME, durability: { everySeconds: 10 }, ...fields }, { owner: { principal: "alice" }, isAdmin: true });
  cluster.run(20 * SECOND);
  const { queries } = cluster.machine;
  const shell =
    (command) =>
    async (...args) =>
      cluster.command((state) => command(state, ...args));
  const machine = { read: (view) => cluster.command(view) };
  const services = { queries, machine, apply: shell(apply), move: shell(move), recover: shell(recover), purgeCopy: shell(purgeCopy) };
  const context = { services, names: FREE_NAMES, signal: new AbortController().signal };
  return { cluster, queries, context, call: clientOf(context) };
}

function recoverAs(context, user: object) {
  const query = new URLSearchParams({ index: "0", as: "staging" });
  return handleRequest(context, { method: "POST", path: "/mesarch/v1/recover/web", query, headers: {}, body: new Uint8Array(), user });
}

test("viewers see copies, and only a caller that may change the service moves or recovers it", async (t) => {
  const { cluster, call } = start();
  t.like(await call("GET /mesarch/v1/copies/web", undefined, "viewer"), [{ index: 0, copies: [{ state: "current" }] }]);
  t.is((await call("GET /mesarch/v1/copies/web", undefined, "bob")).code, "not_found");
  for (const path of ["move/web?index=0", "recover/web?index=0", "recover/web?index=0&dryRun=true", "recover/web?index=0&as=mine"]) {
    const codeFor = async (principal: string) => (await call(`POST /mesarch/v1/${path}`, undefined, principal)).code;
    t.deepEqual([await codeFor("bob"), await codeFor("viewer"), await codeFor("operator")], ["not_found", "refused", "refused"], path);
  }
  t.is(cluster.view().transfer, undefined);
  const started = await call("POST /mesarch/v1/move/web?index=0&requestId=r1", undefined, "alice");
  cluster.run(20 * SECOND);
  t.like(await call("POST /mesarch/v1/move/web?index=0&requestId=r1", undefined, "alice"), { id: "r1", stage: "done" });
  t.is(cluster.view().host, started.toHost);
});

test("only a caller that may change the service purges an extra copy", async (t) => {
  const { cluster, call } = start({ durability: { everySeconds: 600 } });
  const away = cluster.copyHost;
  cluster.powerOff(away);
  cluster.run(660 * SECOND);
  const purgeAs = (principal: string) => call(`DELETE /mesarch/v1/copies/web?index=0&host=${away.id}`, undefined, principal);
  const refusals = await Promise.all(["bob", "viewer", "operator"].map(purgeAs));
  t.deepEqual([refusals.map(({ code }) => code), cluster.view().copies.length], [["not_found", "refused", "refused"], 2]);
  await purgeAs("alice");
  t.deepEqual(
    cluster.view().copies.map(({ host }) => host),
    ["agent2"],
  );
});

test("the health report has only the volumes that the caller may view", async (t) => {
  const { call } = start();
  const volumesFor = async (principal: string) => (await call("GET /mesarch/v1/health", undefined, principal)).volumes;
  t.like(await volumesFor("alice"), { total: 1, listed: [{ service: "/web", copy: { state: "current" }, warnings: [] }] });
  t.like(await volumesFor("bob"), { total: 0, listed: [] });
});

test("a new service from a snapshot keeps the owner of the data, and takes no route", async (t) => {
  const { queries, call } = start({ portDefinitions: [{ name: "http" }], routes: [{ host: "shop.example", port: "http" }], aliases: ["www"] });
  const path = "POST /mesarch/v1/recover/web?index=0&as=staging&requestId=r1";
  t.is((await call(`${path}&dryRun=true`, undefined, "editor")).kind, "recovery");
  t.is(queries.definition("/staging"), undefined);
  for (const _ of ["once", "again"]) t.is((await call(path, undefined, "editor")).id, "r1");
  t.like(queries.definition("/staging"), { owner: { principal: "alice" }, app: { instances: 1, routes: [], aliases: undefined } });
  t.is((await call(path.replace("r1", "r2"), undefined, "editor")).code, "conflict");
});

test("a new service from a snapshot needs the rights of an apply", async (t) => {
  const { queries, context, call } = start();
  await call("PUT /mesarch/v1/services", { id: "bobs", apps: [idle("db")] }, "bob");
  t.is((await call("POST /mesarch/v1/recover/web?index=0&as=bobs/copy", undefined, "alice")).code, "refused");
  t.is((await call("POST /mesarch/v1/recover/web?index=0&as=bobs/db", undefined, "alice")).code, "conflict");
  const authorizeLaunch = () => Promise.reject(new MesarchError("refused", "the role is not allowed"));
  await t.throwsAsync(recoverAs(context, { ...userOf("alice"), authorizeLaunch }), { message: /the role is not allowed/ });
  t.deepEqual(queries.serviceIds(), ["/bobs/db", "/web"]);
});

test("a definition that changes during the authorization is not used", async (t) => {
  const { cluster, queries, context } = start();
  const authorizeLaunch = async () => {
    cluster.apply({ ...VOLUME, durability: {}, user: "root" }, { force: true });
    return { principal: "alice" };
  };
  await t.throwsAsync(recoverAs(context, { ...userOf("alice"), authorizeLaunch }), { message: /changed while the request was being authorized/ });
  t.deepEqual(queries.serviceIds(), ["/web"]);
});

test("invalid parameters change nothing", async (t) => {
  const { cluster, call } = start();
  for (const query of ["", "index=-1", "index=0&as=", "index=0&as=/", "index=0&as=No Id", "index=0&from=", "index=0&hostIsOff=1"]) {
    t.is((await call(`POST /mesarch/v1/recover/web?${query.replace(" ", "%20")}`)).code, "invalid", query);
  }
  t.is(cluster.view().transfer, undefined);
});
