import { measureWorkloads, type Sample } from "../common/workload-metrics.ts";
import type { Cron } from "./cron.ts";
import type { JobView } from "./machine/views.ts";

export function measureJobs(cron: Pick<Cron, "names" | "view">): Promise<Sample[]> {
  const names = cron.names().sort().values();
  const views = names.map((name) => cron.view(name)).filter((view) => view !== undefined);
  return measureWorkloads("job", views, samplesOf);
}

function samplesOf({ name, health, lastSuccessAt = 0, durations, errorCount }: JobView): Sample[] {
  // Prometheus has a label `job` of its own.
  const attributes = { cron_job: name };
  return [
    ["jobHealth", 1, { ...attributes, state: health.state }],
    ["jobLastSuccess", lastSuccessAt / 1_000, attributes],
    ["jobFailures", errorCount, attributes],
    ...durations.slice(-1).map((ms): Sample => ["jobLastDuration", ms / 1_000, attributes]),
  ];
}
