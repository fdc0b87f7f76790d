/** Parses the parameters of a DockerInfo that concern names and networks. The master and the agent share it so that they cannot disagree. */
import {
  type ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { type DnsSettings, isResolverToken } from "./container-dns.ts";
import { dockerParameterName } from "./docker-parameter-name.ts";
import { parseDockerBoolean } from "./docker-values.ts";
import { ipVersion } from "../network/ip-address.ts";
import { BRIDGE } from "../network/networks.ts";

/** In `add-host`, this stands for the address at which the container reaches its host. */
export const HOST_GATEWAY = "host-gateway";
/** The kernel's limit for a host name and a domain name. */
export const MAX_HOSTNAME_BYTES = 64;
/** Each port takes several iptables rules, and a range is a short text for many ports. */
const MAX_PUBLISHED_PORTS = 256;
const MAX_PORT = 65_535;

export interface NameSettings {
  readonly domainname?: string | undefined;
  readonly extraHosts: readonly { readonly name: string; readonly address: string }[];
  /** Each field that is present replaces what the container would have otherwise. */
  readonly dns: DnsSettings;
}

export interface PublishedPort {
  readonly hostPort: number;
  readonly containerPort: number;
  readonly protocol: string;
  readonly hostIp?: string;
}

export class DockerNetworking implements NameSettings {
  /** `host`, `none`, or the name of a network. It is empty for the mode USER without a named network. */
  network = "host";
  hostname: string | undefined;
  domainname: string | undefined;
  mac: string | undefined;
  /** The reason for the first value that was not accepted. */
  error: string | undefined;
  readonly addresses: { 4?: string; 6?: string } = {};
  readonly published: PublishedPort[] = [];
  readonly extraHosts: { name: string; address: string }[] = [];
  readonly dns: { nameservers?: string[]; search?: string[]; options?: string[] } = {};

  /** Whether the container gets an interface besides its loopback. */
  get isAttached(): boolean {
    return this.network !== "host" && this.network !== "none";
  }

  get choosesAddress(): boolean {
    return this.mac !== undefined || Object.keys(this.addresses).length > 0;
  }
}

/** Records one parameter. Returns true if its value is accepted, and otherwise false or the reason. */
type Parser = (value: string, networking: DockerNetworking) => boolean | string;

const network: Parser = (value, networking) => {
  if (!/^[a-z\d][\w.-]{0,254}$/i.test(value)) return "use host, none, bridge or the name of a CNI network";
  networking.network = value === "default" ? BRIDGE : value;
  return true;
};

const dnsOption: Parser = (value, { dns }) => isResolverToken(value) && append((dns.options ??= []), value);

function ownName(field: "hostname" | "domainname"): Parser {
  return (value, networking) => {
    if (value !== "" && (!isResolverToken(value) || value.length > MAX_HOSTNAME_BYTES))
      return `use a DNS name of at most ${MAX_HOSTNAME_BYTES} characters`;
    networking[field] = value || undefined;
    return true;
  };
}

function ownAddress(version: 4 | 6): Parser {
  return (value, { addresses }) => {
    if (ipVersion(value) !== version) return `use an IPv${version} address`;
    addresses[version] = value;
    return true;
  };
}

const withoutNameService: Parser = () => "containers cannot look each other up by name; use add-host, or a DNS server with dns";

export const NETWORK_PARAMETERS: Readonly<Record<string, Parser>> = {
  hostname: ownName("hostname"),
  domainname: ownName("domainname"),
  "add-host": (value, { extraHosts }) => {
    const at = value.includes("=") ? value.indexOf("=") : value.indexOf(":");
    const [names, address] = [value.slice(0, at).split(" ").filter(Boolean), withoutBrackets(value.slice(at + 1))];
    const isValid = at > 0 && names.length > 0 && names.every(isResolverToken) && (address === HOST_GATEWAY || ipVersion(address) !== undefined);
    return isValid ? append(extraHosts, { name: names.join(" "), address }) : `use NAME:ADDRESS or NAME:${HOST_GATEWAY}`;
  },
  dns: (value, { dns }) => (ipVersion(value) === undefined ? "use an IP address" : append((dns.nameservers ??= []), value)),
  "dns-search": (value, { dns }) => {
    dns.search ??= [];
    // A dot alone clears the host's search list.
    return value === "." || (isResolverToken(value) && append(dns.search, value));
  },
  "dns-option": dnsOption,
  "dns-opt": dnsOption,
  net: network,
  network,
  ip: ownAddress(4),
  ip6: ownAddress(6),
  "mac-address": (value, networking) => {
    if (!/^[\da-f][02468ace](?:[:-][\da-f]{2}){5}$/i.test(value)) return "use a unicast address such as 02:42:ac:11:00:02";
    networking.mac = value.toLowerCase().replaceAll("-", ":");
    return true;
  },
  publish,
  "publish-all": (value) => parseDockerBoolean(value) === false || "a host port must be among the task's resources; use port_mappings or publish",
  // Every port of a container is reachable from its network, so this only documents one.
  expose: (value) => portRange(value.replace(/\/(?:tcp|udp|sctp)$/i, "")) !== undefined,
  "network-alias": withoutNameService,
  "net-alias": withoutNameService,
  link: withoutNameService,
};

/** Skips the values that are not accepted: the agent rejects the task for them. Returns undefined unless the type is DOCKER. */
export function dockerNetworkingOf({ type, docker, networkInfos }: ContainerInfo): DockerNetworking | undefined {
  if (type !== ContainerType.DOCKER) return undefined;
  const networking = new DockerNetworking();
  if (docker?.network === DockerNetwork.BRIDGE) networking.network = BRIDGE;
  if (docker?.network === DockerNetwork.NONE) networking.network = "none";
  if (docker?.network === DockerNetwork.USER) networking.network = networkInfos.find(({ name }) => name)?.name ?? "";
  for (const { key, value = "" } of docker?.parameters ?? []) {
    const name = dockerParameterName(key);
    const outcome = !Object.hasOwn(NETWORK_PARAMETERS, name) || NETWORK_PARAMETERS[name]!(value, networking);
    if (outcome !== true) networking.error ??= `Parameter ${name} of DockerInfo is not accepted: ${outcome || "its value is invalid"}`;
  }
  return networking;
}

/** Parses `[IP:]HOST_PORTS:CONTAINER_PORTS[/PROTOCOL]`. */
function publish(value: string, { published }: DockerNetworking): boolean | string {
  const [, ip = "", hostPorts = "", containerPorts = "", protocol = "tcp"] =
    /^(?:([\d.]{0,15}|\[[\da-f:.]{2,45}\]):)?([\d-]{1,11}):([\d-]{1,11})(?:\/(tcp|udp))?$/i.exec(value) ?? [];
  const [host, container, hostIp] = [portRange(hostPorts), portRange(containerPorts), withoutBrackets(ip)];
  if (host === undefined || container?.count !== host.count || (hostIp !== "" && ipVersion(hostIp) === undefined)) {
    return "use [IP:]HOST_PORT:CONTAINER_PORT[/udp], with a host port from the task's resources";
  }
  if (published.length + host.count > MAX_PUBLISHED_PORTS) return `at most ${MAX_PUBLISHED_PORTS} ports can be published by parameters`;
  const address = ["", "0.0.0.0", "::"].includes(hostIp) ? {} : { hostIp };
  for (let i = 0; i < host.count; i += 1) published.push({ hostPort: host.first + i, containerPort: container.first + i, protocol, ...address });
  return true;
}

function portRange(text: string): { readonly first: number; readonly count: number } | undefined {
  const [, from, to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  return first >= 1 && first <= last && last <= MAX_PORT ? { first, count: last - first + 1 } : undefined;
}

function withoutBrackets(address: string): string {
  return address.startsWith("[") && address.endsWith("]") ? address.slice(1, -1) : address;
}

function append<T>(list: T[], entry: T): true {
  list.push(entry);
  return true;
}
