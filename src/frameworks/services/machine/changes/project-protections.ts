/** Keeps a deploy token from weakening the protections of its project. definitions/protections.ts decides what counts as that. */
import { MesarchError, type Project } from "../../../../sdk/index.ts";
import { printable } from "../../../../util/base/printable.ts";
import type { App } from "../../definitions/app.ts";
import { hasCopies, lostDataProtection, lostProtection, protectionInSecret, protectsData, weakensCanary } from "../../definitions/protections.ts";
import { routesOf } from "../../definitions/routes.ts";
import { secretName } from "../records.ts";
import { rollbackToAfter } from "./rollout-attempts.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";
import { latestRemovalOf } from "../volumes/kept-volumes.ts";
import type { Proposed } from "./proposal.ts";

/** An automatic rollback needs no check, because it keeps the protections, and may return to the ports that old instances still use. */
export function requireProtections(state: State, project: Project, proposals: readonly Proposed[]): void {
  if (proposals.some(({ edit }) => edit.rolledBack !== undefined)) return;
  const lost = protectionLostBy(state, project, proposals) ?? keptProtectionLostBy(state, project, proposals);
  if (lost !== undefined) throw tokenRefusal(project, lost);
}

/** The owner's other projects can use the secret too. `apply` stores all secrets each time, so an unchanged value is accepted. */
export function requireUnprotectedSecret(state: State, project: Project, name: string, value: Uint8Array): void {
  const stored = state.secrets.get(project.owner)?.get(secretName(name));
  if (stored !== undefined && Buffer.compare(stored, value) === 0) return;
  for (const app of liveApps(state, project, state.owners.idsOf(project.owner))) {
    const changed = protectionInSecret(app, name);
    if (changed !== undefined) throw tokenRefusal(project, changed);
  }
}

/** A token can make any rollout fail. So its rollbacks also keep the settings that only it may not change, beside the protections. */
export function withTokenLimits(state: State, project: Project, target: App, current: App): App {
  const holder = current.volumesFrom === undefined ? current : liveApps(state, project, [current.volumesFrom])[0];
  return {
    ...target,
    ...(weakensCanary(current, target) && { canary: current.canary }),
    ...(holder !== undefined && hasCopies(holder) && { constraints: current.constraints }),
    ...(current.durability?.backup !== undefined && { instances: Math.max(current.instances, target.instances) }),
  };
}

function protectionLostBy(state: State, project: Project, changes: readonly Proposed[]): string | undefined {
  const byId = new Map(changes.map((change) => [change.id, change]));
  const before = liveApps(state, project, state.tree.subtree(project.id));
  const after = new Map<string, App | undefined>(before.map((app) => [app.id, app]));
  for (const change of changes) after.set(change.id, change.after);
  const hosts = new Set(before.flatMap((app) => routesOf(app).flatMap(({ host }) => host ?? [])));
  const claims = [...hosts].flatMap((host) => state.features.flatMap((feature) => feature.routesOn?.(state, host) ?? []));
  const otherRoutes = claims.flatMap(({ serviceId, route }) => (after.has(serviceId) ? [] : [route]));
  const rollbackTargets = before.flatMap(({ id }) => {
    const service = state.services.get(id)!;
    return service.versions.get(rollbackToAfter(state, service, byId.get(id)) ?? "")?.app ?? [];
  });
  return lostProtection({ before, after: [...after.values()].filter((app) => app !== undefined), otherRoutes, rollbackTargets });
}

/** A service that is defined again is compared with the definition that its kept volumes had. */
function keptProtectionLostBy(state: State, { owner }: Project, changes: readonly Proposed[]): string | undefined {
  for (const { id, after, edit } of changes) {
    const service = state.services.get(id);
    const kept = service === undefined || isRemoving(service) ? latestRemovalOf(state, id, owner)?.record.app : undefined;
    if (after === undefined || kept === undefined || !protectsData(kept.durability)) continue;
    if (edit.restores === undefined) return `start ${id} without its kept volumes, which have copies or backups`;
    const guests = changes.flatMap((change) => (change.after?.volumesFrom === id ? [change.after] : []));
    // The definitions of its earlier guests are not kept. Only their constraints could rule out the host of a copy.
    const earlierGuests = guests.map((guest) => ({ ...guest, constraints: [] }));
    const lost = lostDataProtection(kept, after, earlierGuests, guests);
    if (lost !== undefined) return lost;
  }
  return undefined;
}

function liveApps(state: State, { owner }: Project, ids: Iterable<string>): App[] {
  const services = [...ids].flatMap((id) => state.services.get(id) ?? []);
  return services.filter((service) => service.record.owner.principal === owner && !isRemoving(service)).map((service) => currentVersion(service).app);
}

export function tokenRefusal({ owner }: Project, what: string): MesarchError {
  return new MesarchError("refused", `a deploy token may not ${what}`, {
    remedy: `The project's owner '${printable(owner)}' or an admin can make this change.`,
  });
}
