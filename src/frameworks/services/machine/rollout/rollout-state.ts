/** The part of the machine's state that concerns deployments. */
import { Counter } from "../indexes.ts";
import type { ServiceRecord } from "../records.ts";

export interface Deployment {
  readonly id: string;
  readonly version: string;
  readonly parts: Map<
    string,
    { id: string; owner: ServiceRecord["owner"]; action: NonNullable<ServiceRecord["deployment"]>["action"]; isDone: boolean }
  >;
  pending: number;
  isSuperseded: boolean;
  /** This term has emitted the event `failed`. */
  hasFailed?: boolean;
}

/** The best score of a rollout, and when it was reached; see rollout-progress.ts. */
export interface Progress {
  best: number;
  at: number;
  deadlineAt?: number;
  /** After a scaling: the only indexes in which the end of an old instance is progress. */
  awaited?: ReadonlySet<number> | undefined;
}

export class RolloutState {
  readonly deployments = new Map<string, Deployment>();
  /** For each service or group: how many services at or below it are being deployed. */
  readonly deploying = new Counter<string>();
  /** How many of those have failed, and how many have also stopped. */
  readonly failed = new Counter<string>();
  readonly stopped = new Counter<string>();
  /** For each service or group: the services to look at when its deployments have ended. */
  readonly dependents = new Map<string, Set<string>>();
}
