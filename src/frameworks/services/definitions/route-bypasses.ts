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
import { parseRange } from "../../routing/address-ranges.ts";
import { secretName } from "../machine/records.ts";
import type { App } from "./app.ts";
import { partsOf, portIndexOf, type Route, routesOf } from "./routes.ts";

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
  /** The prefix of the paths that the program receives, in lower case, because some programs ignore the case. */
  readonly prefix: string;
}

/** Returns at most one bypass for each route. A route with `open` is never one. */
export function routeBypasses(app: App): Bypass[] {
  const routes = routesOf(app);
  const guards = routes.filter(isProtected);
  if (guards.length === 0) return [];
  const entrances = routes.filter(({ redirect }) => redirect === undefined).map((route) => entranceOf(app, route));
  const isAsStrict = strictnessComparer();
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
    if (entrance.route.open === true) return [];
    for (const guarded of entrances) {
      const path = pathAround(entrance, guarded);
      // If two routes admit different clients to the same content, `open` on one of them is enough.
      const isDeclared = guarded.route.open === true && pathAround(guarded, entrance) !== undefined;
      if (path !== undefined && !isDeclared) return [{ route: entrance.route, guarded: guarded.route, path }];
    }
    return [];
  });
}

function entranceOf(app: App, route: Route): Entrance {
  const ports = partsOf(route).map((part) => {
    const index = portIndexOf(app, part);
    return String(index < 0 ? part.port : app.ports[index]!.containerPort || app.ports[index]!.hostPort || `index ${index}`);
  });
  return { route, ports: new Set(ports), prefix: route.stripPrefix === true ? "" : (route.path ?? "").toLowerCase() };
}

function isProtected({ allow, basicAuth }: Route): boolean {
  return allow !== undefined || basicAuth !== undefined;
}

/** A path is also below itself. */
function isBelow(path: string, prefix: string): boolean {
  return `${path}/`.toLowerCase().startsWith(`${prefix.toLowerCase()}/`);
}

/** The comparer returns whether `route` admits only clients that `other` admits. It parses each range once. */
function strictnessComparer(): (route: Route, other: Route) => boolean {
  const [ranges, lists] = [new Map<string, string>(), new Map<readonly string[], string[]>()];
  const prefixesOf = (allow: readonly string[]): string[] =>
    lists.getOrInsertComputed(allow, () => allow.map((range) => ranges.getOrInsertComputed(range, prefixOf)).sort());
  return ({ allow, basicAuth }, other) => {
    if (other.basicAuth !== undefined && (basicAuth && secretName(basicAuth.secret)) !== secretName(other.basicAuth.secret)) return false;
    if (other.allow === undefined || allow === other.allow) return true;
    return allow !== undefined && containsAll(prefixesOf(other.allow), prefixesOf(allow));
  };
}

function prefixOf(range: string): string {
  const { family, prefix } = parseRange(range)!;
  return [family, prefix].join(":");
}

/** In sorted lists, a range comes directly before the ranges that it contains, so one pass over both is enough. */
function containsAll(outer: readonly string[], inner: readonly string[]): boolean {
  let at = 0;
  return inner.every((prefix) => {
    while (at < outer.length && prefix !== outer[at] && !prefix.startsWith(outer[at]!)) at += 1;
    return at < outer.length;
  });
}
