/** One term's observations of a canary. They are not stored, so a takeover begins the counts and the time again. */
import { hasCanary } from "../../machine/rules/canary.ts";
import { modeOf } from "../../machine/rules/rollout-rules.ts";
import { attemptOf } from "../../machine/rules/rollout-view.ts";
import { isDeploying, type Service, type State } from "../../machine/state.ts";
import { type Comparison, type Counts, NO_COMPARISON } from "./counts.ts";

export interface Observation {
  readonly attemptId: string;
  readonly startedAt: number;
  /** Since when the canary has been ready, or since the counts began again. */
  readySince: number | undefined;
  total: Comparison;
  /** The last counts that were dropped because both versions failed. It is cleared when new ones allow a verdict. */
  outage: Comparison | undefined;
  undecidedSince: number | undefined;
  /** The ids of the canary's latest few failed requests. */
  failedRequests: readonly string[];
  /** By `ingressKey`. */
  readonly reports: Map<string, LastReport>;
}

export interface LastReport {
  readonly at: number;
  /** Without a further report, the ingress counts as silent after this time. */
  readonly expiresAt: number;
  readonly epoch: string;
  /** By task id. */
  readonly totals: ReadonlyMap<string, Counts>;
  /** The task ids whose counts it has added to. `total` already has the attempts that those have open. */
  readonly counted: Set<string>;
  /** The last differences in which the canary had requests. */
  readonly recent: Comparison;
  /** The number of reports in which the canary has dropped requests, since it became ready. */
  readonly reportsWithDrops: number;
}

export class Observations {
  readonly byService = new Map<Service, Observation>();
}

/** Returns undefined unless the service's rollout is running a canary. */
export function observationOf(state: State, service: Service): Observation | undefined {
  const { byService } = state.of(Observations);
  const isSuspended = service.record.indexes.length === 0;
  if (isSuspended || !hasCanary(service) || !isDeploying(service) || modeOf(service) !== "rolling") return void byService.delete(service);
  const attemptId = attemptOf(service);
  if (byService.get(service)?.attemptId !== attemptId) {
    const empty = { total: NO_COMPARISON, readySince: undefined, outage: undefined, undecidedSince: undefined, failedRequests: [] };
    byService.set(service, { ...empty, attemptId, startedAt: state.now, reports: new Map() });
  }
  return byService.get(service);
}

/** A common outage must count neither for nor against the canary afterwards. */
export function beginAgain(observation: Observation, now: number): void {
  Object.assign(observation, { total: NO_COMPARISON, outage: observation.total, readySince: now, failedRequests: [] });
  for (const { counted } of observation.reports.values()) counted.clear();
}
