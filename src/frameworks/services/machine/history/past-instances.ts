/**
 * Lists the instances of a service that have ended, so that their output can be found on their hosts. The masters remember only the last
 * tasks of all services together, which one service that keeps crashing would displace.
 *
 * The newest instances are stored in the service's history, which is written every two seconds while instances keep crashing. To keep that
 * record small, older instances move to pages, each of which is written once, and deleted as a whole.
 */
import type { Instance } from "../instances/instance-state.ts";
import { keys, type ServiceRecord } from "../records.ts";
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

export interface PastPage extends Pick<ServiceRecord, "createdAt"> {
  readonly serviceId: string;
  readonly owner: string;
  readonly number: number;
  /** Oldest first. */
  readonly instances: readonly PastInstance[];
}

const PAGE_SIZE = 10;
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

export function trimPastInstances(state: State, { record, history: { past, pages } }: Service): void {
  const limit = Math.min(MAX_PAST_INSTANCES, Math.max(MIN_PAST_INSTANCES, SHARED_INSTANCES / state.services.size));
  while (pages.length * PAGE_SIZE + past.instances.length > limit) {
    const page = pages.shift();
    if (page !== undefined) state.delete(keys.pastPage(record.id, page.number));
    past.incompleteUntil = (page?.instances.at(-1) ?? past.instances.shift()!).endedAt;
  }
}

/** Call it before the history is stored. The newest instances stay there, so that some are left when the last page is dropped. */
export function storePages(state: State, { record, history: { past, pages } }: Service): void {
  const { id, owner, createdAt } = record;
  while (past.instances.length >= PAGE_SIZE + MIN_PAST_INSTANCES) {
    const number = (pages.at(-1)?.number ?? 0) + 1;
    const page = { serviceId: id, owner: owner.principal, createdAt, number, instances: past.instances.splice(0, PAGE_SIZE) };
    pages.push(page);
    state.put(owner.principal, keys.pastPage(id, number), page);
  }
}

/** Returns its owner, or undefined if an older release has removed its service. */
export function loadPage(state: State, page: PastPage): string | undefined {
  const { record, history } = state.services.get(page.serviceId) ?? {};
  if (record?.owner.principal !== page.owner || record.createdAt !== page.createdAt) return undefined;
  history!.pages.push(page);
  return page.owner;
}

export function pastInstancesOf({ history: { past, pages } }: Service): PastInstances {
  return { ...past, instances: [...pages.flatMap(({ instances }) => instances), ...past.instances] };
}
