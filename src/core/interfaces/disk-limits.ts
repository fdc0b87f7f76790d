/** Enforces disk limits on sandboxes. The limits outlive the agent process. */
export interface DiskLimits {
  /**
   * Limits the sandbox of a run to `bytes`, and creates it if it is missing. A sandbox that is already in use without a limit
   * stays unlimited. Rejects with `exhausted` if the disk has no room, and otherwise with `unavailable` or a system error.
   */
  limit(runId: string, bytes: number): Promise<void>;
  /** Empties the sandbox, if any, and keeps its limit. Later writes to the old sandbox are lost. Rejects like `remove`. */
  empty(runId: string): Promise<void>;
  /** Called when the run no longer writes. Releases the unused space that was reserved for it. Never rejects. */
  ended(runId: string): Promise<void>;
  /** Estimates how many bytes of the host's disk `remove` would free. Never rejects. */
  usedBytes(runId: string): Promise<number>;
  /** Removes the sandbox and its backing storage. Rejects, and removes nothing, if anything else is mounted inside it. */
  remove(runId: string): Promise<void>;
}
