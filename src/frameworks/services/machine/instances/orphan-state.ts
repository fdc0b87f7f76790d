/** The part of the machine's state that concerns orphans: instances whose records were lost with a restore of etcd. */
import { MultiMap } from "../indexes.ts";
import type { OrphanLaunch, OrphanRecord, RestoreRecord } from "../records.ts";
import type { Drain } from "./drains.ts";
import type { TaskStatus, TaskView } from "../../../../sdk/index.ts";

export interface Orphan {
  record: OrphanRecord;
  readonly serviceId: string;
  /** The latest known results. A status may lack any of them. */
  status: Pick<TaskStatus, "state" | "healthy" | "checkStatus">;
  addresses: readonly string[];
  /** From its lookup in this term. The list of agents lacks an unreachable one. */
  hostname?: string | undefined;
  /** Undefined until its agent has repeated its status, which a restored registry lacks. */
  hasImageCheck?: boolean;
  /** Its agent reports that its hold has ended. */
  isAccepted?: boolean;
  drain?: Drain;
}

export type DescribedOrphan = Orphan & { readonly record: { readonly launch: OrphanLaunch } };

/** With "not_found", the masters have answered that they lack the task. "failed" is any other error, such as a timeout. */
export type LookupResult = Pick<TaskView, "record" | "agentAddress" | "agentHostname"> | "not_found" | "failed";

export class OrphanState {
  readonly byTaskId = new Map<string, Orphan>();
  readonly byService = new Map<string, Set<Orphan>>();
  /** Changes whenever `byService` gets another key. */
  revision: number = 0;
  /** By task id: those that have ended, and may have left a volume that no service has taken into account yet. */
  readonly ended = new Map<string, Orphan>();
  readonly endedByService = new MultiMap<string, Orphan>();
  /** The stored orphans whose tasks have not been reconciled yet. */
  readonly unconfirmed = new Set<Orphan>();
  /** The orphans whose first lookup has not finished, or whose failed lookup prolongs the wait after a restore. */
  readonly undescribed = new Set<Orphan>();
  /** The ids of the services of which this term has seen an instance from before a restore. */
  readonly survivingServices = new Set<string>();
  restore: RestoreRecord | undefined;
  /** After a restore: when to check again whether all agents have reported. */
  agentCheckAt: number = 0;
  /** Output: the task ids to look up. */
  readonly lookups: string[] = [];
}
