/**
 * The stored form of routes. Release 0.3.0 ignores their features, and may take over during an upgrade. So a route that would be unsafe
 * without them is stored with a port that no service has. That release then keeps the name for its owner, and forwards nothing.
 *
 * Release 0.4.0 restores `original`, but knows no TLS passthrough. Such a route is kept in another field, and allows no address there.
 */
import type { HttpRoute } from "../../../routing/table.ts";
import { needsFeatures } from "../../../routing/wire-form.ts";
import type { App } from "../../definitions/app.ts";
import { type Route, routeKey, routesOf } from "../../definitions/routes.ts";

interface StoredRoute extends Route {
  readonly original?: StoredRoute;
  readonly passthrough?: Route;
  /** It replaces `rewriteResponses`, which releases up to 0.4.0 refuse. A route that they stored lacks it, and keeps its responses unchanged. */
  readonly rewritesResponses?: true | undefined;
}

/** A port's name cannot have a space. */
const NO_PORT = "needs a newer release";

/** Returns the keys of the routes that release 0.3.0 must not serve. */
export function closedKeysOf(app: App): string[] {
  const routes = routesOf(app);
  const siblings = routes.map(outlineOf);
  return routes.filter((_, index) => needsFeatures(siblings[index]!, siblings)).map(routeKey);
}

function outlineOf(route: Route): HttpRoute {
  const { host = routeKey(route), path = "/", allow, basicAuth, redirect, stripPrefix, protocol } = route;
  const isClosed = basicAuth !== undefined || route.tls === "passthrough";
  return { host, path, tls: false, allow: isClosed ? [] : allow, redirect, stripPrefix, h2c: protocol && true };
}

export function withStoredRoutes(app: App, alsoClosed: readonly string[] = []): App {
  const closedKeys = [...closedKeysOf(app), ...alsoClosed];
  if (closedKeys.length === 0) return app;
  return mapRoutes(app, (route): StoredRoute => {
    const { host, path, tls, publicPort } = route;
    if (tls === "passthrough") return { host, port: NO_PORT, allow: [], passthrough: route };
    if (!closedKeys.includes(routeKey(route))) return route;
    const { rewriteResponses, ...original } = route;
    const rewritesResponses = rewriteResponses === false ? undefined : route.stripPrefix;
    return { host, path, tls, publicPort, port: NO_PORT, original, rewritesResponses };
  });
}

export function withOriginalRoutes(app: App): App {
  return mapRoutes(app, (stored: StoredRoute) => {
    const route = stored.original ?? stored;
    return route.passthrough ?? (route.stripPrefix && !stored.rewritesResponses ? { ...route, rewriteResponses: false } : route);
  });
}

function mapRoutes(app: App, convert: (route: Route) => Route): App {
  const { routes, labelRoutes } = app;
  return { ...app, ...(routes && { routes: routes.map(convert) }), ...(labelRoutes && { labelRoutes: labelRoutes.map(convert) }) };
}
