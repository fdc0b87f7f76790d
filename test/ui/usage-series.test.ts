import test from "ava";
import { markLabels } from "../../src/ui/components/mark-labels.ts";
import { countOf, periodOf, reservedSeries, summarize } from "../../src/ui/pages/services/usage-series.ts";

const MINUTE = 60_000;
const DAY = 1_440 * MINUTE;

/** All series have these values, one a minute from time 0. */
function viewOf(values, rolloutMinutes = []) {
  const series = { cpus: values, memoryBytes: values, requestsPerSecond: values, errorsPerSecond: values, instances: values };
  return { from: 0, stepMs: MINUTE, ...series, rollouts: rolloutMinutes.map((minute) => ({ at: minute * MINUTE, version: `v${minute}` })) };
}
const versionAt = (minute, changes, omittedChanges = 0) => ({ version: new Date(minute * MINUTE).toISOString(), changes, omittedChanges });

test("a history without a measurement has no period", (t) => {
  t.is(periodOf(viewOf([]), DAY), undefined);
  t.is(periodOf(viewOf([null, null], [0]), DAY), undefined);
});

test("a young service fills its chart, and keeps its gaps and the rollout that created it", (t) => {
  const period = periodOf(viewOf([...Array(1_400).fill(null), 1, null, ...Array(38).fill(0)], [1_399.5]), DAY);
  t.deepEqual(period.rangeMs, [1_399 * MINUTE, DAY]);
  t.deepEqual(period.cpus.slice(0, 3), [1, null, 0]);
  t.is(period.timesMs[0], 1_400 * MINUTE);
  t.is(period.rollouts.length, 1);
});

test("a single value gets an axis of ten intervals", (t) => {
  t.deepEqual(periodOf(viewOf([1]), DAY).rangeMs, [-9 * MINUTE, MINUTE]);
});

test("a shorter period keeps the numbers of its rollouts", (t) => {
  const period = periodOf(viewOf(Array(1_440).fill(1), [1_430, 100]), 60 * MINUTE);
  t.deepEqual([period.timesMs.length, period.rangeMs], [60, [1_380 * MINUTE, DAY]]);
  t.deepEqual(period.rollouts, [{ at: 1_430 * MINUTE, version: "v1430", number: 2 }]);
});

test("gaps do not lower an average, and an unfinished interval counts only until now", (t) => {
  const period = periodOf(viewOf([2, null, 4]), DAY);
  t.deepEqual(summarize(period.cpus), { average: 3, peak: 4, peakIndex: 2 });
  t.is(summarize([null]), undefined);
  t.is(countOf(period, period.requestsPerSecond, 2.25 * MINUTE), 2 * 60 + 4 * 15);
  t.is(countOf(period, period.requestsPerSecond, DAY), 2 * 60 + 4 * 60);
});

test("the reservation follows the versions, and is unknown before the oldest one or an omitted change", (t) => {
  const period = periodOf(viewOf([1, 1, 2, null, 2, 3]), DAY);
  const doubled = versionAt(4, [{ field: "mem", from: 64, to: 128 }]);
  t.deepEqual(reservedSeries(period, "mem", 128, [doubled, versionAt(2, []), versionAt(1)]), [null, 64, 128, null, 256, 384]);
  t.deepEqual(reservedSeries(period, "cpus", 1, [doubled, versionAt(2, [], 5), versionAt(0)]), [null, null, 2, null, 2, 3]);
});

test("marks that are close share a label, and no labels overlap", (t) => {
  const textsAt = (...xs) =>
    markLabels(
      xs.map((x, index) => ({ x, number: index + 1 })),
      (text) => 10 * text.length,
    ).map(({ text }) => text);
  t.deepEqual(textsAt(0, 50, 55, 200), ["1", "2–3", "4"]);
  t.deepEqual(textsAt(0, 14, 15), ["1–3"]);
});
