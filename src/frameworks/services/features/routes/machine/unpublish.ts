/**
 * Takes routes away from their owner on an admin's request.
 *
 * The stored versions are changed in place. So no limit or rollout of the owner can prevent it, and no rollback brings a route back.
 */
import type { App } from "../../../definitions/app.ts";
import { type Route, routeKey, routesOf } from "../../../definitions/routes.ts";
import { addVersion, storedBytes } from "../../../machine/changes/catalog.ts";
import { writeVersion } from "../../../machine/versions/stored-versions.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { recordEvent } from "../../../machine/history/history.ts";
import { saveRemoval } from "../../../machine/volumes/removals.ts";
import { indexRoutes } from "./claims.ts";

/** @param id that of a service, which may have been removed. */
export function unpublish(state: State, id: string, isWithdrawn: (principal: string, route: Route) => boolean): void {
  const service = state.services.get(id);
  if (service !== undefined) unpublishService(state, service, (route) => isWithdrawn(service.record.owner.principal, route));
  for (const { record } of [...state.volumes.removalsById.get(id)]) {
    const app = without(record.app, (route) => isWithdrawn(record.owner.principal, route));
    if (app !== record.app) saveRemoval(state, { ...record, app });
  }
}

function unpublishService(state: State, service: Service, isWithdrawn: (route: Route) => boolean): void {
  const published = routesOf(currentVersion(service).app).filter(isWithdrawn);
  for (const { bytes: _bytes, ...version } of [...service.versions.values()]) {
    const app = without(version.app, isWithdrawn);
    if (app === version.app) continue;
    addVersion(state, service, { ...version, app }, storedBytes(app));
    writeVersion(state, service, { ...version, app });
  }
  if (published.length === 0) return;
  indexRoutes(state, service);
  recordEvent(state, service, { kind: "rollout", message: `an admin has withdrawn ${published.map(routeKey).join(", ")}` });
  state.dirty.add(service);
}

function without(app: App, isWithdrawn: (route: Route) => boolean): App {
  if (!routesOf(app).some(isWithdrawn)) return app;
  const isKept = (route: Route): boolean => !isWithdrawn(route);
  return { ...app, routes: app.routes?.filter(isKept), labelRoutes: app.labelRoutes?.filter(isKept) };
}
