/** Translates the labels of marathon-lb into routes. It only warns, because a label has never been a reason to refuse a definition. */
import type { Field } from "../../common/documents/field.ts";
import type { App, Port } from "./app.ts";
import { limits } from "./limits.ts";
import { ANY_HOST, HTTP_PORTS, normalizeHost, normalizePath, type Route } from "./routes.ts";

const TRANSLATED = /^HAPROXY_(?:GROUP|\d{1,3}_(?:GROUP|ENABLED|VHOST|PATH|PORT|STICKY))$/;
/** These limit who may connect, or require encryption. Publishing their port without them would expose it. */
const RESTRICTIONS = ["AUTH", "BACKEND_NETWORK_ALLOWED_ACL", "BIND_ADDR", "SSL_CERT", "REDIRECT_TO_HTTPS"];
const TRUE = /^(?:true|t|yes|y)$/i;
const USE_ROUTES = "Use the field routes.";

/** @param field where warnings are reported. */
export function labelRoutesOf(app: App, field: Field): Route[] | undefined {
  const routes = app.routes === undefined ? app.ports.flatMap((port, index) => routesOfPort(app, port, index, field)) : [];
  const ignored = Object.keys(app.labels).filter((name) => name.startsWith("HAPROXY_") && (routes.length === 0 || !TRANSLATED.test(name)));
  const cause = app.routes === undefined ? "" : ", because the service has the field routes";
  if (ignored.length > 0) field.warn(`the ingress ignores ${listOf(ignored)}${cause}`, "Keep such labels only for a marathon-lb of your own.");
  const addresses = [app, ...app.ports].flatMap(({ labels }) => Object.keys(labels).filter((name) => name.startsWith("VIP_")));
  if (addresses.length > 0) field.warn(`no virtual address is created for ${listOf(addresses)}`, "Use the service's DNS name.");
  if (routes.length > limits.routes) field.warn(`only the first ${limits.routes} routes of the labels are published`, USE_ROUTES);
  return routes.length === 0 ? undefined : routes.slice(0, limits.routes);
}

function routesOfPort({ labels }: App, port: Port, portIndex: number, field: Field): Route[] {
  const prefix = `HAPROXY_${portIndex}_`;
  const label = (name: string): string | undefined => labels[prefix + name]?.trim();
  const skip = (name: string, reason: string): Route[] => {
    field.warn(`${prefix}${name} ${reason}`, USE_ROUTES);
    return [];
  };
  const isExternal = itemsOf(label("GROUP") ?? labels["HAPROXY_GROUP"]).includes("external");
  const isEnabled = TRUE.test(label("ENABLED") ?? "true");
  if (!isExternal || !isEnabled || port.protocol === "udp") return [];
  const restriction = RESTRICTIONS.find((name) => !["", "false"].includes(label(name)?.toLowerCase() ?? ""));
  if (restriction !== undefined) return skip(restriction, "cannot be enforced, so its port is not published");
  const path = normalizePath(label("PATH") ?? "");
  if (path === undefined) return skip("PATH", "is not a plain prefix, so its port is not published");
  const routes = itemsOf(label("VHOST")).flatMap((text): Route[] => {
    const host = normalizeHost(text);
    return host === undefined || host === ANY_HOST
      ? skip("VHOST", "has an invalid host name, which is not published")
      : [{ host, path: path || undefined, portIndex, ...(TRUE.test(label("STICKY") ?? "") && { sticky: true }) }];
  });
  const publicPort = Number(label("PORT") ?? port.servicePort);
  // The ingress would take a fixed host port away from an instance on its own host.
  const isTaken = HTTP_PORTS.includes(publicPort) || (publicPort !== 0 && publicPort === port.hostPort);
  if (Number.isInteger(publicPort) && publicPort >= 0 && publicPort <= 65_535 && !isTaken) return [...routes, { publicPort, portIndex }];
  field.warn(`the service port with index ${portIndex} is not published: it is invalid, 80, 443, or also a host port`, USE_ROUTES);
  return routes;
}

function itemsOf(list: string = ""): string[] {
  return list.split(",", limits.routes + 1).flatMap((item) => item.trim() || []);
}

function listOf(names: readonly string[]): string {
  return names.slice(0, 8).join(", ") + (names.length > 8 ? ", …" : "");
}
