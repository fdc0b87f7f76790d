/** A wipe, a restore of a backup or a switch gives an index data of another lineage. A restore of etcd may have forgotten that (21.7). */
import type { VolumeRecord } from "../../records.ts";
import type { Service, State } from "../../state.ts";
import { recordLoss } from "../losses.ts";
import { setAside, switchBack } from "../set-aside.ts";
import type { Removal } from "../volume-state.ts";
import { latestOfOthers } from "./facts.ts";
import { copyFor, forgetKept, reportedBy } from "./found-sets.ts";
import { NOT_VERIFIED, type Writer } from "../copies/set-records.ts";
import { updateSet } from "../copies/set-updates.ts";
import { isVerified, setNameOf, volumeOf } from "../copies/sets.ts";
import { recordTransferEvent } from "../copies/transfer-log.ts";
import { isHeldForOrphan } from "./unrecorded-writers.ts";

/** Keeps the data that the index has had, and of which no record knows. The inventory sorts its sets if the index returns to it. */
export function keepUnknownLineages(state: State, service: Service, volume: VolumeRecord): void {
  for (const found of latestOfOthers(state, volume)) {
    const { lineage, generation } = found.state;
    if (state.copies.byLineage.get(lineage).size > 0) continue;
    const others = state.copies.inventory.setsOf(lineage).filter((set) => set.state.role === "copy" && set.agentId !== found.agentId);
    const copies = Array.from(Map.groupBy(others, ({ agentId }) => agentId).values(), ([set]) => copyFor(state, volume, set!));
    const set = { lineage, generation, verifiedIn: NOT_VERIFIED, copies, ...reportedBy(found) };
    const principal = found.isOpen === true ? undefined : state.settings.principal;
    const kept = { ...volumeOf(volume, copyFor(state, volume, found)), principal, amounts: volume.amounts, ports: volume.ports, set };
    setAside(state, service, { index: volume.index, untilPurged: true }, kept);
  }
}

/** Switches the index to that lineage, whose writer is not verified yet. The recorded volumes are kept, if they still exist. */
export function switchLineage(state: State, service: Service, recorded: Writer, lineage: string): void {
  const { inventory, byLineage } = state.copies;
  const removalOf = ({ serviceId }: Writer): Removal => state.volumes.removals.get(serviceId)!;
  // An index can switch only to volumes that are kept by themselves.
  for (const kept of [...byLineage.get(lineage)]) if (removalOf(kept).record.setAside === undefined) forgetKept(state, kept);
  keepUnknownLineages(state, service, recorded);
  const relatives = [...byLineage.get(lineage)];
  const target = relatives.find(({ set }) => set.replacedBy === undefined) ?? relatives[0]!;
  const isListed = !isVerified(state, recorded) && inventory.hasListed(recorded.agentId, recorded.serviceId) && recorded.set.address !== undefined;
  const isReplacement = wasHeld(state, recorded, lineage);
  // The recorded volume is kept, and may be lost later, so this loss needs a token of its own.
  if (isReplacement) recordLoss(state, service, { ...recorded, token: state.newId(), set: undefined, isInferred: true });
  const keepsHold = isReplacement || isHeldForOrphan(state, service, recorded) || undefined;
  const earlier = switchBack(state, service, removalOf(target), { keepsHold })!;
  const writer = updateSet(state, service.volumes.get(recorded.index) as Writer, { chosenIn: undefined });
  if (isListed && inventory.setsOf(recorded.set.lineage).length === 0) forgetKept(state, earlier.volumes.get(recorded.index) as Writer);
  recordTransferEvent(state, writer, "returns to the volumes that it got after the restored backup of etcd was made");
}

/** Whether the lineage had replaced a lost volume, and nothing shows that the owner has accepted it. */
function wasHeld(state: State, recorded: Writer, lineage: string): boolean {
  const latest = latestOfOthers(state, recorded).find((set) => set.state.lineage === lineage);
  if (latest?.name !== setNameOf(recorded, true)) return false;
  // An acceptance does not restart the instance, so the set keeps its name.
  const instance = latest.writer && state.orphans.byTaskId.get(latest.writer.taskId);
  return instance?.isAccepted !== true;
}
