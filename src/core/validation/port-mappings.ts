import { dockerNetworkingOf } from "../model/containers/docker-networking.ts";
import { coalesce, includesRanges } from "../model/resources/ranges.ts";
import type { Resources } from "../model/resources/resources.ts";
import type { ContainerInfo } from "../../wire/gen/mesos/v1/mesos.ts";

const PROTOCOLS = ["tcp", "udp"];
const MAX_PORT = 65_535;

/** A task may map only host ports that are allocated to it. Otherwise it could capture traffic for another task or for the host. */
export function portMappingError(container: ContainerInfo, resources: Resources): string | undefined {
  const docker = dockerNetworkingOf(container);
  const mappings =
    docker === undefined
      ? container.networkInfos.flatMap(({ name, portMappings }) => (name ? portMappings : []))
      : [...(container.docker?.portMappings ?? []), ...docker.published];
  if (docker?.isAttached === false && mappings.length > 0) {
    return "Port mappings are supported only with the Docker network modes BRIDGE and USER";
  }
  const mapped = new Set<string>();
  for (const { hostPort = 0, containerPort = 0, protocol } of mappings) {
    const kind = (protocol ?? "tcp").toLowerCase();
    const name = `${hostPort}/${kind}`;
    if (!PROTOCOLS.includes(kind)) return `Port mapping ${hostPort} must have protocol tcp or udp`;
    if (containerPort < 1 || containerPort > MAX_PORT) return `Port mapping ${name} must have a container_port from 1 to ${MAX_PORT}`;
    if (mapped.has(name)) return `Port ${name} is mapped twice`;
    if (!includesPort(resources, hostPort)) return `Port ${name} is mapped, but is not among the allocated resources`;
    mapped.add(name);
  }
  return undefined;
}

export function includesPort(resources: Resources, port: number): boolean {
  return resources.entries.some((entry) => entry.kind === "ranges" && entry.name === "ports" && includesRanges(entry.value, coalesce([port, port])));
}
