/** Routes on a secured cluster, from the command line to the routing table. The test acts as the ingress. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import test from "ava";
import { FEED_PATH } from "../../../src/frameworks/routing/feed.ts";
import { followRoutingTable } from "../../../src/frameworks/routing/follower.ts";
import { INGRESS_PRINCIPAL } from "../../../src/frameworks/routing/table.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Pebble, startPebble } from "../../support/pebble.ts";
import { Root } from "../../support/prerequisites.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { borrowCluster } from "./cluster.ts";

const Prerequisites = { missing: Root.missing ?? Pebble.missing };

test.serial.skipIf(Prerequisites.missing)("a tenant publishes a granted name with a certificate, and a takeover keeps the table", async (t) => {
  await using secured = await borrowCluster();
  const { cluster, file, admin, as } = secured;
  writeFileSync(file("token"), await admin("token", "create", "framework", "services", "--role=%"));
  await Promise.all([secured.login("framework", "bob", "--user=daemon"), secured.login("viewer", INGRESS_PRINCIPAL)]);
  const active = await startServices(cluster, `--token=${file("token")}`, `--identity=${file("services")}`);
  const clientOf = (name) =>
    new ApiClient({ name: "services", operator: secured.operatorOf(name), identity: file(name), timeoutMs: WAIT_TIMEOUT_MS });
  await t.throwsAsync(clientOf("ann").call({ path: FEED_PATH, headers: { "sec-mesarch-client": "ingress" } }), { code: "refused" });

  const tables = [];
  await using ingress = createServer(({ url }, response) => response.end(tables.at(-1).challenges.get(url.split("/").at(-1))));
  await once(ingress.listen(0, "127.0.0.1"), "listening");
  const httpPort = ingress.address().port;
  await using pebble = await startPebble(file, httpPort, new Set(["shop.test"]));
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  void followRoutingTable({
    client: clientOf(INGRESS_PRINCIPAL),
    apply: async (table) => void tables.push(table),
    status: () => ({ host: "127.0.0.1", httpPort, httpsPort: 8443 }),
    onError: () => {},
    signal: stop.signal,
  });
  await eventually("the first table", () => tables[0]);

  writeFileSync(file("web.json"), JSON.stringify({ id: "web", cmd: "sleep 600", cpus: 0.1, mem: 32, routes: [{ host: "shop.test", tls: "auto" }] }));
  t.regex((await as("bob", "service", "apply", file("web.json"))).err, /mesarch route grant add shop.test bob/);
  await admin("route", "grant", "add", "shop.test", "bob");
  const applied = await as("bob", "service", "apply", file("web.json"));
  t.is(applied.code, 0);
  t.regex(applied.err, /\/web: https:\/\/shop.test:8443\n.*mesarch route acme enable/);
  await admin("route", "acme", "enable", pebble.directory, `--trust=${pebble.trustFile}`, "--email=ops@shop.test");
  await eventually("the certificate", () => tables.at(-1).certificates.size === 1 && tables.at(-1).challenges.size === 0);
  const key = () => tables.at(-1).certificates.get("shop.test").key;
  const firstKey = key();
  const renew = (name) => cluster.command("route", "acme", "renew", name, `--identity=${file("bob")}`);
  t.regex((await renew("other.test")).err, /none of your routes has this host name/);
  const renewed = await renew("shop.test");
  t.regex(renewed.out + renewed.err, /the certificate of shop.test is ordered now/);
  await eventually("the renewal", () => key() !== firstKey && tables.at(-1).challenges.size === 0);
  t.regex((await as("bob", "service", "status", "web")).out, /^url: https:\/\/shop.test:8443$/m);
  t.regex(await admin("route", "list"), /https:\/\/shop.test:8443 +\/web +\d{4}-/);
  t.regex(await admin("task", "list"), /web/);
  for (const kind of ["task", "service"]) t.notRegex((await as(INGRESS_PRINCIPAL, kind, "list")).out, /web/);
  t.regex((await as(INGRESS_PRINCIPAL, "registry", "dump")).err, /only for the ingress/);

  await startServices(cluster, `--identity=${file("services")}`);
  const before = tables.splice(0).at(-1);
  t.is(before.services.get("/web").pools[0].backends.length, 1);
  await cluster.kill(active.process);
  t.deepEqual(await eventually("the next term's table", () => tables[0]), before);
});
