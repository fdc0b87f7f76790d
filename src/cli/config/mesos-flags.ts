/** Presents the configuration of a master or agent as Mesos flags: pairs of a name and a string value. */
import { limits } from "../../core/model/bounds/limits.ts";
import { type AgentConfig, agentOptions } from "./agent-options.ts";
import { type MasterConfig, masterOptions } from "./master-options.ts";
import { type Environment, shownVariables } from "./shared-settings.ts";

export interface MesosFlag {
  readonly name: string;
  readonly value: string;
}

type FlagValues = Readonly<Record<string, string | undefined>>;

interface Running {
  /** Whom the daemon serves. Releases up to 0.9.0 do not report it. */
  readonly exposure?: string;
  /** The cluster's default for --jwt-principal-prefix. Only masters report it. */
  readonly jwtDefaultPrefix?: string | undefined;
}

/** Mesos has a separate authentication flag for each kind of endpoint. */
function authenticated(endpoints: readonly string[], { requireSecurity }: { readonly requireSecurity: boolean | undefined }): FlagValues {
  return Object.fromEntries(endpoints.map((endpoint) => [`authenticate_${endpoint}`, String(requireSecurity === true)]));
}

/** Returns the master's options, plus the Mesos flags that have an equivalent here. `port` is added later, once the HTTP port is bound. */
export function mesosFlags(config: MasterConfig & Running, env?: Environment): MesosFlag[] {
  return sorted({
    ...ownFlags<MasterConfig>(masterOptions, config),
    ...authenticated(["agents", "frameworks", "http_frameworks", "http_readonly", "http_readwrite"], config),
    exposure: config.exposure,
    jwt_default_prefix: config.jwtDefaultPrefix,
    hostname: config.advertiseHost,
    external_log_file: config.logFile,
    agent_ping_timeout: seconds(config.agentPingInterval),
    max_agent_ping_timeouts: String(Math.ceil(config.agentPingTimeout / config.agentPingInterval)),
    offer_timeout: config.offerTimeout === 0 ? undefined : seconds(config.offerTimeout),
    max_completed_frameworks: String(limits.removedFrameworks),
    max_completed_tasks_per_framework: String(limits.historyPerFramework),
    max_operator_event_stream_subscribers: String(limits.operatorStreams),
    framework_sorter: "drf",
    role_sorter: "drf",
    telemetry: env && new URLSearchParams(shownVariables(env)).toString(),
  });
}

/** Like `mesosFlags`, for an agent. */
export function mesosAgentFlags(config: AgentConfig & Running): MesosFlag[] {
  return sorted({
    ...ownFlags<AgentConfig>(agentOptions, config),
    ...authenticated(["http_readonly", "http_readwrite"], config),
    exposure: config.exposure,
    master: config.masters.join(","),
    external_log_file: config.logFile,
    containerizers: "mesos",
    http_executor_domain_sockets: String(config.domainSocketLocation !== undefined),
    executor_registration_timeout: seconds(config.executorRegistrationTimeout),
    fetcher_cache_size: `${config.fetcherCacheSize}B`,
    fetcher_stall_timeout: seconds(config.fetcherStallTimeout),
    container_disk_watch_interval: seconds(config.containerDiskWatchInterval),
    container_ports_watch_interval: seconds(config.containerPortsWatchInterval),
    gc_delay: seconds(config.gcDelay),
    gc_disk_headroom: String(config.gcDiskHeadroom),
  });
}

interface Formatter {
  show(value: never): string;
}

function ownFlags<C extends object>(options: Readonly<Record<keyof C & string, Formatter>>, config: C): FlagValues {
  const entries = Object.entries<Formatter>(options).flatMap(([key, option]) => {
    const value = config[key as keyof C];
    return value === undefined ? [] : [[snakeCase(key), option.show(value as never)] as const];
  });
  return Object.fromEntries(entries);
}

function sorted(flags: FlagValues): MesosFlag[] {
  return Object.entries(flags)
    .flatMap(([name, value]) => (value === undefined ? [] : { name, value }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function snakeCase(key: string): string {
  return key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Formats a duration as Mesos does. */
function seconds(ms: number): string {
  return `${ms / 1000}secs`;
}
