import test from "ava";
import * as fc from "fast-check";
import { type Ranges, coalesce, countOf, differenceOf, includesRanges, pairsOf, rangesMeet, unionOf } from "../../../../src/core/model/resources/ranges.ts";
import { runs } from "../../../support/property-runs.ts";

/** A few that overlap, or so many that they lie in several pieces. */
const someRanges = fc
  .oneof(
    fc.array(fc.tuple(fc.nat(40), fc.nat(6)), { maxLength: 6 }),
    fc.array(fc.tuple(fc.nat(3_000), fc.nat(2)), { minLength: 400, maxLength: 800, size: "max" }),
  )
  .map((pairs) => coalesce(pairs.flatMap(([begin, length]) => [begin, begin + length])));

function members(ranges: Ranges): Set<number> {
  const pairs = pairsOf(ranges);
  const out = new Set<number>();
  for (let i = 0; i < pairs.length; i += 2) for (let n = pairs[i]!; n <= pairs[i + 1]!; n++) out.add(n);
  return out;
}

test("touching ranges are coalesced", (t) => {
  t.deepEqual(pairsOf(coalesce([5, 9, 1, 4, 20, 30, 25, 26])), [1, 9, 20, 30]);
  t.deepEqual(pairsOf(coalesce([3, 3, 1, 1])), [1, 1, 3, 3]);
});

test("property: operations agree with sets of numbers", async (t) => {
  await fc.assert(
    fc.property(someRanges, someRanges, (a, b) => {
      const [inA, inB] = [members(a), members(b)];
      t.deepEqual(members(unionOf(a, b)), new Set([...inA, ...inB].sort((x, y) => x - y)));
      t.deepEqual(members(differenceOf(a, b)), new Set([...inA].filter((n) => !inB.has(n))));
      t.is(includesRanges(a, b), [...inB].every((n) => inA.has(n)));
      t.is(rangesMeet(a, b), [...inA].some((n) => inB.has(n)));
      t.is(countOf(a), inA.size);
    }),
    runs(100),
  );
});

test("property: results are coalesced, so equal sets are equal lists", async (t) => {
  await fc.assert(
    fc.property(someRanges, someRanges, (a, b) => {
      for (const result of [unionOf(a, b), differenceOf(a, b)]) t.deepEqual(pairsOf(result), pairsOf(coalesce(pairsOf(result))));
    }),
    runs(100),
  );
});
