/** Assigns service ports, which load balancers listen on. */
import type { App } from "../../definitions/app.ts";
import { type Route, routeKey } from "../../definitions/routes.ts";
import type { State } from "../state.ts";

/** Marathon's range begins here. */
const FIRST_PORT = 10_000;
const LAST_PORT = 65_535;

/** Returns a function that replaces each 0 with the port that the service had in that position, or with a free one. It changes no state. */
export function servicePortAssigner(state: State, apps: readonly App[]): (app: App, before: App | undefined) => App {
  const requested = new Set(apps.flatMap(({ ports }) => ports.map(({ servicePort }) => servicePort)));
  let next = FIRST_PORT;
  const free = (): number => {
    while (state.servicePorts.has(next) || requested.has(next)) next++;
    return next > LAST_PORT ? 0 : next++;
  };
  return (app, before) => {
    const own = new Set(app.ports.map(({ servicePort }) => servicePort));
    if (!own.has(0)) return app;
    const ports = app.ports.map((port, index) => {
      const kept = before?.ports[index]?.servicePort ?? 0;
      return port.servicePort === 0 ? { ...port, servicePort: own.has(kept) ? free() : kept } : port;
    });
    return { ...app, ports };
  };
}

/** Completes the routes from labels with the service ports that were assigned. Of two equal routes, the first one stays. */
export function withServicePorts(app: App): App {
  if (app.labelRoutes === undefined) return app;
  const complete = (route: Route): Route => (route.publicPort === 0 ? { ...route, publicPort: app.ports[route.portIndex!]!.servicePort } : route);
  const routes = app.labelRoutes.map(complete).filter(({ publicPort }) => publicPort !== 0);
  return { ...app, labelRoutes: Array.from(Map.groupBy(routes, routeKey).values(), ([first]) => first!) };
}
