/**
 * Protects against web pages, which can send requests to any address that the browser can reach.
 * - CSRF: a page of another origin may not change anything (`Origin`).
 * - DNS rebinding: a daemon on loopback serves only host names that an outsider cannot point at it (`Host`).
 * - Script inclusion (`jsonp`): another site may not read from a daemon on loopback. Another origin may not read with credentials,
 *   because a browser sends its user's certificate or password on behalf of any page.
 */
import { isIp } from "../../core/model/host-port.ts";
import type { Exchange } from "./exchange.ts";
import { HttpError } from "./http-error.ts";

/** Requests that change nothing. */
const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);

/** Throws an `HttpError` for a forbidden cross-site request. `hostname` is the advertised name; `isLocal` means listening on loopback only. */
export function rejectCrossSiteRequests(exchange: Exchange, { hostname, isLocal }: { readonly hostname: string; readonly isLocal: boolean }): void {
  const host = exchange.header("host")?.toLowerCase();
  if (isLocal && host !== undefined && !isOwnName(nameOf(host), hostname)) {
    throw new HttpError(403, `This loopback address does not serve the host name ${nameOf(host)}: use localhost, or set --advertise-host`);
  }
  if (isLocal && isCrossSiteScript(exchange)) throw new HttpError(403, "Cross-site script requests are not allowed on a loopback address");
  const origin = exchange.header("origin");
  if (origin === undefined || SAFE_METHODS.has(exchange.method)) return;
  if (!URL.canParse(origin) || new URL(origin).host !== host?.replace(/:(80|443)$/, "")) {
    throw new HttpError(403, `Cross-origin requests from ${origin} may not change anything`);
  }
}

/** Rejects cross-origin script requests that carry credentials. Call it after authentication. */
export function rejectCrossOriginScripts(exchange: Exchange): void {
  if (exchange.caller.principal === "") return;
  // Another port or subdomain is the same site, and a task can serve a page there.
  const isOtherOrigin = ["cross-site", "same-site"].includes(exchange.header("sec-fetch-site") ?? "");
  if (isOtherOrigin && (exchange.header("sec-fetch-dest") === "script" || exchange.target.query.has("jsonp")))
    throw new HttpError(403, "Cross-origin script requests are not allowed with credentials");
}

function isCrossSiteScript(exchange: Exchange): boolean {
  return exchange.header("sec-fetch-site") === "cross-site" && exchange.header("sec-fetch-dest") === "script";
}

function isOwnName(name: string, hostname: string): boolean {
  return isIp(name) || !name.includes(".") || name.endsWith(".localhost") || name === hostname.toLowerCase();
}

/** Returns the host of `name:port` or `[ipv6]:port`. The port is optional. */
function nameOf(host: string): string {
  return host.replace(/:\d*$/, "").replace(/^\[|\]$|\.$/g, "");
}
