/** The order in which claims are served: by priority, then by fair share, then in turns. */
import type { Forecast, RoleResources } from "../../allocator/forecast.ts";
import { comparePriorities } from "../../model/offers/priority.ts";
import { resourcesOf } from "../../registry/tables/tasks.ts";
import { mayRun } from "../../registry/task-view.ts";
import type { Claim, Hold } from "../state/claims.ts";
import type { MasterState } from "../state/state.ts";

export function forecastOf(state: MasterState): Forecast {
  return state.allocator.forecast(awaitedTasks(state));
}

function* awaitedTasks({ claims, tables, agents }: MasterState): Generator<RoleResources> {
  for (const { isFirm, awaited, agentId } of claims.holds.values()) {
    if (isFirm !== true || !agents.confirmed.has(agentId)) continue;
    for (const launchId of awaited) {
      const record = tables.tasks.get(launchId);
      if (record !== undefined && mayRun(record)) yield [record.role, resourcesOf(record)];
    }
  }
}

/** A claim acts only in the subscription that made it: a new process of the framework may not want it. */
export function isCurrent({ claims, subscriptions }: MasterState, { frameworkId }: Claim): boolean {
  return subscriptions.byId.has(claims.byFramework.get(frameworkId)?.subscription ?? "");
}

export function rankedClaims(state: MasterState, forecast: Forecast): readonly Claim[] {
  const { claims } = state;
  claims.ranking ??= [...new Set(claims.byFramework.values().flatMap(({ byId }) => byId.values()))]
    .filter((claim) => forecast.wantsOffers(claim))
    .sort((a, b) => compareClaimants(forecast, a, b) || a.servedAt - b.servedAt);
  return claims.ranking;
}

/** Negative if `a` comes first. */
export function compareClaimants(forecast: Forecast, a: Claim, b: Claim | Hold): number {
  return comparePriorities(b.priority, a.priority) || forecast.compare(a, b);
}

export function noteServed({ claims }: MasterState, claim: Claim, now: number): void {
  claim.servedAt = now;
  claims.ranking = undefined;
}
