/**
 * Finds the routes of a service that lead around the `basicAuth` or `allow` of its other routes.
 *
 * A route passes on the paths below one prefix to one port of the program. With `stripPrefix`, or for TCP, that prefix is the root.
 * If `shop.example/admin` has a password, and all routes lead to the same port:
 *
 *     shop.example                      no bypass: the longer route gets the requests for /admin
 *     shop.example/admin/webhook        no bypass: it names the part that it opens
 *     www.example                       a bypass, unless www.example/admin has a protected route too
 *     shop.example/api, stripPrefix     a bypass through /api/admin
 *     a public port                     a bypass
 */
import type { App } from "./app.ts";
import { isAsStrict, isBelow, isProtected, portsOfRoute, prefixOf } from "./route-comparisons.ts";
import { type Route, routesOf } from "./routes.ts";

export interface Bypass {
  /** An element of `routesOf(app)`, like `guarded`. */
  readonly route: Route;
  readonly guarded: Route;
  /** The path on the host of `route` that reaches the protected content. It is "" for the root, and for TCP. */
  readonly path: string;
}

interface Entrance {
  readonly route: Route;
  readonly ports: ReadonlySet<string>;
  readonly prefix: string;
}

/**
 * Returns at most one bypass for each route.
 *
 * @param isIntended decides which ways around a protection do not count. By default, `open` does.
 */
export function routeBypasses(app: App, isIntended?: (route: Route, guarded: Route) => boolean): Bypass[] {
  const routes = routesOf(app);
  const guards = routes.filter(isProtected);
  if (guards.length === 0) return [];
  const entrances = routes
    .filter(({ redirect }) => redirect === undefined)
    .map((route): Entrance => ({ route, ports: portsOfRoute(app, route), prefix: prefixOf(route) }));
  const pathAround = ({ route, ports, prefix }: Entrance, guarded: Entrance): string | undefined => {
    if (ports.isDisjointFrom(guarded.ports) || !isBelow(guarded.prefix, prefix) || isAsStrict(route, guarded.route)) return undefined;
    const own = route.path ?? "";
    const path = own + guarded.prefix.slice(prefix.length);
    // Only for a protected route does the ingress refuse the other spellings of its path, such as //admin.
    const isCaught = guards.some(({ host, path: other = "" }) => host === route.host && other.length > own.length && isBelow(path, other));
    // Beside /admin, a route for /api/admin exists to close that path under the stripped prefix. It has no content of its own.
    const isBarrier = (other: Entrance): boolean =>
      guarded.prefix === own.toLowerCase() + other.prefix && other.prefix !== "" && isProtected(other.route) && !ports.isDisjointFrom(other.ports);
    return isCaught || (route.stripPrefix === true && entrances.some(isBarrier)) ? undefined : path;
  };
  return entrances.flatMap((entrance) => {
    for (const guarded of entrances) {
      const path = pathAround(entrance, guarded);
      if (path === undefined) continue;
      // If two routes admit different clients to the same content, `open` on one of them is enough.
      const isDeclared = entrance.route.open === true || (guarded.route.open === true && pathAround(guarded, entrance) !== undefined);
      if (!(isIntended?.(entrance.route, guarded.route) ?? isDeclared)) return [{ route: entrance.route, guarded: guarded.route, path }];
    }
    return [];
  });
}
