/** The progress of the cluster network's distribution, which exists only in the leader's memory (19.4). */
import type { NetworkClaim, NetworkSettings } from "../../../wire/gen/mesarch/v1/network.ts";

/** Belongs to one session of an agent. */
export interface NetworkSession {
  /** The settings with which the claim was requested. */
  readonly settings: NetworkSettings | undefined;
  claim?: NetworkClaim;
  /** The last assignment: the agent's subnet, and the version of the routes if it got any. */
  sent?: { readonly subnet: number; readonly version: number | undefined };
}

export class NetworkRounds {
  /** Ids of the agents that are visited before the round continues. */
  readonly urgent = new Set<string>();
  /** The agents that the current round has yet to visit. */
  round: Iterator<string, undefined> | undefined;
  /** The next round begins at this time, or when the current one has ended. */
  nextRoundAt = 0;
  /** The time for which the deadline is set. */
  nextTurnAt = Infinity;
  /** The version of the routes for which a round has been requested. */
  version = 0;
  /** The ids of the agents that are cut off (29.4). Until this leader knows them, their rows decide. */
  cutOff: ReadonlySet<string> | undefined;
  /** Set if this leader enabled the network. */
  enabledAt: number | undefined;
}
