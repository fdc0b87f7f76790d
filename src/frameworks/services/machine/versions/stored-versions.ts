/** Writes version records, in a form that release 0.9.0 also reads correctly if it takes over during an upgrade. older-records.ts reads them. */
import type { App } from "../../definitions/app.ts";
import type { Route } from "../../definitions/routes.ts";
import { keys, type VersionRecord } from "../records.ts";
import type { Service, State } from "../state.ts";
import { closesPorts } from "./closed-ports.ts";

export interface StoredVersion extends VersionRecord {
  /** `hostPathPolicy: auto` is stored outside the definition, because release 0.9.0 would treat it as `replace`. */
  readonly hasAutoPolicy?: true | undefined;
  /** Absent in older records, so a definition on the host's network that lacks it gets `opensAllPorts`. */
  readonly closesPorts?: true | undefined;
}

export function writeVersion(state: State, service: Service, record: VersionRecord): void {
  const { opensAllPorts: _opens, ...app } = withStoredRoutes(record.app);
  const hasAutoPolicy = app.hostPathPolicy === "auto" || undefined;
  const stored: StoredVersion = {
    ...record,
    app: { ...app, ...(hasAutoPolicy && { hostPathPolicy: undefined }) },
    hasAutoPolicy,
    closesPorts: closesPorts(record.app) || undefined,
  };
  state.put(service.record.owner.principal, keys.version(app.id, record.version), stored, { secret: true });
}

/**
 * Marks each route that rewrites responses, because older records have routes with `stripPrefix` that do not. The mark is on a wrapper,
 * so that release 0.9.0 does not show it as a field of the route.
 */
export function withStoredRoutes(app: App): App {
  return mapRoutes(app, (route) =>
    route.stripPrefix === true && route.rewriteResponses !== false ? ({ original: route, rewritesResponses: true } as Route) : route,
  );
}

export function mapRoutes(app: App, convert: (route: Route) => Route): App {
  const { routes, labelRoutes } = app;
  return { ...app, ...(routes && { routes: routes.map(convert) }), ...(labelRoutes && { labelRoutes: labelRoutes.map(convert) }) };
}
