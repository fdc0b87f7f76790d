/** The events that a run records about silent hosts, and about the reaction of services. */

export type HostState = "responding" | "unconfirmed" | "silent" | "overdue" | "removed";

export interface HostObservations {
  /** From now on, these running masters can exchange packets with the host in both directions. A frozen process is not running. */
  readonly hostReachability: {
    readonly host: string;
    readonly reachedBy: readonly string[];
    /** Its own packets arrive at some master. */
    readonly canSend: boolean;
    readonly isAgentRunning: boolean;
  };
  /** A leader has decided that the agent's host is silent, `delayMs` before this event. */
  readonly hostSilent: { readonly master: string; readonly agent: string; readonly delayMs?: number };
  /** A framework received a HOSTS event. The states are by agent. `failedDisks` are the agents that cannot write to their work directories. */
  readonly hostReport: {
    readonly framework: string;
    readonly states: Readonly<Record<string, HostState>>;
    readonly failedDisks?: readonly string[];
    readonly complete: boolean;
  };
  /** While this is on, the leader and the services framework each have a standby, and any host has room for all instances. */
  readonly hostEpisodes: { readonly on: boolean };
  /** The service is deployed, and is not changed during the episodes. An exclusive service must not get early replacements. */
  readonly serviceSteady: { readonly service: string; readonly instances: number; readonly isExclusive: boolean; readonly isSingleton?: boolean };
  /** From now on, clients are sent to these instances. */
  readonly serviceDiscovery: { readonly service: string; readonly tasks: readonly string[] };
  /** The number of instances on every host, after a change in a healthy cluster. */
  readonly servicePlacement: {
    readonly service: string;
    readonly after: string;
    /** When the change began, if it must reach this placement without moving instances afterwards. */
    readonly since?: number | undefined;
    readonly hosts: readonly { readonly host: string; readonly zone: string; readonly instances: number }[];
  };
}
