/** Sandboxes that cannot take more of the disk than they may. What is made for that outlives this process. */
export interface DiskLimits {
  /**
   * Holds the sandbox of a run to so many bytes, and makes it if it is missing. One in which something was begun without a
   * limit stays without. Rejects with `exhausted` where there is no room for it, else with `unavailable` or a system error.
   */
  limit(runId: string, bytes: number): Promise<void>;
  /** Its sandbox with nothing in it, or none; its limit stays. What somebody still writes to the old one is lost. Rejects as `remove` does. */
  empty(runId: string): Promise<void>;
  /** Nothing is written there any more: gives back what only it could have taken. Never rejects. */
  ended(runId: string): Promise<void>;
  /** Estimates how many bytes of the host's disk `remove` would free. Never rejects. */
  usedBytes(runId: string): Promise<number>;
  /** Its sandbox, with all that was made for it. Rejects, and removes nothing, where anything else is mounted in it. */
  remove(runId: string): Promise<void>;
}
