/** The networks that a container requests, and how its status reports the networks that it joined. */
import { dockerNetworkingOf } from "../model/containers/docker-networking.ts";
import { MAX_GROUPS } from "../model/network/network-policy.ts";
import { BRIDGE } from "../model/network/networks.ts";
import type { JoinedNetworks, NetworkRequest, PortMappingRequest } from "../interfaces/networks.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { ContainerInfo, NetworkInfo, NetworkInfo_PortMapping as PortMapping } from "../../wire/gen/mesos/v1/mesos.ts";
import { ContainerInfo_DockerInfo_Network as DockerNetwork, NetworkInfo_Protocol as Protocol } from "../../wire/gen/mesos/v1/mesos.ts";

const LOOPBACK = "127.0.0.1";

/** Returns undefined for the host's network, and an empty list for loopback only. */
export function networksOf(container: ContainerInfo): readonly NetworkRequest[] | undefined {
  const named = container.networkInfos.flatMap((info) => (info.name ? [networkOf(info.name, info)] : []));
  const docker = dockerNetworkingOf(container);
  if (docker === undefined) return named.length === 0 ? undefined : named;
  const { network: name, published, mac } = docker;
  if (!docker.isAttached || name === "") return name === "host" ? undefined : [];
  const ports = [...(container.docker?.portMappings ?? []), ...published].map(portOf);
  const described = name === BRIDGE && container.docker?.network !== DockerNetwork.USER ? undefined : named.find((each) => each.name === name);
  const addresses = Object.values(docker.addresses);
  return [{ ...described, name, ports, ...(addresses.length > 0 && { addresses }), ...(mac !== undefined && { mac }) }];
}

/** Whether the launch has its own networks. A task of a group may use those of its executor instead. */
export function hasNetworks({ task }: TaskAccepted): boolean {
  const container = task?.taskId === undefined ? task?.executor?.container : task.container;
  return container !== undefined && networksOf(container) !== undefined;
}

function networkOf(name: string, { portMappings, ipAddresses, groups, labels }: NetworkInfo): NetworkRequest {
  const addresses = ipAddresses.flatMap(({ ipAddress }) => ipAddress || []);
  return {
    name,
    ports: portMappings.map(portOf),
    ...(addresses.length > 0 && { addresses }),
    ...(groups.length > 0 && { groups: groups.slice(0, MAX_GROUPS) }),
    ...(labels && { labels: labels.labels.map(({ key, value }) => ({ key, value })) }),
  };
}

function portOf({ hostPort = 0, containerPort = 0, protocol, hostIp }: PortMapping & { readonly hostIp?: string }): PortMappingRequest {
  return { host: hostPort, container: containerPort, protocol: protocol?.toLowerCase() === "udp" ? "udp" : "tcp", ...(hostIp && { hostIp }) };
}

/** Builds the networks of a `ContainerStatus`. There is always an address, because some frameworks read the first one without checking. */
export function networkInfosOf({ networks }: JoinedNetworks, wanted: readonly NetworkRequest[]): NetworkInfo[] {
  if (networks.length === 0) return [{ ipAddresses: [addressOf(LOOPBACK)], groups: [], portMappings: [] }];
  return networks.map(({ name, addresses }, at) => {
    const { ports = [], groups = [], labels } = wanted[at] ?? {};
    return {
      name,
      ipAddresses: addresses.map(addressOf),
      groups: [...groups],
      portMappings: ports.map(({ host, container, protocol }) => ({ hostPort: host, containerPort: container, protocol })),
      ...(labels && { labels: { labels: [...labels] } }),
    };
  });
}

/** Returns a run's address in its first network, or the host's address if it has none. */
export function runAddress(networks: readonly NetworkInfo[] | undefined, hostIp: string): string {
  return networks?.flatMap(({ ipAddresses }) => ipAddresses)[0]?.ipAddress ?? hostIp;
}

export function addressOf(ipAddress: string): { protocol: Protocol; ipAddress: string } {
  return { protocol: ipAddress.includes(":") ? Protocol.IPv6 : Protocol.IPv4, ipAddress };
}
