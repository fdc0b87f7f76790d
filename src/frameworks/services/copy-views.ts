/** The API's views of the standby copies of volumes, and the requests that move or recover an instance. Times are milliseconds since 1970. */

export interface SnapshotView {
  readonly id: string;
  readonly takenAt: number;
  readonly host: string;
  /** `replaced`: the data that a recovery replaced. `diverged`: the newer data of a host that returned after a recovery. */
  readonly kind: "history" | "replaced" | "diverged";
}

export interface CopyView {
  /** Undefined while no host has been found for it. */
  readonly host: string | undefined;
  /** `missing`: it has no complete snapshot. `old`: the newest one is older than three intervals. */
  readonly state: "current" | "old" | "missing";
  /** When its newest snapshot was taken. */
  readonly takenAt: number | undefined;
  readonly progress?: { readonly bytes: number; readonly totalBytes?: number | undefined } | undefined;
  /** Why it is not current, with a remedy. */
  readonly problem?: string | undefined;
  /** Its host is out of contact or not active, so no instance can be recovered from it now. */
  readonly isUnreachable?: true | undefined;
  /** Absent if neither the service nor its guests have an image, and in the responses of releases up to 0.4.0. */
  readonly image?: CopyImageView | undefined;
}

/** Whether the copy's host has all images of the service and its guests. */
export interface CopyImageView {
  /** `failed`: a recovery onto this copy would probably not start. `unknown`: the images are pulled only when the instance starts. */
  readonly state: "present" | "fetching" | "failed" | "unknown";
  /** Set unless they are present. It names the host. */
  readonly message?: string | undefined;
}

/** A move or a recovery. The latest one of an index stays visible after it has ended. */
export interface TransferView {
  readonly id: string;
  readonly kind: "move" | "recovery";
  /**
   * For a recovery. `declared`, `automatic`: from a lost host, by a command or after the lease. `rewind`: to an earlier snapshot.
   * `seed`: into a new service. Absent in the responses of releases up to 0.4.0.
   */
  readonly cause?: "declared" | "automatic" | "rewind" | "seed" | undefined;
  /** `copying`: the instance still runs. `fencing`: the lease of the old instance is running out. */
  readonly stage: "copying" | "fencing" | "stopping" | "starting" | "done" | "failed";
  readonly fromHost: string;
  readonly toHost: string | undefined;
  readonly startedAt: number;
  /** For a recovery: the writes between these two times are not in the recovered data. They are equal if an automatic one has lost none. */
  readonly lost?: { readonly from: number; readonly until: number } | undefined;
  /** The reason for its wait or its failure. */
  readonly message?: string | undefined;
}

/** The volumes of one index. */
export interface IndexCopiesView {
  readonly index: number;
  /** The host of the live files, and whether the cluster is in contact with it. */
  readonly host: string;
  readonly hostState: "up" | "silent" | "gone";
  /** Set if the host counts as silent because its disk has failed. */
  readonly isDiskFailed?: true | undefined;
  /** The volumes have returned to an earlier state, and the instance waits for its owner's choice. */
  readonly isRolledBack?: true | undefined;
  /** The best one first. Empty if the definition asks for none. The others are stand-ins, or have data that the first lacks. */
  readonly copies: readonly CopyView[];
  /** Oldest first. Only in the response of `GET /mesarch/v1/copies/ID`. */
  readonly snapshots?: readonly SnapshotView[] | undefined;
  /** The hosts that keep the data of an instance that a recovery replaced, until it is purged. */
  readonly divergedOn?: readonly string[] | undefined;
  readonly transfer?: TransferView | undefined;
  /** Set while its host is silent, if a recovery will follow without a command. */
  readonly recoversAutomatically?: true | undefined;
  /** Set in its place once a recovery has failed, until the host returns or another recovery has found room. */
  readonly failedRecovery?: { readonly message: string; readonly isRetried: boolean } | undefined;
  /** Set after a restore of etcd, until its newest data is known: what it waits for, and what its owner can do. */
  readonly doubt?: string | undefined;
}

export interface MoveRequest {
  readonly index: number;
  /** Chosen by the client, so that a repeated request starts no second move. */
  readonly requestId: string;
  /** A host name or an agent id. Default: the host of the copy. */
  readonly to?: string | undefined;
}

export interface RecoverRequest {
  readonly index: number;
  readonly requestId: string;
  /** The id of a snapshot. Default: the newest of the copy. */
  readonly from?: string | undefined;
  /** The operator's statement, which a silent host requires. */
  readonly isHostOff?: boolean | undefined;
  /** The id of a new service that gets the data. The instance itself is left alone. */
  readonly as?: string | undefined;
  /** Changes nothing, and returns the transfer that would begin. */
  readonly isPreview?: boolean | undefined;
}
