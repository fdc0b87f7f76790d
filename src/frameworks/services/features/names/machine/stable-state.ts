/** The part of the machine's state that concerns stable addresses, and the agents that follow their tables (22). */
import { MultiMap } from "../../../machine/indexes.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import type { Service } from "../../../machine/state.ts";

/** A table that at least one agent follows. Its key is its search domain up to the tenant's label. */
export interface FollowedTable {
  readonly key: string;
  readonly followers: Set<Follower>;
  /** Undefined while it is out of date. */
  current: { readonly revision: string; readonly json: string } | undefined;
  /** The latest revisions, oldest first, each with the last value of `changes` at which it was current. */
  readonly history: Map<string, number>;
}

export interface Follower {
  readonly id: string;
  readonly agentId: string;
  /** The revisions that are in effect on the agent. */
  readonly tables: ReadonlyMap<FollowedTable, readonly { readonly domain: string; readonly revision?: string | undefined }[]>;
  /** The revisions in the response to its poll. They may be in effect by now, while a table has returned to the reported revision. */
  sent?: ReadonlyMap<FollowedTable, { readonly revision: string }>;
  /** When its next poll is due, on the contact clock. */
  dueAt: number;
  /** It has no table from after this time. */
  servedAt: number;
}

/** A task with stable addresses whose agent has not polled since a takeover, or since it became unreachable. */
export interface UnheardClient {
  readonly taskId: string;
  readonly agentId: string;
  readonly keys: readonly string[];
  /** It has no table from after this time. */
  readonly servedAt: number;
  /** Its table can outlast it, because a later container on its agent starts with that table. */
  hasEnded: boolean;
}

export class StableState {
  /** By the DNS name of the group and the address. */
  readonly holders = new Map<string, Service>();
  /** The services whose address belongs to an older one. */
  readonly displaced = new Set<Service>();
  /** The ids of services, also of those that only have orphans, by the key of a table. */
  readonly members = new MultiMap<string, string>();
  readonly keysById = new Map<string, readonly string[]>();

  readonly tables = new Map<string, FollowedTable>();
  /** By id, least recently seen first. */
  readonly followers = new Map<string, Follower>();
  /** The instances that used stable addresses when this term began, by the key of a table. Their agents have an earlier term's tables. */
  earlierClients = new MultiMap<string, Instance>();
  /** The agents that have polled while this term waited for those. */
  readonly returnedAgents = new Set<string>();
  /** By task id, by agent id, and by the key of a table. */
  readonly unheard = {
    byTaskId: new Map<string, UnheardClient>(),
    byAgent: new MultiMap<string, UnheardClient>(),
    byKey: new MultiMap<string, UnheardClient>(),
  };
  /** The number of pairs of a follower and a table. */
  follows: number = 0;
  /** Counts the events that may have changed a table. */
  changes: number = 0;
  /** Output: the tables whose followers may need an update. */
  readonly changed = new Set<FollowedTable>();
}
