/** Takes routes away from a service on an admin's request. */
import { type Route, routeKey } from "../../definitions/routes.ts";
import { change } from "../changes/commit.ts";
import { currentVersion, type State } from "../state.ts";

/** Stores a version without these routes, which restarts no instance. */
export function unpublish(state: State, id: string, routes: readonly Route[]): void {
  if (routes.length === 0) return;
  const { app } = currentVersion(state.services.get(id)!);
  const removed = new Set(routes.map(routeKey));
  const isKept = (route: Route): boolean => !removed.has(routeKey(route));
  const edited = { ...app, routes: app.routes?.filter(isKept), labelRoutes: app.labelRoutes?.filter(isKept) };
  change(state, { edits: [{ id, app: edited }] }, { force: true });
}
