/** Computes a service's entry in the routing table. */
import { isIp } from "../../../../../core/model/network/host-port.ts";
import type { Backend, HttpRoute, Pool, RoutedService } from "../../../../routing/table.ts";
import { type App, usesHostNetwork } from "../../../definitions/app.ts";
import { hasOwnAddress, partKey, partsOf, portIndexOf, type Route, type RoutePart, routesOf } from "../../../definitions/routes.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { isUnverified } from "../../../machine/instances/listing.ts";
import type { DescribedOrphan } from "../../../machine/instances/orphan-state.ts";
import { mayServe, orphansOf, ownedOrphans, withTraffic } from "../../../machine/instances/orphan-traffic.ts";
import { parseTaskId, predatesRestore } from "../../../machine/instances/task-ids.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";
import { isInEffect } from "./claims.ts";
import { namesOfOthers } from "./grants.ts";
import { backendId } from "./ingresses.ts";
import { usersOf } from "./password-files.ts";
import { getsTraffic } from "../../../machine/instances/primary.ts";
import { RoutingState } from "./routing-state.ts";
import { isBackend } from "./reach.ts";

const REDIRECTS = "redirects";

export function routedService(state: State, id: string): RoutedService | undefined {
  const { claimsByService } = state.of(RoutingState);
  const inEffect = claimsByService.get(id)?.flatMap((claim) => (isInEffect(state, claim) ? partsOf(claim.route) : []));
  if (inEffect === undefined) return undefined;
  const service = state.services.get(id)!;
  const owner = service.record.owner.principal;
  const orphans = withTraffic(state, id, ownedOrphans(state, id, owner));
  const poolOf = ([name, routes]: [string, RoutePart[]]): Pool => ({
    name,
    httpRoutes: routes.flatMap((route) => (route.host === undefined ? [] : [httpRouteOf(state, owner, route)])),
    tcpPorts: routes.flatMap(({ publicPort }) => publicPort ?? []),
    ...allowedPorts(routes),
    backends:
      name === REDIRECTS
        ? []
        : [
            ...backendsOf(state, service, routes),
            ...orphans.flatMap((orphan) => orphanBackend(orphan, currentVersion(service).app, routes[0]!) ?? []),
          ],
    ...(service.primary && { isPrimary: true }),
  });
  const unverified = [...service.instances.values()].filter((each) => isUnverified(state, each)).map(({ record }) => backendId(record.taskId));
  return { owner, pools: Array.from(Map.groupBy(inEffect, poolName), poolOf), ...(unverified.length > 0 && { unverified }) };
}

function httpRouteOf(state: State, owner: string, route: RoutePart): HttpRoute {
  const { host = "", path = "/", allow, basicAuth, redirect, stripPrefix, sticky, protocol, allowDuplicateWrites } = route;
  const users = basicAuth && usersOf(state, owner, basicAuth.secret);
  const except = namesOfOthers(state, owner, host);
  return {
    host,
    path,
    tls: state.of(RoutingState).names.get(host)!.tls !== undefined,
    ...(route.tls === "passthrough" && { passthrough: route.isHttpPart ? "http" : "tls" }),
    ...(allow && { allow }),
    ...(users && (users.ok ? { users: users.value } : { allow: [] })),
    ...(redirect !== undefined && { redirect }),
    ...(stripPrefix && { stripPrefix }),
    ...(stripPrefix && route.rewriteResponses !== false && { rewritesResponses: true }),
    ...(sticky && { sticky }),
    ...(protocol && { h2c: true }),
    ...(allowDuplicateWrites && { allowDuplicateWrites }),
    ...(except.length > 0 && { except }),
  };
}

function allowedPorts(routes: readonly Route[]): Pick<Pool, "allowByPort"> {
  const entries = routes.flatMap(({ publicPort, allow }) => (publicPort === undefined || allow === undefined ? [] : [[publicPort, allow] as const]));
  return entries.length === 0 ? {} : { allowByPort: Object.fromEntries(entries) };
}

/** Returns the backend ids of the instances with this service id that serve, and were launched before a restore. */
export function survivorsOf(state: State, id: string): string[] {
  const listed = [...(state.services.get(id)?.instances.values() ?? [])].filter(getsTraffic);
  const taskIds = [...listed, ...orphansOf(state, id).filter(mayServe)].map(({ record }) => record.taskId);
  return taskIds.filter((taskId) => predatesRestore(state, parseTaskId(taskId).uuid)).map(backendId);
}

function poolName({ port, portIndex, redirect, protocol, tls, isHttpPart }: RoutePart): string {
  if (redirect !== undefined) return REDIRECTS;
  const prefix = (tls === "passthrough" && !isHttpPart ? "tls-" : "") + (protocol === undefined ? "" : "h2c-");
  if (port !== undefined) return `${prefix}port-${port}`;
  return prefix + (portIndex === undefined ? "default" : `index-${portIndex}`);
}

/** An update may move the program to another port, so an old instance keeps the port that the route last had for its version. */
function backendsOf(state: State, { versions, instances }: Service, routes: readonly RoutePart[]): Backend[] {
  const keys = new Set(routes.map(partKey));
  const isSame = (route: RoutePart): boolean => route.redirect === undefined && keys.has(partKey(route));
  const byRunVersion = new Map(versions.values().map(({ runVersion, app }) => [runVersion, routesOf(app).flatMap(partsOf).find(isSame)]));
  return [...instances.values()]
    .filter((each) => isBackend(state, each))
    .flatMap((each) => backendOf(each, byRunVersion.get(each.record.runVersion) ?? routes[0]!) ?? []);
}

function backendOf(instance: Instance, route: Route): Backend | undefined {
  const { app, addresses, record } = instance;
  const { host, hostAddress, hostPorts } = record.launch!;
  const index = portIndexOf(app, route);
  const hostPort = hostPorts[index];
  // An agent may advertise a name. A task on the host's network still reports the agent's address as its own.
  if (typeof hostPort === "number") return backendAt(record.taskId, [hostAddress, host, usesHostNetwork(app) ? addresses[0] : undefined], hostPort);
  const port = app.ports[index]?.containerPort ?? route.port;
  return hasOwnAddress(app) && typeof port === "number" ? backendAt(record.taskId, addresses, port) : undefined;
}

/** The orphan's version may have moved the program to another port. The port with the same position and name then counts. */
function orphanBackend({ record: { taskId, launch }, addresses }: DescribedOrphan, current: App, route: Route): Backend | undefined {
  const { host, mode, ports } = launch;
  const position = portIndexOf(current, route);
  const successor = ports[position]?.name === current.ports[position]?.name ? ports[position] : undefined;
  const { hostPort, containerPort = route.port } = ports[portIndexOf({ ports }, route)] ?? successor ?? {};
  if (hostPort !== undefined) return backendAt(taskId, [host, mode === "host" ? addresses[0] : undefined], hostPort);
  return mode === "container" && typeof containerPort === "number" ? backendAt(taskId, addresses, containerPort) : undefined;
}

function backendAt(taskId: string, candidates: readonly (string | undefined)[], port: number): Backend | undefined {
  const address = candidates.find((each) => each !== undefined && isIp(each));
  return address === undefined ? undefined : { id: backendId(taskId), address, port };
}
