/** Compares routes by the clients that they admit, and by the content that they lead to. */
import { parseRange } from "../../routing/address-ranges.ts";
import { secretName } from "../machine/records.ts";
import type { App, Port } from "./app.ts";
import { isClosed } from "./closed-routes.ts";
import { partsOf, portIndexOf, type Route, type RoutePart } from "./routes.ts";

/** A list is compared with those of many other routes, so it is parsed only once. */
const parsedLists = new WeakMap<readonly string[], readonly string[]>();
/** The lists of one definition often repeat their ranges. */
const parsedRanges = new Map<string, string>();
/** Enough for two definitions with all the routes and ranges that they may have. */
const MAX_PARSED_RANGES = 4_096;

export function isProtected({ allow, basicAuth }: Route): boolean {
  return allow !== undefined || basicAuth !== undefined;
}

/** Whether `route` admits only clients that the other route admits. */
export function isAsStrict(route: Route, { allow, basicAuth }: Route): boolean {
  if (isClosed(route)) return true;
  if (basicAuth !== undefined && (route.basicAuth && secretName(route.basicAuth.secret)) !== secretName(basicAuth.secret)) return false;
  if (allow === undefined || allow === route.allow) return true;
  return route.allow !== undefined && containsAll(sortedPrefixes(allow), sortedPrefixes(route.allow));
}

/** The prefix of the paths that the program receives, in lower case, because some programs ignore the case. */
export function prefixOf({ path = "", stripPrefix }: Route): string {
  return stripPrefix === true ? "" : path.toLowerCase();
}

/** A path is also below itself. */
export function isBelow(path: string, prefix: string): boolean {
  return `${path}/`.toLowerCase().startsWith(`${prefix.toLowerCase()}/`);
}

/** The ports to which a route leads, as `targetAt` identifies them. */
export function portsOfRoute(app: App, route: Route): Set<string> {
  return new Set(route.redirect === undefined && !isClosed(route) ? partsOf(route).map((part) => targetOf(app, part)) : []);
}

export function targetOf(app: App, part: RoutePart): string {
  const index = portIndexOf(app, part);
  return index < 0 ? String(part.port) : targetAt(app, index);
}

/** Identifies the port on which the program listens. No route leads to a UDP port, so those are all alike. */
export function targetAt({ ports }: App, index: number): string {
  if (ports[index]!.protocol === "udp") return "udp";
  return String(ports[index]!.containerPort || ports[index]!.hostPort || `index ${index}`);
}

/** Whether two versions mean the same port. */
export function isSamePort(a: Port, b: Port): boolean {
  return (["name", "containerPort", "hostPort"] as const).some((field) => Boolean(a[field]) && a[field] === b[field]);
}

function sortedPrefixes(allow: readonly string[]): readonly string[] {
  if (parsedRanges.size > MAX_PARSED_RANGES) parsedRanges.clear();
  return parsedLists.getOrInsertComputed(allow, () => allow.map((range) => parsedRanges.getOrInsertComputed(range, bitsOf)).sort());
}

function bitsOf(range: string): string {
  const { family, prefix } = parseRange(range)!;
  return [family, prefix].join(":");
}

/** In sorted lists, a range comes directly before the ranges that it contains, so one pass over both is enough. */
function containsAll(outer: readonly string[], inner: readonly string[]): boolean {
  let at = 0;
  return inner.every((prefix) => {
    while (at < outer.length && prefix !== outer[at] && !prefix.startsWith(outer[at]!)) at += 1;
    return at < outer.length;
  });
}
