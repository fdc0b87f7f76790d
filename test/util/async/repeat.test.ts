import { setImmediate as settle } from "node:timers/promises";
import test from "ava";
import { repeat } from "../../../src/util/async/abort.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

test("each step chooses the pause after it, and the signal ends a pause without an error", async (t) => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const startedAt = clock.now();
  const times: number[] = [];
  const done = repeat(stop.signal, clock, async () => 10 * times.push(clock.now() - startedAt));
  for (let ms = 0; ms < 40; ms += 5) {
    await settle();
    clock.advance(5);
  }
  stop.abort();
  await done;
  t.deepEqual(times, [0, 10, 30]);
  t.is(clock.nextDue(), undefined);
});

test("the loop awaits a step during which the signal fires, and starts none afterwards", async (t) => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  let finished = 0;
  const step = async () => {
    stop.abort();
    await settle();
    return ++finished;
  };
  await repeat(stop.signal, clock, step);
  t.is(finished, 1);
  await repeat(stop.signal, clock, step);
  t.is(finished, 1);
});

test("a step's error ends the loop", async (t) => {
  const error = new Error("failed");
  const step = () => Promise.reject(error);
  await t.throwsAsync(repeat(new AbortController().signal, new ManualClock(), step), { is: error });
});
