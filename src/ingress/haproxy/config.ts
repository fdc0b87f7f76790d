/** The files from which an HAProxy worker starts. All paths are relative to the ingress's directory. */
import { hash } from "node:crypto";
import { hostPort } from "../../core/model/host-port.ts";
import { MAPS, type Plan, slotBackend, tcpBackend } from "../plan.ts";
import { type IngressSettings, ownPorts } from "../settings.ts";

export const CONFIG_DIRECTORY = "haproxy-config";
export const CONFIG_FILE = `${CONFIG_DIRECTORY}/haproxy.cfg`;
export const CERTIFICATE_LIST = `${CONFIG_DIRECTORY}/certificates.list`;
export const FRONTEND_PREFIX = "port-";
export const SUCCESSOR = "successor";
/** This map has the key `readiness`, and gets the key `last` in a worker that stops without a successor. */
export const FLAGS_FILE = `${CONFIG_DIRECTORY}/flags.map`;
/** Any other value of `readiness` is the reason why the ingress is not ready. */
export const READY = "ok";

/** With the default connect timeout, the attempts last longer than the cluster takes to notice a silent host. */
const RETRIES = 20;
/** CGI and its descendants do not distinguish dashes from underscores. */
const FORWARDING_PREFIXES = ["forwarded", "x-forwarded", "x_forwarded", "x-real-ip", "x_real_ip", "x-real_ip", "x_real-ip"];

export const mapFile = (name: (typeof MAPS)[number]): string => `${CONFIG_DIRECTORY}/${name}.map`;
/** A host name can be too long for a file name. */
export const certificateFile = (host: string): string => `${CONFIG_DIRECTORY}/${hash("sha256", host)}.pem`;
/** The SNI filter keeps a certificate from being used for its other names, which may belong to other owners. */
export const certificateEntry = (host: string): string => `${certificateFile(host)} ${host}`;

/** Yields paths with their contents. `hasTable` is false until the ingress has received its first routing table. */
export function* configFiles(plan: Plan, settings: IngressSettings, hasTable: boolean, readiness: string): Generator<[string, string]> {
  for (const name of MAPS) yield [mapFile(name), lines(Array.from(plan.maps[name], ([key, value]) => `${key} ${value}`))];
  for (const [host, pem] of plan.certificates) yield [certificateFile(host), `${pem}\n`];
  yield [FLAGS_FILE, `readiness ${readiness}\n`];
  yield [CERTIFICATE_LIST, lines(Array.from(plan.certificates.keys(), certificateEntry))];
  yield [CONFIG_FILE, lines([preamble(settings), ...ownFrontends(plan, settings, hasTable), successor(settings), ...pools(plan, settings)])];
}

function lines(items: readonly string[]): string {
  return items.map((item) => `${item}\n`).join("");
}

/**
 * Each request gets a new connection to an instance. A dead host then causes a failed connection attempt, which is safe to repeat
 * elsewhere, whereas a request on a reused connection would be lost. Keepalive probes end the requests that such a host already had.
 */
function preamble({ connectTimeoutMs, responseTimeoutMs, accessLog }: IngressSettings): string {
  const probes = ["srvtcpka-idle 5s", "srvtcpka-intvl 2s", "srvtcpka-cnt 5", "clitcpka-idle 60s", "clitcpka-intvl 20s", "clitcpka-cnt 6"];
  return `# Written by mesarch ingress at each reload. Later changes are made through the runtime API.
global
  master-worker no-exit-on-failure
  stats timeout 2m
  fd-hard-limit 100000
  ssl-default-bind-options ssl-min-ver TLSv1.2
  ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20

defaults
  mode http
  balance roundrobin
  option http-server-close
  http-reuse never
  retries ${RETRIES}
  option redispatch 1
  option idle-close-on-response
  timeout connect ${Math.ceil(connectTimeoutMs)}
  timeout server ${Math.ceil(responseTimeoutMs)}
  timeout client 75s
  timeout http-keep-alive 75s
  timeout http-request 30s
  timeout tunnel 24h
  option tcpka
  ${process.platform === "linux" ? probes.join("\n  ") : ""}
  ${accessLog === undefined ? "" : `log ${accessLog} local0 info info`}`;
}

function frontend(port: number, { ip }: IngressSettings, bindOptions = ""): string {
  return `\nfrontend ${FRONTEND_PREFIX}${port}\n  bind ${hostPort(ip, port)}${ip === "::" ? " v4v6" : ""}${bindOptions}`;
}

function* ownFrontends({ ports }: Plan, settings: IngressSettings, hasTable: boolean): Generator<string> {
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

function respond(status: number, text: string, format = "string"): string {
  return `http-request return status ${status} content-type text/plain ${format} "${text}\\n" hdr cache-control no-store`;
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

/** `txn.site` is the host of the routes that apply: the request's own, its wildcard, or else `*`. `map_beg` finds the longest prefix. */
function routingRules({ httpsPort }: IngressSettings): string {
  const hosts = mapFile("hosts");
  const location = `https://%[var(txn.host)]${httpsPort === 443 || httpsPort === 0 ? "" : `:${httpsPort}`}%[pathq]`;
  return String.raw`  http-request allow if { stopping } !{ str(last),map_str(${FLAGS_FILE}) -m found }
  http-request set-var(txn.challenge) path,map_str(${mapFile("challenges")})
  http-request return status 200 content-type text/plain lf-string %[var(txn.challenge)] if { var(txn.challenge) -m found }
  ${respond(400, "the path must not have a .. segment")} if { path_reg -i '(/|\\|%2f|%5c)(\.|%2e){2}($|[/;\\]|%2f|%5c)' }
  http-request set-var(txn.host) 'req.fhdr(host),lower,regsub("\.?(:[0-9]*)?$","")'
  http-request set-var(txn.site) var(txn.host)
  http-request set-var(txn.site) 'var(txn.host),regsub("^[a-z0-9_-]+","*")' unless { var(txn.host),map_str(${hosts}) -m found }
  http-request set-var(txn.site) str(*) unless { var(txn.site),map_str(${hosts}) -m found }
  http-request set-var(txn.scheme) var(txn.site),map_str(${hosts})
  http-request redirect code 308 location ${location} if { var(txn.scheme) -m str https } !{ req.hdr(x-forwarded-proto,-1) -m str https }
  http-request set-var(txn.path) path
  http-request set-var(txn.backend) var(txn.site),concat(,txn.path,/),map_beg(${mapFile("routes")}) if { var(txn.scheme) -m found }
  ${respond(404, "no service has a route for this host and path")} unless { var(txn.backend) -m found }
  use_backend %[var(txn.backend)] if { var(txn.backend) -m found }
  default_backend ${SUCCESSOR}`;
}

/**
 * After a reload, the old worker keeps its idle connections, because closing one could lose a request that is on its way. Its routes
 * are no longer updated, so it passes such a request to the current worker, and closes the connection after the response.
 */
function successor(settings: IngressSettings): string {
  return `
backend ${SUCCESSOR}
  server current unix@successor.sock

frontend from-old-workers
  bind unix@successor.sock mode 600
  no log
${routingRules(settings)}`;
}

function* pools({ backends, slotCount, tcpPorts }: Plan, settings: IngressSettings): Generator<string> {
  const backend = (name: string): string[] => [
    `backend ${name}`,
    ...Array.from(backends.get(name)?.servers ?? [], ([server, address]) => `  server ${server} ${address}`),
  ];
  for (const port of tcpPorts) {
    yield* [frontend(port, settings), "  mode tcp", "  no option idle-close-on-response", `  default_backend ${tcpBackend(port)}`];
    yield* [...backend(tcpBackend(port)), "  mode tcp"];
  }
  for (let slot = 0; slot < slotCount; slot++) yield* backend(slotBackend(slot));
}
