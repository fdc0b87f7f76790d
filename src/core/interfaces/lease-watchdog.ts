/**
 * Kills a run when its lease ends (21.6), whether or not the agent is running. Implemented with a process for each lease and, for the
 * simulation, in memory. A lease outlives the agent's process, and is forgotten with its run or the host's boot.
 */

export interface LeaseWatchdog {
  /** Milliseconds since the host booted, including the time for which it was suspended. */
  now(): number;
  /** Called before the run starts. From `until` on, every process of the run is killed without a grace period. Replaces an earlier lease. */
  begin(runId: string, until: number): Promise<void>;
  /** Extends the lease, and never shortens it. Resolves to false if it has expired or does not exist. Needs no free disk space. */
  renew(runId: string, until: number): Promise<boolean>;
  /** When the lease ends or has ended. Undefined if the run has none. */
  endOf(runId: string): Promise<number | undefined>;
}
