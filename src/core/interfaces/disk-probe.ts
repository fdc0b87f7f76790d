/** Proves that the disks of an agent take writes (8.17). Implemented with files and, for the simulation, in memory. */

export interface DiskProbe {
  /** The agent's work directory, which is always checked. */
  readonly workDirectory: string;
  /** Stores one block durably in the directory's file system. Rejects with a system error. It may never settle. */
  write(directory: string): Promise<void>;
  /** A count that rises while the directory's device completes writes for any process. Undefined if it is not known. Never blocks. */
  completedWrites(directory: string): number | undefined;
}
