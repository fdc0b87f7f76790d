/** Puts the names and stable addresses of a group of services into its containers, and keeps them current. */
import type { GroupTable } from "../model/group-table.ts";
import type { JoinedNetworks } from "./networks.ts";

export interface GroupTables {
  /**
   * Resolves with the table that is in effect in the run's own networks. It is empty if neither the framework nor this host has one yet.
   * Idempotent, also across restarts. Rejects with a `MesarchError`, a system error or the signal's reason.
   */
  join(runId: string, domain: string, joined: JoinedNetworks, signal: AbortSignal): Promise<GroupTable>;
  /** Call it before the run's addresses are released. Does nothing for an unknown run. Rejects with a system error. */
  leave(runId: string): Promise<void>;
}
