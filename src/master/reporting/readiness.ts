/** Decides whether a master can serve requests, itself or by relaying them to the leader. */
import type { Readiness } from "../../core/model/readiness.ts";

export interface MasterCondition {
  readonly isLoaded: boolean;
  /** The registry cannot be used until an operator acts, for example after a restore. */
  readonly isRegistryBlocked: boolean;
  readonly isStoreSilent: boolean;
  /** How long the leader has been waiting for etcd. 0 on a standby. */
  readonly stalledMs: number;
  /** Over a distance, it may wait this long (3.23). */
  readonly stallAfterMs?: number | undefined;
  readonly knowsLeader: boolean;
  readonly isLeader: boolean;
  readonly isStopping: boolean;
}

/** From then on the leader answers new calls with 503. */
const STALLED_MS = 500;

/** Undefined stands for a master that has only opened its ports. */
export function masterReadiness(condition: MasterCondition | undefined): Readiness {
  const { isLoaded = false, isRegistryBlocked = false, isStoreSilent = false, stalledMs = 0 } = condition ?? {};
  const { knowsLeader = false, isLeader = false, isStopping = false, stallAfterMs = STALLED_MS } = condition ?? {};
  const blocked = "the registry cannot be used; see this master's log";
  return {
    checks: [
      { name: "registry", problem: isRegistryBlocked ? blocked : isLoaded ? undefined : "the registry is not loaded yet" },
      { name: "etcd", problem: isStoreSilent || stalledMs >= stallAfterMs ? "etcd does not answer" : undefined },
      { name: "election", problem: knowsLeader ? undefined : "no leader is known" },
      { name: "shutdown", problem: isStopping ? "this master is stopping" : undefined },
    ],
    isLeader,
  };
}
