/** An agent's runs, as the isolation of the network sees them (25.1). */
import type { NetworkPolicy } from "../model/network/network-policy.ts";

/** The facts of a run that the isolation uses. */
export interface Subject {
  /** The policy with which it starts. */
  readonly policy: NetworkPolicy;
  /** The ids under which the services framework may list a later policy. Empty for a run of another framework. */
  readonly taskIds: readonly string[];
  readonly isRunning: boolean;
  readonly hasOwnNetwork: boolean;
  /** Its owner may not run tasks as root. */
  readonly isRestricted: boolean;
}

export interface Subjects {
  /** Also for a run that has ended. */
  get(runId: string): Subject | undefined;
  /** The ids of the runs that have not ended. */
  living(): string[];
}
