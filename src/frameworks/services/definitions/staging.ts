/** Derives the definition of a new service that starts with a snapshot of another. */
import { type App, usesHostNetwork } from "./app.ts";
import { DEFAULT_LEASE_SECONDS } from "./durability.ts";

/** The result has one instance, and nothing that would take the original's clients or write to its backups. */
export function stagingAppOf(app: App, id: string): App {
  const { durability } = app;
  const ports = app.ports.map(({ public: _public, ...port }) => (usesHostNetwork(app) && port.hostPort !== 0 ? port : { ...port, servicePort: 0 }));
  return {
    ...app,
    id,
    instances: 1,
    ports,
    routes: (app.routes ?? app.labelRoutes) && [],
    labelRoutes: undefined,
    aliases: undefined,
    releaseStep: undefined,
    durability: durability && {
      copies: 1,
      everySeconds: durability.everySeconds,
      keep: durability.keep,
      onHostLoss: "wait",
      leaseSeconds: DEFAULT_LEASE_SECONDS,
    },
  };
}
