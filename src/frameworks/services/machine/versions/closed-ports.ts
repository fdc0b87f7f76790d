/**
 * Decides which versions of a service close their undeclared ports (19.6). One that release 0.9.0 stored has `opensAllPorts`. Scaling and
 * restarts copy the stored definition, and so keep that field. A document never has it.
 */
import type { App } from "../../definitions/app.ts";
import { isOnHostNetwork } from "../../definitions/isolation.ts";
import type { Service } from "../state.ts";

/** Once a definition on the host's network has closed the ports, a rollback or a relaunch of an earlier one does not open them again. */
export function withClosedPorts(app: App, service: Service | undefined): App {
  const closing = app.opensAllPorts === true ? lastClosingApp(service) : undefined;
  return closing === undefined ? app : { ...app, opensAllPorts: undefined, listenPorts: closing.listenPorts };
}

export function closesPorts(app: App): boolean {
  return app.opensAllPorts !== true && isOnHostNetwork(app);
}

export function lastClosingApp(service: Service | undefined): App | undefined {
  return [...(service?.versions.values() ?? [])].findLast(({ app }) => closesPorts(app))?.app;
}
