import type { MasterSettings } from "../core/master/step/settings.ts";
import { defaultMasterSettings } from "../core/master/step/settings.ts";
import { defaultSuspicionSettings, type SuspicionSettings } from "../core/election/suspicion.ts";
import type { DiskSpace } from "../core/model/volumes/disk-space.ts";
import type { RateLimits } from "../core/model/bounds/rate-limits.ts";
import { type BatchLimitSettings, defaultBatchLimit } from "./leading/batch-limit.ts";
import { defaultPacing, type PacingSettings } from "./leading/pacer.ts";
import type { ChoreFailures } from "./reporting/chore-failures.ts";
import { NEWEST_FORMAT } from "../core/registry/formats.ts";
import type { BackupStatus } from "../wire/gen/mesarch/v1/backup.ts";
import type { FailedDisk, Warning } from "../wire/gen/mesarch/v1/overview.ts";
import type { Address } from "../wire/gen/mesos/v1/mesos.ts";
import { defaultSessionQueue, type SessionQueueSettings } from "../api/master/session-queue.ts";
import { OLDEST_PEER_RELEASE } from "../core/model/releases.ts";
import type { ChangeEntry } from "../core/model/change-history.ts";

/** What a master process is told. Milliseconds unless the name says otherwise. */
export interface MasterOptions {
  /** Unique among the masters of a cluster, and the same across restarts. */
  readonly name: string;
  /** host:port of its gRPC door, as others reach it. */
  readonly address: string;
  /** Its HTTP API, as others reach it. Absent: there is none. */
  readonly http?: Address | undefined;
  /** The address of its web UI. Absent if it serves no HTTP. */
  readonly uiUrl?: string | undefined;
  readonly version: string;
  /** TTL of the lease under its candidate keys, seconds; at least twice etcd's election timeout (2.7). */
  readonly leaseTtlSeconds: number;
  readonly heartbeatMs: number;
  readonly suspicion: SuspicionSettings;
  /** The registry not answering for this long makes a leader stalled (3.6). */
  readonly stallAfterMs: number;
  /** A candidate with nothing in flight proves itself this often (2.6). */
  readonly canaryMs: number;
  /** A full store is tried again this often (3.5). */
  readonly fullRetryMs: number;
  readonly batchLimit: BatchLimitSettings;
  readonly pacing: PacingSettings;
  readonly sessionQueue: SessionQueueSettings;
  /** History of the store older than this is compacted (13.3). */
  readonly compactAfterMs: number;
  /** False leaves compaction to the store's operator. */
  readonly compactsStore: boolean;
  /** Has the failures of the chores that the process does beside this master. The leader adds its own. */
  readonly chores?: ChoreFailures | undefined;
  /** A stopping leader without a successor leads on for this long (2.15). */
  readonly stopGraceMs: number;
  /** A leader hearing under half as many agents as its best peer for this long hands over (2.16). */
  readonly cutOffMs: number;
  /** The leaderships that a master runs on scratch tables after its start, so that the code of a takeover is already compiled. */
  readonly warmUpRounds: number;
  /** How many of the tasks that changed last are not packed (4.7). The simulation lowers it, because it has few tasks. */
  readonly recentTasks?: number;
  /** The format of the registry, if this master creates it (13.1). */
  readonly initialFormat: number;
  /** Weights for roles that have none in the registry. */
  readonly weights: ReadonlyMap<string, number>;
  /** Of frameworks' calls. Absent: there are none. */
  readonly rateLimits?: RateLimits | undefined;
  /** What is told where others can command this master without saying who they are. */
  readonly open?: string | undefined;
  /** What else operators are to be warned of at this moment. */
  readonly doubts?: (() => readonly string[]) | undefined;
  /** Returns the warnings about clients that cannot find or use this master. */
  readonly clientWarnings?: (() => Warning[]) | undefined;
  /** Receives the entries that this master has added to the history of changes, once they are durable. */
  readonly onChanges?: ((entries: readonly ChangeEntry[]) => void) | undefined;
  /** Returns the state of this master's scheduled backups. */
  readonly backup?: (() => BackupStatus) | undefined;
  /** Returns the latest measurements of the disks that this host's daemons use. */
  readonly disks?: (() => readonly DiskSpace[]) | undefined;
  /** Returns the disks with this master's logs or keys that take no writes. */
  readonly failedDisks?: (() => FailedDisk[]) | undefined;
  /** Set in a cluster that `mesarch setup` has created, where the host of each etcd member has one master. */
  readonly hasMasterPerEtcdMember?: boolean | undefined;
  /** In such a cluster: the port on which the members reach each other. */
  readonly etcdPeerPort?: number | undefined;
  /** Whether a removal that leaves no spare master or member of etcd is a problem. */
  readonly expectsSpareMaster?: boolean | undefined;
  /** The voting members of etcd now, and the most that this host has known. Undefined unless the master follows etcd's membership. */
  readonly memberCounts?: (() => { readonly left: number; readonly before: number } | undefined) | undefined;
  readonly machine: MasterSettings;
}

export const defaultMasterOptions: Omit<MasterOptions, "name" | "address"> = Object.freeze({
  version: OLDEST_PEER_RELEASE,
  leaseTtlSeconds: 5,
  heartbeatMs: 100,
  suspicion: defaultSuspicionSettings,
  stallAfterMs: 500,
  canaryMs: 1_000,
  fullRetryMs: 5_000,
  batchLimit: defaultBatchLimit,
  pacing: defaultPacing,
  sessionQueue: defaultSessionQueue,
  compactAfterMs: 5 * 60_000,
  compactsStore: true,
  stopGraceMs: 10_000,
  cutOffMs: 5_000,
  warmUpRounds: 40,
  initialFormat: NEWEST_FORMAT,
  weights: new Map(),
  machine: defaultMasterSettings,
});
