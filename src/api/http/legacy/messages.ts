/** Messages in the JSON of the legacy Mesos endpoints, which is shorter than the v1 JSON and uses the old names (Mesos 14.3). */
import { coalesce, pairsOf } from "../../../core/model/resources/ranges.ts";
import { stateName } from "../../../core/model/task-state.ts";
import {
  AgentInfo_Capability_Type as Capability,
  type Attribute,
  type CommandInfo,
  ContainerID,
  ContainerInfo,
  type ContainerStatus,
  CgroupInfo,
  DiscoveryInfo,
  DomainInfo,
  Environment,
  HealthCheck,
  Label,
  type Labels,
  type NetworkInfo,
  NetworkInfo_IPAddress as IPAddress,
  NetworkInfo_PortMapping as PortMapping,
  type Resource,
  type Task,
  type TaskInfo,
  type TaskStatus,
  type Value_Ranges,
  type VersionInfo,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { double, encodeJson, type MessageType, quote } from "../../../wire/json/index.ts";
import { array, type Members, object } from "./json.ts";

/** These resources are always listed, even if their amount is zero. */
const STANDARD_RESOURCES = ["cpus", "gpus", "mem", "disk"];

/** Sums resources by name over all roles. Ranges and sets are written as strings. */
export function resources(all: readonly Resource[]): string {
  const byName = Map.groupBy(all, ({ name, revocable }) => `${name}${revocable === undefined ? "" : "_revocable"}`);
  const scalars = new Map(STANDARD_RESOURCES.map((name) => [name, 0]));
  const others: [string, string][] = [];
  for (const [name, own] of byName) {
    const ranges = own.flatMap((each) => each.ranges ?? []);
    const items = own.flatMap((each) => each.set?.item ?? []);
    if (ranges.length > 0) others.push([name, rangesText(ranges)]);
    else if (items.length > 0 || own[0]!.set !== undefined) others.push([name, setText(items)]);
    else
      scalars.set(
        name,
        own.reduce((sum, { scalar }) => sum + (scalar?.value ?? 0), 0),
      );
  }
  return object([
    ...[...scalars].map(([name, value]) => [name, double(rounded(value))] as const),
    ...others.map(([name, text]) => [name, quote(text)] as const),
  ]);
}

/** Mesos keeps three decimal places of an amount. */
function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}

function rangesText(all: readonly Value_Ranges[]): string {
  const pairs = pairsOf(coalesce(all.flatMap(({ range }) => range.flatMap(({ begin, end }) => [Number(begin), Number(end)]))));
  return `[${pairs.flatMap((begin, at) => (at % 2 === 0 ? `${begin}-${pairs[at + 1]}` : [])).join(", ")}]`;
}

function setText(items: readonly string[]): string {
  return `{${items.join(", ")}}`;
}

export function attributes(all: readonly Attribute[]): string {
  return object(
    all.map(({ name = "", text, scalar, ranges, set }) => {
      if (scalar !== undefined) return [name, double(scalar.value ?? 0)];
      return [name, quote(text?.value ?? (ranges === undefined ? setText(set?.item ?? []) : rangesText([ranges])))];
    }),
  );
}

export function version({ version: number = "", buildDate, buildTime, buildUser, gitSha, gitBranch, gitTag }: VersionInfo): Members {
  return [
    ["version", quote(number)],
    ["git_sha", optional(gitSha, quote)],
    ["git_branch", optional(gitBranch, quote)],
    ["git_tag", optional(gitTag, quote)],
    ["build_date", optional(buildDate, quote)],
    // Some clients require an integer.
    ["build_time", optional(buildTime, (time) => String(Math.floor(time)))],
    ["build_user", optional(buildUser, quote)],
  ];
}

export function capabilities(all: readonly { readonly type?: number | undefined }[]): string {
  const names = new Map<number | undefined, string>(Object.entries(Capability).map(([name, type]) => [type, name]));
  return array(all, ({ type }) => quote(names.get(type) ?? "UNKNOWN"));
}

export function domain(info: DomainInfo | undefined): string | undefined {
  return message(DomainInfo, info);
}

export function labels(all: Labels | undefined): string | undefined {
  return optional(all, (some) => array(some.labels, (label) => encodeJson(Label, label)));
}

export function task(one: Task): string {
  const limits = Object.entries(one.limits);
  return object([
    ["id", quote(one.taskId?.value ?? "")],
    ["name", quote(one.name ?? "")],
    ["framework_id", quote(one.frameworkId?.value ?? "")],
    ["executor_id", quote(one.executorId?.value ?? "")],
    ["slave_id", quote(one.agentId?.value ?? "")],
    ["state", quote(stateName(one.state ?? 0))],
    ["resources", resources(one.resources)],
    ["limits", limits.length === 0 ? undefined : object(limits.map(([name, { value = 0 }]) => [name, double(value)]))],
    ["role", quote(roleOf(one.resources))],
    ["statuses", array(one.statuses, status)],
    ["user", optional(one.user, quote)],
    ["labels", labels(one.labels)],
    ["discovery", message(DiscoveryInfo, one.discovery)],
    ["container", message(ContainerInfo, one.container)],
    ["health_check", message(HealthCheck, one.healthCheck)],
  ]);
}

/** A task that has not started yet. `allocated` is its resources, including their role. */
export function queuedTask(info: TaskInfo, allocated: readonly Resource[]): string {
  return object([
    ["id", quote(info.taskId?.value ?? "")],
    ["name", quote(info.name ?? "")],
    ["slave_id", quote(info.agentId?.value ?? "")],
    ["resources", resources(allocated)],
    ["role", quote(roleOf(allocated))],
    ["command", optional(info.command, command)],
    ["executor_id", optional(info.executor?.executorId?.value, quote)],
    ["discovery", message(DiscoveryInfo, info.discovery)],
  ]);
}

export function command({ shell, value, arguments: argv, environment, uris }: CommandInfo): string {
  return object([
    ["shell", optional(shell, String)],
    ["value", optional(value, quote)],
    ["argv", array(argv, quote)],
    ["environment", message(Environment, environment)],
    [
      "uris",
      array(uris, (uri) =>
        object([
          ["value", quote(uri.value ?? "")],
          ["executable", String(uri.executable ?? false)],
        ]),
      ),
    ],
  ]);
}

function status(one: TaskStatus): string {
  return object([
    ["state", quote(stateName(one.state ?? 0))],
    ["timestamp", double(one.timestamp ?? 0)],
    ["labels", labels(one.labels)],
    ["container_status", optional(one.containerStatus, containerStatus)],
    ["healthy", optional(one.healthy, String)],
  ]);
}

function containerStatus({ containerId, networkInfos, cgroupInfo }: ContainerStatus): string {
  return object([
    ["container_id", message(ContainerID, containerId)],
    ["network_infos", nonEmptyArray(networkInfos, network)],
    ["cgroup_info", message(CgroupInfo, cgroupInfo)],
  ]);
}

/** Writes the labels as a list, like those of a task. */
function network({ groups, labels: own, ipAddresses, name, portMappings }: NetworkInfo): string {
  return object([
    ["groups", nonEmptyArray(groups, quote)],
    ["labels", labels(own)],
    ["ip_addresses", nonEmptyArray(ipAddresses, (address) => encodeJson(IPAddress, address))],
    ["name", optional(name, quote)],
    ["port_mappings", nonEmptyArray(portMappings, (mapping) => encodeJson(PortMapping, mapping))],
  ]);
}

/** Returns undefined for an empty list. */
function nonEmptyArray<T>(values: readonly T[], text: (value: T) => string): string | undefined {
  return values.length === 0 ? undefined : array(values, text);
}

/** All resources of a task are allocated to the same role. */
export function roleOf(allocated: readonly Resource[]): string {
  return allocated[0]?.allocationInfo?.role ?? "*";
}

export function message<T>(type: MessageType<T>, value: T | undefined): string | undefined {
  return optional(value, (one) => encodeJson(type, one));
}

export function optional<T>(value: T | undefined, text: (value: T) => string): string | undefined {
  return value === undefined ? undefined : text(value);
}
