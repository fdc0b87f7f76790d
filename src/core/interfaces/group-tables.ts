/** Puts the names and stable addresses of a group of services into its containers, and keeps them current. */
import type { GroupNames, JoinedNetworks } from "./networks.ts";

export interface GroupTables {
  /**
   * Resolves when a table is in effect in the run's own networks. It has no names if neither the framework nor this host has one yet.
   * Idempotent, also across restarts. Rejects with a `MesarchError`, a system error or the signal's reason.
   * With `service`, the run gets only the names that the table has for that service.
   */
  join(runId: string, domain: string, joined: JoinedNetworks, signal: AbortSignal, service?: string): Promise<GroupNames>;
  /** Call it before the run's addresses are released. Does nothing for an unknown run. Rejects with a system error. */
  leave(runId: string): Promise<void>;
}
