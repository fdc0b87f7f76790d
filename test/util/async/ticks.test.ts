import test from "ava";
import { systemClock, untilTick } from "../../../src/util/async/clock.ts";
import { afterTick, everyTick } from "../../../src/util/async/ticks.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const at = (wallMs: number) => ({ ...systemClock, wall: () => wallMs });

test("periodic work of different periods and processes is due at the same instants", (t) => {
  t.deepEqual(
    [1_900, 1_937, 1_999].flatMap((now) => [100, 500, 1_000].map((period) => now + untilTick(at(now), period))),
    Array(9).fill(2_000),
  );
});

test("2.9 the wait is never longer than the period and never zero, whatever the wall clock shows", (t) => {
  for (const now of [0, 100, 99.999, 100.001, -1, -100, 2 ** 52 + 1]) {
    const wait = untilTick(at(now), 100);
    t.true(wait >= 1 && wait <= 100, `${wait} at ${now}`);
  }
});

test("a clock that does not align waits for the whole period", (t) => {
  t.is(untilTick({ ...at(1_937), alignsTicks: undefined }, 100), 100);
});

test("periodic work that starts at different times shares its wake-ups, and is never late", (t) => {
  const clock = Object.assign(new ManualClock(), { alignsTicks: true });
  const after = clock.after.bind(clock);
  let wakeUps = 0;
  clock.after = (ms, callback) => after(ms, () => ((wakeUps += 1), callback()));
  for (const periodMs of [3_000, 1_000, 2_000, 1_000]) {
    clock.advance(37);
    let last = clock.now();
    everyTick(clock, periodMs, () => {
      t.true(clock.now() - last <= periodMs && clock.now() - last > periodMs - 1_000);
      last = clock.now();
    });
  }
  clock.advance(10_000);
  t.is(wakeUps, 10);
});

test("cancelling one pause leaves the others of its tick, and an odd pause keeps its length", (t) => {
  const clock = Object.assign(new ManualClock(), { alignsTicks: true });
  clock.advance(100);
  const [start, ended] = [clock.now(), []];
  const [cancel] = [1_000, 1_000, 1_234].map((ms) => afterTick(clock, ms, () => ended.push(clock.now() - start)));
  cancel();
  clock.advance(2_000);
  t.deepEqual(ended, [900, 1_234]);
});
