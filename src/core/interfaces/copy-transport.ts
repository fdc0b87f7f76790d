/** How one agent asks another for snapshots and renews its lease (section 21). Implemented with gRPC and, for the simulation, in memory. */
import type { CopyProblem, SetAddress, SetState, SnapshotId, TransferWait } from "../model/volumes/copy-tasks.ts";

/** To whom a volume belongs, according to its reservation (21.1). Absent values are empty. */
export interface Ownership {
  readonly role: string;
  readonly principal: string;
  readonly owner: string;
}

interface SourceRequest {
  readonly source: SetAddress;
  /** The set for which the caller asks. */
  readonly target: SetAddress;
  readonly ownership: Ownership;
  readonly lineage: string;
  /** Ignored for a seed. */
  readonly generation: number;
}

export interface FetchRequest extends SourceRequest {
  readonly purpose: "round" | "handover" | "seed";
  /** The complete snapshots of the target. */
  readonly snapshots: readonly SnapshotId[];
  /** Only for a seed. */
  readonly snapshot?: SnapshotId | undefined;
  /** Only for a round of a task that renews the lease. */
  readonly leaseSerial?: number | undefined;
  /** From the instruction of the fetching task (21.15). */
  readonly reached?: SnapshotId | undefined;
  /** The target could not apply the last difference. */
  readonly needsAll?: boolean | undefined;
  /** The project of the fetching task, whose share of the slots the transfer uses. Release 0.4.0 does not send it. */
  readonly project?: string | undefined;
  /** The principal of the calling agent, which the answering transport sets. Absent if callers are not authenticated. */
  readonly caller?: string | undefined;
}

export interface SourceSet {
  readonly state: SetState;
  readonly snapshots: readonly SnapshotId[];
  /** For a writer: the snapshot with which its generation began. Release 0.4.0 does not send it. */
  readonly began?: SnapshotId | undefined;
  /** For a writer: where its data comes from (21.12). Releases up to 0.6.0 do not send it. */
  readonly ancestry?: readonly SnapshotId[] | undefined;
  /** Only for a set that grows with its files: the bytes that it takes (21.11). */
  readonly growingBytes?: number | undefined;
}

export interface FetchAnswer {
  /** Absent if the source has no such set, or the set has another owner. */
  readonly set?: SourceSet | undefined;
  /** Exactly one of `problem` and `snapshot` is set. */
  readonly problem?: CopyProblem | undefined;
  readonly snapshot?: SnapshotId | undefined;
  /** The snapshot to which the data is the difference. */
  readonly parent?: SnapshotId | undefined;
  /** Set if the data waits for a slot on the source. Release 0.4.0 does not send it. */
  readonly waitsFor?: TransferWait["cause"] | undefined;
}

/**
 * The data is empty after a problem, or if the target has the snapshot. It rejects if the transfer breaks off.
 * While the transfer waits for its turn or for the disk, empty chunks show that the source is alive.
 */
export type Receiver<T> = (answer: FetchAnswer, data: AsyncIterable<Uint8Array>) => Promise<T>;

export interface RenewRequest extends SourceRequest {
  readonly leaseSerial: number;
  /** From the previous answer, or empty. */
  readonly token: string;
}

export interface RenewAnswer {
  /** Empty if the source has no lease that this caller may renew. */
  readonly token: string;
  /** When the caller should return the token. */
  readonly againMs: number;
}

/** The answering side. The transport has already checked who calls. The signal fires when the caller is gone. */
export interface CopySource {
  /** Calls `receive` once, and holds the snapshot until that has settled. */
  fetch<T>(request: FetchRequest, receive: Receiver<T>, signal: AbortSignal): Promise<T>;
  renew(request: RenewRequest, signal: AbortSignal): Promise<RenewAnswer>;
}

/**
 * Asks the masters whether the request's caller has a task that needs the snapshot (21.1). Resolves with undefined if none answers.
 * Never rejects.
 */
export type CheckFetch = (request: FetchRequest, signal: AbortSignal) => Promise<boolean | undefined>;

/**
 * The calling side, which reaches the `CopySource` at `request.source.address`. Calls reject with `unavailable` if that fails, and
 * promptly when the signal fires. The caller sets the time limits.
 */
export type CopyTransport = CopySource;
