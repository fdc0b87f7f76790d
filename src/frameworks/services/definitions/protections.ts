/**
 * Decides whether a change leaves a project less protected. A deploy token may not make such a change. Rollbacks use the same comparisons.
 *
 * The decision needs no history: each accepted change keeps every protection for the next one to be compared with. The only exception
 * is a route that disappears together with its requests. A token cannot add such a route again (privileges.ts), and the routes that an
 * automatic rollback could add are judged in advance.
 */
import { CLUSTER_NETWORK } from "../../../core/model/network/cluster-network.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { describeConstraint } from "../../common/constraints.ts";
import { secretName } from "../machine/records.ts";
import { type App, isStateful, persistentVolumes, usesHostNetwork } from "./app.ts";
import { backupParameters } from "./backup.ts";
import type { Durability } from "./durability.ts";
import { isOnHostNetwork } from "./isolation.ts";
import { isAsStrict, isProtected, targetAt, targetOf } from "./route-comparisons.ts";
import { ANY_HOST, partKey, partsOf, type Route, routeKey, type RoutePart, routesOf } from "./routes.ts";

export interface Outcome {
  /** All services of the project. */
  readonly before: readonly App[];
  readonly after: readonly App[];
  /** The routes that services outside the project have for its host names. */
  readonly otherRoutes: readonly Route[];
  /** The versions to which the project's unfinished rollouts can return after the change. */
  readonly rollbackTargets: readonly App[];
}

interface Published {
  readonly route: Route;
  /** Undefined for a route of another project. */
  readonly app?: App;
}

/** A route or a public port of a service. */
interface Entrance {
  /** Identifies it across versions. */
  readonly key: string;
  readonly description: string;
  readonly target: string;
  readonly protection: Route;
}

/** Describes the first protection that is lost. The description follows "may not". */
export function lostProtection({ before, after, otherRoutes, rollbackTargets }: Outcome): string | undefined {
  const apps = new Map(after.map((app) => [app.id, app]));
  const published: Published[] = [
    ...after.flatMap((app) => routesOf(app).map((route) => ({ route, app }))),
    ...otherRoutes.map((route) => ({ route })),
  ];
  const routes = new Map(published.toReversed().map((each) => [routeKey(each.route), each]));
  const byHost = Map.groupBy(published, ({ route }) => route.host);
  const restorable = rollbackTargets.flatMap((app) => routesOf(app).map((route) => ({ route, app })));
  const restorableByKey = Map.groupBy(restorable, ({ route }) => routeKey(route));
  const restorableByHost = Map.groupBy(restorable, ({ route }) => route.host);
  const [oldGuests, guests] = [Map.groupBy(before, (app) => app.volumesFrom), Map.groupBy(after, (app) => app.volumesFrom)];
  for (const app of before) {
    const changed = apps.get(app.id);
    const lost = lostDataProtection(app, changed, oldGuests.get(app.id), guests.get(app.id));
    if (lost !== undefined) return lost;
    if (changed !== undefined && weakensCanary(app, changed)) return `remove or weaken the canary of ${app.id}`;
    for (const route of routesOf(app)) {
      if (route.tls !== undefined && lacksTls(byHost.get(route.host), restorableByHost.get(route.host))) return `turn off TLS for ${route.host}`;
      if (!isProtected(route)) continue;
      const reason = weakeningOf(route, app, apps.get(app.id), routes) ?? weakeningByRollback(route, routes, restorableByKey);
      if (reason !== undefined) return `remove or weaken the protection of the route ${routeKey(route)}: ${reason}`;
    }
  }
  return undefined;
}

/** Describes the protection that another value of the secret would change. The description follows "may not". */
export function protectionInSecret(app: App, name: string): string | undefined {
  const isSame = (source: string | undefined): boolean => source !== undefined && secretName(source) === secretName(name);
  if (routesOf(app).some(({ basicAuth }) => isSame(basicAuth?.secret))) return "change the passwords of a route";
  if (routesOf(app).some(({ tls }) => typeof tls === "object" && isSame(tls.secret))) return "change the certificate of a route";
  return Object.values(app.durability?.backup?.secrets ?? {}).some(isSame) ? "change a secret of a service's backups" : undefined;
}

/** Describes the first loss among the copies and backups of one service. The description follows "may not". */
export function lostDataProtection(before: App, after: App | undefined, oldGuests?: readonly App[], guests?: readonly App[]): string | undefined {
  return lostDurability(before, after) ?? (after && lostCopyHosts(before, after, oldGuests, guests));
}

/** The volumes that a removed or renamed service leaves behind get no more copies or backups. */
function lostDurability(before: App, after: App | undefined): string | undefined {
  const { id, durability: old } = before;
  if (!protectsData(old)) return undefined;
  // Without a volume there is no data yet. The settings stay protected, because a later image may bring one.
  const hasData = isStateful(before);
  if (after === undefined) return hasData ? `remove or rename ${id}, which has ${old.backup === undefined ? "copies" : "backups"}` : undefined;
  const current = hasData && !isStateful(after) ? undefined : after.durability;
  if (old.backup !== undefined) {
    if (!sameContent(old.backup, current?.backup)) return `turn off or change the backups of ${id}`;
    if (!sameContent(backupParameters(before), backupParameters(after)))
      return `change the DNS settings or extra hosts of ${id}, which its backups use`;
    if (hasData && after.instances < before.instances) return `scale ${id} down, which stops the backups of the instances that it loses`;
  }
  if (old.copies === 0) return undefined;
  if (current?.copies !== 1) return `turn off the copies of ${id}`;
  if (current.everySeconds > old.everySeconds) return `raise everySeconds for the copies of ${id}`;
  if (current.keep.hourly < old.keep.hourly || current.keep.daily < old.keep.daily) return `keep fewer snapshots in the copies of ${id}`;
  // One value gives up availability, and the other the latest writes.
  if (current.onHostLoss !== old.onHostLoss) return `change onHostLoss of ${id}`;
  // A longer lease delays the recovery, and a shorter one stops the instance in a brief outage.
  return old.onHostLoss === "recover" && current.leaseSeconds !== old.leaseSeconds ? `change leaseSeconds of ${id}` : undefined;
}

/** A token may promote one release. It may not change how all later ones are judged. */
export function weakensCanary({ canary: before }: App, { canary: after }: App): boolean {
  if (before === undefined) return false;
  if (after === undefined || after.instances > before.instances || after.maxErrorRate > before.maxErrorRate) return true;
  return (after.seconds ?? Infinity) < (before.seconds ?? Infinity);
}

export function protectsData(durability: Durability | undefined): durability is Durability {
  return durability !== undefined && (durability.backup !== undefined || durability.copies > 0);
}

export function hasCopies({ durability }: App): boolean {
  return durability !== undefined && durability.copies > 0;
}

/** The host of a copy must suit the service, and also the guests that share its volumes. */
function lostCopyHosts(before: App, after: App, oldGuests: readonly App[] = [], guests: readonly App[] = []): string | undefined {
  if (!hasCopies(before)) return undefined;
  const { id } = before;
  const [oldConstraints, constraints] = [before, after].map((app) => app.constraints.map(describeConstraint).sort());
  if (!sameContent(oldConstraints, constraints)) return `change the constraints of ${id}, which decide where its copies can be`;
  if (isStateful(before) && enlargesVolumes(before, after)) return `enlarge the volumes of ${id}, because its copies need as much disk`;
  const held = new Set([before, ...oldGuests].flatMap(hostRequirementsOf));
  for (const app of [after, ...guests]) {
    const added = hostRequirementsOf(app).find((requirement) => !held.has(requirement));
    if (added !== undefined) return `restrict the hosts for the copies of ${id}: ${app.id} would need ${added}`;
  }
  return undefined;
}

/** Not even the owner can change the role of existing volumes, or their names and types. */
function enlargesVolumes(before: App, after: App): boolean {
  const sizes = new Map(persistentVolumes(before).map(({ containerPath, persistent }) => [containerPath, persistent.size]));
  return persistentVolumes(after).some(({ containerPath, persistent }) => persistent.size > (sizes.get(containerPath) ?? 0));
}

/** Describes each rule of `agentRules`. */
function hostRequirementsOf({ constraints, networks }: App): string[] {
  return [
    ...constraints.map((constraint) => `the constraint ${describeConstraint(constraint)}`),
    ...(constraints.some(({ field }) => field === "@region" || field === "@zone") ? [] : ["the local region"]),
    ...networks.flatMap(({ name }) => (name === CLUSTER_NETWORK ? [`the network ${name}`] : [])),
  ];
}

/** One route with `tls` turns it on for the whole host name. If the name has no route left, a single rollback can publish it again. */
function lacksTls(published: readonly Published[] | undefined, restorable: readonly Published[] = []): boolean {
  const outcomes = published === undefined ? [...Map.groupBy(restorable, ({ app }) => app).values()] : [published];
  return outcomes.some((routes) => routes.every(({ route }) => route.tls === undefined));
}

/** A route that stays is compared when the rollback happens. A removed one is unknown by then. */
function weakeningByRollback(
  route: Route,
  routes: ReadonlyMap<string, Published>,
  restorable: ReadonlyMap<string, readonly Published[]>,
): string | undefined {
  const matched = new Set<App | undefined>();
  for (const key of [routeKey(route), ...fallbackKeysOf(route)]) {
    if (routes.has(key)) break;
    for (const { route: restored, app } of restorable.get(key) ?? []) {
      if (!matched.has(app) && !isAsStrict(restored, route)) return `a rollback of ${app!.id} would send its requests to the route ${key}`;
      matched.add(app);
    }
  }
  return undefined;
}

/** `before` had the route, and `after` has the same id. */
function weakeningOf(route: Route, before: App, after: App | undefined, routes: ReadonlyMap<string, Published>): string | undefined {
  const successor = routes.get(routeKey(route));
  const receiver = successor ?? fallbackKeysOf(route).flatMap((key) => routes.get(key) ?? [])[0];
  if (receiver !== undefined && !isAsStrict(receiver.route, route)) {
    return receiver === successor ? "it would admit other clients" : `its requests would go to the route ${routeKey(receiver.route)}`;
  }
  if (after === before) return undefined;
  // Otherwise the next change could give the service any route of the project.
  if (after !== undefined && !routesOf(after).some((each) => isAsStrict(each, route))) return `${after.id} would have no route with that protection`;
  for (const heir of new Set([after, successor?.app])) {
    for (const part of partsOf(route)) {
      const bypass = heir && bypassOf(part, before, heir);
      if (bypass !== undefined) return bypass;
    }
  }
  return undefined;
}

/** The routes that get the requests of a removed one, best match first. A wildcard gets them when the host name has lost its last route. */
export function fallbackKeysOf({ host, path = "" }: Route): string[] {
  if (host === undefined) return [];
  const paths = path.split("/").map((_, at, segments) => segments.slice(0, segments.length - at).join("/"));
  return [host, host.replace(/^[^.]+/, "*"), ANY_HOST].flatMap((name) => paths.map((prefix) => name + prefix));
}

/** Describes a way to `heir` that avoids the protection of `guarded`, and that `before` did not have. */
function bypassOf(guarded: RoutePart, before: App, heir: App): string | undefined {
  const earlier = new Map(entrancesOf(before).map(({ key, target }) => [key, target]));
  const entrances = entrancesOf(heir);
  const port = earlier.get(partKey(guarded));
  const guardedTargets = [port, entrances.find(({ key }) => key === partKey(guarded))?.target];
  // An entrance that led to the protected port already may follow it.
  const weaker = entrances.filter(({ key, protection }) => !isAsStrict(protection, guarded) && (port === undefined || earlier.get(key) !== port));
  const added = weaker.find(({ key, target }) => !earlier.has(key) || guardedTargets.includes(target));
  if (added !== undefined) return `${heir.id} could also be reached through ${added.description}`;
  const opening = hostOpeningOf(before, heir, port, guardedTargets);
  if (opening !== undefined) return `${heir.id} could also be reached through ${opening}`;
  // The next change would not know that the port was protected.
  const isVacated = port !== undefined && !entrances.some(({ target, protection }) => target === port && isAsStrict(protection, guarded));
  return isVacated && weaker[0] !== undefined ? `it would leave its port, and ${weaker[0].description} could then be pointed there` : undefined;
}

/** Every container can connect to a port of a host, even if it is not public. `port` is the protected port of `before`. */
function hostOpeningOf(before: App, heir: App, port: string | undefined, guardedTargets: readonly (string | undefined)[]): string | undefined {
  const open = mappingsOf(before).map(({ target }) => target);
  // The protected port was open in this way already, as it always is on the default bridge.
  if (isOnHostNetwork(before) || (port !== undefined && open.includes(port))) return undefined;
  if (isOnHostNetwork(heir)) return "the host's network";
  const isOpened = mappingsOf(heir).some(({ target, isPublic }) => !isPublic && (!open.includes(target) || guardedTargets.includes(target)));
  return isOpened ? "a host port" : undefined;
}

function mappingsOf(app: App): { readonly target: string; readonly isPublic: boolean }[] {
  if (usesHostNetwork(app)) return [];
  return app.ports.flatMap((port, index) => (port.hostPort === undefined ? [] : [{ target: targetAt(app, index), isPublic: port.public === true }]));
}

/** A redirect is no entrance. A public port is identified by its position among the public ones. */
function entrancesOf(app: App): Entrance[] {
  const routes = routesOf(app)
    .flatMap(partsOf)
    .flatMap((route) => {
      if (route.redirect !== undefined) return [];
      const key = partKey(route);
      return [{ key, description: `the route ${key}`, target: targetOf(app, route), protection: route }];
    });
  const targets = app.ports.flatMap((port, index) => (port.public ? [targetAt(app, index)] : []));
  return [...routes, ...targets.map((target, at) => ({ key: `public ${at}`, description: "a public port", target, protection: {} }))];
}
