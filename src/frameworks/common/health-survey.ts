import { describeFrameworkExportFailure } from "../../core/model/problems/telemetry.ts";
import type { User } from "../../sdk/index.ts";
import { type Health, HEALTH_STATES, type HealthReport, type HealthState, isUnhealthy } from "../../core/model/workload-health.ts";
import { systemClock } from "../../sdk/index.ts";
import { pacer } from "./machine-runner.ts";

export interface Survey<Workload> extends Pick<HealthReport, "counts"> {
  /** Most urgent first, and otherwise in the given order. */
  readonly workloads: readonly Workload[];
}

const MAX_REPORTED = 20;

/** Counts and sorts workloads by their health. `given` may be lazy, and is read in slices. */
export async function surveyHealth<Workload extends { readonly health: Health }>(given: Iterable<Workload>): Promise<Survey<Workload>> {
  const byState = new Map<HealthState, Workload[]>(HEALTH_STATES.map((state) => [state, []]));
  const pace = pacer(systemClock);
  for (const workload of given) {
    byState.get(workload.health.state)!.push(workload);
    await pace();
  }
  const counts = Object.fromEntries(byState.entries().map(([state, { length }]) => [state, length]));
  return { counts, workloads: [...byState.values()].flat() };
}

/** Selects the workloads of a `HealthReport`. */
export function reportedOf<Workload extends { readonly health: Health }>(
  { workloads }: Survey<Workload>,
  query: URLSearchParams,
): readonly Workload[] {
  if (query.get("all") === "true") return workloads;
  return workloads.slice(0, MAX_REPORTED).filter(({ health }) => isUnhealthy(health.state));
}

/** Returns `HealthReport.telemetryFailure`. It names the collector, so it needs the same permission as the metrics. */
export async function visibleExportFailure(framework: "services" | "cron", failure: string | undefined, user: User): Promise<string | undefined> {
  if (failure === undefined) return undefined;
  const [isAllowed] = await user.may("view", [{ owner: { principal: "" } }]);
  return isAllowed === true ? describeFrameworkExportFailure(framework, failure) : undefined;
}
