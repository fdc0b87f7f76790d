/** The options of `mesarch ingress`. */
import { isIp, isIpv6, parseHostPort } from "../../core/model/network/host-port.ts";
import { detectedAddressOption, logOptions } from "./daemon-options.ts";
import { bytes, decimal, duration, integer, list, path, text, type Values } from "./declare.ts";
import { checkFramework, frameworkOptions, NETWORK_GROUP } from "./framework-options.ts";

const group = "Proxy";
const port = { min: 0, max: 65_535, group: NETWORK_GROUP };
const address = { check: checkIp, placeholder: "address", group: NETWORK_GROUP };
const MAX_TIMEOUT_MS = 86_400_000;

export const ingressOptions = {
  masters: frameworkOptions.masters,
  identity: frameworkOptions.identity,
  token: frameworkOptions.token,
  requireSecurity: {
    ...frameworkOptions.requireSecurity,
    doc: "Refuse to start without an identity; default: only if metrics-ip is not a loopback address. --no-require-security allows that",
  },
  telemetryNamespace: frameworkOptions.telemetryNamespace,
  ip: text({ doc: "Address to listen on; two colons: all IPv4 and IPv6 addresses; 0.0.0.0: all IPv4 addresses", default: "::", ...address }),
  advertiseHost: frameworkOptions.advertiseHost,
  detectedAddress: { ...detectedAddressOption, group: NETWORK_GROUP },
  httpPort: integer({ doc: "Port for HTTP; 0: none", default: 80, ...port }),
  httpsPort: integer({ doc: "Port for HTTPS; 0: none", default: 443, ...port }),
  healthPort: integer({ doc: "Port of /livez and /readyz, for load balancers", default: 8089, ...port, min: 1 }),
  metricsPort: integer({ doc: "Port of /metrics, which has no authentication; 0: none", default: 0, ...port }),
  metricsIp: text({ doc: "Address on which metrics-port listens", default: "127.0.0.1", ...address }),
  reservedPorts: list({
    doc: "Ports that no route gets, because other programs of this host need them; setup lists those of SSH and its daemons",
    check: (given) => (/^\d{1,5}$/.test(given) && Number(given) <= port.max ? undefined : `"${given}" is not a port`),
    placeholder: "ports",
    group: NETWORK_GROUP,
  }),
  stateDir: path({ doc: "Directory for the last routing table, TLS keys and HAProxy's files", default: "/var/lib/mesarch/ingress/proxy", group }),
  haproxy: path({ doc: "The HAProxy program; default: the first on PATH, or the one that scripts/setup unpacked", group }),
  connectTimeout: duration({ doc: "Time after which a connection attempt moves to the next instance", default: "500ms", min: 10, group }),
  responseTimeout: duration({ doc: "Longest silence of an instance during an HTTP request", default: "5m", min: 10, group }),
  trustedProxies: list({
    doc: "Addresses or CIDR ranges of HTTP load balancers in front of the ingress, whose forwarding headers are kept",
    check: checkRange,
    placeholder: "ranges",
    group,
  }),
  proxyProtocol: list({
    doc: "Addresses or CIDR ranges of TCP load balancers in front of the ingress, which send the PROXY protocol, version 1 or 2",
    check: checkRange,
    placeholder: "ranges",
    group,
  }),
  maxHeaderSize: bytes({ doc: "Greatest size of the headers of a request or response", default: "64KiB", min: 16_384, max: 1_048_576, group }),
  maxOldWorkers: integer({
    doc: "Number of earlier HAProxy workers with open connections that one owner's changes may cause",
    default: 32,
    min: 1,
    max: 128,
    group,
  }),
  accessLog: text({
    doc: "Syslog server that gets a line for each request: a socket such as /dev/log, or address:port for UDP; default: none",
    check: checkSyslog,
    placeholder: "target",
    group,
  }),
  traceRequests: decimal({ doc: "Share of HTTP requests that get a span, such as 0.01", default: 0, min: 0, max: 1, placeholder: "share", group }),
  traceClients: list({
    doc: "Addresses or CIDR ranges of clients that decide themselves which of their requests get a span, such as the host of a drill",
    check: checkRange,
    placeholder: "ranges",
    group,
  }),
  traceClientsRate: integer({
    doc: "Requests a second for which all trace-clients together can demand a span",
    default: 200,
    min: 1,
    max: 5_000,
    group,
  }),
  logLevel: logOptions.logLevel,
  logFile: logOptions.logFile,
};

export const ingressStopOptions = {
  stateDir: ingressOptions.stateDir,
  grace: duration({ doc: "Time that open connections get to finish", default: "10s", min: 0, group }),
};

export type IngressConfig = Values<typeof ingressOptions>;

export function checkIngress(config: IngressConfig): string[] {
  const ports = [config.httpPort, config.httpsPort, config.healthPort, config.metricsPort].filter((each) => each !== 0);
  const problems = checkFramework(config);
  if (new Set(ports).size < ports.length) problems.push("http-port, https-port, health-port and metrics-port must differ");
  if (Math.max(config.connectTimeout, config.responseTimeout) > MAX_TIMEOUT_MS)
    problems.push("connect-timeout and response-timeout must be at most 24h");
  return problems;
}

function checkIp(given: string): string | undefined {
  return /^[\da-f.:]+$/i.test(given) && isIp(given) ? undefined : `"${given}" is not an IP address`;
}

function checkRange(given: string): string | undefined {
  const [, ip = "", bits = "0"] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(given) ?? [];
  const isValid = checkIp(ip) === undefined && Number(bits) <= (isIpv6(ip) ? 128 : 32);
  return isValid ? undefined : `"${given}" is neither an IP address nor a range such as 10.0.0.0/24`;
}

function checkSyslog(given: string): string | undefined {
  const isValid = /^\/[\w./-]+$/.test(given) || (/^[\da-f.:[\]]+$/i.test(given) && parseHostPort(given) !== undefined);
  return isValid ? undefined : `"${given}" is neither the path of a socket nor address:port`;
}
