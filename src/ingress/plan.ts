/**
 * Translates a routing table into the state of one HAProxy worker.
 *
 * A running worker can change its servers, maps and certificates, but not its ports and backends. So it starts with spare backends,
 * called slots, and each new pool takes the next one. A slot is never reused, so no request or counter of one service reaches another.
 *
 *     pool of /shop/web    routes.map: shop.example/      → slot-0 → its servers
 *     pool of /shop/api    routes.map: shop.example/api/  → slot-1 → its servers
 *     public port 5432     frontend port-5432             → tcp-5432 → its servers
 *     pool of /blog/proxy  passthrough.map: blog.example  → tls-2 → its servers
 */
import { hostPort } from "../core/model/network/host-port.ts";
import { type Backend, type HttpRoute, isProtected, passesTls, type Pool, type RoutingTable } from "../frameworks/routing/table.ts";
import { memoized } from "../util/base/memoized.ts";
import { type AccessList, type AccessLists, addressList } from "./access-lists.ts";
import { traceMaps, type TracePeers } from "./haproxy/trace-marks.ts";
import { ownerMap } from "./owner-map.ts";
import { allowValue, listsOf, type PlacedRoute, routeMaps } from "./route-maps.ts";

export const MIN_SPARE_SLOTS = 64;
const LAST_RESORT = "_last";
/** Entries are added in this order and deleted in reverse, so that a known host always has its routes. */
export const MAPS = [
  "protected",
  "reserved",
  "prefixes",
  "instances",
  "route-names",
  "routes",
  "passthrough",
  "hosts",
  "challenges",
  "services",
  "ports",
  "owners",
  "trace-key",
  "trace-ranges",
] as const;
/** Only a worker that traces requests has these. */
export const TRACE_MAPS: ReadonlySet<(typeof MAPS)[number]> = new Set(["trace-key", "trace-ranges"]);

export interface Layout {
  /** All ports that the worker listens on. */
  readonly ports: ReadonlySet<number>;
  /** Those of `ports` that belong to TCP routes. */
  readonly tcpPorts: ReadonlySet<number>;
  /** The HTTPS port can pass connections through, and a slot can be a TCP backend; see haproxy/passthrough-config.ts. */
  readonly hasPassthrough: boolean;
  /** Set if requests are traced. */
  readonly tracePeers?: TracePeers | undefined;
  readonly slotCount: number;
  /** By service id and pool name. */
  readonly slots: ReadonlyMap<string, number>;
}

export interface PlannedBackend {
  readonly serviceId: string;
  /** address:port, by server name. Each instance has a second server, which gets requests only while HAProxy has taken out all others. */
  readonly servers: ReadonlyMap<string, string>;
  readonly isH2c?: boolean;
  /** Identifies the pool of a slot in every worker. */
  readonly poolKey?: string;
  /** Default: true. If false, all requests go to the slot's own servers. */
  readonly reusesConnections?: boolean;
  /** One of its routes allows only some addresses or users. */
  readonly isProtected?: boolean;
  /** The host of one of its routes that is no wildcard. */
  readonly site?: string | undefined;
}

export interface Plan extends Layout {
  readonly backends: ReadonlyMap<string, PlannedBackend>;
  /** The TCP backends whose only server is a primary. */
  readonly primaries: ReadonlySet<string>;
  readonly maps: Readonly<Record<(typeof MAPS)[number], ReadonlyMap<string, string>>>;
  readonly accessLists: AccessLists;
}

export const slotKey = (serviceId: string, pool: Pool): string => `${serviceId} ${pool.name}${passesTls(pool) ? " tls" : ""}`;
export const needsSlot = ({ httpRoutes }: Pool): boolean => httpRoutes.some(({ redirect }) => redirect === undefined);
export const slotBackend = (slot: number): string => `slot-${slot}`;
export const tcpBackend = (port: number): string => `tcp-${port}`;
export const TLS_PREFIX = "tls-";
export const tlsBackend = (slot: number): string => `${TLS_PREFIX}${slot}`;
export const instanceOf = (server: string): string => server.split("_", 1)[0]!;
export const isLastResort = (server: string): boolean => server.endsWith(LAST_RESORT);

const serverName = ({ id, address, port }: Backend): string => `${id}_${address}_${port}`;
const serversOf = memoized(({ backends }: Pool) => {
  const servers = new Map<string, string>();
  for (const each of backends) for (const suffix of ["", LAST_RESORT]) servers.set(serverName(each) + suffix, hostPort(each.address, each.port));
  return servers;
});

export function poolsOf({ services }: RoutingTable): Pool[] {
  return [...services.values()].flatMap(({ pools }) => pools);
}

export function newLayout(table: RoutingTable, ports: ReadonlySet<number>, ownPorts: readonly number[]): Layout {
  const pools = poolsOf(table);
  const needed = pools.length;
  const slotCount = needed + Math.max(MIN_SPARE_SLOTS, Math.ceil(needed / 4));
  return { ports, tcpPorts: ports.difference(new Set(ownPorts)), hasPassthrough: pools.some(passesTls), slotCount, slots: new Map() };
}

/** The table must be a result of `validTable`. `hasSlot` decides by `slotKey` which pools get a slot; see spare-slots.ts. */
export function planFor(
  table: RoutingTable,
  { ports, tcpPorts, hasPassthrough, tracePeers, slotCount, slots: taken }: Layout,
  hasSlot: (key: string) => boolean = () => true,
): Plan {
  const slots = new Map(taken);
  const backends = new Map<string, PlannedBackend>();
  const primaries = new Set<string>();
  const placed: PlacedRoute[] = [];
  const allowed = new Map<string, string>();
  const lists: AccessList[] = [];
  const instances = new Map<string, string>();
  for (const [serviceId, { pools }] of table.services) {
    for (const pool of pools) {
      const backend = { serviceId, servers: serversOf(pool) };
      for (const port of pool.tcpPorts) if (tcpPorts.has(port)) backends.set(tcpBackend(port), backend);
      if (pool.isPrimary === true) for (const port of pool.tcpPorts) primaries.add(tcpBackend(port));
      for (const port of pool.tcpPorts) {
        const ranges = pool.allowByPort?.[port];
        if (!tcpPorts.has(port) || ranges === undefined) continue;
        allowed.set(String(port), allowValue(ranges));
        lists.push(addressList(ranges));
      }
      const key = slotKey(serviceId, pool);
      const place = (routes: readonly HttpRoute[], backend?: string): void =>
        void placed.push(...routes.map((route) => ({ route, backend, poolKey: key })));
      if (!needsSlot(pool)) {
        place(pool.httpRoutes);
        continue;
      }
      const slot = slots.get(key) ?? slots.size;
      if (!hasSlot(key) || (passesTls(pool) && !hasPassthrough)) {
        // Their requests must not fall back to another route.
        place(pool.httpRoutes.filter((route) => isProtected(route) || route.passthrough === "tls"));
        continue;
      }
      slots.set(key, slot);
      if (passesTls(pool)) {
        backends.set(tlsBackend(slot), backend);
        if (pool.isPrimary === true) primaries.add(tlsBackend(slot));
        place(pool.httpRoutes, tlsBackend(slot));
        continue;
      }
      const isH2c = pool.httpRoutes.some(({ h2c }) => h2c);
      const isSticky = pool.httpRoutes.some(({ sticky }) => sticky);
      const site = pool.httpRoutes.find(({ host, redirect }) => !host.startsWith("*") && redirect === undefined)?.host;
      const reuse = { reusesConnections: !isH2c && !isSticky, isProtected: pool.httpRoutes.some(isProtected), site };
      backends.set(slotBackend(slot), { ...backend, isH2c, poolKey: key, ...reuse });
      if (isSticky) for (const each of pool.backends) instances.set(`${slotBackend(slot)}/${each.id}`, serverName(each));
      place(pool.httpRoutes, slotBackend(slot));
    }
  }
  const challenges = new Map(table.challenges.entries().map(([token, body]) => [`/.well-known/acme-challenge/${token}`, body]));
  const services = new Map(backends.entries().map(([name, { serviceId }]) => [name, serviceId.replaceAll(/[^\w./-]/g, "_")]));
  const ofRoutes = routeMaps(placed);
  // HAProxy 2.6 cannot return the key that has matched.
  const names = new Map(ofRoutes.routes.keys().map((key) => [key, key]));
  const maps = {
    ...ofRoutes,
    ...traceMaps(tracePeers),
    "route-names": names,
    instances,
    challenges,
    services,
    ports: allowed,
    owners: ownerMap(table, backends),
  };
  const accessLists = new Map([...lists, ...placed.flatMap(({ route }) => listsOf(route))].map((list) => [list.id, list]));
  return { ports, tcpPorts, hasPassthrough, tracePeers, slotCount, slots, backends, primaries, maps, accessLists };
}
