import test from "ava";
import { grantText } from "../../../../src/core/model/access/caller.ts";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret, removeSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { OwnerRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { SimulatedCluster } from "../driver.ts";
import { clientOf } from "./in-process.ts";

const using = (source: string) => ({ cmd: "serve", cpus: 0.1, mem: 32, secrets: { s: { source } }, env: { S: { secret: "s" } } });

/** The admin's /shop/web and /other run with its secret shop/key, and bob's /bob with his own of that name. */
function start() {
  const cluster = new SimulatedCluster(2);
  const { tables } = cluster.scenario;
  tables.apply({ table: "owners", id: "admin", record: OwnerRecord.fromPartial({ grant: grantText({ kind: "admin", principal: "admin" }) }) });
  const read = (run) => cluster.machine.command(cluster.now, run);
  const services = {
    get queries() {
      return cluster.machine.queries;
    },
    machine: { read },
    putSecret: async (...args) => cluster.command((state) => putSecret(state, ...args)),
  };
  const call = clientOf({ services });
  const set = async (value: string, principal: string = "admin") => {
    const stored = await call("PUT /mesarch/v1/secrets/shop/key?details=true", value, principal);
    cluster.run(1_000);
    return stored;
  };
  const deploy = async () => {
    for (const principal of ["admin", "bob"]) await set("first", principal);
    for (const [id, principal] of Object.entries({ "shop/web": "admin", other: "admin", bob: "bob" }))
      cluster.apply({ id, ...using("/shop/key") }, { owner: { principal } });
    cluster.run(5_000);
  };
  const list = async (principal?: string) => (await call("GET /mesarch/v1/secrets?details=true", undefined, principal))[0];
  return { cluster, call, set, list, deploy };
}

test("a changed secret names its owner's services until they are restarted, also after a takeover", async (t) => {
  const { cluster, call, set, list, deploy } = start();
  await deploy();
  const { changedAt: firstAt } = await list();
  t.like(await set("first"), { isChanged: false, changedAt: firstAt, outdatedServices: [] });
  const changedAt = new Date(cluster.now).toISOString();
  t.deepEqual(await set("second"), { name: "shop/key", isChanged: true, changedAt, outdatedServices: ["/other", "/shop/web"] });
  t.deepEqual((await list("bob")).outdatedServices, []);
  t.deepEqual((await list("ci")).outdatedServices, ["/shop/web"]);
  cluster.command((state) => commands.restart(state, "/other", {}));
  cluster.run(30_000);
  cluster.takeOver();
  t.deepEqual(await list(), { name: "shop/key", changedAt, outdatedServices: ["/shop/web"] });
  t.deepEqual((await set("first")).outdatedServices, ["/other"]);
  t.deepEqual(await call("GET /mesarch/v1/secrets"), ["shop/key"]);
});

test("a value that an earlier release has stored has no time, and removed secrets leave no record", async (t) => {
  const { cluster, set, list, deploy } = start();
  await deploy();
  cluster.store.set("secret/admin/shop/key", Buffer.from('"by an earlier release"'));
  cluster.store.delete("secret/bob/shop/key");
  cluster.takeOver();
  t.deepEqual(await list(), { name: "shop/key", changedAt: null, outdatedServices: null });
  t.like(await set("by an earlier release"), { isChanged: false, changedAt: null });
  t.deepEqual((await set("second")).outdatedServices, ["/other", "/shop/web"]);
  cluster.command((state) => removeSecret(state, "admin", "shop/key", { force: true }));
  t.false([...cluster.store.keys()].some((key) => key.includes("shop/key")));
});

test("new credentials for an image registry make no running instance outdated", async (t) => {
  const { cluster, set } = start();
  cluster.command((state) => putSecret(state, "admin", "shop/key", Buffer.from('{"auths":{}}')));
  const container = { type: "MESOS", docker: { image: "web", pullConfig: { secret: "s" } } };
  cluster.apply({ ...using("shop/key"), env: {}, container }, { owner: { principal: "admin" } });
  cluster.run(5_000);
  t.is(cluster.liveTasks().length, 1);
  t.like(await set("second"), { isChanged: true, outdatedServices: [] });
});
