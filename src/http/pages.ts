/**
 * Web pages can send requests to whatever the browser reaches. Those of another origin may change nothing here (`Origin`).
 * Where only this machine reaches a daemon, a page could become one of its own by a name in DNS that leads here (`Host`), so
 * just names are served there that nobody else can give away; and none of another site may read by a script (`jsonp`). Nor
 * may they where callers are known, since a browser shows its user's certificate or password to whatever page asks.
 */
import { isIp } from "../model/host-port.ts";
import type { Exchange } from "./exchange.ts";
import { Refusal } from "./refusal.ts";

/** Requests that change nothing. */
const HARMLESS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);

/** Throws a refusal for what such a page may have sent. `hostname`: by which others reach a daemon; `isLocal`: nobody else does. */
export function refuseForeignPages(exchange: Exchange, { hostname, isLocal }: { readonly hostname: string; readonly isLocal: boolean }): void {
  const host = exchange.header("host")?.toLowerCase();
  if (isLocal && host !== undefined && !isOwnName(nameOf(host), hostname)) {
    throw new Refusal(403, `This address is for this machine only, and is not called ${nameOf(host)}: use localhost, or set --advertise-host`);
  }
  if (isLocal && isForeignScript(exchange)) throw new Refusal(403, "This address is for this machine only: pages of other sites may not read here");
  const origin = exchange.header("origin");
  if (origin === undefined || HARMLESS.has(exchange.method)) return;
  if (!URL.canParse(origin) || new URL(origin).host !== host?.replace(/:(80|443)$/, "")) {
    throw new Refusal(403, `Pages of ${origin} may not change anything here`);
  }
}

/** Once it is known who asks. */
export function refuseForeignScripts(exchange: Exchange): void {
  if (exchange.caller.principal === "") return;
  // Another port or subdomain is the same site, and a task can serve a page there.
  const isOtherOrigin = ["cross-site", "same-site"].includes(exchange.header("sec-fetch-site") ?? "");
  if (isOtherOrigin && (exchange.header("sec-fetch-dest") === "script" || exchange.target.query.has("jsonp")))
    throw new Refusal(403, "Cross-origin script requests are not allowed with credentials");
}

function isForeignScript(exchange: Exchange): boolean {
  return exchange.header("sec-fetch-site") === "cross-site" && exchange.header("sec-fetch-dest") === "script";
}

function isOwnName(name: string, hostname: string): boolean {
  return isIp(name) || !name.includes(".") || name.endsWith(".localhost") || name === hostname.toLowerCase();
}

/** Of `name:port`, `[ipv6]:port` or either without a port. */
function nameOf(host: string): string {
  return host.replace(/:\d*$/, "").replace(/^\[|\]$|\.$/g, "");
}
