/** Refuses new routes whose requests an old HAProxy lets arrive twice; see src/ingress/haproxy/second-step.ts. */
import { MesarchError } from "../../../../../sdk/index.ts";
import type { App } from "../../../definitions/app.ts";
import { type Route, routeKey, routesOf } from "../../../definitions/routes.ts";
import type { Edit } from "../../../machine/changes/proposal.ts";
import { currentVersion, type State } from "../../../machine/state.ts";
import { liveIngresses } from "./ingresses.ts";
import { awaitedIngresses } from "./known-ingresses.ts";
import { RoutingState } from "./routing-state.ts";

const FIRST_SAFE_MAJOR = 3;
const MAX_NAMED_HOSTS = 3;
const REMEDY =
  `Install HAProxy ${FIRST_SAFE_MAJOR}.0 or newer there. ` +
  "If the service tolerates repeated calls, set allowDuplicateWrites: true on the route instead.";

/** Returns warnings about the routes that are accepted because they are published already, or belong to a stored definition. */
export function checkRepeatedCalls(state: State, { id, app, isRollback, restores }: Edit): string[] {
  const service = state.services.get(id);
  const current = service && currentVersion(service).app;
  const routes = affectedRoutes(app);
  // A command such as `scale` reuses the stored routes.
  if (routes.length === 0 || routesOf(current) === routesOf(app)) return [];
  const published = new Set(affectedRoutes(current).map(routeKey));
  const isStored = isRollback === true || restores !== undefined;
  const added = isStored ? undefined : routes.find((route) => !published.has(routeKey(route)));
  const hosts = oldIngresses(state);
  if (hosts === undefined) {
    if (added !== undefined) requireReports(state, id);
    return [];
  }
  const describe = ({ protocol, host, path = "" }: Route): string =>
    `${id}: ${protocol === "grpc" ? "a gRPC call" : "an HTTP/2 request"} to ${host}${path} can arrive twice ` +
    `if its instance drops the connection, because the ingress on ${hosts}`;
  if (added !== undefined) throw new MesarchError("invalid", describe(added), { remedy: REMEDY });
  return routes.map((route) => `${describe(route)}. ${REMEDY}`);
}

function affectedRoutes(app: App | undefined): Route[] {
  return routesOf(app).filter(({ protocol, allowDuplicateWrites }) => protocol !== undefined && allowDuplicateWrites !== true);
}

/** Completes "the ingress on …". Returns undefined if none reports an old HAProxy. */
function oldIngresses(state: State): string | undefined {
  const old = liveIngresses(state).filter(({ haproxyVersion = "" }) => Number.parseInt(haproxyVersion, 10) < FIRST_SAFE_MAJOR);
  const hosts = [...new Set(old.map(({ host, haproxyVersion }) => `${host} has HAProxy ${haproxyVersion}`))].sort();
  if (hosts.length === 0) return undefined;
  const more = hosts.length > MAX_NAMED_HOSTS ? `, and ${hosts.length - MAX_NAMED_HOSTS} more` : "";
  return hosts.slice(0, MAX_NAMED_HOSTS).join(", ") + more;
}

/** After a takeover, the versions are unknown until the ingresses have reconnected. */
function requireReports(state: State, id: string): void {
  const { byKey } = state.of(RoutingState).known;
  if (awaitedIngresses(state).every((key) => byKey.get(key)!.hasReported)) return;
  const message = `${id}: a new route with protocol needs the HAProxy version of each ingress, and one has not reconnected yet`;
  throw new MesarchError("conflict", message, { remedy: "Repeat the request in a minute." });
}
