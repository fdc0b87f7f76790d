/**
 * Decides the routes after a rollback. They are the target's routes, to the target's ports, with these changes:
 *
 *     a route                                            in the result
 *     in either version                                  has the stricter basicAuth, allow and TLS that the two gave to its requests
 *     in the current version only, and protected         stays, or is closed if the target lacks its port
 *     in the current version only, and open              stays only as an exception from a protection, or to give its host name TLS
 *     that would lead around a protected route           gets that protection, or a longer route that has it. It is closed if it cannot
 *     that leads around one in each version that has it  stays as it is
 */
import { sameContent } from "../../../util/base/same-content.ts";
import type { App } from "./app.ts";
import { closedRoute, isClosed } from "./closed-routes.ts";
import { limits } from "./limits.ts";
import { fallbackKeysOf } from "./protections.ts";
import { type Bypass, routeBypasses } from "./route-bypasses.ts";
import { isAsStrict, isBelow, isProtected, isSamePort, portsOfRoute, prefixOf } from "./route-comparisons.ts";
import { hasOwnAddress, normalizePath, portIndexOf, type Route, routeKey, routesOf } from "./routes.ts";

export interface Neighbors {
  /** The routes that other services have for the same host names after the change. */
  readonly otherRoutes: readonly Route[];
  /** The current routes of the other services that the change rolls back or removes. A route may return from one of them. */
  readonly returningRoutes: readonly Route[];
}

export interface MergedRoutes {
  /** Undefined if the target's routes need no change. */
  readonly routes: readonly Route[] | undefined;
  /** Describes each difference from the target's routes. A description follows "keeps". */
  readonly kept: readonly string[];
  /** The keys of the routes that are closed because the target has no port for them. */
  readonly portless: readonly string[];
  /** The reason if the routes exceed a limit. It follows "because". */
  readonly problem?: string | undefined;
}

/** A current route with its ports, the same ports of the target, and those to which it leads after the rollback. */
interface Entrance {
  readonly route: Route;
  readonly ports: ReadonlySet<string>;
  readonly samePorts: ReadonlySet<string>;
  readonly movedPorts: ReadonlySet<string>;
}

type RoutesByKey = ReadonlyMap<string, Route>;

export function mergeRoutes(current: App, target: App, neighbors: Neighbors): MergedRoutes {
  const merge = new RouteMerge(current, target, neighbors);
  const isComplete = merge.run();
  // A repeated rollback must give the same order.
  const keys = new Set([...routesOf(target).map(routeKey), ...[...merge.routes.keys()].sort()]);
  const routes = [...keys].flatMap((key) => merge.routes.get(key) ?? []);
  const problem = isComplete ? undefined : `the routes of both versions need more than ${limits.routes} entries`;
  const dropped = merge.portless.filter((key) => !merge.routes.has(key)).map((key) => `the route ${key} closed`);
  const kept = [...differencesFrom(byKey(routesOf(target)), merge.routes), ...dropped];
  return { routes: sameContent(routes, routesOf(target)) ? undefined : routes, kept, portless: merge.portless, problem };
}

class RouteMerge {
  /** The result, by `routeKey`. */
  readonly routes: Map<string, Route>;
  readonly portless: string[] = [];
  readonly #current: App;
  readonly #target: App;
  readonly #currentRoutes: RoutesByKey;
  readonly #targetRoutes: RoutesByKey;
  readonly #otherRoutes: RoutesByKey;
  /** The longest prefixes come first, and of equal ones the protected routes. */
  readonly #entrances: readonly Entrance[];
  /** The keys of the routes whose protection is a current one, which no other may replace. */
  readonly #settled = new Set<string>();

  constructor(current: App, target: App, { otherRoutes, returningRoutes }: Neighbors) {
    this.#current = current;
    this.#target = target;
    this.#targetRoutes = byKey(routesOf(target));
    this.#currentRoutes = byKey([...returningRoutes.filter((route) => this.#targetRoutes.has(routeKey(route))), ...routesOf(current)]);
    this.#otherRoutes = byKey(otherRoutes);
    this.routes = new Map(this.#targetRoutes);
    this.#entrances = routesOf(current)
      .toSorted((a, b) => prefixOf(b).length - prefixOf(a).length || Number(isProtected(b)) - Number(isProtected(a)))
      .map((route) => this.#entranceOf(route));
  }

  /** Returns false if the routes exceed their limit. */
  run(): boolean {
    for (const route of this.#targetRoutes.values()) this.#protect(route, this.#currentProtectionOf(route));
    // Shorter paths come first, because they decide whether a longer open one is needed.
    const missing = routesOf(this.#current).filter((route) => !this.routes.has(routeKey(route)) && !this.#otherRoutes.has(routeKey(route)));
    for (const route of missing.toSorted((a, b) => (a.path ?? "").length - (b.path ?? "").length)) this.#keepIfNeeded(route);
    for (const host of new Set([...this.#currentRoutes.values()].flatMap((route) => route.host ?? []))) this.#mergeTls(host);
    if (!this.#closeBypasses()) return false;
    // A repeated rollback would bring back the routes that TLS passthrough has displaced, if that is closed now.
    for (const [key, route] of this.#targetRoutes)
      if (!this.routes.has(key) && onHost(this.routes, route.host!).every(isClosed)) this.routes.set(key, closedRoute(route));
    this.#declareOpenRoutes();
    return this.routes.size <= limits.routes;
  }

  #protect(route: Route, protection: Route): void {
    if (isProtected(protection)) this.#settled.add(routeKey(route));
    this.routes.set(routeKey(route), withStricter(route, protection, route));
  }

  /** Includes the protection that the current version gives to the route's content under another name. */
  #currentProtectionOf(route: Route): Route {
    const receiver = receiverIn(this.#currentRoutes, route);
    const [ports, reached] = [portsOfRoute(this.#target, route), receiver ? portsOfRoute(this.#current, receiver) : new Set()];
    const leadsThere = (other: Route): boolean => {
      if (!isBelow(prefixOf(route), prefixOf(other))) return false;
      const path = (other.path ?? "") + prefixOf(route).slice(prefixOf(other).length);
      return isProtected(other) || other.host === undefined || receiverIn(this.#currentRoutes, { host: other.host, path }) === other;
    };
    const others = this.#entrances.filter((each) => each.ports.isDisjointFrom(reached) && leadsThere(each.route));
    const guards = (["samePorts", "movedPorts"] as const).map((kind) => others.find((each) => !each[kind].isDisjointFrom(ports))?.route ?? {});
    const combined = [receiver ?? {}, ...guards].reduce((result, each) => withStricter(result, result, each), { host: route.host });
    return guards.every((guard) => isAsStrict(combined, guard)) ? combined : closedRoute(route);
  }

  #keepIfNeeded(route: Route): void {
    const earlier = receiverIn(this.#targetRoutes, route) ?? {};
    const repointed = isAsStrict(earlier, receiverIn(this.routes, route) ?? {}) ? undefined : this.#repointed(route);
    if (isProtected(route) || (repointed !== undefined && !isProtected(this.#currentProtectionOf(repointed)))) this.#keep(route);
  }

  #keep(route: Route): void {
    const repointed = this.#repointed(route);
    if (repointed === undefined) return this.#closeForPort(route);
    this.#protect(withStricter(repointed, route, receiverIn(this.#targetRoutes, route) ?? {}), this.#currentProtectionOf(repointed));
  }

  #closeForPort(route: Route): void {
    this.portless.push(routeKey(route));
    // No other route can get the connections of a public port.
    if (route.host !== undefined) this.routes.set(routeKey(route), closedRoute(route));
  }

  /** Points a current route at the target's port. The program may have moved, which the routes that both versions have show. */
  #repointed(route: Route): Route | undefined {
    if (route.redirect !== undefined) return route;
    const ports = portsOfRoute(this.#current, route);
    const own = byKey(routesOf(this.#current));
    const siblings = [receiverIn(this.#targetRoutes, route), ...this.#targetRoutes.values()];
    const sibling = siblings.find((each) => {
      const later = each && own.get(routeKey(each));
      if (later === undefined || each!.redirect !== undefined || [route, later, each!].some(isPassthrough)) return false;
      return !portsOfRoute(this.#current, later).isDisjointFrom(ports);
    });
    if (sibling === undefined) return onSamePort(route, this.#current, this.#target);
    const hasChangedProtocol = route.host !== undefined && sibling.protocol !== this.#currentRoutes.get(routeKey(sibling))!.protocol;
    const isThere = !portsOfRoute(this.#target, route).isDisjointFrom(portsOfRoute(this.#target, sibling));
    const { port, portIndex } = isThere ? route : sibling;
    return { ...route, port, portIndex, protocol: (hasChangedProtocol ? sibling : route).protocol };
  }

  #entranceOf(route: Route): Entrance {
    const ports = portsOfRoute(this.#current, route);
    const inTarget = (find: () => Route | undefined): Set<string> => {
      const found = ports.size === 0 ? undefined : find();
      return found === undefined ? new Set() : portsOfRoute(this.#target, found);
    };
    const samePorts = inTarget(() => onSamePort(route, this.#current, this.#target));
    const earlier = this.#targetRoutes.get(routeKey(route));
    const movedPorts = inTarget(() => (earlier !== undefined && isPassthrough(earlier) === isPassthrough(route) ? earlier : this.#repointed(route)));
    return { route, ports, samePorts, movedPorts };
  }

  /** One route with `tls` turns it on for the whole host name, also for the routes of other services. */
  #mergeTls(host: string): void {
    const [current, others] = [onHost(this.#currentRoutes, host), onHost(this.#otherRoutes, host)];
    if ([...current, ...onHost(this.#targetRoutes, host)].some(isPassthrough)) return this.#mergePassthrough(host);
    const source = current.find(hasTls);
    if (source === undefined) return;
    for (const route of onHost(this.routes, host)) {
      const tls = this.#currentRoutes.get(routeKey(route))?.tls ?? (route.tls && source.tls);
      this.routes.set(routeKey(route), { ...route, tls });
    }
    const routes = onHost(this.routes, host);
    if (routes.some(hasTls) || others.some(hasTls)) return;
    if (routes[0] !== undefined) this.routes.set(routeKey(routes[0]), { ...routes[0], tls: source.tls });
    else if (others.length > 0 && !this.#otherRoutes.has(routeKey(source))) this.#keep(source);
  }

  /** A route with `tls: passthrough` is the only one of its host name. So the routes of one version stay, as far as they protect enough. */
  #mergePassthrough(host: string): void {
    const [current, earlier] = [onHost(this.#currentRoutes, host), onHost(this.#targetRoutes, host)];
    if (earlier.length === 0 || (current.some(isPassthrough) && earlier.some(isPassthrough))) return;
    const isEnough = (routes: readonly Route[], others: readonly Route[]): boolean =>
      routes.some(isPassthrough) ? !others.some(needsHttp) : routes.some(hasTls);
    const keepsTarget = isEnough(earlier, current);
    for (const route of onHost(this.routes, host)) {
      if (!keepsTarget || !this.#targetRoutes.has(routeKey(route))) this.routes.delete(routeKey(route));
    }
    if (keepsTarget) return;
    for (const route of current) {
      if (isEnough(current, earlier)) this.#keep(route);
      else this.#closeForPort(route);
    }
  }

  /** Each round protects, adds or closes a route. */
  #closeBypasses(): boolean {
    // A protected route may have moved to another port, or to another service. Its content on this port stays protected.
    const moved = routesOf(this.#current).flatMap((route) => {
      const same = isProtected(route) ? onSamePort(route, this.#current, this.#target) : undefined;
      const merged = this.routes.get(routeKey(route));
      return same && !(merged && portsOfRoute(this.#target, merged).isSupersetOf(portsOfRoute(this.#target, same))) ? [{ ...same }] : [];
    });
    for (let round = 0; round <= limits.routes && this.routes.size <= limits.routes; round++) {
      const app = { ...this.#target, routes: [...this.routes.values(), ...moved] };
      const found = routeBypasses(app, (route, guarded) => moved.includes(route) || this.#isIntended(route, guarded));
      if (found.length === 0) return true;
      // If two routes lead around each other, the one without a current protection changes.
      const unsettled = found.filter(({ route }) => !this.#settled.has(routeKey(route)));
      for (const bypass of unsettled.length > 0 ? unsettled : found) this.#closeBypass(bypass);
    }
    return false;
  }

  /** Whether each version that protects the requests of `guarded` has this way to them too. */
  #isIntended(route: Route, guarded: Route): boolean {
    const versions = [
      { app: this.#current, routes: this.#currentRoutes },
      { app: this.#target, routes: this.#targetRoutes },
    ];
    const verdicts = versions.flatMap(({ app, routes }) => {
      const [way, guard] = [receiverIn(routes, route), receiverIn(routes, guarded)];
      if (guard === undefined || !isProtected(guard)) return [];
      if (way === undefined || (route.stripPrefix === true && (way.stripPrefix !== true || way.path !== route.path))) return false;
      return !portsOfRoute(app, way).isDisjointFrom(portsOfRoute(app, guard));
    });
    return verdicts.length > 0 && !verdicts.includes(false);
  }

  /** The remaining ways around a protection are intended, so they get `open`, unless a version was stored before `apply` required that. */
  #declareOpenRoutes(): void {
    for (const [key, route] of this.routes) {
      const { open } = this.#currentRoutes.get(key) ?? route;
      if (route.redirect === undefined && !isClosed(route)) this.routes.set(key, { ...route, open });
    }
    const undeclared = new Set([this.#current, this.#target].flatMap((app) => routeBypasses(app)).map(({ route }) => routeKey(route)));
    for (const { route } of routeBypasses({ ...this.#target, routes: [...this.routes.values()] }))
      if (!undeclared.has(routeKey(route))) this.routes.set(routeKey(route), { ...route, open: true });
  }

  #closeBypass({ route: found, guarded }: Bypass): void {
    const key = routeKey(found);
    const route = this.routes.get(key)!;
    const isSettled = this.#settled.has(key);
    const path = (route.path ?? "") + (guarded.stripPrefix ? "" : (guarded.path ?? "").slice((route.path ?? "").length));
    const longer = { ...route, path, open: undefined };
    const canAddRoute = seesRequests(route) && !route.stripPrefix && normalizePath(path) === path && !this.#otherRoutes.has(routeKey(longer));
    if (canAddRoute && routeKey(longer) !== key) {
      const existing = this.routes.get(routeKey(longer));
      const added = isSettled ? withStricter(longer, route, guarded) : withStricter(longer, guarded, route);
      this.routes.set(routeKey(longer), existing === undefined ? added : withStricter(existing, existing, guarded));
      if (isSettled) this.#settled.add(routeKey(longer));
      return;
    }
    const tightened = withStricter(route, guarded, route);
    this.routes.set(key, isSettled && !isAsStrict(tightened, route) ? closedRoute(route) : tightened);
    this.#settled.add(key);
  }
}

/** Points a route of `current` at the same port of `target`. Returns undefined if that has none. */
function onSamePort(route: Route, current: App, target: App): Route | undefined {
  if (route.redirect !== undefined) return route;
  // A container with an address of its own can listen on ports that it does not declare.
  const isUndeclared = (port: Route["httpPort"]): boolean => typeof port === "number" && hasOwnAddress(target) && portIndexOf(current, { port }) < 0;
  if (route.httpPort && portIndexOf(target, { port: route.httpPort }) < 0 && !isUndeclared(route.httpPort)) return undefined;
  const [index, given] = [portIndexOf(current, route), portIndexOf(target, route)];
  if (index < 0) return given >= 0 || isUndeclared(route.port) ? route : undefined;
  const same = target.ports.findIndex((port) => port.protocol !== "udp" && isSamePort(port, current.ports[index]!));
  if (same >= 0) return same === given ? route : { ...route, port: undefined, portIndex: same };
  // The port in its position has taken its place, unless it has another purpose.
  const successor = route.port === undefined ? target.ports[given] : undefined;
  if (successor === undefined || current.ports.some((port) => isSamePort(port, successor))) return undefined;
  return route.portIndex === undefined || (successor.name && current.ports[index]!.name) === undefined ? route : undefined;
}

/** Gives `route` the stricter protection of the two, and that of `preferred` where neither is stricter. Closes it if it cannot have that. */
function withStricter(route: Route, preferred: Route, other: Route): Route {
  if (isClosed(preferred) || isClosed(other)) return closedRoute(route);
  const basicAuth = preferred.basicAuth ?? other.basicAuth;
  const allow = isAsStrict(other, { allow: preferred.allow }) ? other.allow : preferred.allow;
  if (basicAuth !== undefined && !seesRequests(route)) return closedRoute(route);
  return { ...route, ...(basicAuth && { basicAuth }), ...(allow && { allow }) };
}

function differencesFrom(target: RoutesByKey, merged: RoutesByKey): string[] {
  return [...merged].flatMap(([key, route]) => {
    const earlier = target.get(key) ?? {};
    if (isClosed(route)) return isClosed(earlier) ? [] : [`the route ${key} closed`];
    const names = { basicAuth: "the password", allow: "the allow list", tls: "TLS" };
    const changed = (["basicAuth", "allow", "tls"] as const).filter((field) => route[field] && !sameContent(route[field], earlier[field]));
    return changed.length === 0 ? [] : [`${changed.map((field) => names[field]).join(" and ")} of the route ${key}`];
  });
}

/** The route of the same host name that gets the requests of `route`. */
function receiverIn(routes: RoutesByKey, route: Route): Route | undefined {
  return [routeKey(route), ...fallbackKeysOf(route)].map((key) => routes.get(key)).find((each) => each !== undefined && each.host === route.host);
}

function byKey(routes: readonly Route[]): Map<string, Route> {
  return new Map(routes.map((route) => [routeKey(route), route]));
}

function onHost(routes: RoutesByKey, host: string): Route[] {
  return [...routes.values()].filter((route) => route.host === host);
}

function seesRequests(route: Route): boolean {
  return route.host !== undefined && !isPassthrough(route);
}

function needsHttp(route: Route): boolean {
  return route.basicAuth !== undefined || (route.path !== undefined && isProtected(route)) || isClosed(route);
}

function isPassthrough({ tls }: Route): boolean {
  return tls === "passthrough";
}

function hasTls({ tls }: Route): boolean {
  return tls !== undefined;
}
