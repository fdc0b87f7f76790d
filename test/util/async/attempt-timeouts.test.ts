import test from "ava";
import { AttemptTimeouts } from "../../../src/util/async/attempt-timeouts.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

test("a peer's limit doubles with each timeout, stays after a slow response, and is reset by a quick outcome", (t) => {
  const clock = new ManualClock();
  const timeouts = new AttemptTimeouts(2, 10, clock);
  const limits = [5, 5, 5, 99, 99, 0, 0].map((responseMs) => {
    const attempt = timeouts.begin("slow");
    clock.advance(Math.min(responseMs, attempt.timeoutMs));
    attempt.end({ timedOut: responseMs > attempt.timeoutMs });
    t.is(timeouts.begin("other").timeoutMs, 2);
    return attempt.timeoutMs;
  });
  t.deepEqual(limits, [2, 4, 8, 8, 10, 10, 2]);
});

test("concurrent timeouts double the limit once, and the error that follows a timeout does not reset it", (t) => {
  const timeouts = new AttemptTimeouts(2, 60, new ManualClock());
  for (const attempt of [timeouts.begin("a"), timeouts.begin("a")]) {
    attempt.end({ timedOut: true });
    attempt.end({ timedOut: false });
  }
  t.is(timeouts.begin("a").timeoutMs, 4);
});

test("only the latest 1,024 peers are remembered", (t) => {
  const timeouts = new AttemptTimeouts(2, 60);
  for (let peer = 0; peer <= 1_024; peer += 1) timeouts.begin(String(peer)).end({ timedOut: true });
  t.is(timeouts.begin("0").timeoutMs, 2);
  t.is(timeouts.begin("1").timeoutMs, 4);
});
