import test from "ava";
import { failoverGap } from "../../src/core/model/availability.ts";
import { phasesOf, termsOf, ticksOf } from "../../src/ui/pages/leadership/failovers.ts";

const spans = (times) => phasesOf(times).map(({ id, startMs, endMs }) => `${id} ${startMs}-${endMs}`);
const leader = (master, cause, electedAtMs, electedMs = 0): any => ({ master, cause, electedAtMs, phases: { electedMs, loadedMs: electedMs + 5 } });

test("phases follow each other, except that agents and the first launch both start after the takeover", (t) => {
  const times = { detectedMs: 10, electedMs: 25, loadedMs: 30, agentsConfirmedMs: 90, firstLaunchMs: 60 };
  t.deepEqual(spans(times), ["detection 0-10", "election 10-25", "loading 25-30", "agents 30-90", "launch 30-60"]);
});

test("phases that are unknown, and a launch long after the takeover, are left out", (t) => {
  t.deepEqual(spans({ detectedMs: -1, electedMs: 25, loadedMs: 30, firstLaunchMs: 60_000 }), ["election 0-25", "loading 25-30"]);
  t.deepEqual(spans(undefined), []);
});

test("a term ends at the first sign of the next failover, and its end is unknown before a start", (t) => {
  const history = [leader("c", "bootstrap", 9_000), leader("b", "crash", 5_000, 400), leader("a", "bootstrap", 1_000)];
  const terms = termsOf(history, 10_000, true).map(({ leadership, startMs, endMs, end }) => `${leadership.master} ${startMs}-${endMs} ${end}`);
  t.deepEqual(terms, ["a 1000-4600 failover", "b 5000-9000 unknown", "c 9000-10000 current"]);
  t.is(termsOf(history, 10_000, false).at(-1)!.end, "unknown");
  t.deepEqual(
    history.map((each) => failoverGap(each)?.durationMs),
    [undefined, 405, undefined],
  );
});

test("terms do not overlap or run backwards when clocks disagree", (t) => {
  const terms = termsOf([leader("b", "crash", 500), leader("a", "bootstrap", 1_000)], 200, true);
  t.deepEqual(
    terms.flatMap(({ startMs, endMs }) => [startMs, endMs]),
    [1_000, 1_000, 1_000, 1_000],
  );
});

test("an axis has a few ticks at round local times, whatever its length", (t) => {
  t.deepEqual(ticksOf(1_000, 61_000, 0).ticks, [10_000, 20_000, 30_000, 40_000, 50_000, 60_000]);
  t.is(ticksOf(0, 6 * 3_600_000, 1_800_000).ticks[0], 1_800_000);
  t.true(ticksOf(0, 1e12, 0).ticks.length <= 7);
});
