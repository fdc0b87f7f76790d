/** Schedulers fill in parts of a ContainerInfo that do not apply. Mesos ignores them, so the agent accepts and logs them. */
import { dockerNetworkingOf, NETWORK_PARAMETERS } from "../model/containers/docker-networking.ts";
import { dockerParameterName } from "../model/containers/docker-parameter-name.ts";
import {
  type ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  LinuxInfo_IpcMode as IpcMode,
  type Volume,
} from "../../wire/gen/mesos/v1/mesos.ts";

/** Whether each field is set and ignored, by its path. */
type Findings = Readonly<Record<string, boolean>>;

/** Returns the paths of the fields that have no effect. They contain no text from the task. */
export function ignoredFields(container: ContainerInfo): string[] {
  const { mesos, volumes, linuxInfo } = container;
  const findings: Findings = {
    ...otherTypeFields(container),
    ...networkFields(container),
    "image.docker.credential": [mesos, ...volumes].some((holder) => holder?.image?.docker?.credential !== undefined),
    "volumes.source (fields of other types)": volumes.some(hasSeveralSources),
    "linux_info.capability_info": linuxInfo?.capabilityInfo !== undefined && linuxInfo.effectiveCapabilities !== undefined,
    "linux_info.shm_size": linuxInfo?.shmSize !== undefined && linuxInfo.ipcMode === IpcMode.SHARE_PARENT,
  };
  return Object.keys(findings).filter((path) => findings[path]);
}

/** A DockerInfo applies only to a container with an image. */
export function appliedDockerInfo({ type, docker, mesos }: ContainerInfo): ContainerInfo["docker"] {
  return type === ContainerType.DOCKER || mesos?.image !== undefined ? docker : undefined;
}

function otherTypeFields({ type, docker, mesos }: ContainerInfo): Findings {
  if (docker === undefined) return {};
  const mesosImage = mesos?.image?.docker?.name;
  if (type === ContainerType.DOCKER) return { "mesos.image": mesosImage !== undefined && mesosImage !== docker.image };
  return {
    "docker.image": mesosImage !== docker.image,
    "docker.privileged": mesosImage === undefined && docker.privileged === true,
    "docker.network": (docker.network ?? DockerNetwork.HOST) !== DockerNetwork.HOST,
    "docker.port_mappings": docker.portMappings.length > 0,
    "docker.parameters": docker.parameters.some(({ key }) => mesosImage === undefined || Object.hasOwn(NETWORK_PARAMETERS, dockerParameterName(key))),
  };
}

function networkFields(container: ContainerInfo): Findings {
  const { networkInfos, docker } = container;
  const networking = dockerNetworkingOf(container);
  const unused = networkInfos.filter(({ name }) => !name || (networking !== undefined && name !== networking.network));
  const usesHostNetwork = networking === undefined ? unused.length === networkInfos.length : networking.network === "host";
  return {
    // Schedulers describe Docker's bridge under names of their own.
    "network_infos.name": docker?.network !== DockerNetwork.BRIDGE && unused.some(({ name }) => name),
    "network_infos.port_mappings": (networking === undefined ? unused : networkInfos).some(({ portMappings }) => portMappings.length > 0),
    "network_infos.ip_addresses": unused.some(({ ipAddresses }) => ipAddresses.some(({ ipAddress }) => ipAddress)),
    "network_infos.groups": usesHostNetwork && networkInfos.some(({ groups }) => groups.length > 0),
  };
}

function hasSeveralSources({ source }: Volume): boolean {
  return [source?.dockerVolume, source?.hostPath, source?.sandboxPath, source?.secret, source?.csiVolume].filter(Boolean).length > 1;
}
