/** Networks of their own for runs, each in a namespace that depends on no process of ours. */
import type { DnsSettings } from "../model/container-dns.ts";
import type { NameSettings } from "../model/docker-networking.ts";

export interface WantedPort {
  readonly host: number;
  readonly container: number;
  readonly protocol: "tcp" | "udp";
  /** Default: all addresses of the host. */
  readonly hostIp?: string;
}

export interface WantedNetwork {
  readonly name: string;
  /** Ports of the host at which ports of the run answer. */
  readonly ports: readonly WantedPort[];
  /** IP addresses that it is to have, if the network lets runs choose. Default: any. */
  readonly addresses?: readonly string[];
  readonly mac?: string;
  /** For plugins that know what to do with them. */
  readonly labels?: readonly { readonly key?: string | undefined; readonly value?: string | undefined }[];
}

export interface JoinedNetwork {
  readonly name: string;
  /** IP addresses of the run in it, without the length of a prefix. */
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

export interface NameFilesRequest extends NameSettings {
  /** Absent: the container has the name of its host. */
  readonly hostname?: string | undefined;
  /** Further names of the container's addresses. */
  readonly aliases: readonly string[];
  /** Absent: the container uses the network of its host. */
  readonly joined?: JoinedNetworks | undefined;
  readonly isDocker: boolean;
}

/** Returns the contents of a container's `hostname`, `hosts` and `resolv.conf`, by these names. */
export type NameFiles = (request: NameFilesRequest) => Promise<Readonly<Record<string, string>>>;

/** All methods may be called at any time: what is asked for one run is done in order. */
export interface Networks {
  /**
   * A network namespace for this run, joined to these: the same one when asked again, also by a later process. None: only its
   * loopback. Rejects with a `MesarchError`: `invalid` for what can never work here, such as a network that nobody configured,
   * `unavailable` for what may. Then nothing of it is left, or `leave` removes it.
   */
  join(runId: string, wanted: readonly WantedNetwork[]): Promise<JoinedNetworks>;
  /** What it joined, also for an earlier process. Undefined: nothing, or it did not get that far. Changes nothing. */
  joined(runId: string): Promise<JoinedNetworks | undefined>;
  /** The run needs it no more. Unknown runs: nothing to do. */
  leave(runId: string): Promise<void>;
  /** The ids of all runs that have something to leave, in no order: also of those that a process left behind when it was killed. */
  list(): Promise<string[]>;
}
