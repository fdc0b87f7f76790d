/** Finds the changes that would let more clients reach a protected route. */
import { containsRange } from "../../routing/address-ranges.ts";
import type { App } from "./app.ts";
import { type Route, routeKey, routesOf } from "./routes.ts";

interface Change {
  readonly before: App | undefined;
  readonly after: App | undefined;
}

/** A protected route may disappear only with all routes of its service, because another one could get its requests. */
export function weakenedRoute(changes: readonly Change[]): Route | undefined {
  const successors = new Map(changes.flatMap(({ after }) => routesOf(after).map((route) => [routeKey(route), route])));
  for (const { before, after } of changes) {
    for (const route of routesOf(before)) {
      if (route.allow === undefined && route.basicAuth === undefined) continue;
      const successor = successors.get(routeKey(route));
      if (successor === undefined ? routesOf(after).length > 0 : !isAsStrict(successor, route)) return route;
    }
  }
  return undefined;
}

function isAsStrict(route: Route, { allow, basicAuth }: Route): boolean {
  if (basicAuth !== undefined && route.basicAuth?.secret !== basicAuth.secret) return false;
  if (allow === undefined) return true;
  return route.allow?.every((range) => allow.includes(range) || allow.some((outer) => containsRange(outer, range))) === true;
}
