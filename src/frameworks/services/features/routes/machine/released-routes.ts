/**
 * Lets an automatic rollback take back the routes that its rollout gave up, although their owner has no grant for them.
 *
 * For example, an admin published version 1 as www.example, and version 2 moves to new.example and fails. The rollback may claim
 * www.example again, unless its grant has changed or another user has edited the service since. Another owner's claim always wins.
 */
import { routeKey, routesOf } from "../../../definitions/routes.ts";
import type { Proposed } from "../../../machine/changes/proposal.ts";
import { onlyScales } from "../../../machine/changes/scaling.ts";
import type { ReleasedRoutes } from "../../../machine/records.ts";
import { granteeOf } from "./grants.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";

/** Call this before the service's record changes. A route that is removed without a new rollout stays removed. */
export function releasedAfter(
  state: State,
  service: Service,
  proposed: Proposed,
  rollbackTo: string | undefined,
  author: string | undefined,
): ReleasedRoutes | undefined {
  const target = service.versions.get(rollbackTo ?? "");
  const { deployment } = service.record;
  const earlier = deployment?.rollbackTo === rollbackTo ? deployment?.released : undefined;
  if (onlyScales(proposed)) return earlier;
  if (target === undefined || author === undefined) return undefined;
  const kept = new Set(routesOf(proposed.after).map(routeKey));
  const held = new Set(routesOf(currentVersion(service).app).map(routeKey));
  const routes = routesOf(target.app).flatMap((route) => {
    const key = routeKey(route);
    if (kept.has(key)) return [];
    if (held.has(key)) return proposed.action === "restart" ? [{ key, grantee: granteeOf(state, route) }] : [];
    return earlier?.author === author ? earlier.routes.filter((each) => each.key === key) : [];
  });
  return routes.length === 0 ? undefined : { author, routes };
}

/** Returns the keys of the released routes whose grants have not changed. */
export function regainableRoutes(state: State, { record, versions }: Service): string[] {
  const { rollbackTo = "", released } = record.deployment!;
  return routesOf(versions.get(rollbackTo)?.app).flatMap((route) => {
    const found = released?.routes.find(({ key }) => key === routeKey(route));
    return found !== undefined && found.grantee === granteeOf(state, route) ? [found.key] : [];
  });
}
