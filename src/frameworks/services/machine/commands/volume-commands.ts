/** The commands that recover or destroy data. Each throws `MesarchError` before it changes anything. The caller checks permissions. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { ChangeOptions, ChangeResult, RemovalView } from "../../views.ts";
import { change } from "../changes/commit.ts";
import { acceptRollback, awaitsChoice } from "../volumes/copies/rollbacks.ts";
import { servesBesideData } from "../volumes/inventory/empty-volumes.ts";
import { liveService, resetBackoff } from "./commands.ts";
import { isWriter } from "../volumes/copies/copy-state.ts";
import { requireInventory, requireUnused } from "../volumes/inventory/gate.ts";
import { requireNoLaterWriter } from "../volumes/kept-volumes.ts";
import { type AcceptOptions, acceptWriter } from "./accept-writer.ts";
import { isTransferring, isWriterAway, orphansOn, rivalsOf } from "../volumes/copies/sets.ts";
import { isLaunchHeld } from "../volumes/inventory/stage.ts";
import { declareOff } from "../volumes/copies/orphan-writers.ts";
import { reviewInstance } from "../instances/instances.ts";
import { keys } from "../records.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { isCreated } from "../rules/lifecycle.ts";
import { REQUESTED } from "../volumes/destruction.ts";
import { forgetLoss, isImporting } from "../volumes/losses.ts";
import { purgeRemoval, removalKeyOf, removalView } from "../volumes/removals.ts";
import { giveUpVolume, stopIndex, switchBack } from "../volumes/set-aside.ts";
import { hasSameStorage, volumesOf } from "../volumes/storage-changes.ts";
import type { Removal } from "../volumes/volume-state.ts";
import { saveVolume } from "../volumes/volumes.ts";
import { absenceOf } from "../instances/failed-disks.ts";

/** Defines a removed service again, for its earlier owner and with its volumes. */
export function restore(state: State, id: string, version: string, options: ChangeOptions): ChangeResult {
  const { key, record } = findRemoval(state, id, version);
  const existing = state.services.get(id);
  if (existing !== undefined && !(isRemoving(existing) && removalKeyOf(existing) === key)) {
    throw new MesarchError("conflict", `${id} cannot be restored, because another service has that id now`, {
      remedy:
        record.setAside === undefined
          ? "Remove that service first, and wait until it is gone. Its volumes are kept too."
          : `To return its instance to these volumes, run mesarch data restore kept ${id} ${version}.`,
    });
  }
  requireNoLaterWriter(state, findRemoval(state, id, version));
  // A load balancer must not send it the requests for a service that has taken its service port.
  const isTaken = (servicePort: number): boolean => existing === undefined && state.servicePorts.has(servicePort);
  const ports = record.app.ports.map((port) => (!port.hostPort && isTaken(port.servicePort) ? { ...port, servicePort: 0 } : port));
  return change(state, { edits: [{ id, app: { ...record.app, ports }, restores: key }], owner: record.owner }, { ...options, force: true });
}

/** Destroys kept volumes. */
export function purge(state: State, id: string, version: string): void {
  const removal = findRemoval(state, id, version);
  requireUnused(state, removal);
  purgeRemoval(state, removal, REQUESTED);
}

/**
 * Gives one index empty volumes. Returns the removal that keeps its old ones, unless they are destroyed; see `giveUpVolume`.
 *
 * @param volumeId the id of one of them, so that a repeated request does not destroy their successors.
 */
export function wipe(state: State, id: string, volumeId: string, { keeps = false }: { readonly keeps?: boolean } = {}): RemovalView | undefined {
  const service = liveService(state, id);
  const index = indexOfVolume(service, volumeId);
  requireInventory(state, service.volumes.get(index));
  const removal = giveUpVolume(state, service, index, keeps);
  resetBackoff(state, id);
  return removal && removalView(state, removal);
}

/** Returns an index to volumes that it had before. The result is the removal that keeps the volumes it leaves. */
export function switchVolumes(state: State, id: string, version: string, { force }: ChangeOptions): RemovalView | undefined {
  const earlier = findRemoval(state, id, version);
  const { app, owner, setAside } = earlier.record;
  const service = liveService(state, id);
  if (setAside === undefined) throw nothingKept(id);
  if (owner.principal !== service.record.owner.principal || !hasSameStorage(app, currentVersion(service).app)) {
    throw new MesarchError("conflict", `the kept volumes do not fit ${id}, which has another owner, role or other volumes now`, {
      remedy: `Remove that service, and run mesarch service restore ${id} ${version}.`,
    });
  }
  if (setAside.awaitsHost === true && force !== true) {
    throw new MesarchError("conflict", `${earlier.volumes.get(setAside.index)?.host} has not offered the kept volumes again`, {
      remedy: "Wait until that host is back and active. To stop the instance now and let it wait for the host, add --force.",
    });
  }
  const current = service.volumes.get(setAside.index);
  requireInventory(state, current);
  const isSuccessor = isWriter(current) && current.set.lineage === earlier.volumes.get(setAside.index)?.set?.lineage;
  if (isSuccessor && current.set.isGone !== true && isWriterAway(state, current) && force !== true) {
    throw new MesarchError("conflict", `${absenceOf(state, current)}, so instance ${setAside.index} of ${id} may still be running there`, {
      remedy: "Switch that host off, and add --force.",
    });
  }
  if (isSuccessor && isWriterAway(state, current)) declareOff(state, service, current, ({ agentId }) => agentId === current.agentId);
  const newer = switchBack(state, service, earlier);
  recordEvent(state, service, { kind: "move", message: "switched back to an earlier volume", indexes: [setAside.index] });
  return newer && removalView(state, newer);
}

/** Stops the instance of the index that has this volume, until `accept`. */
export function beginImport(state: State, id: string, volumeId: string): void {
  const service = liveService(state, id);
  const volume = service.volumes.get(indexOfVolume(service, volumeId))!;
  requireInventory(state, volume);
  if (!isCreated(volume)) {
    throw new MesarchError("conflict", `the volume of ${id} is still being created`, { remedy: "Wait until its instance has started." });
  }
  const [orphan] = [...orphansOn(state, volume), ...(isWriter(volume) ? rivalsOf(state, volume) : [])];
  if (orphan !== undefined) {
    throw new MesarchError("conflict", `an instance that the restored backup lacks still writes to the data of ${id}`, {
      remedy: `Stop it with mesarch task kill ${orphan.record.taskId}, and repeat the request.`,
    });
  }
  if (isWriter(volume) && (isTransferring(volume) || volume.set.from !== undefined || isLaunchHeld(state, service, volume.index))) {
    throw new MesarchError("conflict", `the volume of ${id} is being moved, or awaits a recovery`, { remedy: `See mesarch data copies ${id}.` });
  }
  // The stop is stored first, so that no takeover finds a running instance on a volume that is being imported.
  stopIndex(state, service, volume.index);
  saveVolume(state, service, { ...volume, isImporting: true, isUnused: undefined });
}

/**
 * Lets indexes serve clients with the data that they have now. Returns those that were waiting for this.
 *
 * @param index default: all but those with an import, whose files may be incomplete.
 */
export function accept(state: State, id: string, index: number | undefined, { author, isHostOff }: AcceptOptions): number[] {
  const service = liveService(state, id);
  const candidates =
    index === undefined
      ? [...new Set([...service.lostVolumes.keys(), ...service.volumes.keys()])].filter((each) => !isImporting(service, each))
      : [index];
  // After a restore of etcd, starting without the report of a host must be asked for by index.
  const wasInDoubt = index !== undefined && acceptWriter(state, service, index, { author, isHostOff });
  // The advice about silent hosts does not name a lost volume, so giving that up takes an acceptance of its own.
  const staysHeld = (each: number): boolean => {
    const loss = service.lostVolumes.get(each);
    if (loss === undefined) return false;
    return isHostOff === true || (wasInDoubt && loss.isUnrecorded === true);
  };
  const isAboutHosts = isHostOff === true || wasInDoubt;
  const hasOtherData = (each: number): boolean =>
    !isAboutHosts && [servesBesideData, awaitsChoice].some((test) => test(state, service.volumes.get(each)));
  const isWaiting = (each: number): boolean => service.lostVolumes.has(each) || isImporting(service, each) || hasOtherData(each);
  const accepted = [...candidates].filter((each) => wasInDoubt || (isWaiting(each) && !staysHeld(each))).sort((a, b) => a - b);
  for (const each of accepted) {
    if (staysHeld(each)) continue;
    const writer = service.volumes.get(each);
    const isRolledBack = !isAboutHosts && awaitsChoice(state, writer);
    if (isRolledBack) acceptRollback(state, writer);
    recordEvent(state, service, { kind: "move", message: "the data of its volume was accepted", indexes: [each], author });
    // The advice about a restored machine does not name a lost volume either.
    if (isRolledBack && !isImporting(service, each)) continue;
    const volume = service.volumes.get(each);
    if (volume?.emptyStart !== undefined && !isAboutHosts) saveVolume(state, service, { ...volume, emptyStart: undefined });
    forgetLoss(state, service, each);
    if (isImporting(service, each)) saveVolume(state, service, { ...service.volumes.get(each)!, isImporting: undefined });
  }
  for (const instance of service.instances.values()) if (instance.hold !== undefined) reviewInstance(state, instance);
  state.dirty.add(service);
  return accepted;
}

function indexOfVolume(service: Service, volumeId: string): number {
  const index = volumesOf(service).find(({ persistenceId }) => persistenceId === volumeId)?.index;
  if (index === undefined) throw new MesarchError("not_found", `${service.record.id} has no volume ${JSON.stringify(volumeId.slice(0, 100))}`);
  return index;
}

function findRemoval(state: State, id: string, version: string): Removal {
  const removal = state.volumes.removals.get(keys.removal(id, version));
  if (removal === undefined) throw nothingKept(id);
  return removal;
}

export function nothingKept(id: string): MesarchError {
  return new MesarchError("not_found", `no volumes are kept from that removal of ${id.slice(0, 256)}`, {
    remedy: "See mesarch data kept. Apply the file of a service without volumes again.",
  });
}
