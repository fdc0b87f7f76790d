/** Encrypts the secrets of tasks, so that they cannot be read from the store or from a backup (13.16). */
import type { StoreEntryRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** The `TaskInfo` of a confidential task in two parts, so that a load need not encode the larger one again. */
export interface SplitInfo {
  readonly withoutDefinition: TaskInfo;
  /** The other fields, encoded. */
  readonly definition: Uint8Array;
}

export interface TaskSeal {
  /** Identifies the key. Records cannot be decrypted with any other key. */
  readonly id: string;
  /** Encrypts the secrets for storage, or the whole definition of a confidential task. Returns the same record if it has neither. */
  sealed(record: TaskRecord): TaskRecord;
  /** Decrypts the secrets. Returns the same record if nothing is encrypted, or if another key was used. */
  opened(record: TaskRecord, onSplit?: (info: SplitInfo) => void): TaskRecord;
  /** The same two for the secret entries in the stores of frameworks (18.3). */
  sealedEntry(record: StoreEntryRecord): StoreEntryRecord;
  openedEntry(record: StoreEntryRecord): StoreEntryRecord;
}

export type Sealer = Pick<TaskSeal, "sealed" | "sealedEntry">;
