/**
 * The part of HAProxy's configuration that passes TLS connections to instances by their server name (SNI).
 *
 * A socket either ends TLS or does not. So while some route has passthrough, the HTTPS port forwards TCP, and the other connections take
 * a second step within HAProxy. The PROXY header carries their addresses:
 *
 *     port-443 ── blog.example ──> tls-2 ──> instance
 *         │ other names
 *     termination.sock ──> https-443 ──> slot-0 ──> instance
 */
import { CLOSED } from "../route-maps.ts";
import type { IngressSettings } from "../settings.ts";
import { tcpShareRules } from "./connection-shares.ts";
import { TCP_ADDRESS_RULES } from "./feature-rules.ts";
import { maxClients } from "./max-connections.ts";
import { mapFile, TERMINATION } from "./names.ts";
import { refuse } from "./responses.ts";

export const TERMINATION_SOCKET = "unix@termination.sock";

/** A browser may reuse a connection for every name of its wildcard certificate. After this response, it opens another one. */
export const MISDIRECTED_RULE = `${refuse(421, "this host needs a connection of its own")} if { var(txn.site),map_str(${mapFile("passthrough")}) -m found }`;

/** A connection that takes the second step counts twice, and would never get it if the first steps had used up HAProxy's limit. */
export function maxFirstSteps(portCount: number): number {
  return Math.floor(maxClients(portCount) / 2);
}

/** For the frontend of the HTTPS port. They choose the site as `routingRules` does. A client without a server name gets the site `*`. */
export function passthroughRules(portCount: number, settings: IngressSettings): string {
  const trySite = `set-var(txn.site),map_str(${mapFile("hosts")})`;
  const [hasScheme, hasRoute] = ["{ var(txn.scheme) -m found }", "{ var(txn.route) -m found }"];
  const isReserved = `{ str(.),concat(,txn.host),map_end(${mapFile("reserved")}) -m found }`;
  return `  mode tcp
  maxconn ${maxFirstSteps(portCount)}
  no option idle-close-on-response
  timeout client-fin 30s
  tcp-request inspect-delay 30s
  # The condition waits for the whole ClientHello.
  tcp-request content reject unless { req.ssl_hello_type 1 }
  tcp-request content set-var(txn.host) req.ssl_sni,lower,rtrim(.)
  tcp-request content set-var(txn.parent) var(txn.host),field(2,.,0)
  tcp-request content set-var(txn.scheme) var(txn.host),${trySite}
  tcp-request content set-var(txn.scheme) str(*.),concat(,txn.parent),${trySite} unless ${hasScheme}
  tcp-request content set-var(txn.scheme) str(*),${trySite} unless ${hasScheme} || ${isReserved}
  tcp-request content set-var(txn.route) var(txn.site),map_str(${mapFile("passthrough")}) if ${hasScheme}
  # The second step writes the access log.
  tcp-request content set-log-level silent unless ${hasRoute}
  tcp-request content accept unless ${hasRoute}
  tcp-request content set-var(txn.backend) var(txn.route),field(1,|)
  tcp-request content reject if { var(txn.backend) -m str ${CLOSED} }
  tcp-request content set-var(txn.allow,ifnotempty) var(txn.route),field(2,|)
${TCP_ADDRESS_RULES}
${tcpShareRules("var(txn.backend)", settings)}
  use_backend %[var(txn.backend)] if ${hasRoute}
  default_backend ${TERMINATION}

backend ${TERMINATION}
  mode tcp
  server current ${TERMINATION_SOCKET} send-proxy-v2`;
}
