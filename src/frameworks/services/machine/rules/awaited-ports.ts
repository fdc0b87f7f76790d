/** Decides which undeclared ports an update waits for. A service whose old instances listen on none is a worker, and waits for nothing. */
import { type App, usesHostNetwork } from "../../definitions/app.ts";
import { partsOf, routesOf } from "../../definitions/routes.ts";
import type { Instance } from "../instances/instance-state.ts";

/** Linux gives a program that asks for any port one from here on, so the next instance gets another. */
export const FIRST_EPHEMERAL_PORT = 32_768;

/**
 * The ports of the routes come first. Without any and without declared ports, the ports on which all old instances listen count: those
 * that the image exposes, or else all fixed ones. Returns undefined if there is nothing to wait for.
 */
export function awaitedPortsOf(app: App, old: readonly Instance[]): number[] | undefined {
  const servers = old.flatMap(({ record }) => (record.openPorts === undefined ? [] : [record]));
  if (servers.length === 0 || usesHostNetwork(app)) return undefined;
  const declared = app.ports.flatMap(({ protocol, containerPort }) => (protocol === "udp" ? [] : [containerPort]));
  const routed = routesOf(app)
    .flatMap(partsOf)
    .flatMap(({ port }) => (typeof port === "number" && !declared.includes(port) ? [port] : []));
  if (routed.length > 0) return [...new Set(routed)];
  if (declared.length > 0) return undefined;
  const common = servers[0]!.openPorts!.filter((port) => servers.every(({ openPorts }) => openPorts!.includes(port)));
  const exposed = common.filter((port) => servers[0]!.image?.ports.includes(port));
  return exposed.length > 0 ? exposed : common.filter((port) => port < FIRST_EPHEMERAL_PORT);
}

/** The checks of an instance decide by themselves when it can serve. */
export function lacksAwaitedPort({ app, record: { openPorts } }: Instance, awaited: readonly number[] | undefined): boolean {
  if (awaited === undefined || app.healthChecks.length + app.readinessChecks.length > 0 || usesHostNetwork(app)) return false;
  return openPorts === undefined || awaited.some((port) => !openPorts.includes(port));
}
