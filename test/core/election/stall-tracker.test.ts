import test from "ava";
import { StallTracker } from "../../../src/core/election/stall-tracker.ts";

function tracking() {
  const calls = [];
  const onStall = ({ fromMs, toMs }) => calls.push([fromMs, toMs]);
  const tracker = new StallTracker({ beganAt: 0, stallAfterMs: 500, onStall, onRecovered: () => calls.push("recovered") });
  const commit = (sentAt, answeredAt) => {
    tracker.sent(sentAt);
    tracker.answered("committed", answeredAt);
  };
  return { tracker, calls, commit };
}

test("5.10 a pause of the leader is a stall, which its heartbeats report until it is stored", (t) => {
  const { tracker, calls, commit } = tracking();
  tracker.tick(100);
  t.like(tracker.state(3_000).gap, { fromMs: 100 });
  commit(3_000, 3_005);
  t.like(tracker.state(3_005).gap, { fromMs: 100 });
  tracker.stored(3_000);
  commit(3_005, 3_010);
  t.is(tracker.state(3_010).gap, undefined);
  t.deepEqual(calls, [[100, 3_000], "recovered"]);
});

test("5.10 slow transactions in a row are one stall, which is not written after each of them", (t) => {
  const { calls, commit } = tracking();
  for (let at = 0; at < 8_000; at += 1_000) commit(at, at + 1_000);
  commit(8_000, 8_005);
  t.deepEqual(calls, [
    [0, 1_000],
    [0, 6_000],
    [0, 8_000],
  ]);
});

test("5.10 quick transactions are one stall while all their calls have waited long", (t) => {
  const { tracker, calls, commit } = tracking();
  commit(0, 300);
  for (let at = 300; at < 3_000; at += 300) {
    tracker.queued(at - 250);
    commit(at, at + 300);
  }
  tracker.queued(2_100);
  tracker.queued(2_900);
  commit(3_000, 3_300);
  t.deepEqual(calls, [
    [50, 600],
    [50, 3_000],
  ]);
});

test("5.10 a stall does not overlap the previous one", (t) => {
  const { tracker, calls, commit } = tracking();
  commit(0, 1_000);
  commit(1_000, 1_100);
  tracker.queued(700);
  commit(1_100, 1_400);
  t.deepEqual(calls, [
    [0, 1_000],
    [1_000, 1_400],
  ]);
});

test("5.6 a handover counts from when the leader admits no more calls", (t) => {
  const { tracker, calls, commit } = tracking();
  tracker.stop(100, false);
  commit(100, 900);
  tracker.stop(950, true);
  t.like(tracker.state(950).gap, { fromMs: 100, uncertainMs: 0 });
  t.deepEqual(calls, []);
});
