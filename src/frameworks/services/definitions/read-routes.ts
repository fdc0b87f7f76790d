/** Reads the field `routes`. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, usesHostNetwork } from "./app.ts";
import { limits } from "./limits.ts";
import { HTTP_FEATURES, readAllow, readHttpFeatures } from "./read-route-features.ts";
import { refuseDuplicates } from "./read-values.ts";
import { hasOwnAddress, HTTP_PORTS, normalizeHost, normalizePath, PASSTHROUGH_REMEDY, portIndexOf, type Route, routeKey } from "./routes.ts";

type Networking = Pick<App, "networks" | "ports">;

const PORT = { min: 1, max: 65_535 } as const;
const NO_SUCH_PORT = "leads to no TCP port of the service";
const FIELDS = ["host", "path", "tls", "publicPort", "port", "portIndex"];

export function readRoutes(field: Field | undefined, networking: Networking): Route[] | undefined {
  if (field === undefined) return undefined;
  if (field.node.kind !== "list" || field.node.items.some(({ kind }) => kind !== "object")) {
    field.refuse("is not a list of routes", "Write it like [{ host: shop.example }].");
  }
  const entries = field.list(limits.routes);
  const routes = entries.map((entry) => entry.object((fields) => readRoute(fields, networking)));
  refuseDuplicates(entries, routes.map(routeKey), "route");
  for (const { host } of routes.filter(({ tls }) => tls === "passthrough")) {
    const other = entries[routes.findIndex((route) => route.host === host && route.tls !== "passthrough")];
    other?.refuse(`cannot share ${host} with a route that has tls: passthrough`, PASSTHROUGH_REMEDY);
  }
  return routes;
}

function readRoute(fields: Fields, networking: Networking): Route {
  // Ignoring a misspelled `path` or `tls` would expose more than the user intends.
  const known = [...FIELDS, "httpPort", "allow", "open", ...HTTP_FEATURES];
  fields.ignore(...known);
  for (const name of fields.unknownNames()) fields.get(name)?.refuse("is not a field of a route", `Use ${known.join(", ")}.`);
  const source = fields.get("publicPort") === undefined ? readHttpSource(fields) : readTcpSource(fields);
  const open = fields.get("open")?.boolean() || undefined;
  if (source.tls === "passthrough") return { ...source, ...readPassthrough(fields, networking), ...(open && { open }) };
  fields.get("httpPort")?.refuse("needs tls: passthrough", "Use port instead.");
  const features = { allow: readAllow(fields.get("allow")), open, ...(source.host !== undefined && readHttpFeatures(fields, source)) };
  const given: Route = Object.fromEntries(Object.entries(features).filter(([, value]) => value !== undefined));
  return { ...source, ...(given.redirect === undefined && readTarget(fields, networking)), ...given };
}

function readHttpSource(fields: Fields): Route {
  const hostField = fields.nonEmpty("host") ?? fields.self.refuse("needs a host or a publicPort", "Add host for HTTP, or publicPort for TCP.");
  const host =
    normalizeHost(hostField.string()) ??
    hostField.refuse("is not a valid host name", "Use a name such as shop.example or *.shop.example, in ASCII, without a scheme, port or path.");
  const pathField = fields.nonEmpty("path");
  const path = normalizePath(pathField?.string() ?? "");
  if (path === undefined) pathField?.refuse("is not a valid path prefix", "Use a path such as /api/v1, of letters, digits and . _ ~ -");
  return { host, path: path || undefined, tls: readTls(fields.get("tls"), host) };
}

function readTls(field: Field | undefined, host: string): Route["tls"] {
  if (field === undefined) return undefined;
  if (field.node.kind === "object") return field.object((fields) => ({ secret: fields.require("secret").string(255) }));
  if (field.string() === "false") return undefined;
  if (field.string() === "passthrough") return "passthrough";
  if (field.string() !== "auto") {
    field.refuse("must name a source of the certificate", "Use auto, { secret: NAME }, or passthrough if the service has the certificate.");
  }
  if (host.startsWith("*")) field.refuse("cannot be auto for a wildcard", "Store a certificate as a secret, and use { secret: NAME }.");
  return "auto";
}

/** The ports default to those that clients know as 443 and 80. */
function readPassthrough(fields: Fields, networking: Networking): Route {
  const hasPath = normalizePath(fields.nonEmpty("path")?.string() ?? "") !== "";
  for (const name of [...(hasPath ? ["path"] : []), ...HTTP_FEATURES]) {
    const remedy = "Let the service do that itself, or use tls: auto and its HTTP port.";
    fields.get(name)?.refuse("cannot be combined with tls: passthrough, because the ingress cannot read the encrypted requests", remedy);
  }
  const target = readTarget(fields, networking, portKnownAs(443, networking));
  const httpPort = readHttpPort(fields.nonEmpty("httpPort"), networking, target);
  const allow = readAllow(fields.get("allow"));
  return { ...target, ...(httpPort !== undefined && { httpPort }), ...(allow && { allow }) };
}

function readHttpPort(field: Field | undefined, networking: Networking, target: Route): Route["httpPort"] {
  if (field?.string() === "false") return false;
  const port = field === undefined ? portKnownAs(80, networking) : readPort(field);
  if (port === undefined) return undefined;
  if (!isReachable(networking, { port })) field?.refuse(NO_SUCH_PORT, portRemedy(networking));
  const index = portIndexOf(networking, target);
  if (port !== target.port && (index < 0 || index !== portIndexOf(networking, { port }))) return port;
  return field?.refuse("is also the port for TLS", "Set port to the port on which the program serves HTTPS.");
}

function portKnownAs(number: number, { ports }: Networking): number | undefined {
  const tcp = ports.filter(({ protocol }) => protocol !== "udp");
  const port = tcp.find(({ hostPort, servicePort }) => [hostPort, servicePort].includes(number)) ?? tcp.find((each) => each.containerPort === number);
  return port && (port.containerPort || port.hostPort || port.servicePort);
}

function readTcpSource(fields: Fields): Route {
  for (const name of ["host", "path", "tls", ...HTTP_FEATURES]) {
    fields.get(name)?.refuse("cannot be combined with publicPort, which forwards TCP unchanged", "Remove one of them, or use two routes.");
  }
  const field = fields.require("publicPort");
  const publicPort = field.integer(PORT);
  if (HTTP_PORTS.includes(publicPort)) field.refuse("is reserved for the routes of host names", "Use host instead, or another port.");
  return { publicPort };
}

function readTarget(fields: Fields, networking: Networking, defaultPort?: number): Route {
  const portField = fields.nonEmpty("port");
  const indexField = fields.get("portIndex");
  if (portField !== undefined) indexField?.refuse("cannot be combined with port", "Remove one of them.");
  const port = (portField && readPort(portField)) ?? (indexField === undefined ? defaultPort : undefined);
  const target = { port, portIndex: indexField?.integer({ max: limits.ports }) };
  return isReachable(networking, target) ? target : (portField ?? indexField ?? fields.self).refuse(NO_SUCH_PORT, portRemedy(networking));
}

function readPort(field: Field): string | number {
  return /^\d+$/.test(field.string()) ? field.integer(PORT) : field.string(63);
}

function isReachable(networking: Networking, target: Route): boolean {
  return portIndexOf(networking, target) >= 0 || (typeof target.port === "number" && hasOwnAddress(networking));
}

function portRemedy(networking: Networking): string {
  if (hasOwnAddress(networking)) return "Set port to the number on which the program listens.";
  if (usesHostNetwork(networking)) return "Let the program listen on $PORT0 and leave port out, or name an entry of portDefinitions.";
  return "List the port in container.portMappings, or use the network cluster.";
}
