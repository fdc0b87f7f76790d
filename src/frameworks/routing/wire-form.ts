/**
 * The form of a service in the feed and on an ingress's disk.
 *
 * An ingress of release 0.3.0 ignores the features of routes. So the routes that would be unsafe without them move to an extra pool
 * without backends. That ingress responds to them with 503, and does not pass their requests to a shorter path or a wildcard.
 *
 * An ingress of release 0.4.0 moves them back, but knows no TLS passthrough. So such a route is wrapped in one that allows no address.
 */
import { type HttpRoute, isProtected, type Pool, type RoutedService } from "./table.ts";

interface WirePool extends Pool {
  /** The name of the pool to which these routes belong. */
  readonly partOf?: string;
}

interface WireRoute extends HttpRoute {
  readonly original?: HttpRoute;
}

function wrapped(route: HttpRoute): WireRoute {
  const { host, path, tls, except, passthrough } = route;
  return passthrough === undefined ? route : { host, path, tls, ...(except && { except }), allow: [], original: route };
}

const unwrapped = (route: WireRoute): HttpRoute => route.original ?? route;

/** @param siblings all routes of the route's service. */
export function needsFeatures(route: HttpRoute, siblings: readonly HttpRoute[]): boolean {
  if (route.redirect !== undefined || route.stripPrefix === true || route.h2c === true || route.passthrough !== undefined) return true;
  // Without the check of spellings, the route of / would pass //admin to the service.
  return siblings.some((other) => isProtected(other) && other.host === route.host && isAtOrBelow(other.path, route.path));
}

function isAtOrBelow(path: string, prefix: string): boolean {
  return prefix === "/" || `${path}/`.toLowerCase().startsWith(`${prefix}/`.toLowerCase());
}

export function toWire(service: RoutedService): RoutedService {
  const siblings = service.pools.flatMap(({ httpRoutes }) => httpRoutes);
  const pools = service.pools.flatMap((pool): WirePool[] => {
    const httpRoutes = pool.httpRoutes.filter((route) => needsFeatures(route, siblings));
    const tcpPorts = pool.tcpPorts.filter((port) => pool.allowByPort?.[port] !== undefined);
    if (httpRoutes.length + tcpPorts.length === 0) return [pool];
    return [
      {
        ...pool,
        httpRoutes: pool.httpRoutes.filter((route) => !httpRoutes.includes(route)),
        tcpPorts: pool.tcpPorts.filter((port) => !tcpPorts.includes(port)),
      },
      { name: `${pool.name}.closed`, partOf: pool.name, httpRoutes: httpRoutes.map(wrapped), tcpPorts, backends: [] },
    ];
  });
  return { ...service, pools };
}

export function fromWire(service: RoutedService): RoutedService {
  const all: readonly WirePool[] = service.pools;
  if (all.every(({ partOf }) => partOf === undefined)) return service;
  const pools = all.flatMap((pool) => {
    if (pool.partOf !== undefined) return [];
    const { httpRoutes = [], tcpPorts = [] }: Partial<Pool> = all.find(({ partOf }) => partOf === pool.name) ?? {};
    return [{ ...pool, httpRoutes: [...pool.httpRoutes, ...httpRoutes.map(unwrapped)], tcpPorts: [...pool.tcpPorts, ...tcpPorts] }];
  });
  return { ...service, pools };
}
