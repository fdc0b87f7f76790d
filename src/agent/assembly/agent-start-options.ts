import { hostname } from "node:os";
import type { ServerSecurity, TlsMaterial } from "../../core/interfaces/server-security.ts";
import type { RenewableIdentity } from "../../core/interfaces/identities.ts";
import type { RevocationsFile } from "../checkpoint/revocations-file.ts";
import { resolve } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import type { PortWatchSettings } from "../runs/port-watch.ts";
import type { Isolation } from "../runs/run-container.ts";
import { DEFAULT_PLUGINS } from "../../core/model/network/networks.ts";
import { detectResources, processesPerTask } from "../containers/host/detect-resources.ts";
import { createGpuDevices, type Device, findGpus, Gpus, type HostGpus, numberOf } from "../containers/host/gpus.ts";
import { type DiskBounds, defaultDiskBounds } from "../containers/disk/disk-use.ts";
import type { DiskLimitsChoice } from "../containers/disk/open-disk-limits.ts";
import type { CommonLimits } from "../containers/cgroups/hierarchies.ts";
import { type LogBounds, defaultLogBounds } from "../containers/io/log-rotation.ts";
import { readSeccompProfile, type SeccompProfile } from "../containers/oci/seccomp-profile.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { type AgentTimings, defaultAgentTimings } from "../../core/agent/settings.ts";
import type { SandboxFetcherOptions } from "../fetcher/fetcher.ts";
import type { ImagesOptions } from "../images/images.ts";
import { AGENT_HTTP_PORT } from "../../core/model/agent-info.ts";
import { attributesToMesos, parseAttributes } from "../../core/model/attributes.ts";
import type { Checked } from "../../core/model/checked.ts";
import { type DnsDefault, parseDnsDefaults } from "../../core/model/containers/container-dns.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import { withTraits } from "../../core/model/resources/resource-entries.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import type { DaemonPort } from "../daemon-ports/decisions.ts";
import type { NetworksOptions } from "../networks/networks.ts";
import type { AgentInfo, DomainInfo, Flag, VersionInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { PortRequest } from "../../api/http/open-on-port.ts";
import { firstAddress } from "../../util/net/own-address.ts";

interface FetcherSettings extends Pick<SandboxFetcherOptions, "stallMs" | "frameworksHome" | "hadoopHome"> {
  readonly cacheBytes: number;
}

type ImageSettings = Pick<
  ImagesOptions,
  "registry" | "credentials" | "plainRegistries" | "insecureRegistries" | "mirrors" | "configDirectories" | "stallMs" | "containerd" | "kept"
>;

export interface AgentSecurity extends Disposable {
  readonly server: ServerSecurity;
  /** Undefined if connections do not use TLS. */
  readonly material: (() => TlsMaterial | undefined) | undefined;
  /** Undefined if the daemon accepts neither certificates nor cluster tokens. */
  readonly revocations?: RevocationsFile;
  /** Returns warnings about the agent's certificate, for operators. */
  readonly doubts?: () => readonly string[];
  /** Renews the agent's certificate in the background, unless it names this address. */
  readonly renewFor?: (address: string) => void;
  /** Undefined unless the built-in CA issues the agent's certificate. */
  readonly identity?: RenewableIdentity | undefined;
}

/** The options of `startAgent`. `runAgent` derives them from the command-line configuration. */
export interface AgentOptions {
  /** If absent, connections use neither TLS nor authentication. */
  readonly security?: AgentSecurity | undefined;
  /** Records changes and denied requests. If absent, nothing is audited. */
  readonly audit?: ServerSecurity["audit"];
  /** Directories of the host's other daemons. The agent reports their disks too, if they are almost full. */
  readonly hostDirectories?: readonly string[] | undefined;
  /** The authorization policy. Default: permissions depend on the kind of caller. */
  readonly policy?: Policy;
  /** The host:port of every master's gRPC server. The agent keeps a stream open to each. */
  readonly masters: readonly string[];
  /** Holds the agent's persistent state and the sandboxes of its tasks. Agents cannot share one. Default /var/lib/mesarch/agent. */
  readonly workDirectory?: string;
  /** The hostname reported to frameworks. Default: the host's name. */
  readonly hostname?: string;
  /** The IP address of the agent and its tasks, as reported to frameworks. Default: the host's first non-loopback address. */
  readonly ip?: string;
  /** Host or address by which masters and frameworks reach the agent. Default: `ip`. */
  readonly advertiseHost?: string;
  /** Address to listen on. Default: all interfaces. */
  readonly listen?: string;
  /** Port of the agent's gRPC server; 0 picks a free port. Default 6051. */
  readonly port?: number;
  /** Port of the HTTP API; 0 disables it. Default: the first free one of the previous start's port, 5051, and an ephemeral port. */
  readonly httpPort?: number | undefined;
  /** Path of an additional Unix domain socket on which executors can reach the agent. Default: none. */
  readonly executorSocket?: string | undefined;
  /** As in Mesos: `cpus:4;mem:8192;ports:[31000-32000]`. Names left out are detected; ports default as shown. */
  readonly resources?: string;
  /** Offered as revocable resources, in addition to `resources`. Same syntax. Default: none. */
  readonly revocableResources?: string;
  /** Device numbers of the GPUs to offer. Default: as many as `resources` declares, or all of them with the `gpu/nvidia` isolator. */
  readonly gpuDevices?: readonly number[] | undefined;
  /** As in Mesos: `rack:r1;zone:a`. */
  readonly attributes?: string;
  /** The fault domain (region and zone). Default: none is reported. */
  readonly domain?: DomainInfo | undefined;
  /** How long a sandbox is retained after the agent has forgotten its task. Default one week. */
  readonly sandboxKeepMs?: number;
  /** While less than this fraction of the disk is free, sandboxes are deleted early, oldest first. Default 0.1. */
  readonly diskFreeShare?: number;
  /** Size and number of each task's log files. Default 10 MiB, with two rotated files. */
  readonly logs?: Partial<LogBounds>;
  /** `names`: tasks inherit the names of their service and host. `logs`: their output goes to the collector. Default: neither. */
  readonly taskTelemetry?: readonly string[] | undefined;
  /** How often the disk usage of sandboxes is measured, and whether tasks over their limit are killed. Default: every 15 s, not enforced. */
  readonly disk?: Partial<DiskBounds>;
  /** How disk limits are enforced: `auto` uses project quotas if the disk supports them, `loop` one file system per sandbox. Default `auto`. */
  readonly diskLimits?: DiskLimitsChoice;
  /** Allocates the space of plain volumes in advance, and that of the etcd member with this data directory. Default: nothing is allocated. */
  readonly reserveDisk?: { readonly etcdDirectory: string | undefined } | undefined;
  /**
   * For the `network/ports` isolator: how often listening ports are scanned, and whether a task that listens on a port not allocated
   * to it is killed. Default: every 30 s, not enforced.
   */
  readonly ports?: PortWatchSettings;
  /** The ports of the host's other daemons, which tasks must not take. Only the host's installed agent has it. */
  readonly daemonPorts?: (() => readonly DaemonPort[]) | undefined;
  /** Settings of the URI fetcher. Default: a 2 GiB cache, an idle timeout of one minute, and no base directory for relative paths. */
  readonly fetcher?: Partial<FetcherSettings>;
  /** The parent cgroup of the tasks' cgroups, if the host allows it. An explicit undefined disables cgroups. Default "mesarch". */
  readonly controlGroup?: string | undefined;
  /** Names of the Mesos isolators that apply to every task, whatever it requests. Default: only resource limits. */
  readonly isolation?: readonly string[] | undefined;
  /** Image registries, and the containerd that stores images. Default: Docker Hub, and the host's containerd or one that the agent starts. */
  readonly images?: Partial<ImageSettings>;
  /** Directories of the CNI network configurations and plugins. Default: only the `bridge` network, and Debian's plugin location. */
  readonly networks?: Partial<Pick<NetworksOptions, "configurations" | "plugins">>;
  /** In the format of `--default-container-dns`. Default: the host's name servers. */
  readonly defaultContainerDns?: string | undefined;
  /** Where the names of services resolve. Default: in containers. */
  readonly serviceNames?: CompiledAgentOptions["serviceNames"];
  /** Whether a task may use swap beyond its memory limit. Default true. */
  readonly swaps?: boolean;
  /** Whether a task without a CPU limit is limited to its `cpus`. Requires cgroups. Default false. */
  readonly capsCpus?: boolean;
  /** Whether a task starts although the agent cannot close its ports (19.6). Default false. */
  readonly acceptsOpenPorts?: boolean;
  /** Whether tenants on an isolated network may use the cloud's metadata service (25.3). Default false. */
  readonly sharesCloudMetadata?: boolean;
  /** For the environment of executors and of commands on the host. */
  readonly executorVariables?: Readonly<Record<string, string>> | undefined;
  /** A file in Docker's format that replaces the built-in seccomp filter of containers. */
  readonly seccompProfile?: string | undefined;
  /** Maximum number of processes and threads per task; 0 means unlimited. Requires cgroups. Default: 15 % of the host's maximum. */
  readonly processesPerTask?: number | undefined;
  /** Whether operators may terminate the agent process in a drill. Default false. */
  readonly allowDrills?: boolean;
  /** Whether operators may run commands on this agent over HTTP. Default true. */
  readonly allowExec?: boolean;
  /** The agent's own log file, which operators can read. */
  readonly logFile?: string | undefined;
  /** The flags and build information that the Mesos API reports for this process. */
  readonly flags?: readonly Flag[];
  readonly build?: Omit<VersionInfo, "version">;
  /** The release and commit of this program, for the list of agents. */
  readonly version?: string;
  /** For tests and drills; see `AgentSettings`. */
  readonly timings?: Partial<AgentTimings>;
}

/** Validated options, with defaults applied. */
export interface CompiledAgentOptions {
  readonly security: AgentSecurity | undefined;
  readonly audit: ServerSecurity["audit"];
  readonly policy: Policy;
  readonly masters: readonly string[];
  readonly workDirectory: string;
  readonly ip: string;
  readonly advertiseHost: string;
  readonly listen: string;
  readonly port: number;
  /** Undefined if the HTTP API is disabled. */
  readonly http: PortRequest | undefined;
  readonly executorSocket: string | undefined;
  readonly resources: Resources;
  readonly revocable: Resources | undefined;
  /** Undefined if the agent offers no GPUs. */
  readonly gpus: Gpus | undefined;
  /** `info.port` is the requested HTTP port. The port that is bound later may differ. */
  readonly info: AgentInfo;
  readonly sandboxKeepMs: number;
  readonly diskFreeShare: number;
  readonly logs: LogBounds;
  readonly taskTelemetry: readonly string[];
  readonly disk: DiskBounds;
  readonly diskLimits: DiskLimitsChoice;
  readonly reserveDisk: AgentOptions["reserveDisk"];
  readonly ports: PortWatchSettings | undefined;
  readonly daemonPorts: AgentOptions["daemonPorts"];
  readonly fetcher: FetcherSettings;
  readonly controlGroup: string | undefined;
  readonly isolation: Isolation;
  readonly networks: Pick<NetworksOptions, "configurations" | "plugins">;
  readonly dnsDefaults: readonly DnsDefault[];
  readonly serviceNames: "off" | "containers" | "host";
  readonly images: ImageSettings;
  readonly seccompProfile: SeccompProfile | undefined;
  readonly commonLimits: CommonLimits;
  readonly capsCpus: boolean;
  readonly acceptsOpenPorts: boolean;
  readonly sharesCloudMetadata: boolean;
  readonly executorVariables: AgentOptions["executorVariables"];
  readonly allowDrills: boolean;
  readonly allowExec: boolean;
  readonly logFile: string | undefined;
  readonly hostDirectories: readonly string[];
  readonly flags: readonly Flag[];
  readonly build: Omit<VersionInfo, "version">;
  readonly version: string | undefined;
  readonly timings: AgentTimings;
}

const DEFAULT_WORK_DIRECTORY = "/var/lib/mesarch/agent";
const DEFAULT_PORT = 6051;
const DEFAULT_PORTS = "ports:[31000-32000]";
const WEEK_MS = 7 * 24 * 3600 * 1000;

/** Rejects with `invalid` if an option is invalid. `prepare` must create the work directory, because its disk size is detected here. */
export async function compileAgentOptions(
  options: AgentOptions,
  prepare: (workDirectory: string) => Promise<unknown>,
): Promise<CompiledAgentOptions> {
  const workDirectory = resolve(options.workDirectory ?? DEFAULT_WORK_DIRECTORY);
  if (options.masters.length === 0) throw new MesarchError("invalid", "an agent needs the address of at least one master");
  await prepare(workDirectory);
  const { all, offered } = await gpusFor(options);
  const resources = await resourcesFor(options.resources ?? "", workDirectory, offered.length);
  const name = options.hostname ?? hostname();
  const ip = options.ip ?? firstAddress();
  const listen = options.listen ?? "0.0.0.0";
  const httpPort = options.httpPort ?? AGENT_HTTP_PORT;
  return {
    masters: [...new Set(options.masters)],
    workDirectory,
    ip,
    advertiseHost: options.advertiseHost ?? ip,
    listen,
    port: options.port ?? DEFAULT_PORT,
    http: httpPort === 0 ? undefined : { listen: { host: hostOf(listen), port: httpPort }, isPortFixed: options.httpPort !== undefined },
    executorSocket: options.executorSocket === undefined ? undefined : resolve(options.executorSocket),
    resources,
    revocable: revocableFrom(options.revocableResources ?? ""),
    gpus: selectGpus(all, offered, resources.scalar("gpus") / 1000, options.gpuDevices !== undefined),
    info: {
      hostname: name,
      port: httpPort,
      resources: resources.toMesos(),
      attributes: attributesToMesos(required("attributes", parseAttributes(options.attributes ?? ""))),
      domain: options.domain,
    },
    sandboxKeepMs: options.sandboxKeepMs ?? WEEK_MS,
    diskFreeShare: options.diskFreeShare ?? 0.1,
    logs: { ...defaultLogBounds, ...options.logs },
    taskTelemetry: options.taskTelemetry ?? [],
    disk: { ...defaultDiskBounds, ...options.disk },
    diskLimits: options.diskLimits ?? "auto",
    reserveDisk: options.reserveDisk,
    ports: options.isolation?.includes("network/ports") === true ? (options.ports ?? { intervalMs: 30_000, isEnforced: false }) : undefined,
    daemonPorts: options.daemonPorts,
    fetcher: { cacheBytes: 2 * 1024 ** 3, stallMs: 60_000, ...options.fetcher },
    controlGroup: "controlGroup" in options ? options.controlGroup : "mesarch",
    isolation: new Set(options.isolation),
    images: { stallMs: 60_000, ...options.images },
    networks: { plugins: DEFAULT_PLUGINS, ...options.networks },
    dnsDefaults: options.defaultContainerDns === undefined ? [] : required("default container DNS", parseDnsDefaults(options.defaultContainerDns)),
    serviceNames: options.serviceNames ?? "containers",
    capsCpus: options.capsCpus ?? false,
    acceptsOpenPorts: options.acceptsOpenPorts ?? false,
    sharesCloudMetadata: options.sharesCloudMetadata ?? false,
    executorVariables: options.executorVariables,
    commonLimits: { swaps: options.swaps ?? true, processes: (options.processesPerTask ?? (await processesPerTask())) || undefined },
    seccompProfile: options.seccompProfile === undefined ? undefined : await readSeccompProfile(options.seccompProfile),
    allowDrills: options.allowDrills ?? false,
    allowExec: options.allowExec ?? true,
    security: options.security,
    audit: options.audit,
    policy: options.policy ?? {},
    logFile: options.logFile,
    hostDirectories: options.hostDirectories ?? [],
    flags: options.flags ?? [],
    build: options.build ?? {},
    version: options.version,
    timings: { ...defaultAgentTimings, ...options.timings },
  };
}

/** Returns all GPUs of this host, and the ones to offer unless `resources` declares a count. */
async function gpusFor({ gpuDevices, isolation, resources = "" }: AgentOptions): Promise<{ all: HostGpus; offered: readonly Device[] }> {
  if (gpuDevices !== undefined || isolation?.includes("gpu/nvidia") === true || resources.includes("gpus")) await createGpuDevices();
  const all = await findGpus();
  // GPUs are opt-in, as in Mesos, because agents with GPUs are not offered to frameworks without the GPU capability.
  if (gpuDevices === undefined) return { all, offered: isolation?.includes("gpu/nvidia") === true ? all.gpus : [] };
  const offered = all.gpus.filter((device) => gpuDevices.includes(numberOf(device)));
  const missing = gpuDevices.find((number) => !offered.some((device) => numberOf(device) === number));
  if (missing === undefined) return { all, offered };
  throw new MesarchError("invalid", `there is no GPU ${missing}: /dev/nvidia${missing} is not a device`, { remedy: "Correct --nvidia-gpu-devices." });
}

/** Selects the GPU devices for tasks. If the host has fewer devices than declared, GPUs are accounted for but no devices are assigned. */
function selectGpus(all: HostGpus, offered: readonly Device[], declared: number, areNamed: boolean): Gpus | undefined {
  if (areNamed && declared !== offered.length) {
    throw new MesarchError("invalid", `--resources has ${declared} gpus, but --nvidia-gpu-devices lists ${offered.length}`);
  }
  if (declared === 0) return undefined;
  const selected = areNamed ? offered : all.gpus.slice(0, declared);
  return new Gpus(all, selected.length < declared ? [] : selected, findGpus);
}

/** Returns the declared resources, plus the detected amount of each resource that is not declared. */
async function resourcesFor(text: string, workDirectory: string, gpus: number): Promise<Resources> {
  const declared = required("resources", Resources.parse(text));
  const named = new Set(text.split(";").map((part) => /^\s*([^:([]*)/.exec(part)![1]!.trim()));
  const host = { ...(await detectResources(workDirectory)), gpus };
  const detected = Object.entries(host).map(([name, amount]) => [name, `${name}:${amount}`] as const);
  const missing = [...detected, ["ports", DEFAULT_PORTS] as const].filter(([name]) => !named.has(name));
  return declared.add(required("resources", Resources.parse(missing.map(([, part]) => part).join(";"))));
}

function revocableFrom(text: string): Resources | undefined {
  const { entries } = required("revocable resources", Resources.parse(text));
  return entries.length === 0 ? undefined : Resources.of(entries.map((entry) => withTraits(entry, { revocable: true })));
}

function required<T>(what: string, checked: Checked<T>): T {
  if (!checked.ok) throw new MesarchError("invalid", `${what}: ${checked.error}`);
  return checked.value;
}
