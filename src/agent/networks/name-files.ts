/** Composes the files by which a container finds itself and other hosts. */
import { readFile } from "node:fs/promises";
import { hostname as ownHostname } from "node:os";
import { join } from "node:path";
import { defaultDnsFor, type DnsDefault, type DnsSettings, parseResolver } from "../../core/model/containers/container-dns.ts";
import { HOST_GATEWAY } from "../../core/model/containers/docker-networking.ts";
import { isDomainName } from "../../core/model/network/service-dns.ts";
import type { JoinedNetworks, NameFiles, NameFilesRequest } from "../../core/interfaces/networks.ts";
import { formatResolver, isReachable, mergeDns } from "./name-servers.ts";
import { permanentNames } from "./names/tables.ts";

export interface NameFilesOptions {
  readonly defaults: readonly DnsDefault[];
  /** The agent's address. It stands for the host in networks whose gateway is another machine. */
  readonly hostIp: string;
  /** Returns the address of the host's DNS forwarder, if a container in these networks can use it. */
  readonly forwarderFor?: (joined: JoinedNetworks | undefined) => Promise<string | undefined>;
  /** No name server of the host is reachable from containers, which get `substitutes`. Called once for as long as that lasts. */
  readonly onUnreachableServers: (substitutes: readonly string[]) => void;
  /** The directory that contains the host's `etc` and `run`. Default: `/`. */
  readonly root?: string;
}

/** Local DNS caches list the servers that they forward to in these files. */
const UPSTREAM_FILES = ["run/systemd/resolve/resolv.conf", "run/NetworkManager/no-stub-resolv.conf", "run/dnsmasq/resolv.conf"];
/** Docker falls back to these servers. */
const DOCKER_FALLBACK = ["8.8.8.8", "8.8.4.4"];
/** musl ignores a longer list entirely. */
const MAX_SEARCH_LENGTH = 247;
const LOOPBACK_HOSTS = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";

export function openNameFiles(options: NameFilesOptions): NameFiles {
  const composer = new NameFileComposer(options);
  return (request) => composer.compose(request);
}

class NameFileComposer {
  readonly #options: NameFilesOptions;
  #hasWarned = false;

  constructor(options: NameFilesOptions) {
    this.#options = options;
  }

  async compose(request: NameFilesRequest): Promise<Record<string, string>> {
    if (request.sharesHostFiles === true) {
      const { text } = await this.#resolver(request);
      return text === (await this.#read("etc/resolv.conf")) ? {} : { "resolv.conf": text };
    }
    const { text, usesForwarder } = await this.#resolver(request);
    const resolvesGroup = usesForwarder && request.groupNames?.isInForwarder === true;
    const hosts = `${await this.#hosts(request)}${resolvesGroup ? "" : stableHosts(request)}`;
    return { hostname: `${request.hostname ?? ownHostname()}\n`, hosts, "resolv.conf": text };
  }

  async #hosts(request: NameFilesRequest): Promise<string> {
    const { joined, extraHosts } = request;
    const gateway = joined === undefined ? "127.0.0.1" : (joined.hostAddress ?? this.#options.hostIp);
    const extra = extraHosts.map(({ name, address }) => `${address === HOST_GATEWAY ? gateway : address} ${name}\n`).join("");
    if (joined === undefined) {
      const own = (await this.#read("etc/hosts")) || LOOPBACK_HOSTS;
      const text = `${own}${own.endsWith("\n") ? "" : "\n"}${extra}`;
      // No name server knows a short name that the task has chosen for itself.
      const { hostname } = request;
      const isUnknown = hostname !== undefined && !hostname.includes(".") && !text.split(/\s+/).includes(hostname);
      return isUnknown ? `${text}${this.#options.hostIp} ${namesOf(request).join(" ")}\n` : text;
    }
    const addresses = addressesOf(joined);
    // Many programs fail to start unless their own name resolves, also without a network.
    const own = (addresses.length > 0 ? addresses : ["127.0.1.1"]).map((address) => `${address} ${namesOf(request).join(" ")}\n`);
    return `${LOOPBACK_HOSTS}${extra}${own.join("")}`;
  }

  /** In order of precedence: the task's parameters, the networks' plugins, the agent's defaults, the forwarder, the host's file. */
  async #resolver({ joined, dns: requested, isDocker, searchDomain }: NameFilesRequest): Promise<{ text: string; usesForwarder: boolean }> {
    const hostText = await this.#read("etc/resolv.conf");
    const host = parseResolver(hostText);
    const networks = joined?.networks ?? [];
    const configured = mergeDns(networks.flatMap(({ name, dns }) => dns ?? defaultDnsFor(this.#options.defaults, name, isDocker) ?? []));
    const replacesHost = networks.some(({ dns }) => dns !== undefined) || configured.domain !== undefined;
    const chosen: DnsSettings = { ...configured, ...requested };
    const settings: DnsSettings = { ...(!replacesHost && host), ...chosen };
    const forwarder = chosen.nameservers === undefined ? await this.#options.forwarderFor?.(joined) : undefined;
    // It must be the only server, because musl queries all servers in parallel and takes the first response.
    if (forwarder !== undefined) {
      return { text: formatResolver({ ...settings, search: searchList(settings, searchDomain), nameservers: [forwarder] }), usesForwarder: true };
    }
    const nameservers = chosen.nameservers ?? (networks.length === 0 ? host.nameservers! : await this.#reachableServers(host, joined!, isDocker));
    const text = formatResolver({ ...settings, nameservers });
    // An unchanged file keeps its comments and the keywords that are not parsed here.
    return { text: text === formatResolver(host) ? hostText : text, usesForwarder: false };
  }

  async #reachableServers({ nameservers = [] }: DnsSettings, joined: JoinedNetworks, isDocker: boolean): Promise<readonly string[]> {
    const addresses = addressesOf(joined);
    const reachable = (servers: readonly string[]): string[] => [...new Set(servers.filter((server) => isReachable(server, addresses)))];
    const hasLocalCache = nameservers.length === 0 || nameservers.some((server) => !isReachable(server, ["::"]));
    const upstream = hasLocalCache ? await Promise.all(UPSTREAM_FILES.map((file) => this.#read(file))) : [];
    const servers = reachable([...nameservers, ...upstream.flatMap((text) => parseResolver(text).nameservers!)]);
    if (servers.length > 0) {
      this.#hasWarned = false;
      return servers;
    }
    // A local server often listens on all interfaces of the host.
    const substitutes = reachable([joined.hostAddress ?? this.#options.hostIp, ...(isDocker ? DOCKER_FALLBACK : [])]);
    if (!this.#hasWarned) this.#options.onUnreachableServers(substitutes);
    this.#hasWarned = true;
    return substitutes;
  }

  /** Follows symbolic links. A missing file, or a link without a target, counts as empty. */
  async #read(path: string): Promise<string> {
    try {
      return await readFile(join(this.#options.root ?? "/", path), "utf8");
    } catch (error) {
      if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
      throw error;
    }
  }
}

/** Puts the domain of short names first. Without a list, the resolver would search `domain`, or else the domain of the host's name. */
function searchList({ search = [], domain }: DnsSettings, first: string | undefined): readonly string[] {
  if (first === undefined || !isDomainName(first)) return search;
  const implied = domain ?? ownHostname().split(".").slice(1).join(".");
  const list = [first, ...(search.length > 0 ? search : [implied].filter(Boolean))];
  return list.join(" ").length > MAX_SEARCH_LENGTH ? search : list;
}

/** The file is written once, so it lists only addresses that stay. The container's own names and its extra hosts take precedence. */
function stableHosts(request: NameFilesRequest): string {
  const taken = new Set([...namesOf(request), ...request.extraHosts.map(({ name }) => name)]);
  const names = permanentNames(request.groupNames?.names ?? []).filter(({ name }) => !taken.has(name));
  return names.flatMap(({ name, addresses }) => addresses.map((address) => `${address} ${name}\n`)).join("");
}

function addressesOf({ networks }: JoinedNetworks): string[] {
  return networks.flatMap(({ addresses }) => addresses);
}

/** The fully qualified name comes first, because `hostname -f` reports the first one. */
function namesOf({ hostname = ownHostname(), domainname, aliases }: NameFilesRequest): string[] {
  return [...new Set([domainname === undefined ? hostname : `${hostname}.${domainname}`, hostname, hostname.split(".", 1)[0]!, ...aliases])];
}
