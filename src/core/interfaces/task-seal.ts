/** Encrypts the secrets of tasks, so that they cannot be read from the store or from a backup (13.16). */
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";

export interface TaskSeal {
  /** Identifies the key. Records cannot be decrypted with any other key. */
  readonly id: string;
  /** Encrypts the secrets for storage. Returns the same record if it has none. */
  sealed(record: TaskRecord): TaskRecord;
  /** Decrypts the secrets. Returns the same record if nothing is encrypted, or if another key was used. */
  opened(record: TaskRecord): TaskRecord;
}
