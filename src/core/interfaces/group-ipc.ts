/** The IPC namespace and `/dev/shm` that the tasks of a group share. They belong to the executor's run, and outlive the agent. */

export interface SharedIpc {
  /** Path of the namespace. */
  readonly namespace: string;
  /** The directory to mount at `/dev/shm`. */
  readonly shm: string;
}

/** Each method may be called again, and rejects with a `MesarchError`. */
export interface GroupIpc {
  /** Creates both on the first call for a run. Without `shmBytes`, the size is that of a container's own `/dev/shm`. */
  join(runId: string, shmBytes: number | undefined): Promise<SharedIpc>;
  /** Does nothing for a run that has none. */
  release(runId: string): Promise<void>;
  list(): Promise<string[]>;
}
