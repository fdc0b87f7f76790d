/** Derives the definition of a new service that starts with a snapshot of another. */
import { type App, type Port, usesHostNetwork } from "./app.ts";
import { parentOf } from "./ids.ts";

/** The result has one instance, and nothing that would take the original's clients or write to its backups. */
export function stagingAppOf(app: App, id: string): App {
  return {
    ...app,
    id,
    instances: 1,
    ports: app.ports.map((port) => stagingPortOf(app, port)),
    routes: (app.routes ?? app.labelRoutes) && [],
    labelRoutes: undefined,
    aliases: undefined,
    aliasGroups: undefined,
    links: parentOf(id) === parentOf(app.id) ? app.links : undefined,
    releaseStep: undefined,
    durability: undefined,
  };
}

/** A fixed host port could keep the original off the host of its copy. On the host's network it stays, because the program listens on it. */
function stagingPortOf(app: App, { public: _public, ...port }: Port): Port {
  if (usesHostNetwork(app) && port.hostPort !== 0) return port;
  return { ...port, hostPort: port.hostPort === undefined ? undefined : 0, servicePort: 0 };
}
