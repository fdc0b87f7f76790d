import test from "ava";
import { RoundTrips, roundTripToQuorum, waitOverDistance } from "../../../src/core/model/network/distance.ts";
import { StallTracker } from "../../../src/core/election/stall-tracker.ts";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { problemSeries } from "../../../src/core/model/problems/problem.ts";
import { Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";

test("3.23 waits stay as they are on a LAN, grow with the round trip, and end within half of the lease", (t) => {
  t.deepEqual(
    [0, 9, 80, 150, 5_000].map((ms) => waitOverDistance("stall", 500, ms, 6_000)),
    [500, 500, 500, 900, 3_000],
  );
  t.deepEqual([waitOverDistance("firstTransaction", 0, 9), waitOverDistance("record", 0, 9)], [0, 0]);
});

test("3.23 slow polls lengthen the round trip only if the last five were all slow", (t) => {
  const trips = new RoundTrips();
  const seen = [600, 300, 1, 150, 900, 160, 170, 180].map((ms) => (trips.add(ms, ms), trips.ms));
  t.deepEqual(seen, [undefined, undefined, 1, 1, 1, 1, 1, 150]);
});

test("3.23 the polls of a busy master can shorten its round trip, but not lengthen it", (t) => {
  const trips = new RoundTrips();
  const after = (ms: number, idleMs: number) => {
    for (let poll = 0; poll < 5; poll += 1) trips.add(ms, idleMs);
    return trips.ms;
  };
  t.deepEqual([after(90, 0), after(2, 0), after(150, 40), after(300, 0), after(80, 0)], [0, 2, 150, 150, 80]);
});

test("3.23 an occasional busy poll does not keep an outdated round trip", (t) => {
  const trips = new RoundTrips();
  for (let poll = 0; poll < 5; poll += 1) trips.add(2, 2);
  for (let poll = 1; poll <= 6; poll += 1) trips.add(100, poll === 3 ? 0 : 100);
  t.is(trips.ms, 100);
});

test("3.23 a distant member counts only if it leads etcd, or a majority needs it", (t) => {
  const of = (leader: number, ...trips) => roundTripToQuorum(trips.map((roundTripMs, index) => ({ roundTripMs, isLeader: index === leader })));
  t.deepEqual([of(0, 1, 2, 150), of(2, 1, 2, 150), of(0, 1, 150, 160), of(0, 1, undefined, 150), of(-1, undefined)], [2, 150, 150, 150, 0]);
});

function afterCommits(durationMs: number, count: number, { isRunning = true, waitLimitMs = 500 } = {}) {
  const tracker = new StallTracker({ beganAt: 0, stallAfterMs: 500, waitLimitMs: () => waitLimitMs, onStall() {}, onRecovered() {} });
  for (let at = 0; at < count * durationMs; at += durationMs) {
    tracker.sent(at);
    if (isRunning) for (let tick = 100; tick < durationMs; tick += 100) tracker.tick(at + tick);
    tracker.answered("committed", at + durationMs);
  }
  return (laterMs = 0) => tracker.recent.summary(count * durationMs + laterMs);
}

test("5.10 stalls that recur are reported with their cause for five minutes, but neither one outage nor distance is", (t) => {
  t.deepEqual(afterCommits(700, 6)(), { count: 6, cause: "etcd" });
  t.deepEqual(afterCommits(700, 6, { isRunning: false })(), { count: 6, cause: "processor" });
  t.is(afterCommits(700, 6)(300_000), undefined);
  t.is(afterCommits(60_000, 1)(), undefined);
  t.is(afterCommits(700, 6, { waitLimitMs: 900 })(), undefined);
});

test("5.10 recurring stalls are listed, and raise no alert", (t) => {
  const problems = clusterProblems(Status.fromPartial({ leader: "m1", faults: { stalls: { count: 7, cause: "etcd", roundTripMs: 1 } } }));
  t.like(problems, [{ cause: "the leader m1 has stalled 7 times within 5 minutes, probably because etcd commits slowly" }]);
  t.deepEqual(problemSeries(problems), []);
});
