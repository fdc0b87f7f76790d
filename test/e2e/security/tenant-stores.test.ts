/** The stores of two tenants on a secured cluster of real processes. */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import test from "ava";
import { type Campaign, campaign, type Term } from "../../../src/sdk/index.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";

const SECRET = "correct-horse-battery";

test("18.1, 18.3, I26 tenants cannot reach each other's stores, and a secret is readable by the next instance after the key file was replaced", async (t) => {
  await using secured = await tenantCluster({ masters: 2 });
  const { cluster } = secured;
  for (const name of ["bob", "eve"]) await secured.login("framework", name);
  const instanceOf = (principal: string, id?: string): Campaign => {
    const instance = campaign({ masters: cluster.addresses, identity: secured.file(principal), framework: { name: "web", user: "nobody", id } });
    t.teardown(() => instance.close());
    return instance;
  };
  const termOf = async (instance: Campaign): Promise<Term> => (await instance[Symbol.asyncIterator]().next()).value as Term;

  const first = instanceOf("bob");
  const bob = await termOf(first);
  await bob.store.write([
    { key: "password", value: SECRET, secret: true },
    { key: "plain", value: "visible" },
  ]);
  await t.throwsAsync(termOf(instanceOf("eve", bob.session.frameworkId)), { code: "refused" });
  await t.throwsAsync(termOf(instanceOf("ann")), { code: "refused", message: /admin 'ann' may not use the store/ });
  const eve = await termOf(instanceOf("eve"));
  t.deepEqual([eve.store.usage.keys, await eve.store.get("password"), bob.signal.aborted], [0, undefined, false]);

  const { id } = (await secured.operator.stores()).find(({ principal }) => principal === "bob")!;
  const gateway = new EtcdGateway(cluster.etcd);
  t.true((await gateway.get(`mesarch/k/${id}/plain`))!.includes("visible"));
  t.false((await gateway.get(`mesarch/k/${id}/password`))!.includes(SECRET));
  const dump = await secured.admin("registry", "dump", "--show-secrets");
  t.true(dump.includes(`k/${id}/password`));
  const logs = cluster.masters.flatMap(({ stderr }) => stderr.items).join("\n");
  for (const text of [dump, logs, readFileSync(secured.file("audit"), "utf8")]) {
    t.false(text.includes(SECRET) || text.includes(Buffer.from(SECRET).toString("hex")));
  }

  await first.close();
  await cluster.kill(...cluster.masters);
  renameSync(secured.file("key"), secured.file("old-key"));
  writeFileSync(secured.file("key"), "fedcba9876543210".repeat(4));
  for (const master of cluster.masters) master.start(["--reset-authority", `--previous-authority-key=${secured.file("old-key")}`]);
  for (const name of ["ann", "bob", "eve"]) rmSync(secured.file(name));
  const firstToken = [
    "token",
    "create",
    "admin",
    "ann",
    `--authority-key=${secured.file("key")}`,
    `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`,
  ];
  await eventually("the first admin", async () => {
    const { code, out } = await cluster.command(...firstToken);
    return code === 0 && (await cluster.command("login", `--identity=${secured.file("ann")}`, out.trim())).code === 0;
  });
  for (const name of ["bob", "eve"]) await secured.login("framework", name);
  const admin = secured.operatorOf("ann");
  await eventually("encryption with the new key", async () => (await admin.stores()).every(({ unencrypted }) => unencrypted === 0));

  // The masters that serve the next term have only etcd and the new key file.
  await cluster.kill(...cluster.masters);
  for (const master of cluster.masters) master.start();
  t.false((await gateway.get(`mesarch/k/${id}/password`))!.includes(SECRET));
  const second = instanceOf("bob");
  t.is(Buffer.from((await (await termOf(second)).store.get("password"))!.value).toString(), SECRET);
  await second.close();

  t.deepEqual(
    (await secured.operatorOf("eve").stores()).map(({ principal }) => principal),
    ["eve"],
  );
  await t.throwsAsync(secured.operatorOf("eve").deleteStore(id), { code: "refused", message: /may not delete this store/ });
  t.is((await secured.as("bob", "store", "delete", "web", "--yes")).code, 0);
});
