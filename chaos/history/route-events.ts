/** The events that a simulated run records about routes. */

/** Task ids by route, such as `web.example` or `port 5432`. */
export type TasksByRoute = Readonly<Record<string, readonly string[]>>;

export interface RouteObservations {
  /** The ingress has put a table into effect. It records an unchanged table again every few seconds. */
  readonly ingressTable: {
    readonly backends: TasksByRoute;
    /** The other fields describe the framework at this time, when it sent the table. */
    readonly fetchedAt: number;
    readonly generation: number;
    /** An admin has accepted the restore. */
    readonly isAccepted?: boolean;
    /** Has every route that the framework's store defines. */
    readonly ready: TasksByRoute;
    readonly stopping: readonly string[];
  };
  /** A term has begun to serve. `isListed` is false if its stored list lacks the ingress, or has it as one that has left. */
  readonly ingressListed: { readonly generation: number; readonly isListed: boolean };
  /** A task has got a host port or a container's address that another task has had. */
  readonly addressReused: { readonly task: string; readonly address: string; readonly earlierTask: string };
  /** The ingress no longer lists this task, and has finished its requests to it. */
  readonly ingressDrained: { readonly task: string };
  /** The services framework has decided to kill a task. The durations are on its own clock. */
  readonly serviceKill: {
    readonly task: string;
    readonly isUnreachable: boolean;
    /** The task's service should have instances, and none is listed. */
    readonly isServiceDown: boolean;
    /** How long the kill has waited for the ingress. */
    readonly waitedMs: number;
    /** How long the term has been serving. */
    readonly termMs: number;
    /** Absent if the ingress has never reached this term. */
    readonly polledMsAgo?: number | undefined;
    /** The time since the ingress last reached any term, if it has been paused since then. */
    readonly pausedMs?: number;
  };
}
