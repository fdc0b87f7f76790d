/** Describes the load of an autoscaled service, and why its count does not follow that load. */
import type { Autoscale } from "../../../definitions/autoscale.ts";
import type { AutoscaleView, Notice } from "../../../views.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { Autoscaled, type AutoscaleState } from "./autoscale-state.ts";

/** Data is missing briefly after each start of an instance, and after each takeover. */
const GAP_NOTICE_MS = 45_000;

/** For example, `CPU 93% of 0.5 cpus (target 70%), 41 requests/s per instance (target 100)`. */
export function describeLoad(targets: Autoscale, cpus: number, { cpuPercent, requestsPerSecond }: AutoscaleView): string {
  const cpu = cpuPercent === undefined ? "CPU unknown" : `CPU ${rounded(cpuPercent)}% of ${cpus} cpus`;
  const requests = requestsPerSecond === undefined ? "requests unknown" : `${rounded(requestsPerSecond)} requests/s per instance`;
  return [
    ...(targets.cpuPercent === undefined ? [] : [`${cpu} (target ${targets.cpuPercent}%)`]),
    ...(targets.requestsPerSecond === undefined ? [] : [`${requests} (target ${targets.requestsPerSecond})`]),
  ].join(", ");
}

function rounded(value: number): number {
  return value < 10 ? Number(value.toFixed(2)) : Math.round(value);
}

export function autoscaleView(state: State, service: Service): AutoscaleView | undefined {
  return currentVersion(service).app.autoscale && (currentState(state, service)?.view ?? {});
}

export function autoscaleNotices(state: State, service: Service): Notice[] {
  const { hold, gap, count } = currentState(state, service) ?? {};
  if (hold !== undefined) {
    const message = `the load needs more than ${count} ${count === 1 ? "instance" : "instances"}, but ${hold.message}. ${hold.remedy}`;
    return [{ code: "autoscale_limited", message, indexes: [] }];
  }
  if (gap === undefined || state.now - gap.since < GAP_NOTICE_MS) return [];
  return [{ code: "autoscale_no_data", message: `autoscaling is held by missing data: ${gap.reason}`, indexes: gap.indexes }];
}

/** Whether the only instances that the service lacks are those that autoscaling has just added. */
export function isGrowing(state: State, service: Service): boolean {
  return service.readyCount >= (currentState(state, service)?.grownFrom ?? Infinity);
}

/** Undefined between a user's change of the count or the field, and the next review. */
function currentState(state: State, service: Service): AutoscaleState | undefined {
  const { autoscale, instances } = currentVersion(service).app;
  const own = state.of(Autoscaled).byService.get(service);
  return own?.count === instances && own.autoscale.max === autoscale?.max ? own : undefined;
}
