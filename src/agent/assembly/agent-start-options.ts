import { hostname } from "node:os";
import type { DoorSecurity, TlsMaterial } from "../../ports/door-security.ts";
import type { RevocationsFile } from "../../checkpoint/revocations-file.ts";
import { resolve } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import type { PortBounds } from "../../agent/port-watch.ts";
import type { Isolation } from "../../agent/run-container.ts";
import { DEFAULT_PLUGINS } from "../../model/networks.ts";
import { detectResources, processesPerTask } from "../../containers/host/detect-resources.ts";
import { createGpuDevices, type Device, findGpus, Gpus, type HostGpus, numberOf } from "../../containers/host/gpus.ts";
import { type DiskBounds, defaultDiskBounds } from "../../containers/disk/disk-use.ts";
import type { DiskLimitsChoice } from "../../containers/disk/open-disk-limits.ts";
import type { CommonLimits } from "../../containers/cgroups/hierarchies.ts";
import { type LogBounds, defaultLogBounds } from "../../containers/io/log-rotation.ts";
import { readSeccompProfile, type SeccompProfile } from "../../containers/oci/seccomp-profile.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { type AgentTimings, defaultAgentTimings } from "../../core/agent/settings.ts";
import type { SandboxFetcherOptions } from "../../fetcher/fetcher.ts";
import type { ImagesOptions } from "../../images/images.ts";
import { AGENT_HTTP_PORT } from "../../model/agent-info.ts";
import { attributesToMesos, parseAttributes } from "../../model/attributes.ts";
import type { Checked } from "../../model/checked.ts";
import { type DnsDefault, parseDnsDefaults } from "../../model/container-dns.ts";
import { hostOf } from "../../model/host-port.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { NetworksOptions } from "../../networks/networks.ts";
import type { AgentInfo, DomainInfo, Flag, VersionInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { WantedPort } from "../../http/open-on-port.ts";
import { firstAddress } from "../../egress/own-address.ts";

interface FetcherSettings extends Pick<SandboxFetcherOptions, "stallMs" | "frameworksHome" | "hadoopHome"> {
  readonly cacheBytes: number;
}

type ImageSettings = Pick<
  ImagesOptions,
  "registry" | "credentials" | "plainRegistries" | "insecureRegistries" | "mirrors" | "configDirectories" | "stallMs" | "containerd" | "kept"
>;

export interface AgentSecurity extends Disposable {
  readonly door: DoorSecurity;
  /** Undefined if connections do not use TLS. */
  readonly material: (() => TlsMaterial | undefined) | undefined;
  /** Undefined if the daemon accepts neither certificates nor cluster tokens. */
  readonly revocations?: RevocationsFile;
  /** Returns warnings about the agent's certificate, for operators. */
  readonly doubts?: () => readonly string[];
}

/** What an agent can be told when it is started; the command line has the same in its own words. */
export interface AgentOptions {
  /** Absent: connections are plain, and nobody is asked who it is. */
  readonly security?: AgentSecurity | undefined;
  /** Where changes and refusals are kept. Absent: nowhere. */
  readonly audit?: DoorSecurity["audit"];
  /** Whether `security` accepts JWTs without checking their issuer. */
  readonly acceptsAnyIssuer?: boolean;
  /** Who may do what. Default: by what those who call are. */
  readonly policy?: Policy;
  /** host:port of every master's gRPC door. The agent keeps a stream to each. */
  readonly masters: readonly string[];
  /** Everything the agent keeps, and the sandboxes of its tasks. One agent each. Default /var/lib/mesarch/agent. */
  readonly workDirectory?: string;
  /** Name told to frameworks. Default: the host's. */
  readonly hostname?: string;
  /** Address told to frameworks, of the agent and its tasks. Default: the host's first that is not local. */
  readonly ip?: string;
  /** Host or address by which masters and frameworks reach the agent. Default: `ip`. */
  readonly advertiseHost?: string;
  /** Address to listen on. Default: all. */
  readonly listen?: string;
  /** Port of the agent's gRPC door. Default 6051; 0 takes any that is free. */
  readonly port?: number;
  /** Port of the HTTP API; 0: there is none. Default that of its last start, else 5051, or any that is free if that one is taken. */
  readonly httpPort?: number | undefined;
  /** Path of a Unix socket at which executors reach the agent, too. Default: none. */
  readonly executorSocket?: string | undefined;
  /** As in Mesos: `cpus:4;mem:8192;ports:[31000-32000]`. Names left out are detected; ports default as shown. */
  readonly resources?: string;
  /** Numbers of the GPUs to offer, as in the names of their devices. Default: as many as `resources` has; with the isolator `gpu/nvidia` all. */
  readonly gpuDevices?: readonly number[] | undefined;
  /** As in Mesos: `rack:r1;zone:a`. */
  readonly attributes?: string;
  /** Region and zone. Default: not told. */
  readonly domain?: DomainInfo | undefined;
  /** Sandboxes are kept this long after their tasks were forgotten, in milliseconds. Default one week. */
  readonly sandboxKeepMs?: number;
  /** While less than this share of the disk is free, sandboxes go sooner, oldest first. Default 0.1. */
  readonly diskFreeShare?: number;
  /** Size and number of log files of each task. Default 10 MiB, and two older ones. */
  readonly logs?: Partial<LogBounds>;
  /** How often the disk that sandboxes use is counted, and whether tasks that use too much are ended. Default: every 15 s, and no. */
  readonly disk?: Partial<DiskBounds>;
  /** How sandboxes are kept from taking more; `auto`: by project quotas, where the disk has them; `loop`: by a file system for each. Default `auto`. */
  readonly diskLimits?: DiskLimitsChoice;
  /** How often the ports on which tasks listen are looked at, and whether tasks that do not hold theirs are ended, with the isolator `network/ports`. Default: every 30 s, and no. */
  readonly ports?: PortBounds;
  /** How URIs are fetched into sandboxes: the size of what is kept of them (2 GiB), the longest silence of a server (a minute), where relative paths begin (nowhere). */
  readonly fetcher?: Partial<FetcherSettings>;
  /** Control group to make the tasks' groups in, where the host allows it; undefined for none. Default "mesarch". */
  readonly controlGroup?: string | undefined;
  /** What every task gets, whatever it asks for: names of Mesos' isolators. Default: none but limits. */
  readonly isolation?: readonly string[] | undefined;
  /** Where container images come from, and the socket of the containerd that keeps them. Default: Docker Hub, and the host's containerd or one of the agent's own. */
  readonly images?: Partial<ImageSettings>;
  /** CNI networks that tasks may join: directories of configurations and of plugins. Default: only `bridge`, with plugins where Debian has them. */
  readonly networks?: Partial<Pick<NetworksOptions, "configurations" | "plugins">>;
  /** As `--default-container-dns` takes it. Default: the name servers of the host. */
  readonly defaultContainerDns?: string | undefined;
  /** Whether what a task needs beyond its memory limit may be swapped out. Default true. */
  readonly swaps?: boolean;
  /** A file in Docker's format that replaces the built-in seccomp filter of containers. */
  readonly seccompProfile?: string | undefined;
  /** Processes and threads that each task may have, where there are control groups; 0: no limit. Default: 15 % of what the host can have. */
  readonly processesPerTask?: number | undefined;
  /** Operators may end the agent's process. Default false. */
  readonly allowDrills?: boolean;
  /** Operators may run commands here over HTTP. Default true. */
  readonly allowExec?: boolean;
  /** File that the agent's own log goes to, for operators to read. */
  readonly logFile?: string | undefined;
  /** What operators are told of this process by Mesos' API. */
  readonly flags?: readonly Flag[];
  readonly build?: Omit<VersionInfo, "version">;
  /** For tests and drills; see `AgentSettings`. */
  readonly timings?: Partial<AgentTimings>;
}

/** Options with their defaults, checked. */
export interface CompiledAgentOptions {
  readonly security: AgentSecurity | undefined;
  readonly audit: DoorSecurity["audit"];
  readonly acceptsAnyIssuer: boolean;
  readonly policy: Policy;
  readonly masters: readonly string[];
  readonly workDirectory: string;
  readonly ip: string;
  readonly advertiseHost: string;
  readonly listen: string;
  readonly port: number;
  /** Undefined: it serves no HTTP. */
  readonly http: WantedPort | undefined;
  readonly executorSocket: string | undefined;
  readonly resources: Resources;
  /** Undefined: it offers none. */
  readonly gpus: Gpus | undefined;
  /** Of its port only what was asked for is known. */
  readonly info: AgentInfo;
  readonly sandboxKeepMs: number;
  readonly diskFreeShare: number;
  readonly logs: LogBounds;
  readonly disk: DiskBounds;
  readonly diskLimits: DiskLimitsChoice;
  readonly ports: PortBounds | undefined;
  readonly fetcher: FetcherSettings;
  readonly controlGroup: string | undefined;
  readonly isolation: Isolation;
  readonly networks: Pick<NetworksOptions, "configurations" | "plugins">;
  readonly dnsDefaults: readonly DnsDefault[];
  readonly images: ImageSettings;
  readonly seccompProfile: SeccompProfile | undefined;
  readonly commonLimits: CommonLimits;
  readonly allowDrills: boolean;
  readonly allowExec: boolean;
  readonly logFile: string | undefined;
  readonly flags: readonly Flag[];
  readonly build: Omit<VersionInfo, "version">;
  readonly timings: AgentTimings;
}

const DEFAULT_WORK_DIRECTORY = "/var/lib/mesarch/agent";
const DEFAULT_PORT = 6051;
const DEFAULT_PORTS = "ports:[31000-32000]";
const WEEK_MS = 7 * 24 * 3600 * 1000;

/** Rejects with `invalid` for options that cannot be meant. `prepare` makes the work directory, whose disk is measured. */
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
    gpus: givenGpus(all, offered, resources.scalar("gpus") / 1000, options.gpuDevices !== undefined),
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
    disk: { ...defaultDiskBounds, ...options.disk },
    diskLimits: options.diskLimits ?? "auto",
    ports: options.isolation?.includes("network/ports") === true ? (options.ports ?? { intervalMs: 30_000, isEnforced: false }) : undefined,
    fetcher: { cacheBytes: 2 * 1024 ** 3, stallMs: 60_000, ...options.fetcher },
    controlGroup: "controlGroup" in options ? options.controlGroup : "mesarch",
    isolation: new Set(options.isolation),
    images: { stallMs: 60_000, ...options.images },
    networks: { plugins: DEFAULT_PLUGINS, ...options.networks },
    dnsDefaults: options.defaultContainerDns === undefined ? [] : required("default container DNS", parseDnsDefaults(options.defaultContainerDns)),
    commonLimits: { swaps: options.swaps ?? true, processes: (options.processesPerTask ?? (await processesPerTask())) || undefined },
    seccompProfile: options.seccompProfile === undefined ? undefined : await readSeccompProfile(options.seccompProfile),
    allowDrills: options.allowDrills ?? false,
    allowExec: options.allowExec ?? true,
    security: options.security,
    audit: options.audit,
    acceptsAnyIssuer: options.acceptsAnyIssuer ?? false,
    policy: options.policy ?? {},
    logFile: options.logFile,
    flags: options.flags ?? [],
    build: options.build ?? {},
    timings: { ...defaultAgentTimings, ...options.timings },
  };
}

/** Those of this host, and which of them are offered unless `resources` says how many. */
async function gpusFor({ gpuDevices, isolation, resources = "" }: AgentOptions): Promise<{ all: HostGpus; offered: readonly Device[] }> {
  if (gpuDevices !== undefined || isolation?.includes("gpu/nvidia") === true || resources.includes("gpus")) await createGpuDevices();
  const all = await findGpus();
  // As in Mesos: frameworks that know nothing of GPUs are not offered hosts that have some.
  if (gpuDevices === undefined) return { all, offered: isolation?.includes("gpu/nvidia") === true ? all.gpus : [] };
  const offered = all.gpus.filter((device) => gpuDevices.includes(numberOf(device)));
  const missing = gpuDevices.find((number) => !offered.some((device) => numberOf(device) === number));
  if (missing === undefined) return { all, offered };
  throw new MesarchError("invalid", `there is no GPU ${missing}: /dev/nvidia${missing} is not a device`, { remedy: "Correct --nvidia-gpu-devices." });
}

/** Where there are fewer devices than are declared, they are only counted. */
function givenGpus(all: HostGpus, offered: readonly Device[], declared: number, areNamed: boolean): Gpus | undefined {
  if (areNamed && declared !== offered.length) {
    throw new MesarchError("invalid", `--resources has ${declared} gpus, but --nvidia-gpu-devices lists ${offered.length}`);
  }
  if (declared === 0) return undefined;
  const given = areNamed ? offered : all.gpus.slice(0, declared);
  return new Gpus(all, given.length < declared ? [] : given, findGpus);
}

/** What is declared, and what is detected for each name that is not. */
async function resourcesFor(text: string, workDirectory: string, gpus: number): Promise<Resources> {
  const declared = required("resources", Resources.parse(text));
  const named = new Set(text.split(";").map((part) => /^\s*([^:(]*)/.exec(part)![1]!.trim()));
  const host = { ...(await detectResources(workDirectory)), gpus };
  const detected = Object.entries(host).map(([name, amount]) => [name, `${name}:${amount}`] as const);
  const missing = [...detected, ["ports", DEFAULT_PORTS] as const].filter(([name]) => !named.has(name));
  return declared.add(required("resources", Resources.parse(missing.map(([, part]) => part).join(";"))));
}

function required<T>(what: string, checked: Checked<T>): T {
  if (!checked.ok) throw new MesarchError("invalid", `${what}: ${checked.error}`);
  return checked.value;
}
