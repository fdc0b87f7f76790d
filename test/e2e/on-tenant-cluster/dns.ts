/** The Mesos-DNS names of different tenants, on a standby of the services framework that later takes over. */
import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { Root } from "../../support/prerequisites.ts";
import { borrowCluster } from "./cluster.ts";

test.serial.skipIf(Root.missing)("a tenant keeps its Mesos-DNS name, and a later service with that name gets a warning", async (t) => {
  await using secured = await borrowCluster();
  const { cluster, file } = secured;
  writeFileSync(file("token"), await secured.admin("token", "create", "framework", "services", "--role=%"));
  for (const name of ["bob", "eve"]) await secured.login("framework", name, "--user=daemon");
  const apply = (name, id) => {
    writeFileSync(file("app.json"), JSON.stringify({ id, cmd: "sleep 600", cpus: 0.1, mem: 32 }));
    return secured.as(name, "service", "apply", file("app.json"));
  };
  const active = await startServices(cluster, `--token=${file("token")}`, `--identity=${file("services")}`);
  t.like(await apply("bob", "shop/web"), { code: 0 });
  const later = await apply("eve", "web-shop");
  t.is(later.code, 0);
  t.regex(later.err, /The Mesos-DNS name web-shop does not lead to \/web-shop/);

  const standby = await startServices(cluster, `--identity=${file("services")}`);
  const resolver = new Resolver({ timeout: WAIT_TIMEOUT_MS, tries: 1 });
  resolver.setServers([`127.0.0.1:${standby.dnsPort}`]);
  const portOf = async (name) => (await eventually(name, () => resolver.resolveSrv(name)))[0].port;
  const port = await portOf("web.shop.services.mesarch");
  t.is(await portOf("_web-shop._tcp.marathon.mesos"), port);
  t.not(await portOf("web-shop.services.mesarch"), port);

  await cluster.kill(active.process);
  t.regex((await apply("eve", "web-shop")).err, /does not lead to \/web-shop/);
  t.is(await portOf("_web-shop._tcp.marathon.mesos"), port);
  await t.throwsAsync(resolver.resolve4("shop.services.mesarch"), { code: "ENODATA" });
});
