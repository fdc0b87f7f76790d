/** The events that a simulated run records about stable addresses. */

/** By the short name of a service. A backend is named by the task that has its address. */
export type BackendsByName = Readonly<Record<string, readonly string[]>>;

export interface StableObservations {
  /** The framework has sent a table. These are the services that it had at that time, each with its address in the table, if any. */
  readonly stableAddresses: {
    readonly services: readonly { readonly service: string; readonly createdAt: string; readonly address?: string | undefined }[];
  };
  /** A table is in effect in the containers of this host. It is empty once the host has no container left. */
  readonly stableTable: { readonly host: string; readonly backends: BackendsByName };
  /** The newest term's contact with this host's agent. Its next poll is `late` after 10 s, and `lost` after 30 s. */
  readonly stableFollower: {
    readonly host: string;
    readonly state: "polling" | "late" | "lost";
    /** Set when a term begins to serve, and has had no poll yet: the host's instances in its store. */
    readonly clients?: readonly string[] | undefined;
  };
  /** The hosts that have containers in the healed cluster, and the processes that run there. */
  readonly stableWanted: { readonly hosts: readonly string[]; readonly backends: BackendsByName };
}
