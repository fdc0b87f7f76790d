/** What `mesarch agent` can be told. */
import { DEFAULT_PLUGINS } from "../../core/model/network/networks.ts";
import { relative, resolve } from "node:path";
import { accept } from "../../core/model/checked.ts";
import { parseDnsDefaults } from "../../core/model/containers/container-dns.ts";
import { readMaster } from "../../core/model/network/host-port.ts";
import { checkHost, readDefaultRegistry, readMirror, readRegistry } from "./addresses.ts";
import { agentCloudOptions, checkCloud } from "./cloud-options.ts";
import { detectedAddressOption, domainOption, hostName, logOptions } from "./daemon-options.ts";
import { bytes, choice, decimal, duration, fromHome, integer, list, onOff, path, text, type Values } from "./declare.ts";
import { checkVariables, withoutValues } from "./executor-variables.ts";
import { readIsolator } from "./isolators.ts";
import { agentSecurityOptions, checkSecurity } from "./security-options.ts";
import { composeEntries, readAttributes, readDeviceNumber, readResources, readRevocableResources } from "./resources.ts";
import { formatBytes, formatDuration } from "../../util/base/units.ts";


const identity = "Identity and network";
const offers = "Resources";
const tasks = "Tasks";
const images = "Container images";

const hour = 3_600_000;

export const agentOptions = {
  masters: list({
    doc: "Masters as host:port; one reachable master is enough to discover the others, and the agent connects to all of them",
    default: ["127.0.0.1:6050"],
    rewrite: readMaster,
    placeholder: "addresses",
    group: identity,
  }),
  workDir: path({
    doc: "Directory for the agent's state and task sandboxes; must be on a local disk, used by one agent only, and kept across restarts",
    default: "/var/lib/mesarch/agent",
    group: identity,
  }),
  ip: text({ doc: "Address to listen on; 0.0.0.0: all interfaces. Without a certificate or --no-require-security, the default is 127.0.0.1", default: "0.0.0.0", check: checkHost, placeholder: "address", group: identity }),
  hostname: text({ doc: "Name of this host in offers", default: hostName(), group: identity }),
  advertiseHost: text({
    doc: "Host or address by which masters and frameworks reach this agent and its tasks; default: ip, or this host's first non-local address when ip is 0.0.0.0",
    check: checkHost,
    placeholder: "address",
    group: identity,
  }),
  detectedAddress: detectedAddressOption,
  grpcPort: integer({ doc: "Port of the gRPC API; 0: any free port", default: 6051, min: 0, max: 65_535, group: identity }),
  httpPort: integer({
    doc: "Port of the Mesos-compatible HTTP API; 0 disables it; default: the port used last time, otherwise 5051, or any free port if that one is taken",
    min: 0,
    max: 65_535,
    group: identity,
  }),
  domainSocketLocation: path({
    doc: "Unix socket on which executors can also reach this agent, regardless of its HTTP port; default: none",
    group: identity,
  }),
  allowDrills: onOff({
    doc: "Let operators kill this agent's process in a drill (mesarch drill), while its tasks keep running; only for agents that a supervisor restarts",
    default: false,
    group: identity,
  }),
  allowExec: onOff({
    doc: "Let operators run commands in a task's environment, attach to tasks and launch containers through the HTTP API (mesarch task exec)",
    default: true,
    group: identity,
  }),
  operatorExec: onOff({
    doc: "Apply allow-exec to callers of the kinds operator and viewer, too; disable it on a master's host, where they could read the cluster's keys",
    default: true,
    group: identity,
  }),
  domain: domainOption,
  ...agentSecurityOptions,

  resources: text({
    doc: "Resources to offer, for example cpus:8;mem:16GiB;ports:[31000-32000], or file:///path; those not listed are detected",
    default: "",
    rewrite: readResources,
    compose: composeEntries,
    acceptsFile: true,
    placeholder: "resources",
    group: offers,
  }),
  revocableResources: text({
    doc: "Amounts to offer in addition as revocable resources, for example cpus:4; only frameworks with REVOCABLE_RESOURCES get them",
    default: "",
    rewrite: readRevocableResources,
    compose: composeEntries,
    placeholder: "resources",
    group: offers,
  }),
  nvidiaGpuDevices: list({
    doc: "GPUs to offer, by device number, for example 0,1; default: as many as --resources lists, or all with --isolation=gpu/nvidia",
    rewrite: readDeviceNumber,
    placeholder: "numbers",
    group: offers,
  }),
  attributes: text({
    doc: "Attributes for placement constraints, for example rack:r1;ssd:true, or file:///path",
    default: "",
    rewrite: readAttributes,
    compose: composeEntries,
    acceptsFile: true,
    placeholder: "attributes",
    group: offers,
  }),

  cgroups: choice(["auto", "off"], {
    doc: "Use control groups to enforce limits and to kill every process of a task; auto: where the host permits it",
    default: "auto",
    also: { off: "off" },
    group: tasks,
  }),
  requireProtection: onOff({
    doc: "While the cluster restricts access, refuse to start a task whose ports this host cannot close to outsiders",
    default: true,
    group: tasks,
  }),
  shareCloudMetadata: onOff({
    doc: "On an isolated network, let tenants use the cloud's metadata service, which gives them this host's credentials",
    default: false,
    group: tasks,
  }),
  isolation: list({
    doc: "Isolators to apply to every task, named as in Apache Mesos, for example namespaces/pid,linux/seccomp; default: only the isolation that a task requests",
    default: [],
    rewrite: readIsolator,
    placeholder: "isolators",
    group: tasks,
  }),
  containerDiskWatchInterval: duration({
    doc: "Interval between measurements of a task's disk usage; tasks with many files are measured less often",
    default: "15s",
    min: 1_000,
    max: hour,
    group: tasks,
  }),
  diskLimits: choice(["auto", "loop", "off"], {
    doc: "How to enforce the disk limits of tasks; auto: with project quotas, if the work directory's file system supports them; loop: with a loop-mounted file system per sandbox; off: only measure usage",
    default: "auto",
    also: { off: "off" },
    group: tasks,
  }),
  reserveDisk: choice(["auto", "on", "off"], {
    doc: "Allocate the space of volumes and of the host's etcd member in advance, and kill tasks that fill the disk; auto: if the agent uses /etc/mesarch/agent.yaml",
    default: "auto",
    also: { on: "on", off: "off" },
    group: tasks,
  }),
  enforceContainerDiskQuota: onOff({ doc: "Kill a task that uses more disk space than it was allocated", default: false, group: tasks }),
  containerPortsWatchInterval: duration({
    doc: "Interval between checks of the ports that tasks listen on; applies with --isolation=network/ports",
    default: "30s",
    min: 1_000,
    max: hour,
    group: tasks,
  }),
  enforceContainerPorts: onOff({
    doc: "Kill a task that listens on a host port that it was not allocated; applies with --isolation=network/ports",
    default: false,
    group: tasks,
  }),
  cgroupsLimitSwap: onOff({
    doc: "Kill a task that exceeds its memory limit instead of letting it swap; requires control groups",
    default: false,
    group: tasks,
  }),
  cgroupsEnableCfs: onOff({
    doc: "Throttle a task at its cpus, unless it has a CPU limit of its own; requires control groups",
    default: false,
    group: tasks,
  }),
  executorEnvironmentVariables: text({
    doc: "Variables for executors and for commands without an image, as a JSON object, or file:///path",
    check: checkVariables,
    compose: (parts) => JSON.stringify(parts),
    show: withoutValues,
    acceptsFile: true,
    placeholder: "json",
    group: tasks,
  }),
  pidsLimit: integer({
    doc: "Maximum number of processes and threads per task, enforced by control groups; 0: no limit; default: 15% of the host's limit",
    min: 0,
    max: 4_194_304,
    group: tasks,
  }),
  seccompProfile: path({ doc: "Seccomp profile in Docker's JSON format that replaces the built-in filter of containers; read when the agent starts", group: tasks }),
  killGrace: duration({ doc: "Time between SIGTERM and SIGKILL when neither the task nor the kill request sets it", default: "3s", max: hour, group: tasks }),
  executorRegistrationTimeout: duration({
    doc: "Time that a custom executor has to subscribe after its process starts; otherwise it is killed and its tasks fail",
    default: "1min",
    min: 1_000,
    max: 24 * hour,
    group: tasks,
  }),
  gcDelay: duration({ doc: "How long to keep the sandbox of a finished task", default: "1week", group: tasks }),
  gcDiskHeadroom: decimal({
    doc: "Fraction of the disk to keep free; below it, the oldest sandboxes are deleted early, as are unused container images. Unless it is below 0.1, pulled images are deleted from 0.15",
    default: 0.1,
    min: 0,
    max: 0.9,
    group: tasks,
  }),
  taskLogSize: bytes({ doc: "Size at which a task's stdout or stderr is rotated", default: "10MiB", min: 4_096, group: tasks }),
  taskLogFiles: integer({ doc: "Number of rotated files kept for each of a task's stdout and stderr", default: 2, min: 1, max: 100, group: tasks }),
  taskTelemetry: list({
    doc: "names: add a task's service, version and host to its telemetry; logs: export its output to the collector; default: neither",
    check: (value) => (value === "names" || value === "logs" ? undefined : "must be names or logs"),
    placeholder: "names,logs",
    group: tasks,
  }),
  fetcherCacheSize: bytes({ doc: "Size of the fetcher's cache, for URIs that tasks mark as cacheable; 0 disables it", default: "2GiB", group: tasks }),
  fetcherStallTimeout: duration({ doc: "Time without progress after which fetching a URI or an image fails", default: "1min", min: 1_000, max: hour, group: tasks }),
  frameworksHome: path({ doc: "Base directory for URIs that are relative paths; default: such URIs are rejected", group: tasks }),
  hadoopHome: path({
    doc: "Hadoop installation whose client fetches hdfs and other URIs; default: $HADOOP_HOME, or hadoop on the PATH",
    group: tasks,
  }),
  networkCniConfigDir: path({ doc: "Directory of CNI configurations for the networks that tasks may join; default: only the network named bridge is available", group: tasks }),
  networkCniPluginsDir: text({
    doc: "Directories to search for CNI plugins, separated by colons",
    default: DEFAULT_PLUGINS,
    placeholder: "paths",
    group: tasks,
  }),
  defaultContainerDns: text({
    doc: "Name servers for containers that have their own network: IP addresses separated by commas, or JSON as in Mesos, or file:///path; default: those of the host",
    check: (value) => {
      const parsed = parseDnsDefaults(value);
      return parsed.ok ? undefined : parsed.error;
    },
    compose: (parts) => JSON.stringify(parts),
    acceptsFile: true,
    placeholder: "servers",
    group: tasks,
  }),
  serviceNames: choice(["containers", "host", "off"], {
    doc: "Where the names of services resolve, through an Unbound that the agent starts; host: also on the host and in plain tasks, by changing the host's resolver where that is safe",
    default: "containers",
    also: { off: "off" },
    group: tasks,
  }),
  updateRetry: duration({ doc: "Time before an unacknowledged status update is resent; doubles with each retry", default: "10s", min: 100, group: tasks }),
  updateRetryMax: duration({ doc: "Maximum interval between retries of a status update", default: "10min", min: 100, group: tasks }),

  dockerRegistry: text({
    doc: "Registry for image names that do not include one, as host:port or URL, with an optional path; or a directory of docker save archives, each named IMAGE.tar",
    default: "docker.io",
    rewrite: (value) => (value.startsWith("/") ? accept(value) : readDefaultRegistry(value)),
    placeholder: "address",
    group: images,
  }),
  dockerConfig: text({
    doc: "Registry credentials in the format that docker login writes: the path of a config.json, or its contents",
    rewrite: fromHome,
    compose: (parts) => JSON.stringify(parts),
    show: (value) => (value.startsWith("{") ? "{…}" : value),
    placeholder: "path",
    group: images,
  }),
  plainRegistries: list({
    doc: "Registries to access without TLS, as host:port",
    default: [],
    rewrite: (value) => readRegistry(value.replace(/^https?:\/\//, "")),
    placeholder: "addresses",
    group: images,
  }),
  insecureRegistries: list({
    doc: "Registries whose certificate is not verified, and which may also lack TLS, as host:port; loopback registries are always treated this way",
    default: [],
    rewrite: (value) => readRegistry(value.replace(/^https?:\/\//, "")),
    placeholder: "addresses",
    group: images,
  }),
  registryMirrors: list({
    doc: "Mirrors to try before a registry, in order: a URL for Docker Hub, or registry=URL",
    default: [],
    rewrite: readMirror,
    placeholder: "urls",
    group: images,
  }),
  registryConfigDirs: list({
    doc: "Directories with a subdirectory for each registry, which holds its CAs, a client certificate or a hosts.toml",
    default: ["/etc/docker/certs.d", "/etc/containerd/certs.d", "/etc/containers/certs.d"],
    placeholder: "paths",
    group: images,
  }),
  keepImages: list({ doc: "Images that are never removed to free disk space", default: [], placeholder: "images", group: images }),
  containerd: path({
    doc: "Socket of the containerd that stores images, or 'own' to have the agent start one; default: the host's containerd if it responds when the first image is needed, otherwise 'own'",
    group: images,
  }),

  ...agentCloudOptions,
  ...logOptions,
};

/** Of Linux, for a socket. */
const MAX_SOCKET_PATH = 107;

export type AgentConfig = Values<typeof agentOptions>;

/** What contradicts in an agent's configuration. */
export function checkAgent(config: AgentConfig): string[] {
  const problems: string[] = [];
  if (config.masters.length === 0) problems.push("masters: at least one address is required");
  if (config.grpcPort !== 0 && config.grpcPort === config.httpPort) problems.push(`grpc-port and http-port must differ, and both are ${config.grpcPort}`);
  if (config.updateRetryMax < config.updateRetry) {
    problems.push(`update-retry-max (${formatDuration(config.updateRetryMax)}) must not be less than update-retry (${formatDuration(config.updateRetry)})`);
  }
  const socket = config.domainSocketLocation;
  if (socket !== undefined && Buffer.byteLength(resolve(socket)) > MAX_SOCKET_PATH) problems.push(`domain-socket-location must be at most ${MAX_SOCKET_PATH} bytes long`);
  if (socket !== undefined && !relative(config.workDir, socket).startsWith("..")) problems.push("domain-socket-location must not be in work-dir, which is hidden from containers");
  problems.push(...checkSecurity(config), ...checkCloud(config));
  if (config.taskLogSize > 2 ** 40) problems.push(`task-log-size (${formatBytes(config.taskLogSize)}) must be at most 1TiB`);
  return problems;
}
