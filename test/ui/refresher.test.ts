import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { Refresher } from "../../src/ui/data/refresher.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

/** A refresher whose loads each take `loadMs`, and the times at which they started. */
function setUp(loadMs: number, intervalMs = 5_000) {
  const clock = new ManualClock();
  const starts: number[] = [];
  const load = () => {
    starts.push(clock.now());
    return new Promise<void>((resolve) => clock.after(loadMs, resolve));
  };
  const refresher = new Refresher(load, intervalMs, clock);
  refresher.request("now");
  async function run(ms: number, onTick = () => {}): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) {
      clock.advance(100);
      await nextTurn();
      onTick();
    }
  }
  return { refresher, starts, run };
}

test("without changes, a query is repeated at its interval", async (t) => {
  const { starts, run } = setUp(100);
  await run(11_000);
  t.deepEqual(starts, [0, 5_100, 10_200]);
});

test("a flood of changes causes one load a second, and fewer if the master is slow", async (t) => {
  for (const [loadMs, expected] of [
    [100, [0, 1_100, 2_200, 3_300]],
    [500, [0, 2_500]],
  ] as const) {
    const { refresher, starts, run } = setUp(loadMs);
    await run(4_000, () => refresher.request("soon"));
    t.deepEqual(starts, [...expected]);
  }
});

test("a request during a load causes one more, which skips the pause if the user caused it", async (t) => {
  const { refresher, starts, run } = setUp(200, Infinity);
  refresher.request("now");
  refresher.request("soon");
  await run(20_000);
  t.deepEqual(starts, [0, 200]);
});

test("nothing is loaded after a stop, even one during a load", async (t) => {
  const { refresher, starts, run } = setUp(100);
  refresher.stop();
  await run(10_000, () => refresher.request("now"));
  t.deepEqual(starts, [0]);
});
