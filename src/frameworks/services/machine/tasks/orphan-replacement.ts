/** Decides when the orphans of a service give way to its instances. The backup may be out of date, so an orphan stays in case of doubt. */
import { isStateful } from "../../definitions/app.ts";
import { backendsChanged } from "../feature.ts";
import { isUndecided } from "../volumes/inventory/stage.ts";
import { holdsUpGuest } from "../volumes/guests/guest-orphans.ts";
import { siblingsOf } from "../placement/placement.ts";
import { acceptsAgent } from "../placement/rules.ts";
import { currentVersion, isRemoving, runsOnEveryHost, type Service, type State, updateService } from "../state.ts";
import { isHeld } from "../volumes/losses.ts";
import { holdAfterEnded, holdReplacements } from "../volumes/orphan-volumes.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { DescribedOrphan, Orphan } from "../instances/orphan-state.ts";
import { mayServe, ownedOrphans } from "../instances/orphan-traffic.ts";
import { isAbandoned, stopOrphan } from "../instances/orphans.ts";
import { currentLineage, predatesRestore } from "../instances/task-ids.ts";
import { needsSoleUse } from "../rules/homes.ts";

/** A replacement that has waited for this long is taken to need the ports or resources of an orphan. */
const REPLACEMENT_MS = 60_000;
/** The time, the agents and the reports of ingresses all affect the decision. */
const REVIEW_MS = 2_000;

/** Stops the service's orphans when each of its indexes is ready, and earlier only as far as the replacements need their place. */
export function replaceOrphans(state: State, service: Service): void {
  const { id, owner, indexes, unpromoted } = service.record;
  // Which orphans get traffic also depends on the canary. Its promotion changes no instance, so discovery would miss it.
  if (unpromoted !== undefined && state.orphans.byService.has(id)) backendsChanged(state, id);
  if (isRemovalFromBackup(state, service)) return;
  holdAfterEnded(state, service);
  if (!state.orphans.byService.has(id)) return;
  const owned = ownedOrphans(state, id, owner.principal).filter(({ record }) => record.isStopping !== true);
  if (!isRemoving(service)) holdReplacements(state, service, owned);
  // Until then, instances of the backup that have ended can appear to be ready.
  if (owned.length === 0 || state.servingSince === undefined) return;
  if (isRemoving(service)) return owned.forEach((orphan) => stopOrphan(state, orphan));
  const lacksReport = !isConfirmed(state, service) && state.features.some((feature) => feature.reviewOrphans?.(state, owned));
  if (lacksReport) return reviewLater(state, service);
  const wanted = new Set(indexes);
  const holdsData = ({ record: { launch } }: DescribedOrphan): boolean =>
    wanted.has(launch.index) && (isHeld(service, launch.index) || isUndecided(state, service, launch.index));
  const orphans = owned.filter((orphan) => !isSpared(state, service, orphan, wanted) && !holdsData(orphan));
  if (orphans.length === 0) return;
  const ready = new Set(service.instances.values().flatMap(({ isReady, record }) => (isReady ? [record.index] : [])));
  const isSuspended = currentVersion(service).app.instances === 0;
  const isReplaced = indexes.every((index) => ready.has(index)) && (ready.size > 0 || isSuspended);
  if (isReplaced) return orphans.forEach((orphan) => stopOrphan(state, orphan));
  makeRoom(state, service, orphans);
  reviewLater(state, service);
}

/** Call it when a user has applied or scaled the service. Its definition then no longer counts as out of date. */
export function confirmDefinition(state: State, id: string): void {
  const service = state.services.get(id);
  if (service === undefined || !state.orphans.byService.has(id) || isConfirmed(state, service)) return;
  updateService(state, service, { confirmedIn: currentLineage(state) });
  state.dirty.add(service);
}

/** Returns the orphans that only a user's decision stops. */
export function undecidedOrphans(state: State, id: string): Orphan[] {
  const service = state.services.get(id);
  const wanted = new Set(service?.record.indexes);
  return [...(state.orphans.byService.get(id) ?? [])].filter((orphan) => {
    if (orphan.record.isStopping === true) return false;
    if (service === undefined || isAbandoned(state, orphan)) return true;
    // Its lookups fail, so it may belong to another owner.
    if (orphan.record.launch === undefined) return !state.orphans.undescribed.has(orphan);
    return isSpared(state, service, orphan, wanted);
  });
}

/** A removal launches nothing. So the orphans belong to a later service with the same id, which that removal did not mean. */
function isRemovalFromBackup(state: State, service: Service): boolean {
  if (!isRemoving(service) || isConfirmed(state, service)) return false;
  return predatesRestore(state, service.record.deployment!.id);
}

function isConfirmed(state: State, { record }: Service): boolean {
  return state.orphans.restore?.isAccepted === true || record.confirmedIn === currentLineage(state);
}

/** Whether it has a route or an index that the backup's definition lacks. The indexes of `everyHost` only follow the agents. */
function isSpared(state: State, service: Service, { record }: Orphan, wanted: ReadonlySet<number>): boolean {
  if (isConfirmed(state, service)) return false;
  const isWanted = runsOnEveryHost(service) ? currentVersion(service).app.instances > 0 : wanted.has(record.launch!.index);
  return record.hasKeptRoute === true || !isWanted;
}

/** Orphans stop one at a time, and the next one only when another instance is ready. */
function makeRoom(state: State, service: Service, orphans: readonly DescribedOrphan[]): void {
  const { app, runVersion } = currentVersion(service);
  const instances = [...service.instances.values()];
  const waiting = instances.filter(({ phase }) => phase === "waiting");
  const overdue = waiting.filter(({ readinessSince }) => state.now >= readinessSince + REPLACEMENT_MS);
  if (isStateful(app)) {
    // An index must not run twice, and the members of a quorum may become ready only together.
    const launched = new Set(instances.flatMap(({ record }) => (record.launch === undefined ? [] : [record.index])));
    const blocksOverdue = blockerTest(
      state,
      service,
      overdue.filter(({ record }) => service.volumes.has(record.index)),
    );
    for (const orphan of orphans) if (launched.has(orphan.record.launch.index) || blocksOverdue(orphan)) stopOrphan(state, orphan);
  }
  const lineage = currentLineage(state);
  const last = service.record.lastOrphanStop;
  if (last?.lineage === lineage && last.runVersion === runVersion && service.readyCount <= last.ready) return;
  const pinned = waiting.filter(
    ({ pinnedTo, homeWait, record }) =>
      pinnedTo !== undefined || service.volumes.has(record.index) || (homeWait !== undefined && needsSoleUse(service)),
  );
  const candidates = orphans.filter(({ record }) => record.isStopping !== true).sort((a, b) => Number(mayServe(a)) - Number(mayServe(b)));
  const isBlocker = blockerTest(state, service, [...pinned, ...overdue]);
  const blocker = candidates.find((orphan) => isBlocker(orphan) || holdsUpGuest(state, service, orphan));
  if (blocker === undefined) return;
  stopOrphan(state, blocker);
  updateService(state, service, { lastOrphanStop: { lineage, runVersion, ready: service.readyCount } });
}

/** Returns a test for whether one of these waiting instances could use the room of an orphan. */
function blockerTest(state: State, service: Service, waiting: readonly Instance[]): (orphan: DescribedOrphan) => boolean {
  const tokens = new Set(waiting.map(({ record }) => service.volumes.get(record.index)?.token));
  const agentIds = new Set(waiting.map(({ pinnedTo }) => pinnedTo));
  const homes = new Map(waiting.map(({ record, homeWait }) => [record.index, homeWait?.home.agentId]));
  const free = waiting.find(({ pinnedTo, homeWait, record }) => (pinnedTo ?? homeWait) === undefined && !service.volumes.has(record.index));
  const { principal } = service.record.owner;
  const task = free && { app: free.app, principal, siblings: siblingsOf(service, free.record.runVersion) };
  return ({ record: { launch } }) => {
    const agent = state.roster.get(launch.agentId);
    if (agent?.state !== "active" || state.isStoreFull) return false;
    // Its resources stay reserved with its volumes, so only the instance of those volumes can use them.
    if (launch.volumeToken !== undefined) return tokens.has(launch.volumeToken);
    if (homes.get(launch.index) === launch.agentId) return true;
    return agentIds.has(launch.agentId) || (task !== undefined && acceptsAgent(state, task, agent));
  };
}

function reviewLater(state: State, { record }: Service): void {
  state.deadlines.setEarlier(`service:${record.id}`, state.now + REVIEW_MS);
}
