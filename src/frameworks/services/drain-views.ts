/** The response of `GET /mesarch/v1/drain-impact`. */

/** A service that has fewer ready instances than its minimum without the agents in question. */
export interface DrainImpact {
  readonly id: string;
  /**
   * `volumes` and `constraint`: it can never leave them. `replicas`: it can once its other replicas are ready.
   * `rollout`: it can once its new version works. `replacements`: it can if other agents have room.
   * `copies`: a drain moves it to the host of its copy, and it is down meanwhile.
   * `restore`: a restore of etcd has lost the records of its instances there, so they do not move.
   */
  readonly cause: "volumes" | "constraint" | "copies" | "replicas" | "rollout" | "replacements" | "restore";
  readonly instances: number;
  readonly minimum: number;
  /** Its ready instances on other agents that are not being drained. */
  readonly remaining: number;
  /** With `replacements`: whether other agents can take them. Undefined if that is unknown, and in the responses of 0.3.0. */
  readonly hasRoom?: boolean;
  /** All of this as a sentence. */
  readonly message: string;
}

export interface DrainReport {
  readonly services: readonly DrainImpact[];
}
