/**
 * The stored form of routes. Release 0.3.0 ignores their features, and may take over during an upgrade. So a route that would be unsafe
 * without them is stored with a port that no service has. That release then keeps the name for its owner, and forwards nothing.
 */
import type { HttpRoute } from "../../../routing/table.ts";
import { needsFeatures } from "../../../routing/wire-form.ts";
import type { App } from "../../definitions/app.ts";
import { type Route, routeKey, routesOf } from "../../definitions/routes.ts";

interface StoredRoute extends Route {
  readonly original?: Route;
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
  return { host, path, tls: false, allow: basicAuth === undefined ? allow : [], redirect, stripPrefix, h2c: protocol && true };
}

export function withStoredRoutes(app: App, alsoClosed: readonly string[] = []): App {
  const closedKeys = [...closedKeysOf(app), ...alsoClosed];
  if (closedKeys.length === 0) return app;
  return mapRoutes(app, (route): StoredRoute => {
    const { host, path, tls, publicPort } = route;
    return closedKeys.includes(routeKey(route)) ? { host, path, tls, publicPort, port: NO_PORT, original: route } : route;
  });
}

export function withOriginalRoutes(app: App): App {
  return mapRoutes(app, (route: StoredRoute) => route.original ?? route);
}

function mapRoutes(app: App, convert: (route: Route) => Route): App {
  const { routes, labelRoutes } = app;
  return { ...app, ...(routes && { routes: routes.map(convert) }), ...(labelRoutes && { labelRoutes: labelRoutes.map(convert) }) };
}
