/** The metrics that have a series for each service or job. */
import type { Health } from "../../core/model/workload-health.ts";
import { surveyHealth } from "./health-survey.ts";

/** The names of their instruments. */
export const WORKLOAD_METRICS = [
  "workloads",
  "problems",
  "serviceHealth",
  "serviceReady",
  "serviceDesired",
  "serviceRestarts",
  "serviceRollout",
  "serviceLastCopy",
  "serviceLastBackup",
  "serviceVolumeWarnings",
  "serviceImageAtRisk",
  "jobHealth",
  "jobLastSuccess",
  "jobLastDuration",
  "jobFailures",
] as const;

export type Sample = readonly [metric: (typeof WORKLOAD_METRICS)[number], value: number, attributes: Readonly<Record<string, string>>];

/** Only this many workloads of a framework have their own series. The unhealthy ones come first, so that their alerts fire. */
export const MAX_MEASURED = 1_000;

export async function measureWorkloads<View extends { readonly health: Health }>(
  kind: "service" | "job",
  views: Iterable<View>,
  samplesOf: (view: View) => Sample[],
): Promise<Sample[]> {
  const { counts, workloads } = await surveyHealth(views);
  const totals = Object.entries(counts).map(([state, count]): Sample => ["workloads", count, { kind, state }]);
  return [...totals, ...workloads.slice(0, MAX_MEASURED).flatMap(samplesOf)];
}
