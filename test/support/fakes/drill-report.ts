import { drillReport, type DrillReport, type RoundReport } from "../../../src/core/model/drill-report.ts";

/** Each element of `rounds` overrides the fields of a round that held. */
export function sampleReport(id = "20260101-000000-000-crash", rounds: Partial<RoundReport>[] = [{}]): DrillReport {
  const facts = { id, started_at: "2026-01-01T00:00:00.000Z", cluster: "c1", version: "1", canaries: 1, rounds: rounds.length, objective_ms: 1_000 };
  const tasks = { running_before: 3, lost: 0, killed: 0, restarted: 0, duplicated: 0 };
  const held = { failover_ms: 40, from: "m1", to: "m2", cause: "crash", phases_ms: { elected: 20 }, tasks, findings: [] };
  const results = rounds.map((round, index) => ({ round: index + 1, ...held, ...round }));
  return drillReport({ kind: "crash", ...facts }, results);
}
