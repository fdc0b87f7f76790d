/**
 * The stored state of the copies of one index (section 21). All of it is part of the writer's `VolumeRecord`, so one write changes it,
 * and the copies stay with their data through removals, wipes and restores.
 *
 * A copy has these states, and is kept and retired with its writer:
 *
 *   wanted --offer--> created --first round--> good <--> out of service: gets a stand-in after 10 minutes
 *                                               | ^ \
 *                                               | |  +<--> surplus --proven again at its offer--> destroyed
 *                             move or recovery  v |  move
 *                                              writer --recovery--> replaced --host returns--> sealed --purge--> retired
 */
import type { CopyProblem, CopyReport, ImagesReport, SetAddress, SnapshotId, TransferWait } from "../../../../../core/model/volumes/copy-tasks.ts";
import type { LaunchOrigin } from "../../../../../sdk/index.ts";
import type { TransferView } from "../../../copy-views.ts";
import type { Location, VolumeRecord } from "../../records.ts";

/** The `verifiedIn` of a record that its own disk contradicts (21.7). */
export const NOT_VERIFIED = "";

/** The record of a volume that has, or is about to get, snapshots. */
export type Writer = VolumeRecord & { readonly set: SetRecord };

/** The last report of an agent about its volumes. */
export interface Reported {
  /** Undefined until it has reported snapshots to be available. */
  readonly address?: string | undefined;
  readonly snapshots: readonly SnapshotId[];
  readonly replaced?: readonly SnapshotId[] | undefined;
  readonly problem?: CopyProblem | undefined;
  readonly wait?: TransferWait | undefined;
}

export interface SetRecord extends Reported {
  readonly lineage: string;
  readonly generation: number;
  /** The data with which the generation begins, until the agent has reported that generation. */
  readonly from?: SnapshotId | "latest" | undefined;
  readonly copies: readonly CopyRecord[];
  /** The latest launch of an instance. */
  readonly launch?: { readonly taskId: string; readonly leaseSeconds?: number | undefined; readonly dissolves?: true | undefined } | undefined;
  /** The highest `leaseSerial` that was launched, that the writer has seen, and whose task was given up without a known end (21.6). */
  readonly lastSerial?: number | undefined;
  readonly fetchedSerial?: number | undefined;
  readonly abandonedSerial?: number | undefined;
  /** The lineage of the store in which it is known that no other host has become the writer (21.7). */
  readonly verifiedIn: string;
  /** Until it is verified: the agents that have, or may have, its newest data. */
  readonly awaitedAgents?: readonly string[] | undefined;
  /** Until it is verified: the lineage of the store in which its owner has returned the index to it. */
  readonly chosenIn?: string | undefined;
  /** Until it is verified: the acceptance that waits for silent hosts. */
  readonly acceptance?: Acceptance | undefined;
  /** It was verified while its own agent was silent, and that agent may have later data of another lineage. */
  readonly isUnlisted?: true | undefined;
  /** The writer's agent was declared gone, so only the copies have the data. */
  readonly isGone?: true | undefined;
  /** The newest snapshot that this set is known to have had, or the beginning of its generation. No report lowers it (21.15). */
  readonly reached?: SnapshotId | undefined;
  /** The set has returned to an earlier state, and the index waits for its owner's choice. */
  readonly isRolledBack?: true | undefined;
  /** The last generation in which that has happened to this lineage. */
  readonly rolledBackIn?: number | undefined;
  /** The generation that began when the owner accepted the earlier state. The acceptance covers no other generation. */
  readonly acceptedIn?: number | undefined;
  /** For a kept volume: the generation that has replaced it. */
  readonly replacedBy?: number | undefined;
  readonly isSealed?: true | undefined;
  readonly transfer?: Transfer | undefined;
  /** Why the last recovery from the current loss of its host has failed, until another has reserved its room. */
  readonly failedRecovery?: string | undefined;
  /** Newest first. A repeated request may belong to one of them. */
  readonly earlierTransfers?: readonly Transfer[] | undefined;
}

/** A `data accept` without the statement that the silent hosts are off. */
export interface Acceptance {
  /** The lineage of the store, so that it does not outlast another restore. */
  readonly givenIn: string;
  /** The newest data that was in contact then. The owner has not agreed to continue with less. */
  readonly data: SnapshotId;
  readonly author?: string | undefined;
}

export interface CopyRecord extends Location, Reported, Pick<VolumeRecord, "token" | "amounts" | "ports" | "disks" | "isConfirmed"> {
  /** Stored before it is launched, and until it has ended. */
  readonly task?: CopyTask | undefined;
  /** Its agent has not listed it since a restore of etcd, so it may have been a writer since (21.7). */
  readonly isUnlisted?: true | undefined;
  /** The inventory has found it, although the definition in the backup asks for no copy. So that definition does not destroy it. */
  readonly outdatesDefinition?: true | undefined;
  /** It is destroyed if that is still proven safe when it is offered, so it may no longer exist (21.12). */
  readonly isSurplus?: true | undefined;
  /** The offset from the times of this generation's snapshots to the framework's time. */
  readonly clock?: { readonly generation: number; readonly offsetMs: number } | undefined;
  /** Its newest snapshot when it was last found to be old although the writer was up. */
  readonly leftBehindAt?: SnapshotId | undefined;
  /** The last report about the images that `key` identifies. It is `unknown` without a message if the agent has reported nothing about them (21.10). */
  readonly images?: (ImagesReport & { readonly key: string }) | undefined;
}

export interface CopyTask {
  readonly taskId: string;
  readonly action: "follow" | "handover";
  /** The task is replaced when the wanted one has another signature. */
  readonly signature: string;
  /** Identifies the images that it pulls; see copy-images.ts. */
  readonly imagesKey?: string | undefined;
  readonly generation: number;
  readonly leaseSerial?: number | undefined;
  readonly launchedAt: number;
  readonly origin?: LaunchOrigin | undefined;
  /** The number of snapshots that it has fetched, and the last of them. */
  readonly rounds: number;
  readonly snapshot?: CopyReport["snapshot"];
}

/**
 * - `copying`: the target has no volume yet.
 * - `reserving`: room for the instance is being reserved on the target.
 * - `syncing`: the target fetches a recent snapshot and the images while the instance runs.
 * - `fencing`: the lease of the instance is running out.
 * - `stopping`: the instance and the target's task are ending.
 * - `handover`: the target fetches the last snapshot, and the old writer becomes a copy.
 * - `starting`: the new generation is stored, and its instance is not ready yet.
 */
export type TransferStage = "copying" | "reserving" | "syncing" | "fencing" | "stopping" | "handover" | "starting" | "done" | "failed";

/**
 * - `move`, `drain`: to the target, with the newest data.
 * - `rewind`: to an older snapshot, on the writer's host or after a handover to the target.
 * - `declared`, `automatic`: to the target without the writer, after the operator's statement or the end of the lease.
 * - `seed`: into a new service.
 */
export type TransferReason = "move" | "drain" | "rewind" | "declared" | "automatic" | "seed";

export interface Transfer extends Pick<TransferView, "id" | "fromHost" | "toHost" | "startedAt" | "lost" | "message"> {
  readonly reason: TransferReason;
  readonly stage: TransferStage;
  /** When the stage began. */
  readonly since: number;
  /** The agent of the target. Undefined if the instance stays on its host. */
  readonly toAgentId?: string | undefined;
  /** Undefined for the newest data. */
  readonly from?: SnapshotId | undefined;
  readonly author?: string | undefined;
  /** An instance without a record still wrote when the recovery was decided, so the lost interval ends only with the launch. */
  readonly isLossOpen?: true | undefined;
  /** In an automatic recovery, once the lease has ended: the round that fetches the old instance's last writes (21.6). */
  readonly lastRound?: "due" | "fetched" | "missed" | undefined;
}

/** The data with which the only index of a new service starts. */
export interface SeedRecord {
  readonly source: SetAddress;
  readonly lineage: string;
  readonly snapshot: SnapshotId;
  /** The token of a copy. Each of its rounds may replace its newest snapshot, so each launch looks that up again. */
  readonly newestOf?: string | undefined;
  readonly transfer: Transfer;
}
