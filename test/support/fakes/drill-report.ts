import { drillReport, type DrillFacts, type DrillReport, type RoundReport } from "../../../src/core/model/drill-report.ts";

/** A power cut of the leader's host, as two ingresses' clients saw it. Pass it to `sampleReport`. */
export const sampleTraffic: Partial<DrillFacts> = {
  kind: "custom",
  objective_ms: 10_000,
  timeline: {
    end_ms: 45_000,
    faults: [{ round: 1, fault_ms: 4_000, repair_ms: 34_000, recovered_ms: 41_000 }],
    leaders: [
      { master: "m1", from_ms: 0, to_ms: 4_100 },
      { master: "m2", from_ms: 5_600, to_ms: 45_000 },
    ],
  },
  urls: [
    { address: "10.0.0.1", failed: 700, outages: [{ from_ms: 4_100, to_ms: 39_100, failed: 700, reason: "no response within 2s" }] },
    { address: "10.0.0.2", failed: 8, outages: [{ from_ms: 4_200, to_ms: 4_600, failed: 8, reason: "status 503" }] },
  ].map((each) => {
    const [{ from_ms, to_ms }] = each.outages;
    return { url: "https://shop.example/", sent: 860, longest_outage_ms: to_ms - from_ms, recovered: true, unmeasured_ms: 0, ...each };
  }),
};

/** Each element of `rounds` overrides the fields of a round that held. */
export function sampleReport(id = "20260101-000000-000-crash", rounds: Partial<RoundReport>[] = [{}], more: Partial<DrillFacts> = {}): DrillReport {
  const facts = { id, started_at: "2026-01-01T00:00:00.000Z", cluster: "c1", version: "1", canaries: 1, rounds: rounds.length, objective_ms: 1_000 };
  const tasks = { running_before: 3, lost: 0, killed: 0, restarted: 0, duplicated: 0 };
  const held = { failover_ms: 40, from: "m1", to: "m2", cause: "crash", phases_ms: { elected: 20 }, tasks, findings: [] };
  const results = rounds.map((round, index) => ({ round: index + 1, ...held, ...round }));
  return drillReport({ kind: "crash", ...facts, ...more }, results);
}
