/**
 * Decides which table an ingress serves after the framework's store has lost writes, as in a restore of etcd.
 *
 * The ingress then keeps the routes and certificates that the new table lacks. It gives one up when the table has it again, when
 * another owner has its name, or when an admin accepts the restore. A kept route leads only to instances of its own owner.
 */
import { certificateId } from "./certificate-ids.ts";
import type { ReceivedTable } from "./feed-copy.ts";
import { MAX_KEPT_BACKENDS } from "./feed.ts";
import {
  type Backend,
  type Certificate,
  type HttpRoute,
  isProtected,
  type KeptSummary,
  type Pool,
  type RoutedService,
  type RoutingTable,
} from "./table.ts";

export interface ServedTable extends RoutingTable {
  /** Undefined if an earlier release saved the table. */
  readonly lineage?: string | undefined;
  readonly frameworkId?: string | undefined;
  readonly kept?: Kept | undefined;
}

/** Parts of the table that was in effect before the lineage changed. */
export interface Kept {
  readonly services: ReadonlyMap<string, KeptService>;
  readonly certificates: ReadonlyMap<string, OwnedCertificate>;
  /** The framework that launched their instances. */
  readonly frameworkId: string | undefined;
  /** The framework sees the earlier instances. Any that it does not list has stopped serving. */
  readonly isTracked: boolean;
}

interface KeptService extends RoutedService {
  /** `hasSuccessor`: the new table has a pool of the same service, owner and name. */
  readonly pools: readonly (Pool & { readonly hasSuccessor?: true })[];
}

interface OwnedCertificate extends Certificate {
  readonly owner?: string | undefined;
}

const MAX_EXAMPLES = 5;

export function tableToServe(previous: ServedTable | undefined, received: ReceivedTable): ServedTable {
  const { lineage, frameworkId, certificates, challenges } = received;
  const services = withoutUnverified(received.services, previous);
  const table = { lineage, frameworkId, services, certificates, challenges };
  const before = previous?.lineage === undefined || previous.lineage === lineage ? previous?.kept : keepAll(previous);
  if (before === undefined || received.acceptedLineages.has(lineage)) return table;
  const current = withoutOpenedRoutes(services, before);
  const names = new Names({ ...table, services: current });
  // If the saved table has no framework id, only a survivor shows that the framework is the same.
  const isSameFramework = before.frameworkId === undefined ? received.survivors.size > 0 : before.frameworkId === frameworkId;
  const isTracked = before.isTracked || isSameFramework;
  const survivors = new Set(received.survivors.values().flatMap((ids) => ids));
  const isServing = (backend: Backend): boolean => (isTracked ? survivors.has(backend.id) : !names.isAddressReused(backend));
  const kept = {
    frameworkId: before.frameworkId,
    isTracked,
    services: missingServices({ ...before, isTracked }, received, names, isServing),
    certificates: missingCertificates(before, received, names),
  };
  if (kept.services.size + kept.certificates.size === 0) return table;
  const merged = mergeServices(kept, current, isServing);
  // All routes of a host need the same value, and clients that have used HTTPS may require it (HSTS).
  const usesTls = ({ host, tls }: HttpRoute): boolean => kept.certificates.has(host) || (names.tlsOf(host) ?? tls);
  for (const [id, service] of merged) merged.set(id, withTls(service, usesTls));
  return { ...table, kept, services: merged, certificates: new Map([...kept.certificates, ...certificates]) };
}

/** Returns undefined if the framework's table has all routes and certificates that are served. */
export function summaryOf(kept: Kept | undefined): KeptSummary | undefined {
  const pools = [...(kept?.services.values() ?? [])].flatMap((service) => service.pools);
  const routes = [...new Set(pools.flatMap(({ httpRoutes, tcpPorts }) => [...httpRoutes.map(httpKey), ...tcpPorts.map(tcpKey)]))];
  const hosts = [...(kept?.certificates.keys() ?? [])];
  if (routes.length + hosts.length === 0) return undefined;
  return { routes: routes.length, certificates: hosts.length, examples: [...new Set([...routes, ...hosts])].slice(0, MAX_EXAMPLES) };
}

/** See `IngressStatus.keptBackends`. */
export function keptBackendsOf({ kept }: ServedTable): string[] {
  const pools = [...(kept?.services.values() ?? [])].flatMap((service) => service.pools);
  const ids = new Set(pools.flatMap(({ hasSuccessor, backends }) => (hasSuccessor === true ? [] : backends.map(({ id }) => id))));
  return [...ids].slice(0, MAX_KEPT_BACKENDS);
}

/** Only a backend that this ingress has had all along is sure not to have passed its address on (28.6). */
function withoutUnverified(services: RoutingTable["services"], previous: RoutingTable | undefined): RoutingTable["services"] {
  let result: Map<string, RoutedService> | undefined;
  for (const [id, { unverified }] of services) {
    if (unverified === undefined) continue;
    const had = previous?.services.get(id)?.pools.flatMap(({ backends }) => backends.map((backend) => backend.id));
    const omitted = new Set(unverified).difference(new Set(had));
    const { unverified: _, pools, ...rest } = services.get(id)!;
    result ??= new Map(services);
    result.set(id, { ...rest, pools: pools.map((pool) => ({ ...pool, backends: pool.backends.filter((backend) => !omitted.has(backend.id)) })) });
  }
  return result ?? services;
}

function keepAll(table: ServedTable): Kept {
  const names = new Names(table);
  const shared = new Map<string, OwnedCertificate>();
  const certificates = new Map<string, OwnedCertificate>();
  for (const [host, certificate] of table.certificates) {
    const owner = names.ownerOf(host);
    const id = `${certificateId(certificate)} ${owner}`;
    if (!shared.has(id)) shared.set(id, { chain: certificate.chain, key: certificate.key, owner });
    certificates.set(host, shared.get(id)!);
  }
  return { services: table.services, certificates, frameworkId: table.frameworkId, isTracked: false };
}

/** The restored store may have a route from before it was protected. The kept one then stays in its place. */
function withoutOpenedRoutes(services: RoutingTable["services"], before: Kept): RoutingTable["services"] {
  const protectedKeys = ({ httpRoutes, tcpPorts, allowByPort }: Pool): string[] => [
    ...httpRoutes.filter(isProtected).map(httpKey),
    ...tcpPorts.filter((port) => allowByPort?.[port] !== undefined).map(tcpKey),
  ];
  const owners = new Map(before.services.values().flatMap(({ owner, pools }) => pools.flatMap(protectedKeys).map((key) => [key, owner])));
  if (owners.size === 0) return services;
  // The ingress cannot check a password or a path in a connection that it passes through.
  const inspected = new Map<string, string | undefined>();
  for (const { owner, pools } of before.services.values()) {
    for (const route of pools.flatMap(({ httpRoutes }) => httpRoutes)) if (isProtected(route) && !route.passthrough) inspected.set(route.host, owner);
  }
  const withoutOpened = (service: RoutedService): RoutedService => {
    const isBypass = ({ host, passthrough }: HttpRoute): boolean =>
      passthrough !== undefined && inspected.has(host) && inspected.get(host) === service.owner;
    const stillProtected = service.pools.flatMap(protectedKeys);
    const stays = (key: string): boolean => !owners.has(key) || stillProtected.includes(key) || service.owner !== owners.get(key);
    const pools = service.pools.map((pool) => ({
      ...pool,
      httpRoutes: pool.httpRoutes.filter((route) => stays(httpKey(route)) && !isBypass(route)),
      tcpPorts: pool.tcpPorts.filter((port) => stays(tcpKey(port))),
    }));
    return { ...service, pools };
  };
  return new Map(services.entries().map(([id, service]) => [id, withoutOpened(service)]));
}

/** A pool without routes stays while its successor in the new table may need its backends. */
function missingServices(before: Kept, table: RoutingTable, names: Names, isServing: (backend: Backend) => boolean): Map<string, KeptService> {
  const services = new Map<string, KeptService>();
  for (const [id, service] of before.services) {
    const { owner } = service;
    const pools = service.pools.flatMap((pool) => {
      const httpRoutes = pool.httpRoutes.filter((route) => !names.hasRoute(httpKey(route)) && names.isFreeFor(owner, route.host));
      const tcpPorts = pool.tcpPorts.filter((port) => !names.hasRoute(tcpKey(port)));
      const successor = ownService(table.services, id, owner)?.pools.find(({ name }) => name === pool.name);
      const isNeeded = httpRoutes.length + tcpPorts.length > 0 || mayFallBack(successor, pool.backends.filter(isServing), before.isTracked);
      const { name, backends, allowByPort } = pool;
      return isNeeded
        ? [{ name, backends, httpRoutes, tcpPorts, ...(allowByPort && { allowByPort }), ...(successor && { hasSuccessor: true as const }) }]
        : [];
    });
    if (pools.length > 0) services.set(id, { owner, pools });
  }
  return services;
}

/**
 * A successor without backends uses the kept ones. The framework may be unable to list a survivor, for example while its agent cannot
 * report its address. That one is needed if the listed backends end, unless another instance has become the primary.
 */
function mayFallBack(successor: Pool | undefined, serving: readonly Backend[], isTracked: boolean): boolean {
  if (successor === undefined) return false;
  if (successor.backends.length > 0 && (!isTracked || successor.isPrimary === true)) return false;
  const listed = new Set(successor.backends.map(({ id }) => id));
  return serving.some(({ id }) => !listed.has(id));
}

function missingCertificates(before: Kept, table: RoutingTable, names: Names): Map<string, OwnedCertificate> {
  return new Map(before.certificates.entries().filter(([host, { owner }]) => !table.certificates.has(host) && names.isFreeFor(owner, host)));
}

/** A kept route follows the new table's pool of the same service, owner and name, as soon as that has backends. */
function mergeServices(kept: Kept, current: RoutingTable["services"], isServing: (backend: Backend) => boolean): Map<string, RoutedService> {
  const merged = new Map(current);
  for (const [id, { owner, pools: keptPools }] of kept.services) {
    const own = ownService(current, id, owner);
    const pools = new Map(own?.pools.map((pool) => [pool.name, pool]));
    for (const { name, ...pool } of keptPools) {
      const { httpRoutes = [], tcpPorts = [], backends = [], allowByPort }: Partial<Pool> = pools.get(name) ?? {};
      pools.set(name, {
        name,
        httpRoutes: [...httpRoutes, ...pool.httpRoutes],
        tcpPorts: [...tcpPorts, ...pool.tcpPorts],
        ...((allowByPort ?? pool.allowByPort) && { allowByPort: { ...pool.allowByPort, ...allowByPort } }),
        backends: backends.length > 0 ? backends : pool.backends.filter(isServing),
      });
    }
    let key = id;
    while (own === undefined && merged.has(key)) key += " (kept)";
    merged.set(key, { owner, pools: [...pools.values()] });
  }
  return merged;
}

/** A service of a saved table without owners is not known to be the same as any other. */
function ownService(services: RoutingTable["services"], id: string, owner: string | undefined): RoutedService | undefined {
  return owner !== undefined && services.get(id)?.owner === owner ? services.get(id) : undefined;
}

function withTls(service: RoutedService, usesTls: (route: HttpRoute) => boolean): RoutedService {
  if (service.pools.every(({ httpRoutes }) => httpRoutes.every((route) => route.tls === usesTls(route)))) return service;
  const pools = service.pools.map((pool) => ({ ...pool, httpRoutes: pool.httpRoutes.map((route) => ({ ...route, tls: usesTls(route) })) }));
  return { ...service, pools };
}

function httpKey({ host, path }: HttpRoute): string {
  return path === "/" ? host : host + path;
}

function tcpKey(port: number): string {
  return `port ${port}`;
}

/** The routes, host names and backend addresses that a table uses. */
class Names {
  readonly #routes = new Set<string>();
  readonly #hosts = new Map<string, { readonly owner: string | undefined; readonly tls: boolean }>();
  /** The ids of backends, by address and port. */
  readonly #backends = new Map<string, string>();

  constructor({ services }: RoutingTable) {
    for (const { owner, pools } of services.values()) {
      for (const { httpRoutes, tcpPorts, backends } of pools) {
        for (const key of [...httpRoutes.map(httpKey), ...tcpPorts.map(tcpKey)]) this.#routes.add(key);
        for (const { host, tls } of httpRoutes) this.#hosts.set(host, { owner, tls });
        for (const { id, address, port } of backends) this.#backends.set(`${address} ${port}`, id);
      }
    }
  }

  hasRoute(key: string): boolean {
    return this.#routes.has(key);
  }

  ownerOf(host: string): string | undefined {
    return this.#hosts.get(host)?.owner;
  }

  tlsOf(host: string): boolean | undefined {
    return this.#hosts.get(host)?.tls;
  }

  isFreeFor(owner: string | undefined, host: string): boolean {
    return !this.#hosts.has(host) || (owner !== undefined && this.ownerOf(host) === owner);
  }

  isAddressReused({ id, address, port }: Backend): boolean {
    return (this.#backends.get(`${address} ${port}`) ?? id) !== id;
  }
}
