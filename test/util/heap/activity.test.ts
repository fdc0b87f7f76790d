import test from "ava";
import { ActivityMeter } from "../../../src/util/heap/activity.ts";

const MIB = 2 ** 20;

test("a daemon settles 30 s after its start, and is idle after the next full collection", (t) => {
  const meter = new ActivityMeter(0);
  const states = [meter.record(0, true, 29_000), meter.record(0, true, 30_000), meter.record(0, false, 40_000), meter.record(0, true, 50_000)];
  t.deepEqual(states, ["busy", "settling", "settling", "idle"]);
});

test("a scrape and a steady trickle do not count as work, but a burst does immediately", (t) => {
  const meter = new ActivityMeter(-30_000);
  for (let second = 0; second < 100; second += 1) t.not(meter.record((second % 15 === 0 ? 16 : 1) * MIB, false, second * 1_000), "busy");
  t.is(meter.record(40 * MIB, false, 99_200), "busy");
  t.is(meter.record(0, false, 129_000), "busy");
  t.is(meter.record(0, false, 130_000), "settling");
});
