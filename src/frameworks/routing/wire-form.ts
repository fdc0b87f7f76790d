/**
 * Reads a service as releases up to 0.9.0 sent it in the feed, and saved it on an ingress's disk. They moved protected routes to an
 * extra pool without backends, and wrapped a route with TLS passthrough in one that allowed no address.
 */
import type { HttpRoute, Pool, RoutedService } from "./table.ts";

interface WirePool extends Pool {
  /** The name of the pool to which these routes belong. */
  readonly partOf?: string;
}

const unwrapped = (route: HttpRoute & { readonly original?: HttpRoute }): HttpRoute => route.original ?? route;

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
