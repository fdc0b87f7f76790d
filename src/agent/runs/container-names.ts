/** Decides a container's host name, and whether it gets its own `hostname`, `hosts` and `resolv.conf`. */
import { networksOf } from "../../core/agent/networks.ts";
import { parameterValues } from "../../core/model/containers/container-requests.ts";
import { dockerNetworkingOf } from "../../core/model/containers/docker-networking.ts";
import { DNS_SEARCH_VARIABLE, isDomainName } from "../../core/model/network/service-dns.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { JoinedNetworks, NameFiles, NameFilesRequest } from "../../core/interfaces/networks.ts";
import type { ContainerInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ContainerRequest } from "./provisioner.ts";

/** Returns undefined for a container that has the name and the files of its host. */
export function nameRequestOf(
  runId: string,
  { container, group, ownNames = [] }: ContainerRequest,
  joined: JoinedNetworks | undefined,
): NameFilesRequest | undefined {
  const docker = container && dockerNetworkingOf(container);
  const hasOwnNetwork = container !== undefined && networksOf(container) !== undefined;
  // The id of a container is that of its run.
  const networkName = hasOwnNetwork ? runId : joined && (requestedName(group!.container) ?? group!.runId);
  const ownName = requestedName(container) ?? (hasOwnNetwork ? undefined : requestedName(group?.container)) ?? networkName;
  const hostname = parameterValues(container?.docker?.parameters, "uts").includes("host") ? undefined : ownName;
  if (hostname === undefined && docker === undefined) return undefined;
  const { domainname, extraHosts = [], dns = {} } = docker ?? {};
  // A task with a name of its own still finds the other tasks of its group by the group's name.
  const groupAliases = networkName === undefined ? [] : [networkName];
  const aliases = hasOwnNetwork ? ownNames.filter(isDomainName) : groupAliases;
  return { hostname, domainname, aliases, extraHosts, dns, joined, isDocker: docker !== undefined };
}

function requestedName(container: ContainerInfo | undefined): string | undefined {
  return (container && dockerNetworkingOf(container)?.hostname) || container?.hostname || undefined;
}

/** `spec` must be a container. As in Docker, a HOSTNAME that the image or the task sets is kept. */
export async function withNames(spec: RunSpec, request: NameFilesRequest | undefined, compose: NameFiles): Promise<RunSpec> {
  const searchDomain = spec.environment[DNS_SEARCH_VARIABLE];
  if (request === undefined) {
    const nameFiles = await compose({ aliases: [], extraHosts: [], dns: {}, isDocker: false, searchDomain, sharesHostFiles: true });
    return "resolv.conf" in nameFiles ? { ...spec, container: { ...spec.container!, nameFiles } } : spec;
  }
  const { hostname, domainname } = request;
  const nameFiles = await compose({ ...request, searchDomain });
  // As in Docker, a container on the host's network starts with the host's name, but cannot rename the host.
  const container = { ...(request.isDocker && hostname === undefined && { sharesHostname: false }), ...spec.container! };
  return {
    ...spec,
    environment: { HOSTNAME: nameFiles["hostname"]!.trim(), ...spec.environment },
    container: { ...container, ...(hostname !== undefined && { hostname }), ...(domainname !== undefined && { domainname }), nameFiles },
  };
}
