import test from "ava";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { Groups } from "../../../src/util/base/groups.ts";
import { type Consumer, POOL_FACTOR, Shares, type Tier } from "../../../src/util/base/shares.ts";

function fill(shares: Shares, consumer: Consumer): number {
  let count = 0;
  while (shares.tryAcquire(consumer)) count += 1;
  return count;
}

test("13.17 one address of an open cluster gets the whole capacity, and another still finds room", (t) => {
  const shares = new Shares(1_000, 10);
  t.is(fill(shares, { key: "a", tier: "open" }), 1_000);
  t.is(fill(shares, { key: "b", tier: "open" }), 111);
});

test("13.17 a master has room for the connections of 60,000 authenticated agents", (t) => {
  const shares = new Shares(limits.connections / POOL_FACTOR);
  const admitted = Array.from({ length: 60_000 }, (_, index) => shares.tryAcquire({ key: `agent-${index}`, tier: "node" }));
  t.false(admitted.includes(false));
});

test("13.17 a principal holds no more than it leaves free, and gets back what it releases", (t) => {
  const shares = new Shares(1_600);
  const greedy: Consumer = { key: "a", tier: "user" };
  t.deepEqual([fill(shares, greedy), fill(shares, { key: "b", tier: "user" })], [1_050, 525]);
  shares.release(greedy, 1_050);
  t.is(shares.used, 525);
  t.true(shares.tryAcquire(greedy, 700));
  t.is(fill(new Shares(1_600, 10), greedy), 10);
});

test("13.17 any number of consumers of one tier leave the reserves of the other tiers", (t) => {
  for (const tier of ["admin", "node", "user", "unauthenticated", "open"] satisfies Tier[]) {
    const shares = new Shares(1_600);
    for (let i = 0; i < 100; i += 1) fill(shares, { key: String(i), tier });
    for (const other of ["admin", "node", "user"] as const) if (other !== tier) t.true(fill(shares, { key: other, tier: other }) >= 75);
    t.true(shares.used <= 1_600 * POOL_FACTOR);
  }
});

test("the victim of an eviction is the oldest item of the largest group", (t) => {
  const groups = new Groups<string>();
  for (const item of ["a1", "b1", "b2", "b3", "a2"]) groups.add(item[0]!, item);
  t.is(groups.oldestOfLargest(), "b1");
  for (const item of ["b1", "b2"]) groups.delete(item);
  t.deepEqual([groups.oldestOfLargest(), groups.largestSize, groups.size], ["a1", 2, 3]);
});
