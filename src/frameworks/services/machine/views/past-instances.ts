/**
 * Lists the instances of a service that have ended, so that their output can be found on their hosts. The masters remember only the last
 * tasks of all services together, which one service that keeps crashing would displace. The list is stored with the service's history.
 */
import type { Instance } from "../instances/instance-state.ts";
import type { Service, State } from "../state.ts";

export interface PastInstance {
  readonly taskId: string;
  /** Names its sandbox. Undefined if this term has had no status from its agent. */
  readonly launchId?: string | undefined;
  readonly index: number;
  readonly agentId: string;
  readonly host: string;
  /** When it ended, or was given up with its host. */
  readonly endedAt: number;
}

export interface PastInstances {
  /** Oldest first. */
  readonly instances: PastInstance[];
  /** Instances that ended up to this time may be missing. Undefined if none is. */
  incompleteUntil?: number | undefined;
}

export const MAX_PAST_INSTANCES = 200;
/** About 4 MiB. All services share this equally. */
const SHARED_INSTANCES = 16_000;
const MIN_PAST_INSTANCES = 2;

/** Returns false if the instance never reached an agent. */
export function addPastInstance(state: State, { service, record, launchId }: Instance): boolean {
  const { taskId, index, launch, startedAt } = record;
  if (launch === undefined || (launchId ?? startedAt) === undefined) return false;
  service.history.past.instances.push({ taskId, launchId, index, agentId: launch.agentId, host: launch.host, endedAt: state.now });
  trimPastInstances(state, service);
  return true;
}

export function trimPastInstances(state: State, { history: { past } }: Service): void {
  const limit = Math.min(MAX_PAST_INSTANCES, Math.max(MIN_PAST_INSTANCES, SHARED_INSTANCES / state.services.size));
  while (past.instances.length > limit) past.incompleteUntil = past.instances.shift()!.endedAt;
}
