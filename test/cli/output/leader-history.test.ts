import test from "ava";
import { historySummary, historyTable } from "../../../src/cli/output/leader-history.ts";
import { availabilityOf, isServing } from "../../../src/core/model/availability.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";

const START = 1_700_000_000_000;
const leadership = (cause, afterMs, gapMs, more) => ({
  master: "m1",
  cause,
  electedAtMs: START + afterMs,
  phases: { electedMs: gapMs, loadedMs: gapMs },
  ...more,
});
const stalls = { listed: [{ beganAtMs: START + 500_000, durationMs: 3_000, uncertainMs: 1_000 }], omitted: 0, omittedMs: 0 };
const history = [
  leadership("silence", 600_000, 400, { uncertainMs: 398, drill: "d1" }),
  leadership("expiry", 400_000, 196_500, { uncertainMs: 6_000, stalls }),
  leadership("crash", 100_000, 100, { uncertainMs: 0 }),
  leadership("bootstrap", 0, 0, { uncertainMs: 0 }),
];

test("the history shows each gap with its bounds, and marks drills", (t) => {
  const cells = historyTable(history, false)
    .trimEnd()
    .split("\n")
    .map((line) => line.split(/ {2,}/));
  t.deepEqual(
    cells.map((line) => [line[3], ...line.slice(-2)]),
    [
      ["CAUSE", "GAP", "DRILL"],
      ["silence", "up to 400ms", "d1"],
      ["stall", "2.00s to 3.00s", "-"],
      ["expiry", "3m10s to 3m16s", "-"],
      ["crash", "100ms", "-"],
      ["bootstrap", "-", "-"],
    ],
  );
});

test("the summary has the availability over the time that is shown", (t) => {
  t.deepEqual(historySummary(history, START + 1_000_000), [
    "Available for at least 80 % of the last 16m40s: 4 gaps of 3m12s to 3m20s in all, of which 400ms in drills.",
  ]);
  t.deepEqual(historySummary(history.slice(-1), START + 60_000), ["Available for 100 % of the last 1m: no gap."]);
});

test("without a leader, the time since the last record does not count as available", (t) => {
  const [sum, warning] = historySummary(history, undefined);
  t.regex(sum, /66\.666 % of the 10m up to the last record/);
  t.regex(warning, /^No leader serves calls now/);
});

test("a span counts only its own part of a gap", (t) => {
  t.like(availabilityOf(history, START + 1_000_000, START + 390_000), { spanMs: 610_000, gaps: 3, durationMs: 13_400, uncertainMs: 1_398 });
});

test("the records of 0.6.0 prove no lower bound", (t) => {
  const upgraded = history.with(-1, leadership("bootstrap", 0, 0));
  t.regex(historySummary(upgraded, START + 1_000_000).join("\n"), /^Available for 80 %.*\nIt may have been less/);
  t.false(availabilityOf(upgraded, START + 1_000_000, START + 100_001).mayLackGaps);
});

test("a leader serves while etcd is nearly full, but not while it is full", (t) => {
  const s = new Scenario();
  const serves = () => isServing(s.operator({ $case: "getStatus", value: {} }).response.answer.value);
  s.step({ kind: "nearlyFull", reason: "81 %" });
  t.true(serves());
  s.step({ kind: "readOnly", on: true, reason: "full" });
  t.false(serves());
});

test("a leader of 0.9.0 does not serve while it is read-only", (t) => {
  const serves = (message) => isServing({ leaderAddress: "m1:6050", faults: { warnings: [{ kind: "storeFull", message }] } });
  t.deepEqual(["no launches: 81 %", "read-only: full"].map(serves), [true, false]);
});

test("short stalls share a line, so that the failovers stay in view", (t) => {
  const stall = (second, durationMs, drill) => ({ beganAtMs: START + 1_000 * second, durationMs, uncertainMs: 0, drill });
  const listed = [stall(10, 600), stall(20, 7_600), stall(30, 900), stall(40, 700, "d1"), stall(50, 500)];
  const busy = [leadership("crash", 0, 100, { uncertainMs: 0, stalls: { listed, omitted: 2, omittedMs: 1_000 } })];
  const gaps = (isWide) =>
    historyTable(busy, isWide)
      .trimEnd()
      .split("\n")
      .slice(1)
      .map((line) => line.split(/ {2,}/))
      .map((cells) => `${cells[3]}: ${cells.at(-2)}`);
  t.deepEqual(gaps(false), ["5 stalls: 2.00s to 3.00s", "stall: 700ms", "stall: 7.60s", "crash: 100ms"]);
  t.deepEqual(gaps(true), [
    ...["500ms", "700ms", "900ms", "7.60s", "600ms"].map((length) => `stall: ${length}`),
    "2 stalls: up to 1.00s",
    "crash: 100ms",
  ]);
});
