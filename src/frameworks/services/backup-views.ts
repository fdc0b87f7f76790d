/** The API's views of the backups of volumes. Times are milliseconds since 1970. */

/** The backups of one index. */
export interface IndexBackupsView {
  readonly index: number;
  /** `missing`: its current data has no backup. `old`: two scheduled backups in a row have not succeeded. */
  readonly state: "current" | "old" | "missing";
  /** When the data of the latest backup was read. */
  readonly lastSuccessAt: number | undefined;
  /** Set while a backup or a restore is waiting for its host or running. */
  readonly activity?: "backup" | "restore" | undefined;
  /** Set if that "restore" only searches for backups, before a new instance starts empty. `pending` needs no action yet. */
  readonly probe?: "pending" | "found" | "failed" | undefined;
  /** The task of that activity, once it has been launched. */
  readonly taskId?: string | undefined;
  /** Why that task has had no offer for a while. */
  readonly waitsFor?: string | undefined;
  /** When the next attempt is due. */
  readonly nextAt?: number | undefined;
  /** Why the latest attempt failed, or why none can be made, with a remedy. A state of `missing` without a problem is no fault yet. */
  readonly problem?: string | undefined;
  /** When a backup last checked the repository. */
  readonly lastCheckAt?: number | undefined;
  /** Set from a check that finds damage until one that reads all data finds none, with a remedy. It is also `problem`, unless there is another. */
  readonly damage?: string | undefined;
  readonly lastAttempt?: BackupAttemptView | undefined;
}

export interface BackupAttemptView {
  readonly action: "backup" | "restore";
  /** Undefined if it was never launched. */
  readonly taskId: string | undefined;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly isSuccess: boolean;
  /** A backup that has succeeded has one if its check or its retention has failed. */
  readonly problem: string | undefined;
}
