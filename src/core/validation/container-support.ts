/**
 * Finds what a ContainerInfo requests and an agent cannot provide, so that the task is rejected before anything is fetched for it.
 * The agent decides this, not the master: agents of several versions can be in one cluster.
 */
import { dockerNetworkingOf } from "../model/containers/docker-networking.ts";
import { namespaceOfSysctl } from "../model/containers/sysctls.ts";
import type { RunContainer } from "../interfaces/run-container.ts";
import { type ContainerInfo, LinuxInfo_IpcMode as IpcMode } from "../../wire/gen/mesos/v1/mesos.ts";
import { containerFieldError } from "./container-fields.ts";
import { networkingError } from "./docker/networking.ts";
import { parseDockerParameters } from "./docker/parameters.ts";
import { resourcesError } from "./docker/resources.ts";
import { appliedDockerInfo } from "./ignored-fields.ts";

/** `memoryBytes` is the memory limit of the task. */
export function containerSupportError(container: ContainerInfo, memoryBytes: number): string | undefined {
  const settings = parseDockerParameters(appliedDockerInfo(container)?.parameters ?? []);
  if (!settings.ok) return settings.error;
  const requested = settings.value.container;
  return (
    networkingError(container) ??
    containerFieldError(container) ??
    resourcesError(requested.resources ?? {}, memoryBytes) ??
    namespaceError(container, requested)
  );
}

/** Finds a setting of a namespace that the container shares with its host. */
function namespaceError(container: ContainerInfo, { sysctls = [], sharesMemory, sharesHostname }: Partial<RunContainer>): string | undefined {
  const networking = dockerNetworkingOf(container);
  const isShared = {
    network: (networking?.network ?? "host") === "host",
    ipc: sharesMemory === true || container.linuxInfo?.ipcMode === IpcMode.SHARE_PARENT,
    uts: sharesHostname === true,
  };
  const hasOwnName = (container.hostname ?? networking?.hostname ?? networking?.domainname) !== undefined;
  if (isShared.uts && hasOwnName) return "The parameter uts=host cannot be combined with a host name or a domain name";
  const shared = sysctls.find(({ name }) => isShared[namespaceOfSysctl(name)!]);
  return shared && `The sysctl ${shared.name} would apply to the host, because the container shares its ${namespaceOfSysctl(shared.name)} namespace`;
}
