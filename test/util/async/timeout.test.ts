import test from "ava";
import { delay } from "../../../src/util/async/abort.ts";
import { scaled, startTimeout } from "../../../src/util/async/timeout.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

/** Behaves like a real clock: its next timer fires `stallMs` late. */
class StallingClock extends ManualClock {
  readonly timeoutScale = 3;
  stallMs = 0;

  override after(ms: number, callback: () => void): () => void {
    const lateMs = this.stallMs;
    this.stallMs = 0;
    return super.after(ms + lateMs, callback);
  }
}

for (const stallMs of [0, 60_000]) {
  test(`a timeout expires after its length plus a stall of ${stallMs} ms`, async (t) => {
    const clock = Object.assign(new StallingClock(), { stallMs });
    let expiries = 0;
    startTimeout(2_005, () => expiries++, clock);
    clock.advance(stallMs + 2_004);
    await delay(0);
    t.is(expiries, 0);
    clock.advance(1);
    await delay(0);
    t.is(expiries, 1);
    t.is(clock.nextDue(), undefined);
  });
}

test("a timeout can be cancelled in any slice, and by a response that is read right after the last one", async (t) => {
  for (const ms of [0, 500, 2_000]) {
    const clock = new StallingClock();
    const cancel = startTimeout(2_000, () => t.fail(), clock);
    clock.advance(ms);
    cancel();
    await delay(0);
    t.is(clock.nextDue(), undefined);
  }
});

test("on a clock with only now, wall and after, a timeout is one unscaled timer", (t) => {
  const clock = new ManualClock();
  startTimeout(scaled(2_000, clock), () => t.pass(), clock);
  t.is(clock.nextDue(), 2_000);
  clock.advance(2_000);
  t.is(scaled(2_000, new StallingClock()), 6_000);
});
