/** The routes of a service, by which the ingress publishes its ports. */
import type { App, Port } from "./app.ts";

/** `secret` names a stored secret of the service's owner. It is no key of `secrets`, because changing those restarts instances. */
export type CertificateSource = "auto" | { readonly secret: string };

/** Has either `host` or `publicPort`. Without `port` and `portIndex`, it leads to the service's first port. */
export interface Route {
  readonly host?: string | undefined;
  /** Undefined for all paths. */
  readonly path?: string | undefined;
  /** With `passthrough`, the instances have the certificate, and the route is the only one of its host. */
  readonly tls?: CertificateSource | "passthrough" | undefined;
  /** In a route from labels, 0 is replaced with the service port when the definition is applied. */
  readonly publicPort?: number | undefined;
  /** The name of a port, or the number on which the program listens. */
  readonly port?: string | number | undefined;
  readonly portIndex?: number | undefined;
  /** With `tls: passthrough`: like `port`, for the host's plain HTTP requests. Without one, they are redirected to HTTPS. */
  readonly httpPort?: string | number | false | undefined;
  /** The addresses and ranges of the clients that may use it. */
  readonly allow?: readonly string[] | undefined;
  /** Like that of `tls`, it is a stored secret of the owner. It has the users and their passwords. */
  readonly basicAuth?: { readonly secret: string } | undefined;
  /** The route is meant to reach content that another route of the service protects. See route-bypasses.ts. */
  readonly open?: true | undefined;
  /** A host, or an origin with a scheme. Such a route leads to no port. */
  readonly redirect?: string | undefined;
  readonly stripPrefix?: true | undefined;
  /** With `stripPrefix`: the service's redirects and cookie paths do not get the prefix. */
  readonly rewriteResponses?: false | undefined;
  readonly sticky?: true | undefined;
  /** Both mean HTTP/2 without TLS. */
  readonly protocol?: "h2c" | "grpc" | undefined;
  /** Writes are faster, but a client may repeat one whose instance has dropped the connection. */
  readonly allowDuplicateWrites?: true | undefined;
}

/** The ingress needs these for HTTP and HTTPS. */
export const HTTP_PORTS: readonly number[] = [80, 443];

/** This host gets the HTTP requests for all names and addresses that have no routes of their own. */
export const ANY_HOST = "*";

export const PASSTHROUGH_REMEDY = "The ingress cannot see the paths of encrypted requests. Give one of the routes another host name.";

export function routesOf(app: App | undefined): readonly Route[] {
  return app?.routes ?? app?.labelRoutes ?? [];
}

/** The host name or public port, which belongs to one owner: `shop.example` or `port 5432`. */
export function claimedName({ host, publicPort }: Route): string {
  return host ?? `port ${publicPort}`;
}

/** Identifies a route in the cluster: `shop.example/api` or `port 5432`. */
export function routeKey(route: Route): string {
  return claimedName(route) + (route.path ?? "");
}

/** A route to one port of a service. */
export interface RoutePart extends Route {
  readonly isHttpPart?: true;
}

/** A route with `httpPort` leads to two ports. Any other route is its own only part. */
export function partsOf(route: Route): RoutePart[] {
  return route.httpPort ? [route, { ...route, port: route.httpPort, portIndex: undefined, isHttpPart: true }] : [route];
}

/** Identifies a part in the cluster, and across the versions of its service. */
export function partKey(part: RoutePart): string {
  return routeKey(part) + (part.tls === "passthrough" && part.isHttpPart !== true ? " (TLS)" : "");
}

/** Describes what the route does besides forwarding. */
export function featuresOf(route: Route): string[] {
  const { tls, httpPort, allow, basicAuth, open, redirect, stripPrefix, sticky, protocol, allowDuplicateWrites } = route;
  const features = [
    tls === "passthrough" ? "TLS passthrough" : undefined,
    httpPort ? `HTTP to port ${httpPort}` : undefined,
    allow && `allow ${allow.slice(0, 3).join(" ")}${allow.length > 3 ? ` and ${allow.length - 3} more` : ""}`,
    basicAuth && "basicAuth",
    open && "open",
    redirect && `redirect to ${redirect}`,
    stripPrefix && "stripPrefix",
    sticky && "sticky",
    protocol,
    allowDuplicateWrites && "allowDuplicateWrites",
  ];
  return features.filter((feature) => feature !== undefined);
}

/** Returns the index in `ports` of the TCP port to which the route leads, or -1. */
export function portIndexOf({ ports }: { readonly ports: readonly Partial<Port>[] }, { port, portIndex }: Route): number {
  return ports.findIndex(({ name, protocol, containerPort, hostPort, servicePort }, index) => {
    if (protocol === "udp") return false;
    if (port === undefined) return index === (portIndex ?? index);
    return port === name || port === (containerPort || hostPort || servicePort);
  });
}

/** An instance with an address of its own can be reached on ports that it does not declare. */
export function hasOwnAddress({ networks }: Pick<App, "networks">): boolean {
  return networks[0]?.mode === "container";
}

/** Accepts lower case only. The last label must begin with a letter, which excludes IP addresses and port numbers. */
export function isDomain(name: string): boolean {
  const labels = name.split(".");
  const isLabel = (label: string): boolean => /^[a-z0-9][a-z0-9-]{0,62}$/.test(label) && !label.endsWith("-");
  return name.length <= 253 && labels.every(isLabel) && /^[a-z]/.test(labels.at(-1)!);
}

/** Returns undefined if the text is neither a domain nor a wildcard. */
export function normalizeHost(text: string): string | undefined {
  const host = text.trim().toLowerCase().replace(/\.$/, "");
  return host === ANY_HOST || isDomain(host.replace(/^\*\./, "")) ? host : undefined;
}

/** Returns "" for the root, and undefined if the text is not a valid prefix. */
export function normalizePath(text: string): string | undefined {
  const path = text.replace(/\/$/, "");
  const [first, ...segments] = path.split("/");
  const isSegment = (segment: string): boolean => /^[\w.~-]+$/.test(segment) && segment !== "." && segment !== "..";
  return path.length <= 255 && first === "" && segments.every(isSegment) ? path : undefined;
}
