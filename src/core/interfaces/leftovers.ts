/** The runs that an earlier agent has left on this host, and that no work directory records any more (8.20). */

/** A monitor has this in its environment, so that its run can be identified without the work directory. */
export interface RunOrigin {
  /** Empty if it is unknown, like the ids below. */
  readonly clusterId: string;
  readonly agentId: string;
  readonly taskId: string;
  /** The first and the last port of each range. */
  readonly ports: readonly number[];
}

export interface LeftoverRun extends RunOrigin {
  readonly runId: string;
  readonly monitorPid: number;
  /** It was started from a work directory with the same path as this agent's. */
  readonly isOfOwnPath: boolean;
}

export interface Leftovers {
  /**
   * Searches the host's processes, and returns the runs for which `isKnown` is false. `onChange` gets the remaining ones whenever some
   * have ended. Call it once. Rejects with a system error.
   */
  find(isKnown: (runId: string) => boolean, onChange: (runs: readonly LeftoverRun[]) => void): Promise<readonly LeftoverRun[]>;

  /** Sends SIGTERM to the processes of these runs, and SIGKILL after a grace period. It may be repeated. */
  end(runIds: readonly string[]): void;
}
