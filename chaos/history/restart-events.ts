/** The events that a simulated run records about a service with `restartPolicy: on-failure`. */

export interface RestartObservations {
  /** The first write of a launch, when it was made. `isCurrent` is false for a fallback to an earlier version. */
  readonly workLaunch: { readonly task: string; readonly index: number; readonly runVersion: string; readonly isCurrent: boolean };
  /** A write of the service's record, when it was made. A restart, an update and a rollback change `runVersion`. */
  readonly workDefinition: { readonly indexes: readonly number[]; readonly runVersion: string };
  /** The definition in the healed cluster. */
  readonly workWanted: { readonly indexes: readonly number[]; readonly runVersion: string };
}
