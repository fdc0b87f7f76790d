import test from "ava";
import { SlowLeaders } from "../../../src/core/election/slow-leaders.ts";

function after(...keys) {
  const leaders = new SlowLeaders(5_000);
  for (const key of keys) leaders.noteStuck(0, key);
  return leaders;
}

test("2.11 the limit doubles with each predecessor that was stuck, up to the lease", (t) => {
  const limits = [0, 1, 2, 3, 4, 5].map((count) => after(...["a", "b", "c", "d", "e"].slice(0, count)).limitMs("next", 500));
  t.deepEqual(limits, [500, 1_000, 2_000, 4_000, 5_000, 5_000]);
});

test("2.11 repeated verdicts count once, and not for the leader that they accuse", (t) => {
  t.is(after("a", "a", "b", "b").limitMs("b", 500), 1_000);
});

test("2.11 the limit stays raised while leaders are slow, and returns after a calm minute", (t) => {
  const leaders = after("a", "b");
  for (const now of [50_000, 100_000, 150_000]) leaders.noteSlow(now);
  t.is(leaders.limitMs("c", 500), 2_000);
  leaders.noteSlow(210_000);
  t.is(leaders.limitMs("c", 500), 500);
});
