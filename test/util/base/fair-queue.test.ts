import test from "ava";
import * as fc from "fast-check";
import { FairQueue } from "../../../src/util/base/fair-queue.ts";
import { runs } from "../../support/property-runs.ts";

const operation = fc.record({ kind: fc.constantFrom("add", "add", "delete", "take"), party: fc.constantFrom("a", "b", "c"), item: fc.nat(5) });

test("parties take turns and keep their order, however additions, deletions and takes are interleaved", async (t) => {
  const property = fc.property(fc.array(operation, { maxLength: 200, size: "max" }), (operations) => {
    const queue = new FairQueue<string>();
    let model: { party: string; items: string[] }[] = [];
    for (const { kind, party, item: number } of operations) {
      const item = `${party}${number}`;
      const known = model.find((each) => each.party === party);
      if (kind === "add") {
        queue.add(party, item);
        if (known === undefined) model.push({ party, items: [item] });
        else if (!known.items.includes(item)) known.items.push(item);
      } else if (kind === "delete") {
        queue.delete(party, item);
        if (known !== undefined) known.items = known.items.filter((each) => each !== item);
      } else {
        const next = model.shift();
        t.is(queue.take(), next?.items.shift());
        if (next !== undefined) model.push(next);
      }
      model = model.filter(({ items }) => items.length > 0);
    }
  });
  await fc.assert(property, runs(100));
});
