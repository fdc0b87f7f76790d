/** Builds the task of one attempt from its job's definition. */
import { STABLE_ADDRESSES_LABEL } from "../../../core/model/network/group-table.ts";
import { DNS_SEARCH_VARIABLE } from "../../../core/model/network/service-dns.ts";
import { Environment_Variable_Type, type LaunchRequest, Secret_Type, type TaskInfo, Volume_Mode, Volume_Source_Type } from "../../../sdk/index.ts";
import type { ServiceAccess } from "../../common/service-access.ts";
import { containerInfoOf, scalarsOf, urisOf } from "../../common/task-parts.ts";
import { type Container, type JobSpec, roleOf } from "./job.ts";

export interface Launch {
  readonly taskId: string;
  readonly host: string;
  readonly dueAt: number;
  /** 1 for the first attempt. */
  readonly attempt: number;
  /** The arguments of a run that was started by hand. */
  readonly arguments?: string | undefined;
  /** In the order of `hostPortsOf`. */
  readonly hostPorts: readonly number[];
  /** A sample of the task has none, and its secrets are empty. */
  readonly access?: ServiceAccess | undefined;
}

type CommandInfo = NonNullable<TaskInfo["command"]>;
type TaskVariable = NonNullable<CommandInfo["environment"]>["variables"][number];

export function taskInfoOf(spec: JobSpec, launch: Launch): TaskInfo {
  const { name, container, maxCompletionTime } = spec;
  return {
    name,
    taskId: { value: launch.taskId },
    agentId: undefined,
    resources: resourcesOf(spec),
    priority: spec.priority,
    limits: {},
    command: { ...commandOf(spec, launch.arguments), user: spec.runAsUser, environment: { variables: environmentOf(spec, launch) } },
    container: container && containerOf(container, launch, spec.networkGroups ?? launch.access?.networkGroups),
    ...(launch.access?.hasStableAddresses === true && { labels: { labels: [{ key: STABLE_ADDRESSES_LABEL, value: "" }] } }),
    maxCompletionTime: maxCompletionTime === undefined ? undefined : { nanoseconds: BigInt(Math.ceil(maxCompletionTime * 1e3)) * 1_000_000n },
  };
}

export function resourcesOf(spec: JobSpec): TaskInfo["resources"] {
  return scalarsOf(spec).map((resource) => (spec.revocableCpus && resource.name === "cpus" ? { ...resource, revocable: {} } : resource));
}

/** 0 stands for any port. A port that is mapped for both TCP and UDP is listed once. */
export function hostPortsOf({ container }: Pick<JobSpec, "container">): number[] {
  const ports = container?.networkInfos.flatMap(({ portMappings }) => portMappings.map(({ hostPort }) => hostPort)) ?? [];
  return [...ports.filter((port) => port === 0), ...new Set(ports.filter((port) => port !== 0))];
}

/** A user may define or start this job only if the masters allow it this launch. */
export function launchRequestOf(spec: JobSpec): LaunchRequest {
  const hostPorts = hostPortsOf(spec).map((port, index) => port || 31_000 + index);
  return { role: roleOf(spec), task: taskInfoOf(spec, { taskId: "sample", host: "", dueAt: 0, attempt: 1, hostPorts }) };
}

/** As in Chronos, a command that is a URL is downloaded and then run. */
export function isDownloaded(command: string): boolean {
  return /^(?:https?|ftps?):\/\/\S+$/.test(command);
}

function commandOf({ command, shell, arguments: given = [], fetch = [], container }: JobSpec, extra: string = ""): CommandInfo {
  const uris = urisOf(fetch);
  const withExtra = (line: string): string => (extra === "" ? line : `${line.trimEnd()} ${extra}`);
  if (isDownloaded(command)) {
    const download = { value: command, executable: true, outputFile: "command" };
    return { uris: [...uris, download], shell: true, value: withExtra('"$MESOS_SANDBOX/command"'), arguments: [] };
  }
  if (shell) return { uris, shell, value: withExtra(command), arguments: [] };
  // Except in a Docker container, the first argument is the program's own name.
  const own = given.length === 0 && command !== "" && container?.type !== "DOCKER" ? [command] : given;
  return { uris, shell, value: command || undefined, arguments: [...own, ...extra.split(/\s+/).filter(Boolean)] };
}

/** As in Chronos, a job cannot replace the variables that every task gets. */
function environmentOf(spec: JobSpec, { taskId, host, dueAt, attempt, access }: Launch): TaskVariable[] {
  const decimal = (amount: number): string => (Number.isInteger(amount) ? amount.toFixed(1) : String(amount));
  const standard = {
    HOST: host,
    MESOS_TASK_ID: taskId,
    mesos_task_id: taskId,
    CHRONOS_JOB_NAME: spec.name,
    CHRONOS_JOB_OWNER: spec.owner ?? "",
    CHRONOS_JOB_RUN_TIME: String(dueAt),
    CHRONOS_JOB_RUN_ATTEMPT: String(attempt - 1),
    CHRONOS_RESOURCE_CPU: decimal(spec.cpus),
    CHRONOS_RESOURCE_MEM: decimal(spec.mem),
    CHRONOS_RESOURCE_DISK: decimal(spec.disk),
    ...(access?.searchDomain !== undefined && { [DNS_SEARCH_VARIABLE]: access.searchDomain }),
  };
  const variables = new Map<string, TaskVariable>();
  for (const { name, value, secret } of spec.environmentVariables ?? []) {
    variables.set(name, secret === undefined ? { name, value } : { name, type: Environment_Variable_Type.SECRET, secret: secretOf(access, secret) });
  }
  for (const [name, value] of Object.entries(standard)) variables.set(name, { name, value });
  return [...variables.values()];
}

function secretOf(access: ServiceAccess | undefined, name: string): TaskVariable["secret"] {
  return { type: Secret_Type.VALUE, value: { data: Buffer.from(access?.secrets[name] ?? "", "base64") } };
}

function containerOf(container: Container, { hostPorts, access }: Launch, networkGroups: readonly string[] | undefined): TaskInfo["container"] {
  const { type, network } = container;
  const volumes = container.volumes.map(({ mode, secret, ...paths }) => ({
    ...paths,
    mode: Volume_Mode[mode],
    ...(secret !== undefined && { source: { type: Volume_Source_Type.SECRET, secret: secretOf(access, secret) } }),
  }));
  const assigned = hostPorts.values();
  const named = network === "BRIDGE" && type === "MESOS" ? [{ name: "bridge", labels: [], portMappings: [] }] : container.networkInfos;
  const networks = named.map(({ name, labels, portMappings }) => ({
    name,
    labels: labels.length === 0 ? undefined : { labels: [...labels] },
    portMappings: portMappings.map((mapping) => ({ ...mapping, hostPort: mapping.hostPort || assigned.next().value })),
  }));
  return containerInfoOf({ ...container, volumes, networks, networkGroups });
}
