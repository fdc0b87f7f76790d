/** Keeps a deploy token from weakening the protections of its project. definitions/protections.ts decides what counts as that. */
import { MesarchError, type Project } from "../../../../sdk/index.ts";
import { printable } from "../../../../util/base/printable.ts";
import type { App } from "../../definitions/app.ts";
import { hasCopies, lostDurability, lostProtection, protectionInSecret, weakensCanary } from "../../definitions/protections.ts";
import { type Route, routeKey, routesOf } from "../../definitions/routes.ts";
import { secretName } from "../records.ts";
import { rollbackToAfter } from "./rollout-attempts.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";
import type { Proposed } from "./proposal.ts";

interface Change {
  readonly id: string;
  readonly after: App | undefined;
  readonly isAutomaticRollback: boolean;
  readonly proposed?: Proposed;
}

export function requireProtections(state: State, project: Project, proposals: readonly Proposed[]): void {
  const changes = proposals.map((proposed) => ({
    id: proposed.id,
    after: proposed.after,
    isAutomaticRollback: proposed.edit.rolledBack !== undefined,
    proposed,
  }));
  const lost = protectionLostBy(state, project, changes);
  if (lost !== undefined) throw refusal(project, lost);
}

/** The owner's other projects can use the secret too. `apply` stores all secrets each time, so an unchanged value is accepted. */
export function requireUnprotectedSecret(state: State, project: Project, name: string, value: Uint8Array): void {
  const stored = state.secrets.get(project.owner)?.get(secretName(name));
  if (stored !== undefined && Buffer.compare(stored, value) === 0) return;
  for (const app of liveApps(state, project, state.owners.idsOf(project.owner))) {
    const changed = protectionInSecret(app, name);
    if (changed !== undefined) throw refusal(project, changed);
  }
}

/** Returns what an automatic rollback restores. A token can make any rollout fail, so the protections of `current` must outlast that. */
export function withProtections(state: State, project: Project, earlier: App, current: App): App {
  const target = weakensCanary(current, earlier) ? { ...earlier, canary: current.canary } : earlier;
  const { durability, instances } = current;
  const holder = current.volumesFrom === undefined ? current : liveApps(state, project, [current.volumesFrom])[0];
  const placed = holder !== undefined && hasCopies(holder) ? { ...target, constraints: current.constraints } : target;
  const after = lostDurability(current, target) === undefined ? placed : { ...placed, durability, ...(durability?.backup && { instances }) };
  if (protectionLostBy(state, project, [{ id: target.id, after, isAutomaticRollback: true }]) === undefined) return after;
  const { routes, labelRoutes } = withPortsOf(target, current);
  return { ...after, routes, labelRoutes };
}

/** Gives `current` the networks and ports of `target`, and points its routes at them. The instances of `target` listen only there. */
function withPortsOf(target: App, current: App): App {
  const earlier = new Map(routesOf(target).map((route) => [routeKey(route), route]));
  const repoint = (route: Route): Route => {
    const old = earlier.get(routeKey(route));
    if (old === undefined || old.redirect !== undefined || route.redirect !== undefined) return route;
    // The port of one serves TLS, and that of the other does not.
    if ((old.tls === "passthrough") !== (route.tls === "passthrough")) return route;
    return { ...route, port: old.port, portIndex: old.portIndex, httpPort: old.httpPort, protocol: old.protocol };
  };
  return {
    ...current,
    networks: target.networks,
    ports: target.ports,
    routes: current.routes?.map(repoint),
    labelRoutes: current.labelRoutes?.map(repoint),
  };
}

function protectionLostBy(state: State, project: Project, changes: readonly Change[]): string | undefined {
  const byId = new Map(changes.map((change) => [change.id, change]));
  const before = liveApps(state, project, state.tree.subtree(project.id)).map((app) => {
    const change = byId.get(app.id);
    // Old instances keep their ports during a rollout, so returning to those ports opens nothing.
    return change?.isAutomaticRollback === true ? withPortsOf(change.after!, app) : app;
  });
  const after = new Map<string, App | undefined>(before.map((app) => [app.id, app]));
  for (const change of changes) after.set(change.id, change.after);
  const hosts = new Set(before.flatMap((app) => routesOf(app).flatMap(({ host }) => host ?? [])));
  const claims = [...hosts].flatMap((host) => state.features.flatMap((feature) => feature.routesOn?.(state, host) ?? []));
  const otherRoutes = claims.flatMap(({ serviceId, route }) => (after.has(serviceId) ? [] : [route]));
  const rollbackTargets = before.flatMap(({ id }) => {
    const [service, change] = [state.services.get(id)!, byId.get(id)];
    return change?.isAutomaticRollback === true ? [] : (service.versions.get(rollbackToAfter(state, service, change?.proposed) ?? "")?.app ?? []);
  });
  return lostProtection({ before, after: [...after.values()].filter((app) => app !== undefined), otherRoutes, rollbackTargets });
}

function liveApps(state: State, { owner }: Project, ids: Iterable<string>): App[] {
  const services = [...ids].flatMap((id) => state.services.get(id) ?? []);
  return services.filter((service) => service.record.owner.principal === owner && !isRemoving(service)).map((service) => currentVersion(service).app);
}

function refusal({ owner }: Project, what: string): MesarchError {
  return new MesarchError("refused", `a deploy token may not ${what}`, {
    remedy: `The project's owner '${printable(owner)}' or an admin can make this change.`,
  });
}
