/** Translates a task's ContainerInfo into the container settings of a run. */
import { appliedDockerInfo } from "../../core/validation/ignored-fields.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { networksOf } from "../../core/agent/networks.ts";
import { entryPointOf, withParameters } from "./docker-parameters.ts";
import { capabilityNames, volumeSource } from "../../core/model/containers/container-requests.ts";
import { effectiveUser, unknownUserRule } from "../../core/model/access/run-user.ts";
import { labelOf } from "../../core/model/labels.ts";
import { DOCKER_NETWORK_SYSCTLS, SHORT_TCP_TIMEOUTS, SHORT_TCP_TIMEOUTS_LABEL } from "../../core/model/containers/sysctls.ts";
import type { RunCommand, RunSpec } from "../../core/interfaces/containers.ts";
import type { ImageConfig, RootFileSystem, ImageRequest } from "../../core/interfaces/images.ts";
import type { JoinedNetworks } from "../../core/interfaces/networks.ts";
import type { RunContainer, RunVolume } from "../../core/interfaces/run-container.ts";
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
} from "../../wire/gen/mesos/v1/mesos.ts";

/** The mount point of the sandbox in a container with an image, as in Mesos. */
const SANDBOX = "/mnt/mesos/sandbox";

/** The isolation that this agent applies to every task, as names of Mesos isolators. */
export type Isolation = ReadonlySet<string>;

/** If any of these isolators is enabled, every task runs in a container. */
const CONTAINER_ISOLATORS = [
  "cgroups/devices",
  "filesystem/linux",
  "namespaces/pid",
  "namespaces/ipc",
  "linux/capabilities",
  "linux/nnp",
  "linux/seccomp",
  "linux/devices",
];

/** The fields of LinuxInfo that do not require a container. */
const PLAIN_PROCESS_FIELDS = ["shareCgroups", "_unknownFields"];

/** Whether every task is a container. */
export function makesContainers(isolation: Isolation): boolean {
  return CONTAINER_ISOLATORS.some((name) => isolation.has(name));
}

/** Whether the task needs a container rather than a plain host process. */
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
    Object.entries(linuxInfo ?? {}).some(([name, value]) => value !== undefined && !PLAIN_PROCESS_FIELDS.includes(name)) ||
    rlimitInfo !== undefined
  );
}

export function imageOf({ type, docker, mesos }: ContainerInfo): ImageRequest | undefined {
  if (type === ContainerType.DOCKER) return { reference: docker?.image ?? "", isCached: docker?.forcePullImage !== true };
  return mesos?.image && wantedImage(mesos.image);
}

function wantedImage({ docker, cached }: Image): ImageRequest {
  const secret = docker?.config?.value?.data;
  return { reference: docker?.name ?? "", isCached: cached !== false, ...(secret && { credentials: new TextDecoder().decode(secret) }) };
}

/** Returns the volumes whose source is an image, with their mount points in the container. */
export function imageVolumesOf({
  volumes,
}: ContainerInfo): { readonly target: string; readonly isReadOnly: boolean; readonly image: ImageRequest }[] {
  return volumes.flatMap(({ image, containerPath: target = "", mode }) =>
    image === undefined ? [] : [{ target, isReadOnly: mode === VolumeMode.RO, image: wantedImage(image) }],
  );
}

/** The resources that have been provisioned for a run. */
export interface ProvisionedResources {
  readonly images?: RunContainer["images"];
  readonly root?: RootFileSystem | undefined;
  readonly network?: JoinedNetworks | undefined;
  /** The sandbox of the executor of the task's group. */
  readonly groupSandbox?: string | undefined;
  readonly groupIpc?: RunContainer["groupIpc"];
}

/** Returns `spec` with its container settings. Throws `invalid` if neither the task nor its image specifies a command. */
export function asContainer(
  spec: RunSpec,
  command: CommandInfo,
  container: ContainerInfo | undefined,
  provided: ProvisionedResources,
  isolation: Isolation,
): RunSpec {
  const { root, network, groupSandbox, images } = provided;
  const sandbox = root === undefined ? spec.sandbox : SANDBOX;
  const { linuxInfo, rlimitInfo, hostname, volumes = [] } = container ?? {};
  const isDocker = container?.type === ContainerType.DOCKER;
  const docker = container && appliedDockerInfo(container);
  const capabilities = capabilitiesOf(linuxInfo?.boundingCapabilities, linuxInfo?.effectiveCapabilities ?? linuxInfo?.capabilityInfo);
  const secrets = volumes.flatMap(({ containerPath: target = "", mode, source }) =>
    source?.secret === undefined ? [] : [{ target, isReadOnly: mode === VolumeMode.RO, data: source.secret.value?.data ?? new Uint8Array() }],
  );
  const hasShortTimeouts = container?.networkInfos.some((each) => labelOf(each, SHORT_TCP_TIMEOUTS_LABEL) === "true") === true;
  const sysctls = [...(isDocker ? DOCKER_NETWORK_SYSCTLS : []), ...(hasShortTimeouts ? SHORT_TCP_TIMEOUTS : [])];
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
    ...(network && sysctls.length > 0 && { sysctls }),
    // Mesos' own containerizer ignores the volumes that an image declares.
    ...(isDocker && root?.config.volumes && { anonymousVolumes: root.config.volumes }),
    ...(linuxInfo?.sharePidNamespace === true && { sharesProcesses: true }),
    ...(linuxInfo?.ipcMode === IpcMode.SHARE_PARENT && { sharesMemory: true }),
    ...(provided.groupIpc && { groupIpc: provided.groupIpc }),
    ...(linuxInfo?.shmSize !== undefined && { shmBytes: linuxInfo.shmSize * 1024 * 1024 }),
    // A Docker container behaves as with `docker run` and `docker stop`. Any other container behaves like a plain task.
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
  const imageSpec = {
    ...rest,
    ...(user !== "" && { user }),
    command: commandIn(image, command, docker !== undefined),
    environment: { ...environmentOf(root.config), ...spec.environment, MESOS_SANDBOX: sandbox },
    container: { ...contained, ifUserUnknown: unknownUserRule(sources) },
  };
  return withParameters(imageSpec, docker?.parameters ?? [], spec.environment);
}

/** Combines the task's command with the image's, as Mesos does. For Docker, value and arguments all go to the entry point, as with `docker run`. */
function commandIn({ entrypoint, command }: ImageConfig, { shell, value, arguments: given }: CommandInfo, isDocker: boolean): RunCommand {
  if (shell !== false && value !== undefined) return { shell: true, value };
  // Without an entry point, Mesos uses the first element of the image's command as the program and passes it the task's arguments.
  const programs = isDocker || entrypoint.length > 0 ? 0 : 1;
  const argv =
    value === undefined || isDocker
      ? [...entrypoint, ...command.slice(0, programs), ...nonEmptyOr([...(value === undefined ? [] : [value]), ...given], command.slice(programs))]
      : [value, ...given.slice(1)];
  if (argv[0] === undefined) throw new MesarchError("invalid", "neither the task nor its image specifies a command");
  return { shell: false, value: argv[0], arguments: argv };
}

function nonEmptyOr(argv: readonly string[], fallback: readonly string[]): readonly string[] {
  return argv.length > 0 ? argv : fallback;
}

function environmentOf({ environment }: ImageConfig): Record<string, string> {
  // As in Mesos, entries without `=` are ignored.
  const variables = environment.filter((line) => line.includes("="));
  return Object.fromEntries(variables.map((line) => [line.split("=", 1)[0]!, line.slice(line.indexOf("=") + 1)]));
}

/** With `isDocker`, a missing host directory is created. `docker run` does this, and frameworks rely on it. */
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
