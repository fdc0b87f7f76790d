/** The frontends of HAProxy's configuration: the ports, and what services are told about their clients. */
import { hostPort } from "../../core/model/host-port.ts";
import type { Plan } from "../plan.ts";
import { type IngressSettings, ownPorts } from "../settings.ts";
import { CERTIFICATE_LIST, FLAGS_FILE, FRONTEND_PREFIX, READY, SUCCESSOR } from "./names.ts";
import { respond, routingRules } from "./routing-rules.ts";

/** CGI and its descendants do not distinguish dashes from underscores. */
const FORWARDING_PREFIXES = ["forwarded", "x-forwarded", "x_forwarded", "x-real-ip", "x_real_ip", "x-real_ip", "x_real-ip"];

export function frontend(port: number, { ip }: IngressSettings, bindOptions = ""): string {
  return `\nfrontend ${FRONTEND_PREFIX}${port}\n  bind ${hostPort(ip, port)}${ip === "::" ? " v4v6" : ""}${bindOptions}`;
}

export function* ownFrontends({ ports }: Plan, settings: IngressSettings, hasTable: boolean): Generator<string> {
  const { httpPort, httpsPort, healthPort, accessLog } = settings;
  const tls = ` ssl crt-list ${CERTIFICATE_LIST} strict-sni alpn h2,http/1.1`;
  const logging = accessLog === undefined ? [] : ["  option httplog", "  capture request header host len 253"];
  if (ports.has(httpPort)) yield* [frontend(httpPort, settings), ...logging, ...forwardingRules("http", settings), routingRules(settings)];
  if (ports.has(httpsPort)) yield* [frontend(httpsPort, settings, tls), ...logging, ...forwardingRules("https", settings), routingRules(settings)];
  if (!ports.has(healthPort)) return;
  let reason = `str(readiness),map_str(${FLAGS_FILE})`;
  if (!hasTable) reason = "str(no routing table has been received)";
  if (!ownPorts(settings).every((port) => ports.has(port))) reason = "str(the HTTP or HTTPS port is unavailable)";
  yield `${frontend(healthPort, settings)}
  no log
  option httpclose
  ${respond(200, "ok")} if { path /livez }
  http-request set-var(txn.reason) '${reason}'
  ${respond(200, "ok")} if { path /readyz } { var(txn.reason) -m str ${READY} }
  ${respond(503, "not ready: %[var(txn.reason)]", "lf-string")} if { path /readyz }
  ${respond(404, "this port has only /livez and /readyz")}`;
}

function forwardingRules(scheme: string, { trustedProxies }: IngressSettings): string[] {
  const condition = trustedProxies.length === 0 ? "" : " unless trusted";
  const defaults = { "x-forwarded-proto": scheme, "x-forwarded-port": "%[dst_port]" };
  return [
    ...trustedProxies.map((range) => `acl trusted src ${range}`),
    ...FORWARDING_PREFIXES.map((prefix) => `http-request del-header ${prefix} -m beg${condition}`),
    // CGI would turn this header into the variable HTTP_PROXY.
    "http-request del-header proxy",
    ...Object.entries(defaults).map(([name, value]) => `http-request set-header ${name} ${value} unless { req.fhdr(${name}) -m found }`),
    "http-request set-header x-forwarded-host %[req.fhdr(host)]",
    "http-request set-header x-forwarded-for %[src] unless { req.fhdr(x-forwarded-for) -m found }",
    // A proxy appends its client's address to whatever that client has sent, so only the last address is reliable.
    "http-request set-header x-real-ip %[req.hdr(x-forwarded-for,-1)]",
  ].map((rule) => `  ${rule}`);
}

/**
 * After a reload, the old worker keeps its idle connections, because closing one could lose a request that is on its way. Its routes
 * are no longer updated, so it passes such a request to the current worker, and closes the connection after the response.
 */
export function successor(settings: IngressSettings): string {
  return `
backend ${SUCCESSOR}
  server current unix@successor.sock

frontend from-old-workers
  bind unix@successor.sock mode 600
  no log
${routingRules(settings)}`;
}
