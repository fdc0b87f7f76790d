import test from "ava";
import { encodeReport } from "../../../../src/core/model/stored-drill-report.ts";
import { sampleReport } from "../../../support/fakes/drill-report.ts";
import { Scenario } from "../kit/scenario.ts";

function scenario() {
  const s = new Scenario();
  const storeJson = (json) => s.operator({ $case: "storeDrillReport", value: { json } }).code ?? "stored";
  const list = () => s.operator({ $case: "listDrillReports", value: {} }).response.answer.value.reports.map((json) => JSON.parse(json));
  return { s, storeJson, store: (report) => storeJson(JSON.stringify(report)), list };
}

test("the 50 reports that arrived last survive a failover, whatever their ids", (t) => {
  const { s, store, list } = scenario();
  const reports = Array.from({ length: 53 }, (_, index) => sampleReport(`report-${900 - index}`));
  reports.forEach(store);
  s.failover();
  t.deepEqual(list(), reports.slice(3).reverse());
  t.is(s.state.tables.storeEntries.sizeOf("drills").keys, 50);
});

test("nightly drills do not evict the reports of other kinds, or of a custom fault with another name", (t) => {
  const { store, list } = scenario();
  store(sampleReport("crash"));
  store(sampleReport("power", [{}], { kind: "custom", name: "power" }));
  for (let night = 0; night < 60; night++) {
    store(sampleReport(`handover-${night}`, [{}], { kind: "handover" }));
    store(sampleReport(`custom-${night}`, [{}], { kind: "custom", name: "nightly" }));
  }
  const ids = list().map(({ id }) => id);
  t.deepEqual([ids.length, ...ids.slice(0, 2), ...ids.slice(-2)], [50, "custom-59", "handover-59", "power", "crash"]);
});

test("a report can be sent again, but not changed", (t) => {
  const { store, list } = scenario();
  const report = sampleReport();
  t.deepEqual([report, report, { ...report, verdict: "failed" }].map(store), ["stored", "stored", "conflict"]);
  t.deepEqual(list(), [report]);
});

test("a report that is malformed or too large is rejected", (t) => {
  const { store, storeJson, list } = scenario();
  for (const json of ["", "{", "null", "[]"]) t.is(storeJson(json), "invalid");
  const changes = [{ id: "a/b" }, { verdict: "fine" }, { started_at: 1 }, { name: {} }, { results: [null] }, { findings: ["é".repeat(9_000)] }];
  for (const change of changes) t.is(store({ ...sampleReport(), ...change }), "invalid");
  t.deepEqual(list(), []);
});

test("a long report is abridged, and keeps its verdict and totals", (t) => {
  const { storeJson, list } = scenario();
  const rounds = Array.from({ length: 1_000 }, (_, index) => ({ failover_ms: index + 2, findings: ["é".repeat(2_000)] }));
  t.is(storeJson(encodeReport(sampleReport("long", rounds))), "stored");
  t.like(list()[0], { abridged: true, verdict: "missed", rounds: 1_000, failover_ms: { max: 1_001 } });
  t.regex(list()[0].findings.at(-1), /^round 1000: /);
});
