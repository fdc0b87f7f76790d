import test from "ava";
import * as fc from "fast-check";
import { AccessMap, addressList, mapLines, userList } from "../../src/ingress/access-lists.ts";
import { runs } from "../support/property-runs.ts";

const byId = (lists) => new Map(lists.map((list) => [list.id, list]));

test("a range becomes the width of its addresses and their common bits", (t) => {
  t.deepEqual(addressList(["10.64.0.0/10", "::ffff:128.0.0.0/97", "2000::/3", "::/0"]).items, ["32:0000101001", "32:1", "128:001", "128:"]);
  t.deepEqual(addressList(["::128.0.0.0/97"]).items, [`128:${"0".repeat(96)}1`], "only ::ffff: maps an IPv4 address");
});

test("the map has the lists of the previous and the next routes at every moment, and does not grow for ever", async (t) => {
  const steps = fc.array(fc.record({ kept: fc.nat(200), added: fc.nat(60) }), { maxLength: 30, size: "max" });
  const property = fc.property(steps, async (changes) => {
    let [visible, next, current, count] = [new Set(), new Set(), [], 0];
    function assertVisible(lists) {
      if (!lists.flatMap(mapLines).every((line) => visible.has(line))) throw new Error("a list is missing");
    }
    const control = {
      prepareMap: async () => "1",
      async run({ line, payload }) {
        if (line.startsWith("add")) return void (line.includes("@") ? next : visible).add(payload);
        [visible, next] = [next, new Set()];
        assertVisible(current);
      },
    };
    const map = new AccessMap(control, new Map());
    for (const { kept, added } of [...changes, ...Array(8).fill({ kept: 0, added: 0 })]) {
      const wanted = [...current.slice(0, kept), ...Array.from({ length: added }, () => userList([String(count++)]))];
      await map.update(byId(current), byId(wanted));
      assertVisible((current = wanted));
    }
    return visible.size < 32;
  });
  await t.notThrowsAsync(fc.assert(property, runs(20)));
});
