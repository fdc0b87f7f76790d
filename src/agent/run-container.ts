/** What a task's ContainerInfo asks for, as a run has it. */
import { MesarchError } from "../base/errors.ts";
import { networksOf } from "../core/agent/networks.ts";
import { entryPointOf, withParameters } from "./docker-parameters.ts";
import { capabilityNames, volumeSource } from "../model/container-requests.ts";
import { effectiveUser, unknownUserRule } from "../model/run-user.ts";
import { DOCKER_NETWORK_SYSCTLS } from "../model/sysctls.ts";
import type { RunCommand, RunSpec } from "../ports/containers.ts";
import type { ImageConfig, RootFileSystem, WantedImage } from "../ports/images.ts";
import type { JoinedNetworks } from "../ports/networks.ts";
import type { RunContainer, RunVolume } from "../ports/run-container.ts";
import {
  type CapabilityInfo,
  type CommandInfo,
  type ContainerInfo,
  ContainerInfo_Type as ContainerType,
  type Image,
  LinuxInfo_IpcMode as IpcMode,
  MountPropagation_Mode as Propagation,
  RLimitInfo_RLimit_Type as RLimitType,
  type Volume,
  Volume_Mode as VolumeMode,
  Volume_Source_SandboxPath_Type as SandboxPathType,
} from "../wire/gen/mesos/v1/mesos.ts";

/** Where the container of an image has its sandbox, as in Mesos. */
const SANDBOX = "/mnt/mesos/sandbox";

/** What this agent gives to each task, whatever that asks for: by the names of Mesos' isolators. */
export type Isolation = ReadonlySet<string>;

/** Of Mesos' isolators, those that make a container of every task. */
const OF_CONTAINERS = [
  "cgroups/devices",
  "filesystem/linux",
  "namespaces/pid",
  "namespaces/ipc",
  "linux/capabilities",
  "linux/nnp",
  "linux/seccomp",
  "linux/devices",
];

/** What LinuxInfo may have for a plain process, too. */
const OF_PROCESSES = ["shareCgroups", "_unknownFields"];

/** Whether every task is a container. */
export function makesContainers(isolation: Isolation): boolean {
  return OF_CONTAINERS.some((name) => isolation.has(name));
}

/** Whether it is more than a process of the host. */
export function isContainer(container: ContainerInfo | undefined, isolation: Isolation): boolean {
  if (makesContainers(isolation)) return true;
  if (container === undefined) return false;
  const { type, mesos, volumes, hostname, linuxInfo, rlimitInfo } = container;
  return (
    type === ContainerType.DOCKER ||
    mesos?.image !== undefined ||
    volumes.length > 0 ||
    hostname !== undefined ||
    networksOf(container) !== undefined ||
    Object.entries(linuxInfo ?? {}).some(([name, value]) => value !== undefined && !OF_PROCESSES.includes(name)) ||
    rlimitInfo !== undefined
  );
}

export function imageOf({ type, docker, mesos }: ContainerInfo): WantedImage | undefined {
  if (type === ContainerType.DOCKER) return { reference: docker?.image ?? "", isCached: docker?.forcePullImage !== true };
  return mesos?.image && wantedImage(mesos.image);
}

function wantedImage({ docker, cached }: Image): WantedImage {
  const secret = docker?.config?.value?.data;
  return { reference: docker?.name ?? "", isCached: cached !== false, ...(secret && { credentials: new TextDecoder().decode(secret) }) };
}

/** Those that it sees below its root, by its path. */
export function imageVolumesOf({ volumes }: ContainerInfo): { readonly target: string; readonly isReadOnly: boolean; readonly image: WantedImage }[] {
  return volumes.flatMap(({ image, containerPath: target = "", mode }) =>
    image === undefined ? [] : [{ target, isReadOnly: mode === VolumeMode.RO, image: wantedImage(image) }],
  );
}

/** What was made ready for it. */
export interface Provided {
  readonly images?: RunContainer["images"];
  readonly root?: RootFileSystem | undefined;
  readonly network?: JoinedNetworks | undefined;
  /** Of the executor of its group. */
  readonly groupSandbox?: string | undefined;
  readonly groupIpc?: RunContainer["groupIpc"];
}

/** `spec` as a container. Throws `invalid` where neither the task nor its image says what to run. */
export function asContainer(
  spec: RunSpec,
  command: CommandInfo,
  container: ContainerInfo | undefined,
  provided: Provided,
  isolation: Isolation,
): RunSpec {
  const { root, network, groupSandbox, images } = provided;
  const sandbox = root === undefined ? spec.sandbox : SANDBOX;
  const { linuxInfo, rlimitInfo, docker, hostname, volumes = [] } = container ?? {};
  const isDocker = container?.type === ContainerType.DOCKER;
  const capabilities = capabilitiesOf(linuxInfo?.boundingCapabilities, linuxInfo?.effectiveCapabilities ?? linuxInfo?.capabilityInfo);
  const secrets = volumes.flatMap(({ containerPath: target = "", mode, source }) =>
    source?.secret === undefined ? [] : [{ target, isReadOnly: mode === VolumeMode.RO, data: source.secret.value?.data ?? new Uint8Array() }],
  );
  const contained: RunContainer = {
    ...(root && { root }),
    sandbox,
    workingDirectory: root?.config.workingDirectory || (docker === undefined ? sandbox : "/"),
    volumes: volumes
      .filter(({ image, source }) => image === undefined && source?.secret === undefined)
      .map((volume) => volumeOf(volume, groupSandbox, docker !== undefined)),
    ...(images && { images }),
    ...(secrets.length > 0 && { secrets }),
    ...(hostname !== undefined && { hostname }),
    ...(network && { network: { namespace: network.namespace } }),
    ...(isDocker && network && { sysctls: DOCKER_NETWORK_SYSCTLS }),
    // Mesos' own containerizer ignores the volumes that an image declares.
    ...(isDocker && root?.config.volumes && { anonymousVolumes: root.config.volumes }),
    ...(linuxInfo?.sharePidNamespace === true && { sharesProcesses: true }),
    ...(linuxInfo?.ipcMode === IpcMode.SHARE_PARENT && { sharesMemory: true }),
    ...(provided.groupIpc && { groupIpc: provided.groupIpc }),
    ...(linuxInfo?.shmSize !== undefined && { shmBytes: linuxInfo.shmSize * 1024 * 1024 }),
    // As with `docker run` and `docker stop`, or else as for a plain task.
    ...(docker === undefined ? { init: "optional" } : { stopsProgramOnly: true, stopSignal: root?.config.stopSignal }),
    ...(capabilities && { capabilities }),
    ...(docker?.privileged === true && { isPrivileged: true }),
    ...(isolation.has("linux/nnp") && { noNewPrivileges: true }),
    ...(linuxInfo?.seccomp?.unconfined === true && { filtersCalls: false }),
    rlimits: (rlimitInfo?.rlimits ?? []).map(({ type, soft = Infinity, hard = Infinity }) => ({
      type: nameOf(RLimitType, type).replace(/^RLMT_/, "RLIMIT_"),
      soft: Number(soft),
      hard: Number(hard),
    })),
  };
  if (root === undefined) return { ...spec, container: contained };
  const sources = { command, frameworkUser: spec.user, container, imageUser: root.config.user, grantedUsers: spec.grant?.users };
  const user = effectiveUser(sources);
  const { user: _, ...rest } = spec;
  const entryPoint = entryPointOf(docker?.parameters ?? []);
  const image = entryPoint === undefined ? root.config : { ...root.config, entrypoint: entryPoint === "" ? [] : [entryPoint], command: [] };
  const made = {
    ...rest,
    ...(user !== "" && { user }),
    command: commandIn(image, command, docker !== undefined),
    environment: { ...environmentOf(root.config), ...spec.environment, MESOS_SANDBOX: sandbox },
    container: { ...contained, ifUserUnknown: unknownUserRule(sources) },
  };
  return withParameters(made, docker?.parameters ?? [], spec.environment);
}

/** As Mesos combines both; of a Docker container, as `docker run` does, all that the task names are arguments of the entry point. */
function commandIn({ entrypoint, command }: ImageConfig, { shell, value, arguments: given }: CommandInfo, isDocker: boolean): RunCommand {
  if (shell !== false && value !== undefined) return { shell: true, value };
  // Mesos takes the first word of the command for the program where there is no entry point, and gives it the task's arguments.
  const programs = isDocker || entrypoint.length > 0 ? 0 : 1;
  const words =
    value === undefined || isDocker
      ? [...entrypoint, ...command.slice(0, programs), ...or([...(value === undefined ? [] : [value]), ...given], command.slice(programs))]
      : [value, ...given.slice(1)];
  if (words[0] === undefined) throw new MesarchError("invalid", "neither the task nor its image specifies a command");
  return { shell: false, value: words[0], arguments: words };
}

function or(words: readonly string[], others: readonly string[]): readonly string[] {
  return words.length > 0 ? words : others;
}

function environmentOf({ environment }: ImageConfig): Record<string, string> {
  // As in Mesos, what has no value is left out.
  const variables = environment.filter((line) => line.includes("="));
  return Object.fromEntries(variables.map((line) => [line.split("=", 1)[0]!, line.slice(line.indexOf("=") + 1)]));
}

/** `isDocker`: `docker run` makes a directory of the host that is missing, and those who ask for such containers count on it. */
function volumeOf(volume: Volume, groupSandbox: string | undefined, isDocker: boolean): RunVolume {
  const { mode, containerPath = "", source } = volume;
  const followsHost = source?.hostPath?.mountPropagation?.mode === Propagation.HOST_TO_CONTAINER;
  const isShared = source?.sandboxPath?.type === SandboxPathType.PARENT && groupSandbox !== undefined;
  return {
    source: volumeSource(volume),
    ...(isShared && { within: groupSandbox }),
    target: containerPath,
    isReadOnly: mode === VolumeMode.RO,
    ...(isDocker && { isMade: true }),
    ...(followsHost && { followsHost }),
  };
}

function capabilitiesOf(bounding: CapabilityInfo | undefined, effective: CapabilityInfo | undefined): RunContainer["capabilities"] {
  if (bounding === undefined && effective === undefined) return undefined;
  return { ...(bounding && { bounding: capabilityNames(bounding) }), ...(effective && { effective: capabilityNames(effective) }) };
}

function nameOf(names: Readonly<Record<string, number>>, number: number | undefined): string {
  return Object.entries(names).find(([, value]) => value === number)?.[0] ?? "";
}
