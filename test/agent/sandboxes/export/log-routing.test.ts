/** The lane that a log takes after the collector's answers. */
import test from "ava";
import { decide, laneOf, NORMAL_ROUTE } from "../../../../src/agent/sandboxes/export/log-routing.ts";

const FAILED = { kind: "failed", isAnswered: true, pauseMs: 0, cause: "" };
const ACCEPTED = { kind: "accepted", refused: 0, cause: "" };
const answer = (route, delivery, now, acceptedAt = 0) => decide(route, { delivery, lines: 2, isAlone: true, acceptedAt, now });

test("an outage blames no log, and its waits double up to 30 s", (t) => {
  let route = NORMAL_ROUTE;
  for (const [index, waitMs] of [5_000, 10_000, 20_000, 30_000, 30_000].entries()) {
    const decision = answer(route, FAILED, index + 1);
    ({ route } = decision);
    t.deepEqual([decision.waitMs, laneOf(route, index + 1)], [waitMs, "apart"]);
  }
});

test("a log that fails again although other lines were accepted is blamed, until its own are accepted", (t) => {
  const { route } = answer(answer(NORMAL_ROUTE, FAILED, 1).route, FAILED, 3, 2);
  t.is(laneOf(route, 3), "blamed");
  t.is(laneOf(answer(route, ACCEPTED, 4).route, 4), "shared");
});

test("a log with invalid lines stays out of batches for a minute, also if later lines are accepted", (t) => {
  const { route } = answer(answer(NORMAL_ROUTE, { kind: "invalid", cause: "" }, 0).route, ACCEPTED, 1);
  t.deepEqual([laneOf(route, 59_999), laneOf(route, 60_000)], ["apart", "shared"]);
});
