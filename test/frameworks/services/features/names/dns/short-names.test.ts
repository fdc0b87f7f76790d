import test from "ava";
import { searchDomainOf } from "../../../../../../src/frameworks/services/launch/tenant.ts";
import { Catalog } from "./catalog.ts";

const NOWHERE = "_no-instances.services.mesarch";

/** Looks up a short name as a container of this service does. */
function clientIn(catalog: Catalog, id: string, principal: string) {
  const domain = searchDomainOf(id, { principal }, (group) => catalog.groups.get(group), "services.mesarch");
  return (name: string, type?: string) => catalog.query(`${name}.${domain}`, type);
}

test("a short name leads to a service of the same group, its instances and its ports", async (t) => {
  const catalog = new Catalog();
  const [address] = ["/prod/shop/db", "/prod/cache", "/prod/shop/jobs/mail"].map((id) => catalog.define(id, "ann"));
  const find = clientIn(catalog, "/prod/shop/web", "ann");
  t.deepEqual([await find("db"), await find("0.db"), await find("_http_api._tcp.db", "SRV")], [address, address, "31000"]);
  t.deepEqual([await find("cache"), await find("jobs")], ["NXDOMAIN", "NXDOMAIN"]);
});

test("another tenant cannot capture a short name, or a name of the host's domains", async (t) => {
  const cases = [
    ["/shop/web", "/shop/db", "db"],
    ["/shop/web", "/db.shop", "db"],
    ["/a.b/web", "/b/a/db", "db"],
    ["/web", "/wiki", "wiki"],
    ["/web", "/com/example", "example.com"],
  ];
  for (const [client, id, name] of cases) {
    const catalog = new Catalog();
    const address = catalog.define(id, "eve");
    t.is(await clientIn(catalog, client, "ann")(name), "NXDOMAIN", id);
    t.is(await clientIn(catalog, client, "eve")(name), address, id);
  }
});

test("the services of a defined group find each other, even if an admin defined some of them", async (t) => {
  const catalog = new Catalog();
  catalog.groups.set("/shop", { principal: "ann" });
  const [db, web] = [catalog.define("/shop/db", "admin"), catalog.define("/shop/web", "ann")];
  t.is(await clientIn(catalog, "/shop/web", "ann")("db"), db);
  t.is(await clientIn(catalog, "/shop/db", "admin")("web"), web);
});

test("an alias is a short name for its own tenant only, and follows the definition", async (t) => {
  const catalog = new Catalog();
  const own = catalog.define("/shop/my-db", "ann", { aliases: ["my_db", "sql"] });
  const web = catalog.define("/shop/web", "ann");
  catalog.define("/shop/sql", "eve", { aliases: ["my_db", "web", "cache"] });
  catalog.takeOver();
  const find = clientIn(catalog, "/shop/web", "ann");
  t.deepEqual(await Promise.all(["My_DB", "0.my_db", "sql", "web", "cache"].map((name) => find(name))), [own, own, own, web, "NXDOMAIN"]);
  const changed = catalog.define("/shop/my-db", "ann", { aliases: ["sql"] });
  t.deepEqual([await find("my_db"), await find("sql")], ["NXDOMAIN", changed]);
  catalog.remove("/shop/my-db");
  t.is(await find("sql"), "NXDOMAIN");
});

test("an alias leads to instances that are not ready only while it has no ready one", async (t) => {
  const catalog = new Catalog();
  const find = clientIn(catalog, "/shop/web", "ann");
  const starting = catalog.define("/shop/a", "ann", { aliases: ["broker"], isReady: false });
  t.deepEqual([await find("broker"), await find("a")], [starting, NOWHERE]);
  const ready = catalog.define("/shop/b", "ann", { aliases: ["broker"] });
  t.is(await find("broker"), ready);
});

test("I65: no name leads to an instance that is held after the loss of its volume", async (t) => {
  const catalog = new Catalog();
  const find = clientIn(catalog, "/shop/web", "ann");
  catalog.define("/shop/db", "ann", { aliases: ["mysql"], isReady: false, hold: "ready" });
  t.deepEqual([await find("mysql"), await find("db"), await find("0.db")], [NOWHERE, NOWHERE, NOWHERE]);
});

test("22.7 a short name without instances is an alias of an empty name, and the full name keeps its empty answer", async (t) => {
  const catalog = new Catalog();
  const find = clientIn(catalog, "/shop/web", "ann");
  catalog.define("/shop/db", "ann", { isReady: false });
  t.deepEqual([await find("db"), await find("db", "AAAA")], [NOWHERE, NOWHERE]);
  t.deepEqual([await catalog.query(NOWHERE), await catalog.query("db.shop.services.mesarch")], ["NOERROR", "NOERROR"]);
});
