/** Per-run networking. Each run gets a network namespace that does not depend on any mesarch process. */
import type { DnsSettings } from "../model/containers/container-dns.ts";
import type { NameSettings } from "../model/containers/docker-networking.ts";
import type { GroupTable } from "../model/network/group-table.ts";

export interface PortMappingRequest {
  readonly host: number;
  readonly container: number;
  readonly protocol: "tcp" | "udp";
  /** Default: all addresses of the host. */
  readonly hostIp?: string;
}

export interface NetworkRequest {
  readonly name: string;
  /** Host ports that are forwarded to ports of the run. */
  readonly ports: readonly PortMappingRequest[];
  /** The requested IP addresses, if the network lets runs choose. Default: any. */
  readonly addresses?: readonly string[];
  /** Addresses that the run should not get. A network may ignore them. */
  readonly excluded?: readonly string[];
  readonly mac?: string;
  /** As the task named them. They are reported in its status. */
  readonly groups?: readonly string[];
  /** Passed to the network's plugins. */
  readonly labels?: readonly { readonly key?: string | undefined; readonly value?: string | undefined }[];
}

export interface JoinedNetwork {
  readonly name: string;
  /** The run's IP addresses in this network, without the prefix length. */
  readonly addresses: readonly string[];
  /** Set if the network's plugins returned name servers. */
  readonly dns?: DnsSettings;
}

export interface JoinedNetworks {
  /** Path of the namespace. */
  readonly namespace: string;
  readonly networks: readonly JoinedNetwork[];
  /** The host's own address in one of these networks, if it is their gateway. */
  readonly hostAddress?: string;
}

/** The names of the services in a container's group. */
export interface GroupNames extends Pick<GroupTable, "names"> {
  /** Whether the host's DNS forwarder has them for this container. */
  readonly isInForwarder: boolean;
}

export interface NameFilesRequest extends NameSettings {
  /** If absent, the container uses the host's name. */
  readonly hostname?: string | undefined;
  /** Further names of the container's addresses. */
  readonly aliases: readonly string[];
  /** If absent, the container uses the host's network. */
  readonly joined?: JoinedNetworks | undefined;
  readonly isDocker: boolean;
  /** The domain of the short names of services. It is used only with the host's DNS forwarder. */
  readonly searchDomain?: string | undefined;
  /** Unless the container gets them from the forwarder, its `hosts` lists those with a stable address. */
  readonly groupNames?: GroupNames | undefined;
  /** The container shares the host's files. It gets only a `resolv.conf`, and only if it can use the forwarder. */
  readonly sharesHostFiles?: boolean;
}

/** Returns the contents of a container's `hostname`, `hosts` and `resolv.conf`, by these names. */
export type NameFiles = (request: NameFilesRequest) => Promise<Readonly<Record<string, string>>>;

/** Methods may be called concurrently. The calls for one run are serialized. */
export interface Networks {
  /**
   * Creates the run's network namespace and joins it to the networks; with an empty list it has only loopback. Idempotent, also across
   * restarts. Rejects with a `MesarchError`: `invalid` for a permanent error such as an unconfigured network, and `unavailable` for an
   * error that may be transient. After a failure, `leave` removes any remaining state.
   */
  join(runId: string, requests: readonly NetworkRequest[]): Promise<JoinedNetworks>;
  /** Returns the networks that the run joined, also under an earlier process, or undefined if no join completed. Read-only. */
  joined(runId: string): Promise<JoinedNetworks | undefined>;
  /** Removes the run's network namespace. Does nothing for an unknown run. */
  leave(runId: string): Promise<void>;
  /** Returns the ids of all runs that have network state, in no particular order, including those left by a killed process. */
  list(): Promise<string[]>;
}
