/** Warns about routes whose requests an old HAProxy lets arrive twice; see src/ingress/haproxy/second-step.ts. */
import type { App } from "../../../definitions/app.ts";
import { routesOf } from "../../../definitions/routes.ts";
import { currentVersion, type State } from "../../../machine/state.ts";
import { liveIngresses } from "./ingresses.ts";

const FIRST_SAFE_MAJOR = 3;
const MAX_NAMED_HOSTS = 3;

/** An ingress that reports no version causes no warning. */
export function repeatedCallWarnings(state: State, app: App): string[] {
  // A command such as `scale` reuses the stored routes.
  const service = state.services.get(app.id);
  if (service !== undefined && routesOf(currentVersion(service).app) === routesOf(app)) return [];
  const routes = routesOf(app).filter(({ protocol, allowDuplicateWrites }) => protocol !== undefined && allowDuplicateWrites !== true);
  if (routes.length === 0) return [];
  const old = liveIngresses(state).filter(({ haproxyVersion = "" }) => Number.parseInt(haproxyVersion, 10) < FIRST_SAFE_MAJOR);
  if (old.length === 0) return [];
  const hosts = [...new Set(old.map(({ host, haproxyVersion }) => `${host} has HAProxy ${haproxyVersion}`))].sort();
  const named = hosts.slice(0, MAX_NAMED_HOSTS).join(", ") + (hosts.length > MAX_NAMED_HOSTS ? `, and ${hosts.length - MAX_NAMED_HOSTS} more` : "");
  return routes.map(({ protocol, host, path = "" }) => {
    const request = protocol === "grpc" ? "a gRPC call" : "an HTTP/2 request";
    return (
      `${app.id}: ${request} to ${host}${path} can arrive twice if its instance drops the connection, because the ingress on ${named}. ` +
      `HAProxy ${FIRST_SAFE_MAJOR}.0 or newer prevents that`
    );
  });
}
