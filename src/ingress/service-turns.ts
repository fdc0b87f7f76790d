/** Divides a large change of services into turns. Every owner has an equal part of each turn, so only the owner of a large change waits for it. */
import { type Backend, isProtected, type Pool, type RoutedService, type RoutingTable } from "../frameworks/routing/table.ts";
import { sameContent } from "../util/base/same-content.ts";

type Services = RoutingTable["services"];

export interface Turn {
  /** The services to put into effect now. Where two have the same route, the later one counts. */
  readonly services: Services;
  /** The ids of the backends that have left the table, but stay in effect for now. */
  readonly lingering: readonly string[];
  readonly isLast: boolean;
}

interface Change {
  readonly id: string;
  readonly before: RoutedService | undefined;
  readonly after: RoutedService | undefined;
  /** The number of routes to write or delete. */
  readonly routeCost: number;
  readonly rank: number;
}

/** Added or removed routes and backends. Each takes up to eight commands of about a millisecond. */
export const CHANGES_PER_TURN = 60;
const MIN_CHANGES_PER_OWNER = 4;

export function nextTurn(served: Services, wanted: Services): Turn {
  const byOwner = Map.groupBy(changesBetween(served, wanted), ({ before, after }) => (after ?? before)!.owner);
  const share = Math.max(MIN_CHANGES_PER_OWNER, Math.floor(CHANGES_PER_TURN / byOwner.size));
  const behind = new Map<string, RoutedService>();
  const current = new Map(wanted);
  let owners: ReadonlyMap<string | number, string | undefined> | undefined;
  // Requests for a name must never reach its previous owner.
  function hasLostName(service: RoutedService): boolean {
    const byName = (owners ??= ownersByName(wanted));
    return namesOf(service).some((name) => byName.has(name) && byName.get(name) !== service.owner);
  }
  let isLast = true;
  for (const changes of byOwner.values()) {
    let budget = share;
    for (const { id, before, after, routeCost } of changes.sort((a, b) => a.rank - b.rank)) {
      const isUrgent = before !== undefined && ((after !== undefined && after.owner !== before.owner) || (routeCost > 0 && hasLostName(before)));
      const vanishing = countBackends(before?.pools.filter(({ name }) => poolOf(after, name) === undefined) ?? []);
      if (!isUrgent && (budget <= 0 || vanishing > share)) {
        current.delete(id);
        if (before !== undefined) behind.set(id, budget <= 0 ? before : thinnedOut(before, after, budget));
        budget = 0;
        isLast = false;
        continue;
      }
      const step = after && approach(before, after, Math.max(1, budget));
      if (step !== undefined) current.set(id, step.service);
      if (step?.service !== after) isLast = false;
      budget -= routeCost + vanishing + (step?.cost ?? 0);
    }
  }
  const services = isLast ? wanted : new Map([...behind, ...current]);
  return { services, lingering: isLast ? [] : lingeringIn(services, wanted), isLast };
}

function* changesBetween(served: Services, wanted: Services): Generator<Change> {
  const routesOf = (service: RoutedService | undefined): unknown[] => service?.pools.map((pool) => ({ ...pool, backends: [] })) ?? [];
  for (const id of new Set([...wanted.keys(), ...served.keys()])) {
    const [before, after] = [served.get(id), wanted.get(id)];
    if (before === after) continue;
    const routeCost = sameContent(routesOf(before), routesOf(after)) ? 0 : Math.max(1, namesOf(before).length, namesOf(after).length);
    yield { id, before, after, routeCost, rank: rankOf({ before, after, routeCost }) };
  }
}

/**
 * Backends come first. Removals come late, because their routes may have moved to another service. A protected route is added before
 * the routes to which its requests would otherwise fall back, and removed after them.
 */
function rankOf({ before, after, routeCost }: Omit<Change, "id" | "rank">): number {
  const hasProtection = (service: RoutedService | undefined): boolean =>
    service?.pools.some(({ httpRoutes }) => httpRoutes.some(isProtected)) === true;
  if (routeCost === 0) return 0;
  if (hasProtection(after)) return 1;
  if (hasProtection(before)) return 4;
  return namesOf(after).length >= namesOf(before).length ? 2 : 3;
}

/** Returns `after`, or a version of it whose backends are only partly changed. Every pool makes progress. */
function approach(before: RoutedService | undefined, after: RoutedService, budget: number): { service: RoutedService; cost: number } {
  const limit = Math.ceil(budget / after.pools.length);
  let cost = 0;
  const pools = after.pools.map((pool) => {
    const old = poolOf(before, pool.name)?.backends ?? [];
    const [added, removed] = [without(pool.backends, old), without(old, pool.backends)];
    // A new owner's requests must not reach the instances that it does not have.
    const lingering = before?.owner === after.owner ? removed.slice(limit) : [];
    cost += Math.min(added.length, limit) + removed.length - lingering.length;
    if (added.length <= limit && lingering.length === 0) return pool;
    return { ...pool, backends: [...without(pool.backends, added.slice(limit)), ...lingering] };
  });
  return { service: pools.every((pool, index) => pool === after.pools[index]) ? after : { ...after, pools }, cost };
}

/** Takes backends from the pools that `after` lacks. */
function thinnedOut(before: RoutedService, after: RoutedService | undefined, budget: number): RoutedService {
  let left = budget;
  const pools = before.pools.map((pool) => {
    if (poolOf(after, pool.name) !== undefined) return pool;
    const backends = pool.backends.slice(left);
    left -= pool.backends.length - backends.length;
    return { ...pool, backends };
  });
  return { ...before, pools };
}

function lingeringIn(services: Services, wanted: Services): string[] {
  const idsOf = (service: RoutedService | undefined): Set<string> => new Set(service?.pools.flatMap(({ backends }) => backends.map(({ id }) => id)));
  return [...services].flatMap(([id, service]) => (service === wanted.get(id) ? [] : [...idsOf(service).difference(idsOf(wanted.get(id)))]));
}

function without(backends: readonly Backend[], others: readonly Backend[]): Backend[] {
  const keyOf = ({ id, address, port }: Backend): string => `${id} ${address} ${port}`;
  const keys = new Set(others.map(keyOf));
  return backends.filter((backend) => !keys.has(keyOf(backend)));
}

function ownersByName(services: Services): Map<string | number, string | undefined> {
  return new Map(services.values().flatMap((service) => namesOf(service).map((name) => [name, service.owner] as const)));
}

/** The host or public port of each route. */
function namesOf(service: RoutedService | undefined): (string | number)[] {
  return service?.pools.flatMap(({ httpRoutes, tcpPorts }) => [...httpRoutes.map(({ host }) => host), ...tcpPorts]) ?? [];
}

function poolOf(service: RoutedService | undefined, name: string): Pool | undefined {
  return service?.pools.find((pool) => pool.name === name);
}

function countBackends(pools: readonly Pool[]): number {
  return pools.reduce((sum, { backends }) => sum + backends.length, 0);
}
