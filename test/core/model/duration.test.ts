import test from "ava";
import { exactMillisecondsOf, fromMilliseconds, millisecondsOf } from "../../../src/core/model/duration.ts";

test("milliseconds convert to nanoseconds exactly, including timestamps and fractions", (t) => {
  t.deepEqual(fromMilliseconds(1_700_000_000_001), { nanoseconds: 1_700_000_000_001_000_000n });
  t.deepEqual(fromMilliseconds(1.5), { nanoseconds: 1_500_000n });
  t.deepEqual(fromMilliseconds(-1.5), { nanoseconds: -1_500_000n });
});

test("nanoseconds convert to exact milliseconds, or to non-negative whole milliseconds", (t) => {
  const durations = [{ nanoseconds: 1_500_000n }, { nanoseconds: -1_500_000n }, {}, undefined];
  t.deepEqual(durations.map(exactMillisecondsOf), [1.5, -1.5, 0, 0]);
  t.deepEqual(durations.map(millisecondsOf), [1, 0, 0, undefined]);
});
