/**
 * Translates a routing table into the state of one HAProxy worker.
 *
 * A running worker can change its servers, maps and certificates, but not its ports and backends. So it starts with spare backends,
 * called slots, and each new pool takes the next one. A slot is never reused, so no request or counter of one service reaches another.
 *
 *     pool of /shop/web    routes.map: shop.example/      → slot-0 → its servers
 *     pool of /shop/api    routes.map: shop.example/api/  → slot-1 → its servers
 *     public port 5432     frontend port-5432             → tcp-5432 → its servers
 */
import { hostPort } from "../core/model/host-port.ts";
import type { Pool, RoutingTable } from "../frameworks/routing/table.ts";
import { memoized } from "../util/base/memoized.ts";
import { pemOf } from "./valid-table.ts";

export const MIN_SPARE_SLOTS = 64;
/** Entries are added in this order and deleted in reverse, so that a known host always has its routes. */
export const MAPS = ["routes", "hosts", "challenges", "services"] as const;

export interface Layout {
  /** All ports that the worker listens on. */
  readonly ports: ReadonlySet<number>;
  /** Those of `ports` that belong to TCP routes. */
  readonly tcpPorts: ReadonlySet<number>;
  readonly slotCount: number;
  /** By service id and pool name. */
  readonly slots: ReadonlyMap<string, number>;
}

export interface PlannedBackend {
  readonly serviceId: string;
  /** address:port, by server name. */
  readonly servers: ReadonlyMap<string, string>;
}

export interface Plan extends Layout {
  readonly backends: ReadonlyMap<string, PlannedBackend>;
  /** The TCP backends whose only server is a primary. */
  readonly primaries: ReadonlySet<string>;
  readonly maps: Readonly<Record<(typeof MAPS)[number], ReadonlyMap<string, string>>>;
  /** PEM, by host. */
  readonly certificates: ReadonlyMap<string, string>;
  /** False if pools were left out for lack of slots. */
  readonly isComplete: boolean;
}

export const slotBackend = (slot: number): string => `slot-${slot}`;
export const tcpBackend = (port: number): string => `tcp-${port}`;
export const instanceOf = (server: string): string => server.split("_", 1)[0]!;

const serversOf = memoized(
  ({ backends }: Pool) => new Map(backends.map(({ id, address, port }) => [`${id}_${address}_${port}`, hostPort(address, port)])),
);

export function poolsOf({ services }: RoutingTable): Pool[] {
  return [...services.values()].flatMap(({ pools }) => pools);
}

export function newLayout(table: RoutingTable, ports: ReadonlySet<number>, ownPorts: readonly number[]): Layout {
  const needed = poolsOf(table).length;
  const slotCount = needed + Math.max(MIN_SPARE_SLOTS, Math.ceil(needed / 4));
  return { ports, tcpPorts: ports.difference(new Set(ownPorts)), slotCount, slots: new Map() };
}

/** The table must be a result of `validTable`. */
export function planFor(table: RoutingTable, { ports, tcpPorts, slotCount, slots: taken }: Layout): Plan {
  const slots = new Map(taken);
  const backends = new Map<string, PlannedBackend>();
  const primaries = new Set<string>();
  const routes = new Map<string, string>();
  const hosts = new Map<string, string>();
  let isComplete = true;
  for (const [serviceId, { pools }] of table.services) {
    for (const pool of pools) {
      const backend = { serviceId, servers: serversOf(pool) };
      for (const port of pool.tcpPorts) if (tcpPorts.has(port)) backends.set(tcpBackend(port), backend);
      if (pool.isPrimary === true) for (const port of pool.tcpPorts) primaries.add(tcpBackend(port));
      if (pool.httpRoutes.length === 0) continue;
      const key = `${serviceId} ${pool.name}`;
      const slot = slots.get(key) ?? slots.size;
      if (slot === slotCount) {
        isComplete = false;
        continue;
      }
      slots.set(key, slot);
      backends.set(slotBackend(slot), backend);
      for (const { host, path, tls } of pool.httpRoutes) {
        routes.set(path === "/" ? `${host}/` : `${host}${path}/`, slotBackend(slot));
        hosts.set(host, tls ? "https" : "http");
      }
    }
  }
  const challenges = new Map(table.challenges.entries().map(([token, body]) => [`/.well-known/acme-challenge/${token}`, body]));
  const services = new Map(backends.entries().map(([name, { serviceId }]) => [name, serviceId.replaceAll(/[^\w./-]/g, "_")]));
  const certificates = new Map(table.certificates.entries().map(([host, certificate]) => [host, pemOf(certificate)]));
  return { ports, tcpPorts, slotCount, slots, backends, primaries, maps: { routes, hosts, challenges, services }, certificates, isComplete };
}
