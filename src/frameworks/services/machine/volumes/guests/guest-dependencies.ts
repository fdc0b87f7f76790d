/** Breaks the cycle that arises when a holder depends on one of its guests, which cannot start before it. */
import { fallbackIndexesOf } from "../../rules/rollout-rules.ts";
import { currentVersion, isDeploying, type Service, type State } from "../../state.ts";

/** Bounds the search. */
const MAX_VISITED = 2_000;

/** Whether the deployment of the service or group `id` waits for this holder, which has no earlier version to run meanwhile. */
export function needsHolderFirst(state: State, id: string, holder: Service, dependenciesOf: (state: State, service: Service) => string[]): boolean {
  const holderId = holder.record.id;
  if (state.guests.services.get(holderId).size === 0 || fallbackIndexesOf(holder).size > 0) return false;
  const visited = new Set([id]);
  for (const each of visited.values().take(MAX_VISITED)) {
    const service = state.services.get(each);
    if (service === undefined) for (const child of state.tree.children(each)) visited.add(child);
    if (service === undefined || !isDeploying(service)) continue;
    if (currentVersion(service).app.volumesFrom === holderId) return true;
    if (service.record.deployment!.phase === "blocked") for (const dependency of dependenciesOf(state, service)) visited.add(dependency);
  }
  return false;
}
