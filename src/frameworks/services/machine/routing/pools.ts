/** Computes a service's entry in the routing table. */
import { isIp } from "../../../../core/model/host-port.ts";
import type { Backend, Pool, RoutedService } from "../../../routing/table.ts";
import { usesHostNetwork } from "../../definitions/app.ts";
import { hasOwnAddress, portIndexOf, type Route, routeKey, routesOf } from "../../definitions/routes.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isListed } from "../instances/listing.ts";
import type { Service, State } from "../state.ts";
import { isInEffect } from "./claims.ts";
import { backendId } from "./ingresses.ts";

export function routedService(state: State, id: string): RoutedService | undefined {
  const { claimsByService, names } = state.routing;
  const inEffect = claimsByService.get(id)?.flatMap((claim) => (isInEffect(state, claim) ? [claim.route] : []));
  if (inEffect === undefined) return undefined;
  const poolOf = ([name, routes]: [string, Route[]]): Pool => ({
    name,
    httpRoutes: routes.flatMap(({ host, path = "/" }) => (host === undefined ? [] : [{ host, path, tls: names.get(host)!.tls !== undefined }])),
    tcpPorts: routes.flatMap(({ publicPort }) => publicPort ?? []),
    backends: backendsOf(state.services.get(id)!, routes),
  });
  return { pools: Array.from(Map.groupBy(inEffect, poolName), poolOf) };
}

function poolName({ port, portIndex }: Route): string {
  if (port !== undefined) return `port-${port}`;
  return portIndex === undefined ? "default" : `index-${portIndex}`;
}

/** An update may move the program to another port, so an old instance keeps the port that the route last had for its version. */
function backendsOf({ versions, instances }: Service, routes: readonly Route[]): Backend[] {
  const keys = new Set(routes.map(routeKey));
  const byRunVersion = new Map(versions.values().map(({ runVersion, app }) => [runVersion, routesOf(app).find((each) => keys.has(routeKey(each)))]));
  return [...instances.values()].filter(isListed).flatMap((each) => backendOf(each, byRunVersion.get(each.record.runVersion) ?? routes[0]!) ?? []);
}

function backendOf(instance: Instance, route: Route): Backend | undefined {
  const { app, addresses, record } = instance;
  const { host, hostAddress, hostPorts } = record.launch!;
  const at = (candidates: readonly (string | undefined)[], port: number): Backend | undefined => {
    const address = candidates.find((each) => each !== undefined && isIp(each));
    return address === undefined ? undefined : { id: backendId(instance), address, port };
  };
  const index = portIndexOf(app, route);
  const hostPort = hostPorts[index];
  // An agent may advertise a name. A task on the host's network still reports the agent's address as its own.
  if (typeof hostPort === "number") return at([hostAddress, host, usesHostNetwork(app) ? addresses[0] : undefined], hostPort);
  const port = app.ports[index]?.containerPort ?? route.port;
  return hasOwnAddress(app) && typeof port === "number" ? at(addresses, port) : undefined;
}
