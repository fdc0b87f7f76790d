/** The part of the machine's state that concerns the copies of volumes. A takeover resets all but the indexes. */
import type { CopyReport } from "../../../../../core/model/volumes/copy-tasks.ts";
import type { TrackerCall } from "../../../../../sdk/index.ts";
import { MultiMap } from "../../indexes.ts";
import type { VolumeRecord } from "../../records.ts";
import type { Service } from "../../state.ts";
import { Inventory } from "../inventory/inventory-state.ts";
import type { Writer } from "./set-records.ts";

/** The latest request to the agent of a copy for its snapshots; see listings.ts. */
export interface Listing {
  readonly id: string;
  readonly wasWriterGone: boolean;
  readonly attempts: number;
  readonly retryAt: number;
  /** Undefined until the agent has answered. */
  isEmpty?: boolean;
}

/** The observations of this term about one volume, which is a writer or a copy. */
export interface Watch {
  /** The task that waits for an offer: of a copy, or for a writer that of a new copy or of its seal. */
  waiting?: { readonly taskId: string; readonly signature: string; readonly since: number } | undefined;
  /** When the next task may be launched, and the next offer operations be sent. */
  retryAt: number;
  operateAt: number;
  failures: number;
  progress?: CopyReport["progress"];
  /** For a copy: it has reported in this term, so the absence of `progress` is a fact. */
  hasReported?: true;
  /** The copy's task has ended after its agent answered the inventory. So its volumes exist, even if the answer lacks their set. */
  wasUsedAfterListing?: true;
  /** For a copy: it holds only until its next task is launched. */
  listing?: Listing | undefined;
  /** For a copy: its first task has ended before it started. */
  hasNeverRun?: true | undefined;
  /** Since when a writer's host has been out of contact, or a copy out of service. */
  outSince?: number | undefined;
  /** For a writer: why the first task of its last new copy did not start. */
  creationFailure?: string | undefined;
  /** For a writer: the last event that may have renewed its lease, and when to ask the masters about its agents again. */
  renewedAt: number;
  probeAt: number;
  /** For a copy: when it last reported a new snapshot, and since when it has been old although the writer is up. */
  fetchedAt?: number | undefined;
  behindSince?: number | undefined;
  /** For a copy: since when its reservation has differed from the wanted one. */
  unsettledSince?: number | undefined;
  /** For a copy: since when the offers have had no room for the instance, and why. */
  noRoom?: { readonly since: number; readonly reason: string } | undefined;
}

export class CopyState {
  /** By the token of each writer and each copy: the writer's current record. */
  readonly writers = new Map<string, Writer>();
  /** The same tokens. */
  readonly byAgent = new MultiMap<string, string>();
  /** The writers, including the kept ones. */
  readonly byLineage = new MultiMap<string, Writer>();
  readonly inventory: Inventory = new Inventory();
  readonly watches = new Map<string, Watch>();
  /** By task id: the token of its volume. */
  readonly tasks = new Map<string, string>();
  /** By agent id: the hosts that get no copies for a time. */
  readonly unsupported = new Map<string, { readonly reason: string; readonly until: number }>();
  /** The services that may still need a snapshot of another one; see seeds.ts. */
  readonly seeded = new Set<Service>();
  /** By task id; see drains.ts. */
  readonly heldAcknowledgements = new Map<string, TrackerCall & { type: "acknowledge" }>();
  /** Loaded records of writers whose successors were stored too. */
  readonly superseded: Writer[] = [];

  add(volume: VolumeRecord): void {
    if (!isWriter(volume)) return;
    this.byLineage.add(volume.set.lineage, volume);
    for (const { token, agentId } of [volume, ...volume.set.copies]) {
      this.writers.set(token, volume);
      this.byAgent.add(agentId, token);
    }
  }

  delete(volume: VolumeRecord): void {
    if (isWriter(volume)) this.byLineage.delete(volume.set.lineage, volume);
    for (const { token, agentId } of [volume, ...(volume.set?.copies ?? [])]) {
      if (this.writers.get(token) !== volume) continue;
      this.writers.delete(token);
      this.byAgent.delete(agentId, token);
    }
  }

  watch(token: string): Watch {
    const watch = this.watches.getOrInsertComputed(token, () => ({ retryAt: 0, operateAt: 0, failures: 0, renewedAt: 0, probeAt: 0 }));
    return watch;
  }
}

export function isWriter(volume: VolumeRecord | undefined): volume is Writer {
  return volume?.set !== undefined;
}
