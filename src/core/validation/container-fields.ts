/** Finds fields of a ContainerInfo that would have no effect, or that contradict each other. */
import { printable } from "../../util/base/printable.ts";
import { capabilityNames } from "../model/container-requests.ts";
import { dockerNetworkingOf, NETWORK_PARAMETERS } from "../model/docker-networking.ts";
import { dockerParameterName } from "../model/docker-parameter-name.ts";
import { isKnownCapability } from "../model/privileges.ts";
import {
  type ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  type Image,
  type LinuxInfo,
  LinuxInfo_IpcMode as IpcMode,
  type RLimitInfo_RLimit as RLimit,
  RLimitInfo_RLimit_Type as RLimitType,
  type Volume,
  Volume_Source_Type as SourceType,
} from "../../wire/gen/mesos/v1/mesos.ts";

const RLIMIT_TYPES: ReadonlySet<number | undefined> = new Set(Object.values(RLimitType).filter((type) => type > RLimitType.UNKNOWN));

export function containerFieldError(container: ContainerInfo): string | undefined {
  const { linuxInfo, rlimitInfo, volumes, mesos } = container;
  return (
    typeError(container) ??
    networkError(container) ??
    (linuxInfo && linuxInfoError(linuxInfo)) ??
    rlimitInfo?.rlimits.map(rlimitError).find(Boolean) ??
    volumes.map(volumeError).find(Boolean) ??
    [mesos, ...volumes].map((holder) => imageError(holder?.image)).find(Boolean)
  );
}

/** Some frameworks fill in the part for the other type as well, which is harmless while both agree. */
function typeError({ type, docker, mesos }: ContainerInfo): string | undefined {
  if (docker === undefined) return undefined;
  const mesosImage = mesos?.image?.docker?.name;
  if (type === ContainerType.DOCKER) {
    return (mesosImage ?? docker.image) === docker.image
      ? undefined
      : "'mesos.image' has no effect on a container of type DOCKER: use 'docker.image'";
  }
  if (mesosImage === undefined) return "'docker' has no effect on a container of type MESOS: set the type to DOCKER, or use 'mesos.image'";
  const hasNetworking =
    (docker.network ?? DockerNetwork.HOST) !== DockerNetwork.HOST ||
    docker.portMappings.length > 0 ||
    docker.parameters.some(({ key }) => Object.hasOwn(NETWORK_PARAMETERS, dockerParameterName(key)));
  return hasNetworking
    ? "The network settings in 'docker' have no effect on a container of type MESOS: use 'network_infos' and 'hostname'"
    : undefined;
}

function networkError(container: ContainerInfo): string | undefined {
  const { networkInfos, docker } = container;
  if (networkInfos.some(({ groups }) => groups.length > 0))
    return "'network_infos.groups' is not supported: pass labels to the network's plugin instead";
  const networking = dockerNetworkingOf(container);
  if (networking === undefined) {
    const isIgnored = networkInfos.some(
      ({ name, portMappings, ipAddresses }) => !name && (portMappings.length > 0 || ipAddresses.some(({ ipAddress }) => ipAddress)),
    );
    return isIgnored ? "Port mappings and IP addresses in 'network_infos' need the name of a network" : undefined;
  }
  // Schedulers describe Docker's bridge under names of their own.
  if (docker?.network === DockerNetwork.BRIDGE) return undefined;
  const other = networkInfos.find(({ name }) => name && name !== networking.network);
  return other && `The container would not join the network ${quoted(other.name)}: type DOCKER joins one network, in the network mode USER`;
}

function linuxInfoError({ capabilityInfo, effectiveCapabilities, boundingCapabilities, ipcMode, shmSize }: LinuxInfo): string | undefined {
  if (capabilityInfo !== undefined && effectiveCapabilities !== undefined)
    return "Only one of 'capability_info' and 'effective_capabilities' may be set";
  const [effective, bounding] = [capabilityNames(effectiveCapabilities ?? capabilityInfo), new Set(capabilityNames(boundingCapabilities))];
  if (![...effective, ...bounding].every(isKnownCapability)) return "'linux_info' lists a capability that this agent does not know";
  const outside = boundingCapabilities && effective.find((name) => !bounding.has(name));
  if (outside !== undefined) return `The effective capability ${outside} is not among the bounding capabilities`;
  return ipcMode === IpcMode.SHARE_PARENT && shmSize !== undefined ? "'shm_size' cannot be combined with the IPC mode SHARE_PARENT" : undefined;
}

function rlimitError({ type, soft, hard }: RLimit): string | undefined {
  if (!RLIMIT_TYPES.has(type)) return "'rlimit_info' has a limit of an unknown type";
  return hard !== undefined && (soft === undefined || soft > hard)
    ? "'rlimit_info' has a soft limit that is missing or above its hard limit"
    : undefined;
}

function volumeError({ containerPath, source }: Volume): string | undefined {
  if (source === undefined) return undefined;
  const members = [
    [SourceType.DOCKER_VOLUME, source.dockerVolume],
    [SourceType.HOST_PATH, source.hostPath],
    [SourceType.SANDBOX_PATH, source.sandboxPath],
    [SourceType.SECRET, source.secret],
    [SourceType.CSI_VOLUME, source.csiVolume],
  ] as const;
  const hasOther = members.some(([type, member]) => member !== undefined && type !== source.type);
  return hasOther ? `The source of volume ${quoted(containerPath)} has a field that does not match its type` : undefined;
}

function imageError(image: Image | undefined): string | undefined {
  const { credential, config } = image?.docker ?? {};
  return credential !== undefined && config === undefined
    ? "'image.docker.credential' is not supported: put the login into 'image.docker.config'"
    : undefined;
}

function quoted(text = ""): string {
  return JSON.stringify(printable(text.slice(0, 200)));
}
