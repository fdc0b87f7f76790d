/**
 * After a restore of etcd, an empty volume gets no traffic while a disk has earlier data of its service (21.14).
 *
 *   the earlier data is found            the index
 *   before the volume is created         is held
 *   before an instance on it is ready    is held
 *   later                                keeps serving, and a problem names both volumes
 */
import type { Notice } from "../../../views.ts";
import { reviewInstance } from "../../instances/instances.ts";
import { predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { awaitsChoice } from "../copies/rollbacks.ts";
import { NOT_VERIFIED } from "../copies/set-records.ts";
import { launchedAt, setNameOf } from "../copies/sets.ts";
import { recordLoss } from "../losses.ts";
import { persistenceId } from "../volume-resources.ts";
import { saveVolume } from "../volumes.ts";
import { isAboutToAnswer, latestOfOthers } from "./facts.ts";
import { hostOf } from "./found-sets.ts";
import type { FoundVolume } from "./inventory-state.ts";
import { setsOfOtherOwners, unrecordedVolumes } from "./unrecorded-volumes.ts";

/** 50,000 agents have been asked by then. One that never finishes its answer must not keep every service from getting volumes. */
const MAX_WAIT_MS = 30_000;
const POLL_MS = 250;
const MAX_NAMED = 5;
const MAX_NOTICES = 10;

/** Whether the service must not create volumes yet, because agents in contact are still listing theirs. It is then reviewed again soon. */
export function awaitsLists(state: State, { record: { id } }: Service): boolean {
  // Nothing gets traffic until the restore has settled.
  if (state.orphans.restore === undefined || state.settings.isRestored !== true) return false;
  if (state.now >= (state.subscribedAt ?? Infinity) + MAX_WAIT_MS) return false;
  const isWaiting = !state.roster.isListed || state.copies.inventory.questions.keys().some((agentId) => isAboutToAnswer(state, agentId, id));
  if (isWaiting) state.deadlines.setEarlier(`service:${id}`, state.now + POLL_MS);
  return isWaiting;
}

/** Call it before the launch that creates the volume. Returns the record to store. */
export function checkNewVolume(state: State, service: Service, volume: VolumeRecord): VolumeRecord {
  if (state.settings.isRestored !== true || service.record.seed !== undefined) return volume;
  if (hasUnrecordedData(state, volume)) holdIndex(state, service, volume);
  const isKnownToOwner = service.lostVolumes.has(volume.index) || keptFinds(state, volume).length > 0;
  return isKnownToOwner || currentVersion(service).app.refillsVolumes === true ? volume : { ...volume, emptyStart: "unserved" };
}

export function reviewEmptyVolume(state: State, service: Service, volume: VolumeRecord): void {
  if (volume.emptyStart !== "unserved") return;
  const instances = launchedAt(service, volume.index);
  if (hasUnrecordedData(state, volume) || keptFinds(state, volume).length > 0) {
    holdIndex(state, service, volume);
    saveVolume(state, service, { ...volume, emptyStart: undefined });
    for (const instance of instances) reviewInstance(state, instance);
  } else if (state.orphans.restore !== undefined && instances.some(({ isReady }) => isReady)) {
    saveVolume(state, service, { ...volume, emptyStart: "served" });
  }
}

/** Whether earlier data was found only when this volume had begun to serve. */
export function servesBesideData(state: State, volume: VolumeRecord | undefined): boolean {
  return volume?.emptyStart === "served" && describeEarlierData(state, volume) !== undefined;
}

export function lateDataNotices(state: State, service: Service): Notice[] {
  const late = service.volumes.values().filter((volume) => servesBesideData(state, volume) && !awaitsChoice(state, volume));
  return Array.from(late.take(MAX_NOTICES), (volume) => {
    const { serviceId, index, host } = volume;
    const message =
      `instance ${index} uses the volume ${persistenceId(volume, 0)} on ${host}, which started empty after a restore of etcd, ` +
      `but ${describeEarlierData(state, volume)}. To stay with the new volume, run mesarch data accept ${serviceId} ${index}`;
    return { code: "volume_found", message, indexes: [index] };
  });
}

/**
 * The volume that the backup has for an index may have been replaced since. This warns of the later plain volumes, also where
 * outdated-volumes.ts holds nothing, or the owner has accepted the index. Later sets are shown as kept, unless they name another owner.
 */
export function unrecordedVolumeNotices(state: State, service: Service): Notice[] {
  if (state.settings.isRestored !== true) return [];
  const restored = [...service.volumes.values()].filter((volume) => predatesRestore(state, volume.token) && !servesBesideData(state, volume));
  if (restored.length === 0) return [];
  const plain = unrecordedVolumes(state, restored[0]!).filter(({ lineage }) => lineage === undefined);
  const found = [...plain, ...restored.flatMap((volume) => setsOfOtherOwners(state, volume))];
  if (found.length === 0) return [];
  const { principal } = service.record.owner;
  const cleanUp = found.every(({ owner }) => owner === principal)
    ? "Once a volume is no longer needed, remove it with mesarch volume destroy"
    : "Ask an admin first, because another owner may have used the id for a service of its own";
  const message =
    `the restored backup of etcd lacks ${nameVolumes(state, found, principal)}, which may have newer data than an instance uses now. ` +
    `To use that data, copy it with mesarch data restore directory. ${cleanUp}`;
  return [{ code: "volume_unrecorded", message, indexes: restored.map(({ index }) => index).sort((a, b) => a - b) }];
}

/** Names the earlier data of the volume's index, and the command that uses it. Undefined if none is known. */
export function describeEarlierData(state: State, volume: VolumeRecord, subject: string = "earlier data of the service is"): string | undefined {
  const kept = keptFinds(state, volume);
  const found = [...kept.map((each) => ({ ...each, volumeId: persistenceId(each, 0) })), ...unrecordedVolumes(state, volume)];
  if (found.length === 0) return undefined;
  const version = kept[0] && state.volumes.removals.get(kept[0].serviceId)!.record.version;
  const step = version === undefined ? "copy it with mesarch data restore directory" : `run mesarch data restore kept ${volume.serviceId} ${version}`;
  return `${subject} in ${nameVolumes(state, found, volume.owner)}. To use that data, ${step}`;
}

function nameVolumes(state: State, found: readonly Pick<FoundVolume, "volumeId" | "agentId" | "owner">[], reader: string): string {
  const names = found
    .slice(0, MAX_NAMED)
    .map(({ volumeId, agentId, owner }) => `${volumeId} on ${hostOf(state, agentId)}${owner === reader ? "" : " (reserved for another owner)"}`);
  const more = found.length > MAX_NAMED ? ", and others that mesarch volume list shows" : "";
  return `the volume${found.length > 1 ? "s" : ""} ${names.join(", ")}${more}`;
}

/** The sets of this index that the inventory has found and kept. The latest comes first, but one that was held may be empty, and comes last. */
export function keptFinds(state: State, { serviceId, index, owner }: VolumeRecord): VolumeRecord[] {
  const kept = [...state.volumes.removalsById.get(serviceId)].flatMap(({ record, volumes }) => (record.setAside && volumes.get(index)) ?? []);
  const wasHeld = (each: VolumeRecord): number =>
    Number(state.copies.inventory.setsOf(each.set!.lineage).every(({ name }) => name === setNameOf({ ...each, serviceId }, true)));
  const found = kept.filter((each) => each.owner === owner && each.set?.verifiedIn === NOT_VERIFIED);
  return found.sort((a, b) => wasHeld(a) - wasHeld(b) || b.set!.generation - a.set!.generation);
}

/** An agent of release 0.6.0 lists only its sets. */
function hasUnrecordedData(state: State, volume: VolumeRecord): boolean {
  const hasSet = latestOfOthers(state, volume).some((set) => state.copies.byLineage.get(set.state.lineage).size === 0);
  return hasSet || unrecordedVolumes(state, volume).length > 0;
}

/** One volume can hold several indexes, so each loss has a token of its own. */
export function holdIndex(state: State, service: Service, volume: VolumeRecord): void {
  recordLoss(state, service, { ...volume, token: state.newId(), set: undefined, emptyStart: undefined, isUnrecorded: true, isInferred: true });
}
