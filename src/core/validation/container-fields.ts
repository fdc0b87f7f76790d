/** Finds fields of a ContainerInfo that are invalid or contradict each other. Those without an effect are in `ignored-fields.ts`. */
import { printable } from "../../util/base/printable.ts";
import { capabilityNames } from "../model/containers/container-requests.ts";
import { dockerNetworkingOf } from "../model/containers/docker-networking.ts";
import { isKnownCapability } from "../model/containers/privileges.ts";
import {
  type ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  type LinuxInfo,
  LinuxInfo_IpcMode as IpcMode,
  type RLimitInfo_RLimit as RLimit,
  RLimitInfo_RLimit_Type as RLimitType,
  type Volume,
  Volume_Source_Type as SourceType,
} from "../../wire/gen/mesos/v1/mesos.ts";

const RLIMIT_TYPES: ReadonlySet<number | undefined> = new Set(Object.values(RLimitType).filter((type) => type > RLimitType.UNKNOWN));

export function containerFieldError(container: ContainerInfo): string | undefined {
  const { linuxInfo, rlimitInfo, volumes, type } = container;
  return (
    networkError(container) ??
    (linuxInfo && linuxInfoError(linuxInfo, type === ContainerType.DOCKER)) ??
    rlimitInfo?.rlimits.map(rlimitError).find(Boolean) ??
    volumes.map(volumeError).find(Boolean)
  );
}

function networkError(container: ContainerInfo): string | undefined {
  const networking = dockerNetworkingOf(container);
  if (networking === undefined || container.docker?.network !== DockerNetwork.USER) return undefined;
  const other = container.networkInfos.find(({ name }) => name && name !== networking.network);
  return other && `The container would not join the network ${quoted(other.name)}: type DOCKER joins one network, in the network mode USER`;
}

/** Mesos does not read `linux_info` for type DOCKER, so redundant fields are no error there. */
function linuxInfoError(
  { capabilityInfo, effectiveCapabilities, boundingCapabilities, ipcMode, shmSize }: LinuxInfo,
  isDocker: boolean,
): string | undefined {
  if (!isDocker && capabilityInfo !== undefined && effectiveCapabilities !== undefined)
    return "Only one of 'capability_info' and 'effective_capabilities' may be set";
  const [effective, bounding] = [capabilityNames(effectiveCapabilities ?? capabilityInfo), new Set(capabilityNames(boundingCapabilities))];
  if (![...effective, ...bounding].every(isKnownCapability)) return "'linux_info' lists a capability that this agent does not know";
  const outside = boundingCapabilities && effective.find((name) => !bounding.has(name));
  if (outside !== undefined) return `The effective capability ${outside} is not among the bounding capabilities`;
  return !isDocker && ipcMode === IpcMode.SHARE_PARENT && shmSize !== undefined
    ? "'shm_size' cannot be combined with the IPC mode SHARE_PARENT"
    : undefined;
}

function rlimitError({ type, soft, hard }: RLimit): string | undefined {
  if (!RLIMIT_TYPES.has(type)) return "'rlimit_info' has a limit of an unknown type";
  return hard !== undefined && (soft === undefined || soft > hard)
    ? "'rlimit_info' has a soft limit that is missing or above its hard limit"
    : undefined;
}

/** Only the field that the type names is validated, so a field that would be mounted in its place is an error. */
function volumeError({ containerPath, source }: Volume): string | undefined {
  if (source === undefined || source.type === SourceType.SECRET) return undefined;
  const isOverridden = source.secret !== undefined || (source.type === SourceType.HOST_PATH && source.sandboxPath !== undefined);
  return isOverridden ? `The source of volume ${quoted(containerPath)} has a field that does not match its type` : undefined;
}

function quoted(text = ""): string {
  return JSON.stringify(printable(text.slice(0, 200)));
}
