/**
 * The entries of HAProxy's maps that lead a request to its route.
 *
 * The value of a plain route is its backend. That of a route with features has all of them, so one command changes them together:
 *
 *     shop.example/         |slot-0|13
 *     shop.example/admin/   |slot-0||9f3c…|KEY|41d7…
 *
 * There, 9f3c… and 41d7… name the lists of its addresses and users; see access-lists.ts. Either kind of value begins with `!` if the
 * route allows duplicate writes, so that a plain route stays as cheap with that option.
 *
 * The map `passthrough` has the hosts whose TLS connections go to a backend unchanged, with the allowed addresses if there is a list:
 *
 *     blog.example          tls-1|9f3c…
 *
 * A key of `prefixes` such as `/app|/app/` matches the start of `PREFIX|PATH/` if the path has that prefix.
 */
import { hash } from "node:crypto";
import { type HttpRoute, isProtected } from "../frameworks/routing/table.ts";
import { type AccessList, addressList, userList } from "./access-lists.ts";

/** The fields of a value, in order. Each follows a `|`, and is empty if it does not apply. */
export const ROUTE_FIELDS = [
  "backend",
  "length",
  "allow",
  "key",
  "users",
  "hashes",
  "redirect",
  "prefix",
  "cookie",
  "h2c",
  "except",
  "rewrites",
] as const;
/** As `allow`, it closes a route. No backend has this name. */
export const CLOSED = "closed";
export const ONE_STEP_MARK = "!";

export interface PlacedRoute {
  readonly route: HttpRoute;
  /** Undefined for a redirect, and if its pool has no slot. */
  readonly backend: string | undefined;
  /** Identifies the pool on all ingresses. */
  readonly poolKey: string;
}

type RouteMaps = Record<"routes" | "passthrough" | "hosts" | "protected" | "reserved" | "prefixes", Map<string, string>>;

const keyOf = ({ host, path }: HttpRoute): string => (path === "/" ? `${host}/` : `${host}${path}/`);

/** The value of the field `allow`. */
export const allowValue = (ranges: readonly string[]): string => (ranges.length === 0 ? CLOSED : addressList(ranges).id);

/** The lists that the values of a route name. */
export function listsOf({ allow, users }: HttpRoute): AccessList[] {
  return [...(allow === undefined ? [] : [addressList(allow)]), ...(users === undefined ? [] : [userList(users.digests)])];
}

export function routeMaps(placed: readonly PlacedRoute[]): RouteMaps {
  const maps: RouteMaps = {
    routes: new Map(),
    passthrough: new Map(),
    hosts: new Map(),
    protected: new Map(),
    reserved: new Map(),
    prefixes: new Map(),
  };
  const longestProtected = new Map<string, number>();
  for (const { route } of placed) {
    if (!isProtected(route)) continue;
    const key = keyOf(route);
    maps.protected.set(key.toLowerCase(), String(key.length));
    longestProtected.set(route.host, Math.max(key.length, longestProtected.get(route.host) ?? 0));
  }
  for (const each of placed) {
    const { host, path, tls, passthrough, allow, rewritesResponses, except = [] } = each.route;
    const key = keyOf(each.route);
    if (passthrough === "tls") {
      maps.passthrough.set(host, `${each.backend ?? CLOSED}|${allow === undefined ? "" : allowValue(allow)}`);
      if (!maps.routes.has(key)) maps.hosts.set(host, "https");
    } else {
      const value = valueOf(each, key.length < (longestProtected.get(host) ?? 0) ? key.length : undefined);
      maps.routes.set(key, each.route.allowDuplicateWrites ? ONE_STEP_MARK + value : value);
      maps.hosts.set(host, tls ? "https" : "http");
    }
    if (rewritesResponses) maps.prefixes.set(`${path}|${path}/`, "1");
    for (const name of except) {
      if (host === "*") maps.reserved.set(`.${name}`, "1");
      else if (!maps.hosts.has(name)) maps.hosts.set(name, "http");
    }
  }
  return maps;
}

/** @param length that of the route's key, if a protected route of its host has a longer one. */
function valueOf({ route, backend = CLOSED, poolKey }: PlacedRoute, length: number | undefined): string {
  const { host, path, allow, users, redirect, stripPrefix, sticky, h2c, except } = route;
  const hasExceptions = host === "*" && except !== undefined;
  if (!(length || allow || users || redirect || stripPrefix || sticky || h2c || hasExceptions)) return backend;
  const fields: Record<(typeof ROUTE_FIELDS)[number], string | number | undefined> = {
    backend,
    length,
    allow: allow && allowValue(allow),
    key: users?.key,
    users: users && userList(users.digests).id,
    hashes: users?.hashes?.length,
    redirect,
    prefix: stripPrefix && path,
    cookie: sticky && `mesarch-${hash("sha256", poolKey).slice(0, 8)}`,
    h2c: h2c && 1,
    except: hasExceptions ? 1 : undefined,
    rewrites: stripPrefix && route.rewritesResponses && 1,
  };
  return ROUTE_FIELDS.map((name) => `|${fields[name] ?? ""}`).join("");
}
