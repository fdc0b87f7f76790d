/** Encrypts the secrets of tasks, so that they cannot be read from the store or from a backup (13.16). */
import type { StoreEntryRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";

export interface TaskSeal {
  /** Identifies the key. Records cannot be decrypted with any other key. */
  readonly id: string;
  /** Whether it also decrypts with the key that this one has replaced. */
  readonly hasPreviousKey: boolean;
  /** Encrypts the secrets for storage, or the whole definition of a confidential task. Returns the same record if it has neither. */
  sealed(record: TaskRecord): TaskRecord;
  /** Decrypts the secrets. Returns the same record if nothing is encrypted, or if another key was used. */
  opened(record: TaskRecord): TaskRecord;
  /** The same two for the secret entries in the stores of frameworks (18.3). */
  sealedEntry(record: StoreEntryRecord): StoreEntryRecord;
  openedEntry(record: StoreEntryRecord): StoreEntryRecord;
}

export type Sealer = Pick<TaskSeal, "sealed" | "sealedEntry">;
