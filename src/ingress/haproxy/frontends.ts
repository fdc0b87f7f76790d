/** The frontends of HAProxy's configuration: its ports, and their access log. */
import { hostPort } from "../../core/model/network/host-port.ts";
import type { Plan } from "../plan.ts";
import { ALL_ADDRESSES, type IngressSettings, ownPorts } from "../settings.ts";
import { forwardingRules } from "./forwarding-rules.ts";
import { IS_GRPC_CALL, reroutingServers } from "./http2.ts";
import { clientLimitRules } from "./max-connections.ts";
import { CERTIFICATE_LIST, FLAGS_FILE, FRONTEND_PREFIX, mapFile, READINESS, READY, SUCCESSOR } from "./names.ts";
import { MISDIRECTED_RULE, passthroughRules, TERMINATION_SOCKET } from "./passthrough-config.ts";
import { firstRequestRules, laterRequestRules } from "./request-rules.ts";
import { respond } from "./responses.ts";
import { routingRules } from "./routing-rules.ts";
import { READINESS_BACKEND, READINESS_RULES, SECOND_STEP_SOCKET, secondStepBackend } from "./second-step.ts";
import { passOnTrace } from "./trace-rules.ts";

/** HAProxy's usual formats, between the client's address and the service. */
const HTTP_FIELDS = "%cp [%tr] %ft %b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST %B %CC %CS %tsc %ac/%fc/%bc/%sc/%rc %sq/%bq %hr %hs %{+Q}r";
const TCP_FIELDS = "%cp [%t] %ft %b/%s %Tw/%Tc/%Tt %B %ts %ac/%fc/%bc/%sc/%rc %sq/%bq";
const serviceOf = (backend: string): string => `%[${backend},map_str(${mapFile("services")},-)]`;
/** `txn.slot` is set only while `txn.backend` is the backend for passwords, and ends with a slash. */
const HTTP_SERVICE = serviceOf("str(),concat(,txn.slot),concat(,txn.backend),field(1,/)");
const LOG_RULES = {
  http: [
    `  log-format '%[var(txn.client)]:${HTTP_FIELDS} service=${HTTP_SERVICE}'`,
    // No rule runs for an invalid request.
    `  error-log-format '%ci:${HTTP_FIELDS} service=-'`,
    "  capture request header host len 253",
  ],
  tcp: [`  log-format '%ci:${TCP_FIELDS} service=${serviceOf("be_name")}'`],
};

/** With one socket for both families, services would see IPv4 clients as ::ffff:192.0.2.1. */
function listener(port: number, { ip, ipv4OnlyPorts }: IngressSettings, bindOptions = ""): string {
  const ipv6 = ipv4OnlyPorts?.has(port) ? [] : [`[::]:${port} v6only`];
  const addresses = ip === ALL_ADDRESSES ? [`0.0.0.0:${port}`, ...ipv6] : [hostPort(ip, port)];
  return [`\nfrontend ${FRONTEND_PREFIX}${port}`, ...addresses.map((address) => `  bind ${address}${bindOptions}`)].join("\n");
}

/** The start of a frontend for clients. Its later rules see their addresses as `src`, except for `tcp-request connection`. */
export function frontend(port: number, portCount: number, settings: IngressSettings, mode: "http" | "tcp" = "tcp", bindOptions = ""): string {
  const { proxyProtocol = [], accessLog } = settings;
  return [
    listener(port, settings, bindOptions),
    clientLimitRules(portCount),
    ...proxyProtocol.map((range) => `  acl sends_proxy_header src ${range}`),
    ...(proxyProtocol.length === 0 ? [] : ["  tcp-request connection expect-proxy layer4 if sends_proxy_header"]),
    ...(accessLog === undefined ? [] : LOG_RULES[mode]),
  ].join("\n");
}

export function* ownFrontends(plan: Plan, settings: IngressSettings, hasTable: boolean): Generator<string> {
  const { httpPort, httpsPort, healthPort } = settings;
  const { ports } = plan;
  if (ports.has(httpPort)) yield* [frontend(httpPort, ports.size, settings, "http"), ...clientRules("http", settings)];
  if (ports.has(httpsPort)) yield* httpsFrontends(plan, settings);
  if (ports.has(healthPort)) yield healthFrontend(plan, settings, hasTable);
}

function* httpsFrontends({ hasPassthrough, ports }: Plan, settings: IngressSettings): Generator<string> {
  const { httpsPort, accessLog, followsPassthrough } = settings;
  const tls = ` ssl crt-list ${CERTIFICATE_LIST} strict-sni alpn h2,http/1.1`;
  const innerBind = `  bind ${TERMINATION_SOCKET} mode 600 accept-proxy${tls}`;
  if (hasPassthrough) {
    yield* [frontend(httpsPort, ports.size, settings), passthroughRules(ports.size, settings)];
    yield* [`\nfrontend https-${httpsPort}`, innerBind, clientLimitRules(ports.size), ...(accessLog === undefined ? [] : LOG_RULES.http)];
  } else {
    yield* [frontend(httpsPort, ports.size, settings, "http", tls), ...(followsPassthrough === true ? [innerBind] : [])];
  }
  yield* clientRules("https", settings, hasPassthrough ? [MISDIRECTED_RULE] : []);
}

function clientRules(scheme: "http" | "https", settings: IngressSettings, siteRules: readonly string[] = []): string[] {
  return [...forwardingRules(scheme, settings), firstRequestRules(settings, HTTP_SERVICE), routingRules(settings, "first", siteRules)];
}

function healthFrontend({ ports }: Plan, settings: IngressSettings, hasTable: boolean): string {
  let reason = `str(readiness),map_str(${FLAGS_FILE})`;
  if (!hasTable) reason = "str(no routing table has been received)";
  if (!ownPorts(settings).every((port) => ports.has(port))) reason = "str(the HTTP or HTTPS port is unavailable)";
  return `${listener(settings.healthPort, settings)}${settings.proxyProtocol?.length ? OPTIONAL_PROXY_HEADER : ""}
  no log
  option httpclose
  ${respond(200, "ok")} if { path /livez }
  http-request set-var(txn.reason) '${reason}'
  http-request allow if { path /readyz } { var(txn.reason) -m str ${READY} }
  ${respond(503, "not ready: %[var(txn.reason)]", "lf-string")} if { path /readyz }
  ${respond(404, "this port has only /livez and /readyz")}
  default_backend ${READINESS}
${READINESS_BACKEND}`;
}

/** Some load balancers send the PROXY header in their health checks too, and others do not. It begins with PROXY, or with CR LF CR LF NUL. */
const OPTIONAL_PROXY_HEADER = `
  mode tcp
  no log
  no option idle-close-on-response
  tcp-request inspect-delay 5s
  tcp-request content accept if { req.len ge 5 }
  use_backend health-with-header if { req.payload(0,5) -m bin 50524f5859 0d0a0d0a00 }
  default_backend health-without-header

backend health-with-header
  mode tcp
  server health unix@health-with-header.sock

backend health-without-header
  mode tcp
  server health unix@health.sock

frontend health
  bind unix@health-with-header.sock mode 600 accept-proxy
  bind unix@health.sock mode 600`;

/**
 * After a reload, the old worker keeps its idle connections, because closing one could lose a request that is on its way. Its routes
 * are no longer updated, so it passes such a request to the current worker, and closes the connection after the response.
 */
export function successor(settings: IngressSettings): string {
  return `
backend ${SUCCESSOR}${passOnTrace(settings)}
  # Only the current worker knows the service, so it writes the access log.
  http-response set-log-level silent
${reroutingServers("current", IS_GRPC_CALL)}

frontend from-old-workers
  bind unix@successor.sock mode 600
${settings.accessLog === undefined ? "  no log" : LOG_RULES.http.join("\n").replace("%cp", "0")}
  http-request set-var(txn.client) req.hdr_ip(x-real-ip)
${laterRequestRules(settings, HTTP_SERVICE)}
${routingRules(settings, "second")}`;
}

/** See second-step.ts. */
export function secondStep(settings: IngressSettings): string {
  return `${secondStepBackend(settings)}

frontend second-step
  bind ${SECOND_STEP_SOCKET} mode 600 accept-proxy
${settings.accessLog === undefined ? "  no log" : LOG_RULES.http.join("\n").replace("%ft", `${FRONTEND_PREFIX}%fp`)}
${READINESS_RULES}
  http-request set-var(txn.client) req.hdr_ip(x-real-ip)
${laterRequestRules(settings, HTTP_SERVICE)}
${routingRules(settings, "second")}`;
}
