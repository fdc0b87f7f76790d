/** Gives the rollbacks of a change the protections that they keep. definitions/rollback-protections.ts decides which those are. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { needsRestart } from "../../definitions/difference.ts";
import { lostProtection } from "../../definitions/protections.ts";
import { restoredApp } from "../../definitions/rollback-protections.ts";
import { claimedName, type Route, routeKey, routesOf } from "../../definitions/routes.ts";
import type { ChangeOptions } from "../../views.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { withTokenLimits } from "./project-protections.ts";
import type { Edit, Proposed } from "./proposal.ts";

const MAX_LISTED = 3;

/** Throws "conflict" if a rollback cannot keep a protection. */
export function withKeptProtections(state: State, edits: readonly Edit[], { project }: ChangeOptions): readonly Edit[] {
  const services = edits.flatMap(({ id, isRollback }) => (isRollback === true ? (state.services.get(id) ?? []) : []));
  const undone = new Map(services.filter((service) => !isRemoving(service)).map((service) => [service.record.id, service]));
  if (undone.size === 0) return edits;
  const currentRoutes = undone.values().flatMap((service) => routesOf(currentVersion(service).app));
  const returning = Map.groupBy(currentRoutes, claimedName);
  const otherRoutesOf = otherRoutesFinder(state, edits);
  return edits.map((edit) => {
    const service = undone.get(edit.id);
    if (service === undefined) return edit;
    const current = currentVersion(service).app;
    const names = new Set([...routesOf(current), ...routesOf(edit.app)].map(claimedName));
    const otherRoutes = otherRoutesOf(service, names);
    if (edit.app === undefined) {
      requireRemovable(current, otherRoutes);
      return edit;
    }
    const { app, kept } = restoredApp({
      current,
      target: project === undefined ? edit.app : withTokenLimits(state, project, edit.app, current),
      otherRoutes,
      returningRoutes: [...names].flatMap((name) => returning.get(name) ?? []),
      isAutomatic: edit.rolledBack !== undefined,
      hasVolumes: service.volumes.size > 0,
    });
    const note = kept.length === 0 ? "" : `. The rollback ${describeKept(kept)}`;
    const rolledBack = edit.rolledBack && { ...edit.rolledBack, message: edit.rolledBack.message + note };
    if (!needsRestart(edit.app, app)) return { ...edit, app, kept, rolledBack };
    // Its instances differ from the target's. The definition then decides the run version, so that a repetition finds the same one.
    return { ...edit, app, kept, rolledBack, runVersion: undefined, basedOn: edit.runVersion };
  });
}

export function keptWarnings(edits: readonly Edit[]): string[] {
  return edits.flatMap(({ id, kept = [] }) => (kept.length === 0 ? [] : [`${id}: the rollback ${describeKept(kept)}`])).slice(0, 50);
}

/** Throws if the protections that a rollback keeps are the only reason why it replaces no instance. */
export function requireEffect(changes: readonly Proposed[]): void {
  const blocked = changes.find(({ edit }) => edit.basedOn !== undefined);
  if (blocked === undefined || changes.some(({ action }) => action === "restart" || action === "stop")) return;
  const kept = listOf(blocked.edit.kept ?? []) || "the constraints that a deploy token may not change";
  throw new MesarchError("conflict", `${blocked.id} would run the same instances, because a rollback keeps ${kept}`, {
    remedy: "To change that, apply a file.",
  });
}

function describeKept(kept: readonly string[]): string {
  return `keeps ${listOf(kept)}. To change that, apply a file`;
}

function listOf(kept: readonly string[]): string {
  return kept.slice(0, MAX_LISTED).join(", ") + (kept.length > MAX_LISTED ? ` and ${kept.length - MAX_LISTED} more protections` : "");
}

/**
 * Cancelling a deployment removes the services that it created. Their volumes are kept for a time, and a route that returns to another
 * service keeps its protection there.
 */
function requireRemovable(app: App, otherRoutes: readonly Route[]): void {
  const taken = new Set(otherRoutes.map(routeKey));
  const routes = routesOf(app).filter((route) => !taken.has(routeKey(route)));
  const lost = lostProtection({ before: [{ ...app, routes, durability: undefined }], after: [], otherRoutes, rollbackTargets: [] });
  if (lost === undefined) return;
  throw new MesarchError("conflict", `a cancellation would remove ${app.id}, and may not ${lost}`, {
    remedy: "Apply a file that has only the services and protections that you still want.",
  });
}

/** The finder returns the routes that the owner's other services will have for some host names and public ports. */
function otherRoutesFinder(state: State, edits: readonly Edit[]): (service: Service, names: ReadonlySet<string>) => Route[] {
  const editedIds = new Set(edits.map(({ id }) => id));
  const edited = edits.flatMap(({ id, app }) => routesOf(app).map((route) => ({ serviceId: id, route })));
  const byName = Map.groupBy(edited, ({ route }) => claimedName(route));
  return ({ record }, names) =>
    [...names].flatMap((name) => {
      const claims = state.features.flatMap((feature) => feature.routesOn?.(state, name) ?? []);
      const staying = claims.filter(({ serviceId }) => !editedIds.has(serviceId));
      return [...staying, ...(byName.get(name) ?? [])].flatMap(({ serviceId, route }) => (serviceId === record.id ? [] : [route]));
    });
}
