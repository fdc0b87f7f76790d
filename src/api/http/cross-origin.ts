/**
 * Protects against web pages, which can send requests to any address that the browser can reach.
 * - CSRF: a page of another origin may not change anything (`Origin`), unless a master of the cluster served it.
 * - DNS rebinding: a daemon on loopback serves only host names that an outsider cannot point at it (`Host`).
 * - Script inclusion (`jsonp`): another site may not read from a daemon on loopback. Another origin may not read with credentials,
 *   because a browser sends its user's certificate or password on behalf of any page.
 */
import { foreignHostName, isCrossOriginChange } from "../../core/model/browser/cross-site.ts";
import type { Exchange } from "./exchange.ts";
import { HttpError } from "./http-error.ts";

/** Throws an `HttpError` for a forbidden cross-site request. `hostname` is the advertised name; `isLocal` means listening on loopback only. */
export function rejectCrossSiteRequests(
  exchange: Exchange,
  { hostname, isLocal }: { readonly hostname: string; readonly isLocal: boolean },
  isAllowedOrigin = false,
): void {
  const host = exchange.header("host");
  const foreign = isLocal ? foreignHostName(host, hostname) : undefined;
  if (foreign !== undefined) {
    throw new HttpError(403, `This loopback address does not serve the host name ${foreign}: use localhost, or set --advertise-host`);
  }
  if (isAllowedOrigin) return;
  if (isLocal && isCrossSiteScript(exchange)) throw new HttpError(403, "Cross-site script requests are not allowed on a loopback address");
  const origin = exchange.header("origin");
  if (isCrossOriginChange(exchange.method, origin, host)) {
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
