import test from "ava";
import { drillReport, percentile, type DrillFacts, type RoundReport, type TaskCounts } from "../../../src/core/model/drill-report.ts";
import { decodeReport, encodeReport, storedReportLimits } from "../../../src/core/model/stored-drill-report.ts";
import { sampleReport, sampleTraffic } from "../../support/fakes/drill-report.ts";

const facts: DrillFacts = { kind: "crash", id: "x", started_at: "", cluster: "c", version: "1", canaries: 2, rounds: 2, objective_ms: 100 };
const unharmed: TaskCounts = { running_before: 7, lost: 0, killed: 0, restarted: 0, duplicated: 0 };

function round(failover_ms: number, tasks: Partial<TaskCounts> = {}, findings: string[] = []): RoundReport {
  const phases_ms = { detected: failover_ms / 2, first_launch: failover_ms };
  return { round: 1, failover_ms, from: "m1", to: "m2", cause: "crash", phases_ms, tasks: { ...unharmed, ...tasks }, findings };
}

test("held: every round within the objective, to the millisecond", (t) => {
  const report = drillReport(facts, [round(40), round(100)]);
  t.is(report.verdict, "held");
  t.deepEqual(report.failover_ms, { p50: 40, p99: 100, max: 100 });
  t.deepEqual(report.phases_ms, { detected: 20, first_launch: 40 });
  t.deepEqual(report.tasks, unharmed);
});

test("missed: one round took longer, however fast the others were", (t) => {
  t.is(drillReport(facts, [round(1), round(1), round(1), round(100.1)]).verdict, "missed");
});

for (const harm of ["lost", "killed", "restarted", "duplicated"] as const) {
  test(`failed: a task was ${harm}, in whichever round and within the objective`, (t) => {
    const report = drillReport(facts, [round(1), { ...round(2, { [harm]: 1 }, ["a task"]), round: 2 }]);
    t.is(report.verdict, "failed");
    t.is(report.tasks[harm], 1);
    t.deepEqual(report.findings, ["round 2: a task"]);
  });
}

test("failed: a round had no end; those before it are told", (t) => {
  const report = drillReport(facts, [round(5)], "round 2: nobody leads");
  t.is(report.verdict, "failed");
  t.deepEqual(report.findings, ["round 2: nobody leads"]);
  t.is(report.results.length, 1);
  t.deepEqual(drillReport(facts, [], "x").failover_ms, { p50: null, p99: null, max: null });
});

test("percentiles are times that were measured", (t) => {
  const hundred = Array.from({ length: 100 }, (_, i) => 100 - i);
  t.deepEqual([0.5, 0.99, 1].map((share) => percentile(hundred, share)), [50, 99, 100]);
  t.is(percentile([3], 0.5), 3);
  t.is(percentile([], 0.5), null);
});

test("the report has the worst round of each framework, and an absent one fails the drill", (t) => {
  const back = (id, after_ms) => ({ id, name: id, outcome: after_ms === null ? "absent" : "subscribed", after_ms });
  const rounds = [[back("a", 30), back("b", 90), back("c", null)], [back("a", 120), back("b", 10), back("c", 5)]];
  const report = drillReport(facts, rounds.map((frameworks) => ({ ...round(1), frameworks })));
  t.deepEqual([report.verdict, report.frameworks], ["failed", [back("c", null), back("a", 120), back("b", 90)]]);
});

const service = (id, outcome, down_ms) => ({ id, outcome, ready_before: 2, ready_after: 1, down_ms });

test("a degraded service or a failed check fails the drill, and a changed service does not", (t) => {
  const verdictOf = (...rounds) => sampleReport("x", rounds).verdict;
  t.is(verdictOf({ services: [service("/a", "recovered", 900), service("/b", "changed", 900)], check: "passed" }), "held");
  t.is(verdictOf({ services: [service("/a", "recovered", 900)] }, { services: [service("/a", "degraded", 0)] }), "failed");
  t.is(verdictOf({ check: "passed" }, { check: "failed" }), "failed");
});

test("an outage above its objective is missed, and a URL that does not recover fails the drill", (t) => {
  const verdictOf = (more) => sampleReport("x", [{}], { ...sampleTraffic, ...more }).verdict;
  t.deepEqual([undefined, 35_000, 34_999].map((max_outage_ms) => verdictOf({ max_outage_ms })), ["held", "held", "missed"]);
  t.is(verdictOf({ max_outage_ms: 1, urls: [{ ...sampleTraffic.urls[0], recovered: false }] }), "failed");
});

test("a round without a visible effect is reported, and keeps the verdict", (t) => {
  t.like(sampleReport("x", [{ effect_seen: true }, { effect_seen: false }]), { verdict: "held", effect_seen: false });
  t.like(sampleReport("x", [{ effect_seen: true }]), { effect_seen: true });
});

test("a large report is stored with its worst URL and that URL's longest outage", (t) => {
  const outages = Array.from({ length: 100 }, (_, i) => ({ from_ms: 1_000 * i, to_ms: 1_001 * i, failed: 1, reason: "status 503" }));
  const urls = Array.from({ length: 50 }, (_, i) => ({ ...sampleTraffic.urls[0], longest_outage_ms: i, outages }));
  const services = Array.from({ length: 1_000 }, (_, i) => service(`/s${i}`, "recovered", i));
  const faults = Array.from({ length: 1_000 }, (_, round) => ({ round, fault_ms: round }));
  const json = encodeReport(sampleReport("x", [{ services }], { urls, timeline: { ...sampleTraffic.timeline, faults } }));
  t.true(json.length <= storedReportLimits.bytes);
  t.like(decodeReport(json), { abridged: true, urls: [{ longest_outage_ms: 49 }], services: [{ id: "/s999" }] });
  t.deepEqual(decodeReport(json).urls[0].outages.at(-1), outages.at(-1));
});

test("a stored report with a malformed timeline, URL or service is rejected", (t) => {
  const report = sampleReport("x", [{}], sampleTraffic);
  t.deepEqual(decodeReport(encodeReport(report)), report);
  for (const field of ["timeline", "urls", "services", "effect_seen"]) t.is(decodeReport(JSON.stringify({ ...report, [field]: [{}] })), undefined);
});
