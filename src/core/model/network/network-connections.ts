/** The connections of an agent's tasks, from which `mesarch network isolate` derives what isolation would block. */
import type { NetworkPolicy } from "./network-policy.ts";

/** The agent's HTTP endpoint that returns a list of `TaskConnections`. */
export const CONNECTIONS_ENDPOINT = "/network/connections";

/** All connections with one remote address that have the same server port. */
export interface Connection {
  readonly direction: "in" | "out";
  readonly protocol: "tcp" | "udp";
  /** The remote IPv4 address, before the translation of a stable address. */
  readonly address: string;
  readonly port: number;
}

export interface NetworkedTask {
  readonly taskId: string;
  readonly framework: string;
  /** The policy with which it starts. The services framework replaces that of its own tasks. */
  readonly policy: NetworkPolicy;
  /** In the cluster network or on the agent's bridge. It is absent for a task on the host's network. */
  readonly address?: string | undefined;
}

export interface TaskConnections extends NetworkedTask {
  readonly connections: readonly Connection[];
  /** Why some of its connections may be missing. */
  readonly problem?: string | undefined;
}
