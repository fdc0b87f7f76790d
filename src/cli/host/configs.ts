/** The configuration files of a host's daemons. */
import { isMap, parseDocument } from "yaml";
import { MesarchError } from "../../util/base/errors.ts";
import { hostPort, isIpv6 } from "../../core/model/network/host-port.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { ETCD_PORTS, type HostDaemon, type HostPaths } from "./layout.ts";
import type { HostRecord } from "./record.ts";

type Values = Readonly<Record<string, unknown>>;

export interface Settings {
  /** Each run of setup or join writes these, and removes those that are undefined. */
  readonly managed: Values;
  /** These are written only if the file lacks them, so an operator's changes stay. */
  readonly defaults: Values;
}

/** Keeps operators from reading the cluster's keys through the agent on a master's host. */
export const MASTER_HOST_AGENT: Values = { "operator-exec": false };

export const clientUrl = (address: string): string => `https://${hostPort(address, ETCD_PORTS.client)}`;
export const peerUrl = (address: string): string => `https://${hostPort(address, ETCD_PORTS.peer)}`;

export function etcdSettings({ name, address }: HostRecord, paths: HostPaths): Settings {
  const tls = { "cert-file": paths.etcdCertificate, "key-file": paths.memberKey, "trusted-ca-file": paths.etcdCa, "client-cert-auth": true };
  const anyAddress = isIpv6(address) ? "::" : "0.0.0.0";
  return {
    managed: {
      name,
      "data-dir": paths.state("etcd"),
      "advertise-client-urls": clientUrl(address),
      "initial-advertise-peer-urls": peerUrl(address),
      "client-transport-security": tls,
      "peer-transport-security": { ...tls },
    },
    defaults: {
      "listen-client-urls": clientUrl(anyAddress),
      "listen-peer-urls": peerUrl(anyAddress),
      "heartbeat-interval": 100,
      "election-timeout": 500,
      "pre-vote": true,
      "quota-backend-bytes": 4 * 1024 ** 3,
      "max-txn-ops": limits.etcdTransactionOps,
      "enable-grpc-gateway": false,
      logger: "zap",
      "log-outputs": ["stderr"],
      "log-level": "warn",
    },
  };
}

export function masterSettings({ name, address, isolatesTenants }: HostRecord, paths: HostPaths, etcdPrefix: string | undefined): Settings {
  return {
    managed: {
      name,
      "advertise-host": address,
      "require-security": true,
      "authority-key": paths.authorityKey,
      "etcd-endpoints": [clientUrl(address)],
      "etcd-members-file": paths.etcdMembers,
      "etcd-ca": paths.etcdCa,
      "etcd-ca-key": paths.etcdCaKey,
      "etcd-cert": paths.etcdCertificate,
      "etcd-key": paths.masterKey,
      ...(etcdPrefix !== undefined && { "etcd-prefix": etcdPrefix }),
    },
    defaults: {
      "trusted-frameworks": ["services", "cron"],
      "backup-dir": paths.backups,
      ...(isolatesTenants === true && { "separate-users": true }),
      ...listenOn(address),
    },
  };
}

export function agentSettings(record: HostRecord, paths: HostPaths, masters: readonly string[]): Settings {
  const { name, address, isolatesTenants } = record;
  return {
    managed: { masters, hostname: name, ...advertised(record), "require-security": true },
    defaults: {
      "work-dir": paths.state("agent"),
      // An installation below another root must not change the host's resolver.
      ...(paths.root === "/" && { "service-names": "host" }),
      ...(isolatesTenants === true && MASTER_HOST_AGENT),
      ...(record.acceptsOpenPorts === true && { "require-protection": false }),
      ...listenOn(address),
    },
  };
}

export function frameworkSettings(record: HostRecord, identity: string, masters: readonly string[]): Settings {
  return { managed: { masters, ...advertised(record), identity }, defaults: listenOn(record.address) };
}

/** The daemons on a master's host keep their address until setup moves them together with etcd. */
function advertised({ role, address, isAddressGiven }: HostRecord): Values {
  const follows = role === "agent" && isAddressGiven === false;
  return { "advertise-host": follows ? undefined : address, "detected-address": follows ? address : undefined };
}

function listenOn(address: string): Values {
  return isIpv6(address) ? { ip: "::" } : {};
}

/** Returns the text with the settings applied. Comments and other options stay, and so does the text if it needs no change. */
export function withSettings(text: string | undefined, { managed, defaults }: Settings, path: string): string {
  // etcd reads YAML 1.1, in which a name such as "no" needs quotes.
  const document = parseDocument(text ?? "", { compat: "yaml-1.1" });
  if (document.errors.length > 0 || !(document.contents === null || isMap(document.contents))) {
    throw new MesarchError("invalid", `${path} is not a YAML file with options`, {
      remedy: "Correct or remove the file, and run the command again.",
    });
  }
  const present = (document.toJS() ?? {}) as Values;
  const changes = [
    ...Object.entries(managed).filter(([key, value]) => JSON.stringify(present[key]) !== JSON.stringify(value)),
    ...Object.entries(defaults).filter(([key]) => !(key in present)),
  ];
  if (text !== undefined && changes.length === 0) return text;
  if (text === undefined) document.commentBefore = " Written by mesarch setup or mesarch join. Options that you add are kept.";
  for (const [key, value] of changes) {
    if (value === undefined) document.delete(key);
    else document.set(key, document.createNode(value));
  }
  return document.toString({ lineWidth: 0 });
}

/** The TCP ports of each daemon, by the option that sets them. The first is the one that it serves its main API on. */
export const PORT_OPTIONS: Readonly<Record<HostDaemon, Readonly<Record<string, number>>>> = {
  etcd: ETCD_PORTS,
  master: { "grpc-port": 6050 },
  agent: { "grpc-port": 6051 },
  services: { "api-port": 8080, "dns-port": 8053 },
  cron: { "api-port": 4400 },
  ingress: { "health-port": 8089, "http-port": 80, "https-port": 443 },
};
