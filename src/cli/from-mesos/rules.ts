/** How each flag of Mesos 1.11 translates to options of mesarch. */
import { readMaster } from "../../core/model/network/host-port.ts";
import { formatDuration, parseDuration } from "../../util/base/units.ts";
import { switchOf } from "../config/declare.ts";
import { readIsolator } from "../config/isolators.ts";
import { TLS_VARIABLES } from "./parse-settings.ts";

export type Daemon = "master" | "agent";

/** `action`: the operator must do something. `unsupported`: the behaviour is lost. `unneeded`: nothing is lost. */
export type NoteKind = "action" | "unsupported" | "unneeded";

export interface Translation {
  /** By their names in a configuration file. */
  readonly options?: Readonly<Record<string, string>>;
  readonly note?: readonly [kind: NoteKind, text: string];
}

/** `flags` has all given flags, for those that are translated together. */
export type Rule = (value: string, flags: ReadonlyMap<string, string>) => Translation;
type Rules = Readonly<Record<string, Rule>>;

const each = (names: string, rule: (name: string) => Rule): Rules => Object.fromEntries(names.split(/\s+/).map((name) => [name, rule(name)]));
const renamed =
  (option: string): Rule =>
  (value) => ({ options: { [option]: value } });
const same = (names: string): Rules => each(names, (name) => renamed(name.replaceAll("_", "-")));
const noted = (kind: NoteKind, names: string, text: string): Rules => each(names, () => () => ({ note: [kind, text] }));
const unneeded = (names: string, text: string): Rules => noted("unneeded", names, text);
const unsupported = (names: string, text: string): Rules => noted("unsupported", names, text);
const withoutScheme = (value: string): string => value.replace(/^file:\/\//, "");
const samePath = (names: string): Rules => each(names, (name) => (value) => ({ options: { [name.replaceAll("_", "-")]: withoutScheme(value) } }));

/** The value is converted, but it names something that the old cluster uses for as long as it runs. */
const inUse =
  (option: string, text: string): Rule =>
  (value) => ({ options: { [option]: value }, note: ["action", text] });

/** A switch that matters only if it is set to `lost`. */
function unless(lost: boolean, names: string, text: string): Rules {
  return each(names, () => (value) => ({ note: switchOf(value) === lost ? ["unsupported", text] : ["unneeded", "mesarch always behaves this way"] }));
}

const authentication: Rule = (value) =>
  switchOf(value) === true
    ? {
        options: { "require-security": "true" },
        note: ["action", "require-security applies to every API and needs TLS: see docs/cluster/security.md"],
      }
    : { note: ["unneeded", "require-security covers every API"] };

function sharedRules(daemon: Daemon): Rules {
  return {
    ...same("ip domain"),
    ...samePath("acls"),
    ...each("authenticate_http_readonly authenticate_http_readwrite", () => authentication),
    port: inUse("http-port", `a Mesos ${daemon} on the same host uses this port: stop it first, or choose another http-port`),
    advertise_ip: renamed("advertise-host"),
    logging_level: renamed("log-level"),
    log_dir: (value) => ({ options: { "log-file": `${value.replace(/(?<!\/)\/+$/, "")}/mesarch-${daemon}.log` } }),
    ...noted("action", TLS_VARIABLES, "set tls-cert, tls-key and tls-ca, or use the built-in CA: see docs/cluster/security.md"),
    ...noted("action", "ip_discovery_command ip6_discovery_command", "set advertise-host, or cloud"),
    ...unneeded("quiet logbufsecs initialize_driver_logging external_log_file", "logs go to log-file, or else to standard error"),
    ...unneeded("hostname_lookup", "names are never looked up"),
    ...unneeded("zk_session_timeout", "masters and agents find each other without ZooKeeper"),
    ...unneeded("help version logger native_java_library native_library", "it does not configure the daemon"),
    ...unneeded("http_authenticators", "HTTP Basic authentication is built in"),
    ...unsupported("advertise_port", "the advertised ports are those that the daemon listens on"),
    ...unsupported("modules modules_dir hooks master_detector", "there are no modules"),
    ...unsupported("firewall_rules", "endpoints cannot be disabled; restrict them with acls"),
    ...unless(true, "memory_profiling", "there is no memory profiler"),
  };
}

/** Mesos gives up on an agent after a number of unanswered pings. */
const agentPings: Rule = (_, flags) => {
  const interval = flags.get("agent_ping_timeout") ?? "15secs";
  const timeoutMs = (parseDuration(interval) ?? Number.NaN) * Number(flags.get("max_agent_ping_timeouts") ?? 5);
  if (!(timeoutMs > 0)) return { note: ["action", "the value is invalid: set agent-ping-interval and agent-ping-timeout"] };
  return { options: { "agent-ping-interval": interval, "agent-ping-timeout": formatDuration(timeoutMs) } };
};

const masterRules: Rules = {
  ...sharedRules("master"),
  ...same("cluster weights offer_timeout root_submissions filter_gpu_resources"),
  zk: inUse("zk", "Mesos uses this path, and the masters stay out of it while a Mesos master runs: choose another, such as /mesarch"),
  ...samePath("credentials rate_limits"),
  ...each("authenticate_frameworks authenticate_agents authenticate_http_frameworks", () => authentication),
  ...each("agent_ping_timeout max_agent_ping_timeouts", () => agentPings),
  hostname: (value, flags) => (flags.has("advertise_ip") ? { note: ["unneeded", "advertise_ip is used"] } : { options: { "advertise-host": value } }),
  registry_max_agent_age: renamed("unreachable-retention"),
  ...unneeded(
    "work_dir quorum registry registry_strict registry_fetch_timeout registry_store_timeout registry_gc_interval log_auto_initialize",
    "all state is in etcd",
  ),
  ...unneeded("agent_reregister_timeout", "agent-ping-timeout also applies after a failover"),
  ...unneeded("allocation_interval allocator_agent_recovery_factor allocator_recovery_timeout", "offers are made as soon as resources are free"),
  ...unneeded("authenticators http_framework_authenticators authentication_v0_timeout authorizers", "authentication and ACLs are built in"),
  ...unneeded("webui_dir", "the web UI is built in"),
  ...noted("action", "agent_removal_rate_limit recovery_agent_removal_limit", "compare unreachable-per-minute, which is a share of all agents"),
  ...noted("action", "roles", "any role may be used; restrict roles with register_frameworks in acls"),
  ...noted("action", "whitelist", "every agent is offered; use mesarch agent deactivate"),
  ...noted("action", "min_allocatable_resources", "a framework sets its own minimum, in offer_filters"),
  ...unsupported("allocator role_sorter framework_sorter fair_sharing_excluded_resource_names", "allocation is always by weighted DRF"),
  ...unsupported("master_contender", "there are no modules"),
  ...unless(true, "require_agent_domain", "agents without a domain are admitted"),
  ...unsupported(
    `max_completed_frameworks max_completed_tasks_per_framework max_unreachable_tasks_per_framework max_executors_per_agent
     max_operator_event_stream_subscribers registry_max_agent_count offer_constraints_re2_max_mem offer_constraints_re2_max_program_size`,
    "this limit cannot be configured",
  ),
  ...unsupported("publish_per_framework_metrics", "see docs/reference/metrics.md"),
};

const masters: Rule = (value) => {
  const host = value.replace(/^master@/, "").replace(/:\d+$/, "");
  if (/^\w+:\/\//.test(value) || !readMaster(host).ok) return { note: ["action", "agents do not use ZooKeeper: list the masters' hosts in masters"] };
  return { options: { masters: host }, note: ["action", "this is the host of a Mesos master: list the hosts of mesarch's masters in masters"] };
};

/** Names from before Mesos 0.18. */
const OLD_ISOLATION: ReadonlyMap<string, string> = new Map(Object.entries({ cgroups: "cgroups/cpu,cgroups/mem", process: "posix/cpu,posix/mem" }));

const isolation: Rule = (value) => {
  const names = (OLD_ISOLATION.get(value) ?? value).split(",").flatMap((name) => name.trim() || []);
  const { known = [], unknown = [] } = Object.groupBy(names, (name) => (readIsolator(name).ok ? "known" : "unknown"));
  return {
    ...(known.length > 0 && { options: { isolation: known.join(",") } }),
    ...(unknown.length > 0 && { note: ["unsupported", `these isolators are left out: ${unknown.join(", ")}`] }),
  };
};

const seccomp: Rule = (_, flags) => {
  const [directory, name] = [flags.get("seccomp_config_dir"), flags.get("seccomp_profile_name")];
  if (directory === undefined || name === undefined) return { note: ["action", "set seccomp-profile to one file, or keep the built-in profile"] };
  return { options: { "seccomp-profile": `${directory.replace(/(?<!\/)\/+$/, "")}/${name}` } };
};

const agentRules: Rules = {
  ...sharedRules("agent"),
  ...same(
    `hostname attributes docker_registry fetcher_cache_size fetcher_stall_timeout hadoop_home frameworks_home
     executor_registration_timeout gc_delay gc_disk_headroom cgroups_limit_swap cgroups_enable_cfs default_container_dns
     container_ports_watch_interval enforce_container_ports container_disk_watch_interval enforce_container_disk_quota
     network_cni_plugins_dir`,
  ),
  ...each("resources nvidia_gpu_devices", (name) =>
    inUse(name.replaceAll("_", "-"), "a Mesos agent on the same host offers these too: stop it first, or divide them between the two agents"),
  ),
  domain_socket_location: inUse("domain-socket-location", "a Mesos agent on the same host uses this socket: stop it first, or choose another path"),
  network_cni_config_dir: inUse("network-cni-config-dir", "Mesos' containers use these networks too: check that no address can be assigned twice"),
  executor_environment_variables: inUse("executor-environment-variables", "remove the values that name files of Mesos, and see docs/mesos/java.md"),
  ...samePath("http_credentials docker_config"),
  ...each("seccomp_config_dir seccomp_profile_name", () => seccomp),
  authenticate_http_executors: authentication,
  master: masters,
  isolation,
  work_dir: (value) => ({
    options: { "work-dir": `${value.replace(/(?<!\/)\/+$/, "")}-mesarch` },
    note: ["action", "mesarch needs a directory of its own and takes over no tasks or volumes: check that work-dir is on the right disk"],
  }),
  docker_stop_timeout: (value) => ({ options: { "kill-grace": value }, note: ["action", "kill-grace applies to all tasks without a kill policy"] }),
  default_role: (value) => ({
    note: value === "*" ? ["unneeded", "it is the default"] : ["action", "name the role in resources, as in cpus(role):4"],
  }),
  ...noted("action", "credential", "agents authenticate with a certificate: set join-token"),
  ...noted("action", "ip6", "set ip to an IPv6 address, or to ::"),
  ...noted("action", "effective_capabilities bounding_capabilities allowed_devices", "grant these with task-privileges of the masters"),
  ...noted("action", "resource_estimator oversubscribed_resources_interval", "set fixed amounts in revocable-resources"),
  ...noted("action", "container_logger", "logs are rotated by task-log-size and task-log-files"),
  ...noted("action", "image_gc_config", "images are removed by gc-disk-headroom, except keep-images"),
  ...noted("action", "xfs_project_range xfs_kill_containers xfs_quota_headroom", "see disk-limits"),
  containerizers: (value) => ({
    note: value.includes("docker")
      ? ["unsupported", "Docker images run, but without a Docker engine: its socket, its local images and its log drivers are not used"]
      : ["unneeded", "containers run with runc and containerd, without a Docker engine"],
  }),
  ...unneeded(
    `launcher launcher_dir image_providers image_provisioner_backend docker docker_socket docker_mesos_image docker_store_dir
     docker_remove_delay docker_kill_orphans docker_volume_checkpoint_dir`,
    "containers run with runc and containerd, without a Docker engine",
  ),
  ...unneeded("runtime_dir fetcher_cache_dir network_cni_root_dir_persist", "this is kept in work-dir"),
  ...unneeded(
    "cgroups_hierarchy cgroups_root cgroups_destroy_timeout agent_subsystems systemd_enable_support systemd_runtime_directory",
    "control groups and systemd are detected",
  ),
  ...unneeded("recover recovery_timeout strict checkpoint reconfiguration_policy", "a restarted agent always recovers its tasks"),
  ...unneeded(
    `registration_backoff_factor authentication_backoff_factor authentication_timeout_min authentication_timeout_max http_heartbeat_interval
     executor_reregistration_timeout executor_reregistration_retry_interval disk_watch_interval`,
    "mesarch has its own timing",
  ),
  ...unneeded("authenticatee authorizer jwt_secret_key", "authentication and ACLs are built in"),
  ...unneeded("http_command_executor http_executor_domain_sockets agent_features", "commands run without an executor, and features need no switch"),
  ...unless(false, "switch_user", "tasks run as the user that they name, if the agent is root"),
  ...unsupported("executor_shutdown_grace_period", "set shutdown_grace_period in the executor"),
  ...unsupported("appc_simple_discovery_uri_prefix appc_store_dir", "there are no appc images"),
  ...unsupported("resource_provider_config_dir csi_plugin_config_dir disk_profile_adaptor docker_volume_chown", "there are no storage drivers"),
  ...unsupported("secret_resolver qos_controller qos_correction_interval_min", "there are no modules"),
  ...unsupported(
    `default_container_info default_container_shm_size docker_ignore_runtime sandbox_directory volume_gid_range host_path_volume_force_creation
     disallow_sharing_agent_ipc_namespace disallow_sharing_agent_pid_namespace check_agent_port_range_only container_ports_isolated_range
     gc_non_executor_container_sandboxes max_completed_executors_per_framework revocable_cpu_low_priority`,
    "this cannot be configured",
  ),
  ...unsupported(
    "perf_events perf_interval perf_duration cgroups_cpu_enable_pids_and_tids_count network_cni_metrics",
    "see docs/reference/metrics.md",
  ),
};

const RULES: Readonly<Record<Daemon, Rules>> = { master: masterRules, agent: agentRules };

/** The flags of the isolators `network/port_mapping` and `cgroups/net_cls`. */
const TRAFFIC_CONTROL = /(?:e|in)gress_|^network_(?:enable|rate|link)_|^cgroups_net_cls_|^(?:eth0|lo)_name$|^ephemeral_ports_/;

const OLD_NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    authenticate: "authenticate_frameworks",
    authenticate_http: "authenticate_http_readwrite",
    user_sorter: "role_sorter",
    executor_secret_key: "jwt_secret_key",
    allowed_capabilities: "effective_capabilities",
  }),
);

export function currentName(name: string): string {
  return OLD_NAMES.get(name) ?? name.replace("slave", "agent");
}

export function ruleFor(daemon: Daemon, name: string): Rule {
  if (Object.hasOwn(RULES[daemon], name)) return RULES[daemon][name]!;
  const other = daemon === "master" ? "agent" : "master";
  if (Object.hasOwn(RULES[other], name)) return () => ({ note: ["unneeded", `it is a flag of the ${other}`] });
  return () => ({ note: ["unsupported", TRAFFIC_CONTROL.test(name) ? "there is no traffic control" : `it is not a flag of Mesos' ${daemon}`] });
}
