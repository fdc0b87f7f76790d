/**
 * Whether a task can be launched at all (Mesos 7.1), in Mesos' order. What this version cannot do is refused with
 * a clear text rather than left out of what runs. Resources against the offer are the launch's own matter.
 */
import { allocationRoleOf } from "../model/resources/mesos-resources.ts";
import { idError } from "../model/ids.ts";
import { isRevocable } from "../model/resources/resource-traits.ts";
import type { Resources } from "../model/resources/resources.ts";
import { thousandthsOf } from "../model/resources/scalars.ts";
import {
  type CommandInfo,
  type ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  type Environment_Variable,
  Environment_Variable_Type as VariableType,
  ExecutorInfo_Type as ExecutorType,
  type Image,
  Image_Type as ImageType,
  MountPropagation_Mode as Propagation,
  type TaskInfo,
  type Volume,
  type Volume_Source_SandboxPath,
  Volume_Source_SandboxPath_Type as SandboxPathType,
  Volume_Source_Type as SourceType,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { isNegative } from "../model/duration.ts";
import { limits } from "../model/bounds/limits.ts";
import { secretError, textOfSecret } from "../model/access/secrets.ts";
import { checkError, healthCheckError } from "./checks.ts";
import { portMappingError } from "./port-mappings.ts";
import { priorityError } from "../model/offers/priority.ts";

/** What a task is launched on. */
export interface Site {
  readonly agentId: string;
  /** Role of the offers. */
  readonly role: string;
}

export function taskIdError(info: TaskInfo): string | undefined {
  const error = idError(info.taskId?.value ?? "");
  return error === undefined ? undefined : `Task ${error}`;
}

/** @param resources of the task, already read. */
export function taskError(info: TaskInfo, resources: Resources, site: Site): string | undefined {
  return contentError(info, resources, site) ?? runnerError(info);
}

/** The same for one that is launched with others. */
export function groupTaskError(info: TaskInfo, resources: Resources, site: Site): string | undefined {
  return contentError(info, resources, site) ?? (info.command === undefined ? "a task in a task group must have a command" : undefined);
}

function contentError(info: TaskInfo, resources: Resources, site: Site): string | undefined {
  return (
    taskIdError(info) ??
    agentError(info, site) ??
    priorityError(info.priority) ??
    (isNegative(info.killPolicy?.gracePeriod) ? "Task's 'kill_policy.grace_period' must be non-negative" : undefined) ??
    (isNegative(info.maxCompletionTime) ? "Task's 'max_completion_time' must be non-negative" : undefined) ??
    (info.check === undefined ? undefined : checkError(info.check)) ??
    (info.healthCheck === undefined ? undefined : healthCheckError(info.healthCheck)) ??
    resourcesError(info, resources, site) ??
    (info.command === undefined ? undefined : commandError(info.command, "Task", hasImage(info.container))) ??
    (info.container === undefined ? undefined : containerError(info.container)) ??
    (info.container === undefined ? undefined : portMappingError(info.container, resources)) ??
    limitsError(info, resources)
  );
}

function agentError(info: TaskInfo, site: Site): string | undefined {
  const named = info.agentId?.value ?? "";
  if (named === site.agentId) return undefined;
  return `Task uses invalid agent '${named}' while agent '${site.agentId}' is expected`;
}

function resourcesError(info: TaskInfo, resources: Resources, site: Site): string | undefined {
  if (resources.isEmpty) return "Task uses no resources";
  const mixed = mixedRevocableError(resources);
  if (mixed !== undefined) return `Task uses invalid resources: ${mixed}`;
  const allocated = allocationRoleOf(info.resources);
  if (!allocated.ok) return `Task uses invalid resources: ${allocated.error}`;
  if (allocated.value !== undefined && allocated.value !== site.role) {
    return `Task's resources are allocated to role '${allocated.value}', the offer to '${site.role}'`;
  }
  return undefined;
}

/** As in Mesos, each resource of a task and its executor is either all revocable or not revocable at all. */
export function mixedRevocableError({ entries, hasTraits }: Resources): string | undefined {
  if (!hasTraits) return undefined;
  const revocable = new Set(entries.filter(isRevocable).map(({ name }) => name));
  const mixed = entries.find((entry) => !isRevocable(entry) && revocable.has(entry.name));
  return mixed && `revocable and non-revocable '${mixed.name}' cannot be used together`;
}

/** `whose`: what has it. `hasImage`: that may say what to run. */
export function commandError(command: CommandInfo, whose = "Task", hasImage = false): string | undefined {
  const variables = command.environment?.variables ?? [];
  if (areTooMany(variables, ({ secret }) => secret !== undefined)) return TOO_MANY_SECRETS;
  for (const variable of variables) {
    const what = `Environment variable '${variable.name}'`;
    if (variable.type === VariableType.SECRET) {
      const wrong = secretVariableError(variable);
      if (wrong !== undefined) return `${what}: ${wrong}`;
      continue;
    }
    if (variable.type !== undefined && variable.type !== VariableType.VALUE) return `${what} is of an unknown type`;
    if (variable.secret !== undefined) return `${what} of type VALUE must not have a secret set`;
    if (variable.value === undefined) return `${what} must have a value set`;
  }
  if (hasImage && command.value === undefined && command.shell === false) return undefined;
  if (command.value === undefined && (command.shell ?? true)) return `${whose}'s command has no value`;
  if (command.value === undefined && command.arguments.length === 0) return `${whose}'s command specifies nothing to run`;
  return undefined;
}

const TOO_MANY_SECRETS = `No more than ${limits.secrets} secrets are allowed in one environment, or in the volumes of one container`;

function areTooMany<T>(holders: readonly T[], holdsSecret: (holder: T) => boolean): boolean {
  return holders.length > limits.secrets && holders.filter(holdsSecret).length > limits.secrets;
}

function secretVariableError({ secret, value }: Environment_Variable): string | undefined {
  if (secret === undefined) return "its type is SECRET, so it must have a secret set";
  if (value !== undefined) return "its type is SECRET, so it must not have a value set";
  return secretError(secret) ?? (textOfSecret(secret) === undefined ? "its secret is not valid UTF-8, or contains NUL bytes" : undefined);
}

export function containerError(container: ContainerInfo): string | undefined {
  const { type, docker, mesos, volumes, networkInfos, linuxInfo } = container;
  if (type === ContainerType.DOCKER) {
    if (docker === undefined) return "DockerInfo is not set for DOCKER typed ContainerInfo";
    if (docker.image === "") return "DockerInfo does not specify an image";
    if (docker.network === DockerNetwork.USER && networkInfos[0]?.name === undefined)
      return "A container with the Docker network mode USER must specify a network name in 'network_infos'";
    // With a driver such a path is the name of a volume, and without one a directory in the sandbox.
    if (docker.volumeDriver !== undefined && volumes.some(({ hostPath }) => hostPath?.startsWith("/") === false))
      return "Volumes of a 'volume_driver' are not supported by this version";
  } else if (type !== ContainerType.MESOS) return "ContainerInfo is of an unknown type";
  if (linuxInfo?.seccomp?.profileName !== undefined) return "Seccomp profiles with a 'profile_name' are not supported by this version";
  if (areTooMany(volumes, ({ source, image }) => (source?.secret ?? image?.docker?.config ?? image?.docker?.credential) !== undefined))
    return TOO_MANY_SECRETS;
  const unfit = mesos?.image && imageError(mesos.image);
  if (unfit !== undefined) return unfit;
  return volumes.map(volumeError).find((error) => error !== undefined);
}

function imageError({ type, docker }: Image): string | undefined {
  if (type !== ImageType.DOCKER) return "Only images of type DOCKER are supported by this version";
  return (docker?.name ?? "") === "" ? "Image has no name" : undefined;
}

/** Whether its container brings programs of its own. */
export function hasImage(container: ContainerInfo | undefined): boolean {
  return container?.docker !== undefined || container?.mesos?.image !== undefined;
}

function volumeError({ containerPath = "", hostPath, image, source }: Volume): string | undefined {
  const what = `Volume '${containerPath}'`;
  if (containerPath === "") return "A volume has no 'container_path'";
  if (containerPath.split("/").includes("..")) return `${what} must not contain '..'`;
  if ([hostPath, image, source].filter((from) => from !== undefined).length !== 1)
    return `${what} must have exactly one of host_path, image or source`;
  if (image !== undefined) return imageError(image);
  if (source === undefined)
    return hostPath!.startsWith("/") || !hostPath!.split("/").includes("..") ? undefined : `${what}: its source must not contain '..'`;
  switch (source.type) {
    case SourceType.HOST_PATH:
      if (source.hostPath?.path?.startsWith("/") !== true) return `${what}: 'host_path' must be an absolute path`;
      return source.hostPath.mountPropagation?.mode === Propagation.BIDIRECTIONAL
        ? `${what}: 'mount_propagation' BIDIRECTIONAL is not supported by this version`
        : undefined;
    case SourceType.SANDBOX_PATH:
      return sandboxPathError(what, source.sandboxPath);
    case SourceType.SECRET: {
      const wrong = source.secret === undefined ? "it has no secret" : secretError(source.secret);
      return wrong && `${what}: ${wrong}`;
    }
    default:
      return `${what} is of a type that is not supported by this version`;
  }
}

function sandboxPathError(what: string, source: Volume_Source_SandboxPath | undefined): string | undefined {
  const path = source?.path ?? "";
  if (path === "") return `${what}: 'sandbox_path' has no path`;
  if (path.startsWith("/") || path.split("/").includes("..")) return `${what}: 'sandbox_path' must be inside the sandbox`;
  return undefined;
}

function limitsError(info: TaskInfo, resources: Resources): string | undefined {
  for (const [name, limit] of Object.entries(info.limits ?? {})) {
    if (name !== "cpus" && name !== "mem") return `Task's limits may be set for 'cpus' and 'mem' only, not '${name}'`;
    const requested = resources.scalar(name);
    if (requested === 0) return `Task has a limit for '${name}' but does not request it`;
    if (limit.value === Infinity) continue;
    const amount = thousandthsOf(limit.value ?? Number.NaN);
    if (!amount.ok) return `Task's limit for '${name}': ${amount.error}`;
    if (amount.value < requested) return `Task's limit for '${name}' is below its request`;
  }
  return undefined;
}

/** Of one that is launched by itself. */
function runnerError({ command, executor, container }: TaskInfo): string | undefined {
  if (container?.volumes.some(({ source }) => source?.sandboxPath?.type === SandboxPathType.PARENT) === true) {
    return "A volume from the parent's sandbox is allowed only for tasks in a task group";
  }
  if (container?.linuxInfo?.shareCgroups === false) return "'share_cgroups' must not be false for a task that is not in a task group";
  if ((command === undefined) === (executor === undefined)) return "Task should have exactly one of command or executor set";
  return executor?.type === ExecutorType.DEFAULT ? "'ExecutorInfo.type' must be CUSTOM for a task that is not in a task group" : undefined;
}
