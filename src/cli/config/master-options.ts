/** What `mesarch master` can be told. The defaults suit a small production cluster on one LAN. */
import { uriWithoutSecrets } from "../../util/base/redaction.ts";
import { readZooKeeperUrl } from "../../core/model/zookeeper-url.ts";
import { formatDuration } from "../../util/base/units.ts";
import { decimal, duration, fromHome, integer, list, onOff, path, text, type Values } from "./declare.ts";
import { checkHost, checkName } from "./addresses.ts";
import { backupOptions, checkBackups } from "./backup-options.ts";
import { checkCloud, cloudOptions } from "./cloud-options.ts";
import { domainOption, hostName, logOptions } from "./daemon-options.ts";
import { checkEtcd, etcdOptions } from "./etcd-options.ts";
import { checkSecurity, masterSecurityOptions } from "./security-options.ts";

const identity = "Identity and network";
const election = "Election and failover";
const agents = "Agents";
const frameworks = "Frameworks";

const hour = 3_600_000;

export const masterOptions = {
  name: text({ doc: "Name of this master, unique in the cluster", default: hostName(), check: checkName, group: identity }),
  ip: text({ doc: "Address to listen on; 0.0.0.0: all interfaces. Without a certificate or --no-require-security, the default is 127.0.0.1", default: "0.0.0.0", check: checkHost, placeholder: "address", group: identity }),
  advertiseHost: text({
    doc: "Host or address by which agents, frameworks and other masters reach this master; default: ip, or this host's first non-local address when ip is 0.0.0.0",
    check: checkHost,
    placeholder: "host",
    group: identity,
  }),
  grpcPort: integer({ doc: "Port of the gRPC API; 0: any free port", default: 6050, min: 0, max: 65_535, group: identity }),
  httpPort: integer({
    doc: "Port of the Mesos-compatible HTTP API; 0 disables it; default: 5050, or any free port if that one is taken",
    min: 0,
    max: 65_535,
    group: identity,
  }),
  httpRelay: onOff({
    doc: "Proxy HTTP requests that only the leader can answer, instead of redirecting to it; for clients that do not follow redirects",
    default: false,
    group: identity,
  }),

  cluster: text({ doc: "Human-readable name of the cluster, reported where the Apache Mesos web UI expects it", group: identity }),
  domain: domainOption,
  zk: text({
    doc: "ZooKeeper path where Apache Mesos clients discover the leader, as zk://user:password@host:port,…/path, or file:///path to read that URL from a file",
    check: checkZooKeeper,
    show: (url) => uriWithoutSecrets(url),
    placeholder: "url",
    group: identity,
  }),
  zkCa: path({ doc: "PEM file with the certificate of the CA that signed ZooKeeper's certificates; enables TLS for the connection", group: identity }),
  zkCert: path({ doc: "PEM file with the client certificate for ZooKeeper", group: identity }),
  zkKey: path({ doc: "PEM file with the private key of the client certificate", group: identity }),

  ...etcdOptions,
  etcdCaKey: path({
    doc: "PEM file with the private key of etcd-ca, as mesarch setup creates it; the master then renews etcd-cert itself, and admits new masters that have a token",
    group: etcdOptions.etcdCa.group,
  }),
  etcdCompaction: onOff({
    doc: "Discard etcd's history after five minutes, including that of other applications; turn it off if etcd's operator compacts",
    default: true,
    group: etcdOptions.etcdCa.group,
  }),
  ...backupOptions,
  ...masterSecurityOptions,

  leaseTtl: duration({
    doc: "TTL of this master's lease in etcd: the failover time when nothing faster applies; whole seconds",
    default: "5s",
    min: 2_000,
    max: 60_000,
    group: election,
  }),
  peerHeartbeat: duration({ doc: "Interval of heartbeats between masters", default: "100ms", min: 10, max: 5_000, group: election }),
  peerSilence: duration({
    doc: "Time without heartbeats from the leader after which a majority of masters replaces it; a very large cluster raises it by itself, to at most 2.5s",
    default: "400ms",
    min: 50,
    max: 60_000,
    group: election,
  }),
  warmUp: onOff({
    doc: "Warm up the leader's code at startup, using about a second of CPU time, so that the first takeover is as fast as later ones",
    default: true,
    group: election,
  }),
  allowDrills: onOff({
    doc: "Let operators kill or suspend this master's process in a drill (mesarch drill); only for masters that a supervisor restarts",
    default: false,
    group: election,
  }),
  expectSpareMaster: onOff({
    doc: "List it as a problem if masters or members of etcd have been removed, and none is spare",
    default: true,
    group: election,
  }),

  agentPingInterval: duration({ doc: "Longest interval of pings to each agent", default: "15s", min: 100, max: hour, group: agents }),
  agentPingTimeout: duration({
    doc: "Time without any message from an agent, measured by one leader, after which the agent is unreachable",
    default: "75s",
    min: 500,
    max: 24 * hour,
    group: agents,
  }),
  hostCheckInterval: duration({
    doc: "Interval of the checks that find a silent host. It grows in proportion beyond 500 agents; 0 turns the checks off",
    default: "1s",
    min: 0,
    max: 60_000,
    group: agents,
  }),
  unreachablePerMinute: decimal({
    doc: "Largest fraction of all agents that may be marked unreachable per minute, but at least one agent",
    default: 0.05,
    min: 0,
    max: 1,
    group: agents,
  }),
  unreachableRetention: duration({ doc: "Time after which an unreachable agent is removed from the registry", default: "2weeks", min: hour, group: agents }),
  launchResend: duration({ doc: "Time after which a launch is sent again when its agent has not answered", default: "30s", min: 1_000, max: hour, group: agents }),
  killGrace: duration({ doc: "Time between SIGTERM and SIGKILL when neither the task nor the kill request sets it", default: "3s", max: hour, group: agents }),

  offerTimeout: duration({ doc: "Time after which an unanswered offer is rescinded; 0: only while other frameworks wait for it", default: "0", max: 24 * hour, group: frameworks }),
  schedulerHeartbeat: duration({ doc: "Interval of HEARTBEAT events to schedulers", default: "15s", min: 100, max: hour, group: frameworks }),
  resubscribeWindow: duration({
    doc: "Time that frameworks have to resubscribe after a failover before they count as disconnected",
    default: "30s",
    min: 1_000,
    max: hour,
    group: frameworks,
  }),
  lostByMasterGrace: duration({
    doc: "Minimum failover timeout of a framework that lost its connection through a failover of the master",
    default: "10min",
    min: 1_000,
    group: frameworks,
  }),
  weights: list({
    doc: "Weights of roles, as role=weight; a weight set by an operator takes precedence",
    default: [],
    check: checkWeight,
    placeholder: "role=n,…",
    group: frameworks,
  }),
  rateLimits: text({
    doc: "Rate limits for framework calls, per second and principal, in the Apache Mesos format: inline JSON or the path of a file",
    rewrite: fromHome,
    compose: JSON.stringify,
    placeholder: "json",
    group: frameworks,
  }),
  rootSubmissions: onOff({
    doc: "Let frameworks run tasks as root; if disabled, the task or its framework must specify another user; default: as the last leader had it, at first on",
    group: frameworks,
  }),
  taskPrivileges: text({
    doc: "Host paths, capabilities and other privileges for frameworks that may not run tasks as root: inline JSON or the path of a file; default: none (see docs/cluster/tenants.md)",
    rewrite: fromHome,
    compose: JSON.stringify,
    placeholder: "json",
    group: frameworks,
  }),
  trustedFrameworks: list({
    doc: "Frameworks that may act for their users, such as services,cron: each as NAME=PRINCIPAL, or NAME if both are the same. Only that principal may then use the name (see docs/cluster/security.md)",
    check: (pair) => (/^[^=]+(?:=[^=]+)?$/.test(pair) ? undefined : `"${pair}" must be NAME or NAME=PRINCIPAL`),
    default: [],
    placeholder: "names",
    group: frameworks,
  }),
  separateUsers: onOff({
    doc: "Give each principal whose credential lists no users its own user, mesarch-t-NAME, instead of nobody; agents create the accounts (see docs/cluster/tenants.md); default: as the last leader had it, and on in a new cluster",
    group: frameworks,
  }),
  requireMemoryLimit: onOff({
    doc: "Refuse tasks without a memory limit from frameworks that may not run tasks as root; default: as the last leader had it, at first off",
    group: frameworks,
  }),
  filterGpuResources: onOff({
    doc: "Offer agents with GPUs only to frameworks that have the GPU_RESOURCES capability",
    default: true,
    group: frameworks,
  }),

  ...cloudOptions,
  ...logOptions,
};

export type MasterConfig = Values<typeof masterOptions>;

function checkWeight(pair: string): string | undefined {
  const [, weight] = /^[^=\s]+=(\d+(?:\.\d+)?)$/.exec(pair) ?? [];
  return Number(weight) > 0 ? undefined : `"${pair}" must have the form role=weight, with a weight greater than 0`;
}

/** A file is read, and checked, when the master starts. */
function checkZooKeeper(url: string): string | undefined {
  const read = url.startsWith("file:///") ? undefined : readZooKeeperUrl(url);
  return read?.ok === false ? read.error : undefined;
}

/** Roles with several weights: none of them is the one that was meant. */
function rolesGivenTwice(weights: readonly string[]): string[] {
  const roles = weights.map((pair) => pair.split("=")[0]!);
  return [...new Set(roles.filter((role, i) => roles.indexOf(role) !== i))];
}

/** What contradicts in a master's configuration. */
export function checkMaster(config: MasterConfig): string[] {
  const problems: string[] = [];
  if (config.etcdCaKey !== undefined && (config.etcdCert === undefined || config.authorityKey === undefined || config.requireSecurity === false)) {
    problems.push("etcd-ca-key requires etcd-cert, authority-key and require-security");
  }
  if (config.sso !== undefined && config.authorityKey === undefined) problems.push("sso requires authority-key, because the masters issue the logins");
  if (config.peerSilence < 2 * config.peerHeartbeat) {
    problems.push(`peer-silence (${formatDuration(config.peerSilence)}) must be at least twice peer-heartbeat (${formatDuration(config.peerHeartbeat)})`);
  }
  if (config.leaseTtl <= config.peerSilence) {
    problems.push(`lease-ttl (${formatDuration(config.leaseTtl)}) must be greater than peer-silence (${formatDuration(config.peerSilence)})`);
  }
  if (config.leaseTtl % 1_000 !== 0) problems.push(`lease-ttl (${formatDuration(config.leaseTtl)}) must be a whole number of seconds`);
  if (config.agentPingTimeout < 2 * config.agentPingInterval) {
    problems.push(
      `agent-ping-timeout (${formatDuration(config.agentPingTimeout)}) must be at least twice agent-ping-interval (${formatDuration(config.agentPingInterval)})`,
    );
  }
  if (config.hostCheckInterval > 0 && config.hostCheckInterval < 100) problems.push("host-check-interval must be at least 100ms, or 0 to turn the checks off");
  if (config.grpcPort !== 0 && config.grpcPort === config.httpPort) problems.push(`grpc-port and http-port must differ, and both are ${config.grpcPort}`);
  if (config.zk !== undefined && config.httpPort === 0) problems.push("zk is set, but http-port is 0: clients that find a master in ZooKeeper use its HTTP API");
  if (config.zkCa !== undefined && config.zk === undefined) problems.push("zk-ca is set, but zk is not");
  if ((config.zkCert === undefined) !== (config.zkKey === undefined)) problems.push("zk-cert and zk-key must be set together");
  if (config.zkCert !== undefined && config.zkCa === undefined) problems.push("zk-cert requires zk-ca");
  problems.push(...rolesGivenTwice(config.weights).map((role) => `weights: role ${role} is given more than once`));
  problems.push(...checkEtcd(config), ...checkBackups(config), ...checkSecurity(config), ...checkCloud(config));
  if (config.requireSecurity === true && config.authorityKey === undefined && config.tlsCert === undefined) {
    problems.push("require-security needs authority-key, or tls-cert, tls-key and tls-ca");
  }
  if (config.previousAuthorityKey !== undefined && config.authorityKey === undefined) problems.push("previous-authority-key needs authority-key");
  if (config.credentials !== undefined && config.httpCredentials !== undefined) problems.push("credentials and http-credentials are the same option: set only one of them");
  return problems;
}
