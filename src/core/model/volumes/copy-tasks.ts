/**
 * The messages between a framework and an agent about the copies of volumes (section 21). A task has an instruction, and its statuses have
 * a report. Both are JSON in the label `COPY_LABEL`.
 */
import type { ImagePin } from "../images/image-pins.ts";

export const COPY_LABEL = "mesarch.copy";

/** A `follow` task has one secret variable of this name for each Docker `config.json` that its images need (21.10). */
export const IMAGE_CREDENTIALS_VARIABLE = "MESARCH_IMAGE_CREDENTIALS";

/** `GENERATION-TIME`: the generation of the writer, and the milliseconds since 1970 on its host. */
export type SnapshotId = string;

/** A `writer` has live files. A `copy` has only snapshots. A `sealed` set has the last data of a writer that was replaced. */
export type SetRole = "writer" | "copy" | "sealed";

/** The durable state of a volume set: the volumes of one task, which share their snapshots. */
export interface SetState {
  /** The identity of the data. It is the same in every copy, and new for empty volumes. */
  readonly lineage: string;
  readonly generation: number;
  readonly role: SetRole;
}

/** A volume set on an agent, in the same role as the task that names it. */
export interface SetAddress {
  readonly agentId: string;
  /** `HOST:PORT`, from a report of that agent. */
  readonly address: string;
  /** The id of the set's first volume. */
  readonly volumeId: string;
}

/** How many hours and days of history keep a snapshot each. */
export interface Retention {
  readonly hourly: number;
  readonly daily: number;
}

/** The task is the application. It runs on the live files (21.2). */
export interface WriteInstruction {
  readonly action: "write";
  /** The data with which a higher generation begins. `latest` is the newest that the set has, which for a writer is its live files. */
  readonly from?: SnapshotId | "latest" | undefined;
  /** Fills a set that has no state yet with a snapshot of another lineage. */
  readonly seed?: { readonly source: SetAddress; readonly lineage: string; readonly snapshot: SnapshotId } | undefined;
  /** The task runs only while it holds a lease of this length (21.6). */
  readonly leaseSeconds?: number | undefined;
  readonly keep: Retention;
  /** After the comparison, the set becomes plain volumes again, and loses its snapshots and state. Not with a lease. */
  readonly dissolve?: boolean | undefined;
  /** A volume has the default size, so the set grows with its files (21.11). */
  readonly grows?: boolean | undefined;
}

/** The agent fetches a snapshot from the writer at each interval, for as long as the task runs (21.3). */
export interface FollowInstruction {
  readonly action: "follow";
  readonly source: SetAddress;
  readonly everySeconds: number;
  readonly keep: Retention;
  /** If set, the task renews the writer's lease. It is higher than that of every earlier task (21.6). */
  readonly leaseSerial?: number | undefined;
  /** The task only renews the lease, and neither fetches nor deletes snapshots. */
  readonly isPaused?: boolean | undefined;
  /** The agent pulls these images, and keeps them for as long as the set is a copy (21.10). */
  readonly images?: readonly StandbyImage[] | undefined;
}

export interface StandbyImage {
  readonly reference: string;
  /** If false, the image registry is checked for a newer image. */
  readonly isCached: boolean;
  readonly pin?: ImagePin | undefined;
  /** The position of its credentials among the task's variables `IMAGE_CREDENTIALS_VARIABLE`. */
  readonly credentials?: number | undefined;
  /** An instance may have rights that this task lacks, so a refusal does not show that the instance cannot start. */
  readonly mayLackAccess?: boolean | undefined;
}

export interface ImagesReport {
  /** `unknown`: an image with `mayLackAccess` was refused, and the others are present. */
  readonly state: "fetching" | "present" | "failed" | "unknown";
  /** The error, for `failed` and `unknown`. */
  readonly message?: string | undefined;
}

/** The writer, whose task has ended, becomes a copy, and its last snapshot is fetched. Then the task finishes (21.4). */
export interface HandoverInstruction {
  readonly action: "handover";
  readonly source: SetAddress;
}

/** A writer of a lower generation keeps its data as a snapshot, and is sealed. Then the task finishes (21.5). */
export interface SealInstruction {
  readonly action: "seal";
}

/** The task has no volume. It sees a new snapshot of a writer on its agent, read-only, with one directory for each volume (21.8). */
export interface ReadInstruction {
  readonly action: "read";
  readonly volumeId: string;
  /** Where the volumes appear in the task's container, in their order. */
  readonly paths: readonly string[];
  /** The owner that the volumes' reservation names, if the framework has given them to the task's owner since. */
  readonly reservedFor?: string | undefined;
}

interface Expectation {
  readonly lineage: string;
  readonly generation: number;
  /** For `write` and `follow`: the framework's own name for the set, which the agent stores and lists (21.7). */
  readonly name?: string | undefined;
  /** The newest snapshot that the writer's set is known to have had. A set that is behind it refuses (21.15). */
  readonly reached?: SnapshotId | undefined;
  /** For `follow` and `handover`: the copy keeps its newest snapshot as replaced data if that is not later than this generation (21.15). */
  readonly rolledBackIn?: number | undefined;
}

export type CopyInstruction = Expectation & (WriteInstruction | FollowInstruction | HandoverInstruction | SealInstruction | ReadInstruction);

export interface CopyProblem {
  /**
   * `unsupported`: the host lacks root, loop devices or Btrfs. `outdated`: the instruction contradicts the state of this set or of its
   * source. `expired`: the lease ended. `unreachable`: the source does not answer. `full`: there is no room. `failed`: anything else.
   */
  readonly code: "unsupported" | "outdated" | "expired" | "unreachable" | "full" | "failed";
  /** For the owner of the volume, with a remedy. */
  readonly message: string;
  /** With `outdated`: the writer's set has returned to an earlier state (21.15). */
  readonly isRolledBack?: boolean | undefined;
}

/** Why a transfer has no slot yet (21.3). */
export interface TransferWait {
  readonly side: "source" | "target";
  /**
   * `project`: the owner's remaining slots on that host are kept for its other projects.
   * `share`: the owner's other transfers use its share of the slots. `host`: other owners have all the slots.
   */
  readonly cause: "project" | "share" | "host";
}

export interface CopyReport {
  /** `HOST:PORT` at which other agents reach this one. */
  readonly address: string;
  /** Undefined while the volumes are plain directories. */
  readonly state?: SetState | undefined;
  /** The complete snapshots of this set, oldest first. */
  readonly snapshots: readonly SnapshotId[];
  /** The snapshots that keep data which a recovery replaced. */
  readonly replaced?: readonly SnapshotId[] | undefined;
  /** A copy reports the writer that it last reached, with that writer's state and snapshots. It survives a restart of the agent. */
  readonly source?: (SetAddress & { readonly state: SetState; readonly snapshots: readonly SnapshotId[] }) | undefined;
  /** The snapshot that this task last fetched or reads. For a writer, the one with which its generation began. */
  readonly snapshot?: SnapshotId | undefined;
  /** The snapshot of the last `read` task, which the writer remembers. An agent of release 0.6.0 does not. */
  readonly lastRead?: SnapshotId | undefined;
  /** A writer reports the lease that the agent enforces. */
  readonly leaseSeconds?: number | undefined;
  /** Set while a conversion or a transfer takes long. */
  readonly progress?: { readonly bytes: number; readonly totalBytes?: number | undefined } | undefined;
  /** Set while a transfer waits long for a slot. */
  readonly wait?: TransferWait | undefined;
  readonly problem?: CopyProblem | undefined;
  /** For a `follow` task with `images`. An agent of release 0.4.0 sends none. */
  readonly images?: ImagesReport | undefined;
}

export function snapshotId(generation: number, takenAt: number): SnapshotId {
  return `${generation}-${Math.floor(takenAt)}`;
}

export function generationOf(id: SnapshotId): number {
  return Number(id.slice(0, id.indexOf("-")));
}

export function takenAtOf(id: SnapshotId): number {
  return Number(id.slice(id.indexOf("-") + 1));
}

/** Orders the oldest first. The clocks of two writers may differ, so the generation comes first. */
export function compareSnapshots(a: SnapshotId, b: SnapshotId): number {
  return generationOf(a) - generationOf(b) || takenAtOf(a) - takenAtOf(b);
}

export function latestOf(ids: readonly (SnapshotId | undefined)[]): SnapshotId | undefined {
  return ids.reduce((latest, id) => (id !== undefined && (latest === undefined || compareSnapshots(id, latest) > 0) ? id : latest), undefined);
}

/** The MiB that a set needs for snapshots and metadata, in addition to the sizes of its volumes. */
export function headroomFor(mebibytes: number): number {
  return mebibytes + 256;
}
