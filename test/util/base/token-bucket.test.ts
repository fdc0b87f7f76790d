import test from "ava";
import { nextTokenAt, takeTokens } from "../../../src/util/base/token-bucket.ts";

test("a full bucket allows its burst immediately, and then one token in each interval", (t) => {
  let [now, fullAt] = [1_000, -Infinity];
  const times = Array.from({ length: 5 }, () => {
    now = Math.max(now, nextTokenAt(fullAt, 3, 100));
    fullAt = takeTokens(fullAt, 100, now);
    return now;
  });
  t.deepEqual(times, [1_000, 1_000, 1_000, 1_100, 1_200]);
});

test("a bucket gains nothing while it is full, and a debt delays its next token", (t) => {
  t.is(takeTokens(0, 100, 5_000), 5_100);
  t.is(nextTokenAt(takeTokens(5_100, 1_000, 5_000), 3, 100), 5_900);
});
