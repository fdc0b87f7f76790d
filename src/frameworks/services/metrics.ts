import { measureWorkloads, type Sample } from "../common/workload-metrics.ts";
import type { Queries } from "./machine/views/queries.ts";
import type { ServiceView } from "./views.ts";

export function measureServices(queries: Queries): Promise<Sample[]> {
  const ids = queries.serviceIds().values();
  const views = ids.map((id) => queries.service(id)).filter((view) => view !== undefined);
  return measureWorkloads("service", views, samplesOf);
}

function samplesOf({ id: service, health, counts, desired, restarts, rollout }: ServiceView): Sample[] {
  return [
    ["serviceHealth", 1, { service, state: health.state }],
    ["serviceReady", counts.ready, { service }],
    ["serviceDesired", desired, { service }],
    ["serviceRestarts", restarts, { service }],
    ["serviceRollout", 1, { service, state: rollout?.state ?? "done" }],
  ];
}
