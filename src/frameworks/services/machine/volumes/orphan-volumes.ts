/** A restore of etcd can lose the record of a volume that an orphan uses, or has used. Its index then gets an empty one, and is held as after a loss. */
import { MesarchError } from "../../../../sdk/index.ts";
import { type App, isStateful, roleOf } from "../../definitions/app.ts";
import { canHaveMounts } from "../../definitions/image-volumes.ts";
import type { ServiceChange } from "../../views.ts";
import { reviewInstance } from "../instances/instances.ts";
import type { DescribedOrphan, Orphan } from "../instances/orphan-state.ts";
import { ownedOrphans } from "../instances/orphan-traffic.ts";
import { dropEndedOrphan, saveOrphan } from "../instances/orphans.ts";
import { predatesRestore } from "../instances/task-ids.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { indexOfSet } from "./copies/sets.ts";
import { unrecordedOfAnyOwner, unrecordedVolumes } from "./inventory/unrecorded-volumes.ts";
import { recordLoss } from "./losses.ts";

const MAX_WARNINGS = 50;

/** Call it before the service launches instances. */
export function holdReplacements(state: State, service: Service, orphans: readonly DescribedOrphan[]): void {
  if (!isStateful(currentVersion(service).app)) return;
  const unrecorded = orphans.filter((orphan) => isNewLoss(state, service, orphan));
  holdIndexesOf(state, service, unrecorded);
}

/** Records a loss for the volume of each orphan, which holds its index. */
export function holdIndexesOf(state: State, service: Service, unrecorded: readonly DescribedOrphan[]): void {
  const { app, runVersion } = currentVersion(service);
  for (const orphan of unrecorded) {
    const { volumeToken, agentId, host, index, owner } = orphan.record.launch;
    const location = { agentId, host: state.roster.get(agentId)?.hostname ?? host, fields: {} };
    const volume = { token: volumeToken!, serviceId: app.id, index, role: roleOf(app), owner, amounts: {}, disks: [], runVersion, isConfirmed: true };
    recordLoss(state, service, { ...location, ...volume, isUnrecorded: true });
    saveOrphan(state, orphan, { isLossRecorded: true });
  }
  if (unrecorded.length > 0) for (const instance of service.instances.values()) if (instance.phase !== "waiting") reviewInstance(state, instance);
}

/** As `holdReplacements`, for the orphans that have ended. They wait for a definition with volumes, and are then no longer needed. */
export function holdAfterEnded(state: State, service: Service): void {
  const { id, owner } = service.record;
  if (!isRemoving(service) && !isStateful(currentVersion(service).app)) return;
  const ended = endedOrphans(state, id, owner.principal);
  if (!isRemoving(service)) holdReplacements(state, service, ended);
  for (const orphan of ended) dropEndedOrphan(state, orphan);
}

/** Whether the service must not create volumes yet, because an orphan that has not been looked up may have the data of their index. */
export function awaitsLookup(state: State, service: Service): boolean {
  return awaitedOrphans(state, service).length > 0;
}

export function awaitedOrphans({ orphans }: State, service: Service): Orphan[] {
  const { id } = service.record;
  if (!isStateful(currentVersion(service).app)) return [];
  const all = [...(orphans.byService.get(id) ?? []), ...orphans.endedByService.get(id)];
  return all.filter(({ record }) => record.launch === undefined && record.isStopping !== true);
}

/**
 * Throws if the service would get its first volumes beside unrecorded ones of another owner, and nothing would hold it (21.14). Its owner
 * can always choose to start empty, so an unrelated tenant that has used the id cannot block the service.
 */
export function refuseEmptyStart(state: State, app: App, creator: string): void {
  const { id } = app;
  const service = state.services.get(id);
  const owner = service?.record.owner.principal ?? creator;
  const foreign = state.copies.inventory.volumesOf(id).filter((found) => found.owner !== owner);
  if (foreign.length === 0 || !getsFirstVolumes(service, app)) return;
  const orphans = [...ownedOrphans(state, id, owner), ...endedOrphans(state, id, owner)].filter((orphan) => isNewLoss(state, service, orphan));
  const startsUnheld = (index: number): boolean =>
    index < Math.max(app.instances, 1) &&
    orphans.every(({ record }) => record.launch.index !== index) &&
    unrecordedOfAnyOwner(state, id, index).length > 0 &&
    unrecordedVolumes(state, { serviceId: id, owner, index }).length === 0;
  const indexes = new Set(foreign.map(({ name }) => (name === undefined ? 0 : indexOfSet(name))));
  if (!indexes.values().some(startsUnheld)) return;
  throw new MesarchError("conflict", `${id} would start empty, but the restored backup lacks volumes of that id that another owner has reserved`, {
    remedy:
      "If the service was transferred, or you apply it for its owner, they have its data; an admin can find them with mesarch volume list. " +
      "To start empty and leave them as they are, add --start-empty, which applies to every new service of the file.",
  });
}

/** The image of a new service may have a `VOLUME`, which gets its persistent volume later. */
function getsFirstVolumes(service: Service | undefined, app: App): boolean {
  if (service === undefined || isRemoving(service)) return isStateful(app) || (app.imageVolumes !== false && canHaveMounts(app));
  const needsVolumes = (each: App): boolean => isStateful(each) && each.instances > 0;
  return service.volumes.size === 0 && needsVolumes(app) && !needsVolumes(currentVersion(service).app);
}

export function orphanVolumeWarnings(state: State, changes: readonly ServiceChange[], creator: string | undefined): string[] {
  const warnings = changes.flatMap(({ id, after, owner }) => {
    if (after === undefined || !isStateful(after)) return [];
    const service = state.services.get(id);
    const principal = owner?.principal ?? creator ?? "";
    const firstNew = service?.volumes.size ?? 0;
    const hasFinds = firstNew < after.instances && unrecordedOfAnyOwner(state, id, firstNew).length > 0;
    const hasOrphans = [...ownedOrphans(state, id, principal), ...endedOrphans(state, id, principal)].some((orphan) => {
      const { index } = orphan.record.launch;
      return index < after.instances && (isNewLoss(state, service, orphan) || service?.lostVolumes.get(index)?.isUnrecorded === true);
    });
    if (hasOrphans || (hasFinds && unrecordedVolumes(state, { serviceId: id, owner: principal, index: firstNew }).length > 0))
      return `${id} gets empty volumes, because the restored backup lacks those of its earlier instances; see mesarch service status ${id}`;
    if (!hasFinds) return [];
    return (
      `${id} gets empty volumes, although the restored backup lacks volumes of that id that are reserved for another owner. ` +
      "If the service was transferred, they have its data; an admin can find them with mesarch volume list"
    );
  });
  return warnings.slice(0, MAX_WARNINGS);
}

export function endedOrphans({ orphans }: State, id: string, principal: string): DescribedOrphan[] {
  return [...orphans.endedByService.get(id)].filter((orphan): orphan is DescribedOrphan => orphan.record.launch?.owner === principal);
}

function isNewLoss(state: State, service: Service | undefined, { record }: DescribedOrphan): boolean {
  if (record.launch.volumeToken === undefined || record.isLossRecorded === true) return false;
  const volume = service?.volumes.get(record.launch.index);
  // A service of the backup can create a volume while the agents are still reporting. No client has used it yet.
  return volume === undefined || (state.orphans.restore === undefined && !predatesRestore(state, volume.token));
}
