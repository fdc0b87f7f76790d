import test from "ava";
import { runToEnd } from "../../../../../../src/frameworks/common/steps.ts";
import { Catalog } from "./catalog.ts";

const CONFLICT = { code: "conflict", message: /would overlap with those of another owner/ };

for (const ids of [
  ["/pay/api/0", "/api.pay"],
  ["/pay/api", "/007.api.pay"],
  ["/pay/db/standby", "/db.pay"],
  ["/api-pay", "/1.api-pay"],
]) {
  for (const [first, second] of [ids, ids.toReversed()]) {
    test(`the owner of ${first} keeps its names against ${second}, also after a takeover`, async (t) => {
      const catalog = new Catalog();
      catalog.define(first, "pay");
      t.throws(() => catalog.define(second, "ads"), CONFLICT);
      catalog.takeOver();
      t.throws(() => catalog.define(second, "ads"), CONFLICT);
      t.notThrows(() => runToEnd(catalog.names.checkFree([second], "pay")));
      catalog.remove(first);
      t.is(catalog.define(second, "ads"), await catalog.query(`${second.slice(1).split("/").reverse().join(".")}.services.mesarch`));
    });
  }
}

test("an id with dots cannot take a name in another owner's group, but one that has it already can be changed", (t) => {
  const catalog = new Catalog();
  catalog.define("/old.pay", "ads");
  catalog.groups.set("/pay", { principal: "pay" });
  for (const id of ["/db.pay", "/eu.pay/db"]) t.throws(() => catalog.define(id, "ads"), CONFLICT);
  t.notThrows(() => catalog.define("/old.pay", "ads"));
  t.notThrows(() => catalog.define("/db.pay", "pay"));
});

test("an admin can add a service below one in a tenant's group", (t) => {
  const catalog = new Catalog();
  catalog.groups.set("/pay", { principal: "pay" });
  catalog.define("/pay/api", "pay");
  t.notThrows(() => catalog.define("/pay/0.api", "admin"));
});
