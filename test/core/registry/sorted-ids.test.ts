import test from "ava";
import * as fc from "fast-check";
import { seededRandom } from "../../../src/util/base/random.ts";
import { SortedIds } from "../../../src/core/registry/sorted-ids.ts";
import { operationsOf } from "../../support/operations.ts";
import { runs } from "../../support/property-runs.ts";

const change = fc.tuple(fc.boolean(), fc.nat(3_000));
const changes = fc.array(change, { maxLength: 4_000, size: "max" });

test("property: pages match a full sort by rank and id, after any additions and deletions and with equal ranks", async (t) => {
  await fc.assert(
    fc.property(changes, fc.constantFrom(1, 2, 50, 3_001), fc.nat(3_000), (all, ranks, from) => {
      const [ids, known] = [new SortedIds(), new Map<string, number>()];
      for (const [adds, n] of all) {
        const [id, rank] = [`k${n}`, n % ranks];
        ids[adds ? "add" : "delete"](id, rank);
        if (adds) known.set(id, rank);
        else known.delete(id);
      }
      const sorted = [...known].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
      t.deepEqual(ids.after(undefined, Infinity), sorted);
      t.deepEqual(ids.before(undefined, Infinity), sorted.toReversed());
      t.deepEqual([...ids.backwards()], sorted.map(([id]) => id).reverse());
      t.is(ids.isEmpty, sorted.length === 0);

      const key = [`k${from}`, from % ranks] as const;
      const isBefore = ([id, rank]: readonly [string, number]): boolean => rank < key[1] || (rank === key[1] && id < key[0]);
      const after = sorted.filter((each) => !isBefore(each) && each[0] !== key[0]);
      t.deepEqual(ids.after(key, 700), after.slice(0, 700));
      t.deepEqual(ids.before(key, 700), sorted.filter(isBefore).reverse().slice(0, 700));
    }),
    runs(20),
  );
});

test("adding or deleting an id takes only a few operations in a large index, since every master does it for each launch", (t) => {
  const random = seededRandom(1);
  const all = Array.from({ length: 50_000 }, () => random.hex(16));
  const ids = new SortedIds();
  const added = operationsOf(() => all.forEach((id) => ids.add(id, 0)));
  const deleted = operationsOf(() => all.forEach((id) => ids.delete(id, 0)));
  t.true(added / all.length < 30, `${added / all.length} operations to add one`);
  t.true(deleted / all.length < 30, `${deleted / all.length} operations to delete one`);
});
