/** A container that is launched through the agent API runs in its parent's namespaces, or as a plain process if it has no parent. */
import { type ContainerInfo, ContainerInfo_Type as ContainerType, LinuxInfo_IpcMode as IpcMode } from "../../wire/gen/mesos/v1/mesos.ts";

/** Returns the first field that asks for more than that. As in Mesos, `hostname` is ignored, because the container joins no network. */
export function unsupportedLaunchField(container: ContainerInfo, isNested: boolean): string | undefined {
  const { type, mesos, volumes, networkInfos, rlimitInfo, linuxInfo } = container;
  const requested = {
    docker: type === ContainerType.DOCKER,
    "mesos.image": mesos?.image !== undefined,
    volumes: volumes.length > 0,
    // An entry without a name stands for the network that it would have anyway.
    network_infos: networkInfos.some(({ name }) => Boolean(name)),
    rlimit_info: (rlimitInfo?.rlimits.length ?? 0) > 0,
    "linux_info.capability_info": linuxInfo?.capabilityInfo !== undefined,
    "linux_info.effective_capabilities": linuxInfo?.effectiveCapabilities !== undefined,
    "linux_info.bounding_capabilities": linuxInfo?.boundingCapabilities !== undefined,
    "linux_info.seccomp": Boolean(linuxInfo?.seccomp?.profileName) || (isNested && linuxInfo?.seccomp?.unconfined === true),
    "linux_info.ipc_mode": linuxInfo?.ipcMode === IpcMode.PRIVATE,
    "linux_info.shm_size": linuxInfo?.shmSize !== undefined,
  };
  return Object.entries(requested).find(([, isRequested]) => isRequested)?.[0];
}
