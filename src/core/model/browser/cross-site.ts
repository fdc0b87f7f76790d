/** The checks that protect the HTTP servers of masters, agents and frameworks against web pages of other sites. */
import { isIp } from "../network/host-port.ts";

/** Requests that change nothing. */
const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);

/** Returns the name in a `Host` header if an outsider could point it at a loopback address (DNS rebinding), and otherwise undefined. */
export function foreignHostName(host: string | undefined, advertised: string): string | undefined {
  const name = (host ?? "")
    .toLowerCase()
    .replace(/:\d*$/, "")
    .replace(/^\[|\]$|\.$/g, "");
  return isIp(name) || !name.includes(".") || name.endsWith(".localhost") || name === advertised.toLowerCase() ? undefined : name;
}

/** Whether a page of another origin sent a request that may change something (CSRF). `origin` and `host` are the headers. */
export function isCrossOriginChange(method: string, origin: string | undefined, host: string | undefined): boolean {
  if (origin === undefined || SAFE_METHODS.has(method)) return false;
  const [, originHost] = /^https?:\/\/(.+)$/.exec(origin.toLowerCase()) ?? [];
  return originHost === undefined || originHost !== host?.toLowerCase().replace(/:(80|443)$/, "");
}
