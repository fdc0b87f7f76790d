/** Which names exist, and which service they lead to. */
import test from "ava";
import { runToEnd } from "../../../../../../src/frameworks/common/steps.ts";
import { resolve } from "../../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { Discovery } from "../../../../../../src/frameworks/services/features/names/dns/discovery.ts";
import { mesosDnsLabel } from "../../../../../../src/frameworks/services/features/names/dns/mesos-dns-names.ts";
import { Catalog } from "./catalog.ts";

test("a grouped service has the names of Mesos-DNS, with dashes for dots and underscores", async (t) => {
  const catalog = new Catalog();
  const address = catalog.define("/prod/shop/web.v2");
  t.is(await catalog.query("web-v2-shop-prod.marathon.mesos"), address);
  for (const name of ["_web-v2-shop-prod._tcp", "_http-api._web-v2-shop-prod._tcp", "_http_api._web.v2.shop.prod._tcp"])
    t.is(await catalog.query(`${name}.marathon.mesos`, "SRV"), "31000", name);
  t.deepEqual(runToEnd(catalog.names.warningsOf(["/prod/shop/web.v2"])), []);
  catalog.remove("/prod/shop/web.v2");
  t.is(await catalog.query("web-v2-shop-prod.marathon.mesos"), "NXDOMAIN");
});

test("a long label is cut to 63 characters, and skips a dash at the cut", (t) => {
  t.is(mesosDnsLabel(`${"a".repeat(60)}.shop`), `${"a".repeat(60)}-sh`);
  t.is(mesosDnsLabel(`${"a".repeat(62)}.shop`), `${"a".repeat(62)}s`);
});

test("a later service of another tenant gets a warning instead of the Mesos-DNS name, also after a takeover", async (t) => {
  const ids = ["/shop/my-web", "/my-web-shop", "/web-shop/my"];
  for (const first of ids) {
    const catalog = new Catalog();
    const address = catalog.define(first, "ann");
    const later = ids.filter((id) => id !== first);
    for (const id of later) catalog.define(id, "eve");
    t.is(await catalog.query("my-web-shop.marathon.mesos"), address);
    catalog.takeOver();
    t.is(await catalog.query("my-web-shop.marathon.mesos"), address);
    t.deepEqual(
      runToEnd(catalog.names.warningsOf(ids)).map((warning) => warning.match(/\/[^,]+/g).join()),
      later,
    );
  }
});

test("a service keeps its own name outside of the Mesos-DNS domains, and gets the label when the older service is removed", async (t) => {
  const catalog = new Catalog();
  catalog.define("/shop/web", "eve");
  t.is(await catalog.query("web-shop.services.mesarch"), "NXDOMAIN");
  const address = catalog.define("/web-shop", "ann");
  t.is(await catalog.query("web-shop.services.mesarch"), address);
  catalog.remove("/shop/web");
  t.is(await catalog.query("web-shop.marathon.mesos"), address);
});

test("among one owner's services, the id that equals the label has it", async (t) => {
  const catalog = new Catalog();
  catalog.define("/shop/web");
  const address = catalog.define("/web-shop");
  t.is(await catalog.query("web-shop.marathon.mesos"), address);
});

test("services of e87e5cc9 keep their names, and a new name that two of their owners share leads to neither", async (t) => {
  const catalog = new Catalog();
  catalog.define("/shop/my-web", "ann", { isReleased: true });
  catalog.define("/web-shop/my", "bob", { isReleased: true });
  t.is(await catalog.query("my-web-shop.marathon.mesos"), "NXDOMAIN");
  catalog.define("/my-web-shop", "eve");
  t.is(await catalog.query("my-web-shop.marathon.mesos"), "NOERROR");
  const address = catalog.define("/my-web-shop", "eve", { isReleased: true });
  t.is(await catalog.query("my-web-shop.marathon.mesos"), address);
});

test("every ancestor of a name with records exists", async (t) => {
  const catalog = new Catalog();
  catalog.define("/prod/7/web.v2");
  const service = "web.v2.7.prod";
  const names = [
    `_http_api._tcp.0.${service}`,
    `_http_api._tcp.${service}`,
    `_http_api._0.${service}._tcp`,
    "_http-api._tcp.web-v2-7-prod",
    "10-0-0-1.addr",
  ];
  for (const name of names) {
    t.regex(await catalog.query(`${name}.marathon.mesos`, "ANY"), /^\d/, name);
    const labels = name.split(".");
    while (labels.shift()) t.is(await catalog.query([...labels, "marathon.mesos"].join("."), "TXT"), "NOERROR", labels.join("."));
  }
  for (const name of ["pro", "rod", "x.prod", "_tcp.prod", "_prod._tcp", "none._tcp", "x.addr"])
    t.is(await catalog.query(`${name}.marathon.mesos`), "NXDOMAIN", name);
});

test("a group's name exists until its last service is removed", async (t) => {
  const catalog = new Catalog();
  for (const id of ["/shop/web", "/shop-a/web", "/shops/web", "/shop/db", "/shop/db"]) catalog.define(id);
  catalog.remove("/shop/web");
  t.is(await catalog.query("shop.services.mesarch"), "NOERROR");
  catalog.remove("/shop/db");
  t.is(await catalog.query("shop.services.mesarch"), "NXDOMAIN");
});

test("a standby remembers groups and Mesos-DNS names while no instance is active", async (t) => {
  const catalog = new Catalog();
  catalog.define("/shop/web");
  for (const name of ["shop", "web-shop"]) {
    let requests = 0;
    const standby = new Discovery(async () => (requests++ === 0 ? catalog.names.lookUp(name) : Promise.reject(new Error("unavailable"))));
    let entry;
    while (requests < 2) entry = await standby.lookUp(name);
    t.deepEqual(entry, catalog.names.lookUp(name));
  }
});

test("a domain inside another domain is a zone of its own", async (t) => {
  const zones = { domains: ["test", "a.b.test"], server: "ns.example", lookUp: async () => ({}) };
  t.like(await resolve({ name: "a.b.test", type: "NS" }, zones), { answers: [{ name: "a.b.test", data: "ns.example" }] });
  t.like(await resolve({ name: "b.test", type: "A" }, zones), { code: "NOERROR", authorities: [{ name: "test" }] });
});
