/** After a restore of etcd, an instance may write without having a record. No other instance starts on its data until it has ended (21.7). */
import { orphansOf, ownedOrphans } from "../../instances/orphan-traffic.ts";
import { hasUnrecordedVolume, stopOrphan } from "../../instances/orphans.ts";
import { predatesRestore } from "../../instances/task-ids.ts";
import type { Service, State } from "../../state.ts";
import { isHeld } from "../losses.ts";
import { holdIndexesOf } from "../orphan-volumes.ts";
import type { Writer } from "../copies/set-records.ts";
import { highestGenerationOf, rivalsOf } from "../copies/sets.ts";

/** Call it for a verified writer. The instance for whose data the index is held keeps serving. */
export function stopRivals(state: State, service: Service, writer: Writer): void {
  for (const orphan of rivalsOf(state, writer)) {
    if (orphan.record.isLossRecorded === true && isHeld(service, writer.index)) continue;
    if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
  }
}

/**
 * An instance that was out of contact during a wipe or a switch must not share the traffic with the index's later data.
 * The restored backup lacks the request to kill it.
 */
export function stopSuperseded(state: State, service: Service, writer: Writer): void {
  if (!predatesRestore(state, writer.token) || isHeldForOrphan(state, service, writer)) return;
  for (const orphan of ownedOrphans(state, writer.serviceId, writer.owner)) {
    const { index, set, volumeToken } = orphan.record.launch;
    if (orphan.record.isStopping === true || index !== writer.index) continue;
    if (set === undefined || set.lineage === writer.set.lineage) continue;
    const found = state.copies.inventory.setsOf(set.lineage).find(({ token }) => token === volumeToken);
    if (found === undefined || found.isChanging) continue;
    if (found.state.generation < highestGenerationOf(state, writer)) stopOrphan(state, orphan);
  }
}

/** Holds the index if one of its instances uses a volume that no record and no list has. That is a plain volume, which may have later data. */
export function holdIfDataIsUnlisted(state: State, service: Service, writer: Writer): void {
  const { inventory } = state.copies;
  const unlisted = ownedOrphans(state, writer.serviceId, writer.owner).filter(({ record: { launch, isStopping, isLossRecorded } }) => {
    if (launch.index !== writer.index) return false;
    if (isStopping === true || isLossRecorded === true) return false;
    if (!hasUnrecordedVolume(state, launch)) return false;
    if (!inventory.hasListed(launch.agentId, writer.serviceId)) return false;
    if (launch.set === undefined) return true;
    return inventory.setsOf(launch.set.lineage).every(({ token }) => token !== launch.volumeToken);
  });
  holdIndexesOf(state, service, unlisted);
}

/** Whether the index is held because an instance without a record has, or had, a volume that the backup lacks. */
export function isHeldForOrphan(state: State, service: Service, { serviceId, owner, index }: Writer): boolean {
  if (!isHeld(service, index)) return false;
  const { isUnrecorded, isInferred } = service.lostVolumes.get(index)!;
  if (isUnrecorded === true && isInferred !== true) return true;
  return ownedOrphans(state, serviceId, owner).some(({ record }) => record.launch.index === index && record.isLossRecorded === true);
}

/** No list shows an instance on a plain volume, so only its lookup does. */
export function isLookingUp(state: State, serviceId: string): boolean {
  return orphansOf(state, serviceId).some(({ record }) => record.launch === undefined && record.isStopping !== true);
}
