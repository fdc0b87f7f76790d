/**
 * A plain volume shows neither its index nor its age, so the one that a restored backup of etcd has may have been replaced since (21.7).
 * Only an instance that was launched on a volume shows its index.
 *
 *   when the restore settles                                            the index
 *   an instance could serve it from a volume that no record has         is held
 *   an instance from before the restore runs on the volume              keeps serving
 *   a disk has a volume that no record has, and that may be its own     is held
 *   another host has not reported                                       is held
 *   otherwise                                                           serves
 *
 * A set is held only for a volume to which the inventory does not switch: a plain one, or a set that names another owner.
 */
import { TaskState } from "../../../../../sdk/index.ts";
import { reviewInstance } from "../../instances/instances.ts";
import { isStillHeld, ownedOrphans } from "../../instances/orphan-traffic.ts";
import { hasUnrecordedVolume } from "../../instances/orphans.ts";
import { parseTaskId, predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, isRemoving, type Service, type State } from "../../state.ts";
import { isAgentAway, launchedAt, orphansOn } from "../copies/sets.ts";
import { endedOrphans } from "../orphan-volumes.ts";
import { persistenceId, tokenOf } from "../volume-resources.ts";
import { type Facts, isInUse as isWritten, MAX_SILENT } from "./decision.ts";
import { describeEarlierData, holdIndex, keptFinds } from "./empty-volumes.ts";
import { hostOf } from "./found-sets.ts";
import type { FoundVolume } from "./inventory-state.ts";
import { setsOfOtherOwners, unrecordedVolumes } from "./unrecorded-volumes.ts";

/** Call it before the restore is stored as settled. Nothing has got traffic by then, and no later term repeats an accepted hold. */
export function holdOutdatedVolumes(state: State): void {
  const silent = silentAgents(state);
  for (const service of state.services.values()) {
    if (service.volumes.size === 0 || isRemoving(service) || currentVersion(service).app.refillsVolumes === true) continue;
    const later = laterVolumes(state, service);
    for (const volume of service.volumes.values()) {
      const isDoubtful = isPlainInBackup(state, volume)
        ? mayBeOutdated(state, service, volume, later, silent)
        : mayBeReplacedSet(state, service, volume);
      if (isDoubtful) hold(state, service, volume);
    }
  }
}

/** Call it before the set is verified. A set waits for silent hosts, so they can list a later volume after the restore has settled. */
export function holdReplacedSet(state: State, service: Service, volume: VolumeRecord, facts: Facts): void {
  if (!canHoldSet(state, service)) return;
  // The index may have moved, so an instance on any set of its lineage indicates that this data is current.
  const isCurrent = facts.record.isChosen || facts.sets.some(isWritten);
  if (mayBeReplacedSet(state, service, volume) || (!isCurrent && mayHavePlainSuccessor(state, service, volume))) hold(state, service, volume);
}

/** A set does not wait for its own host. Call it when that host has answered, because it may have the later volume too. */
export function holdAfterLateList(state: State, service: Service, volume: VolumeRecord): void {
  if (!canHoldSet(state, service) || isInUse(state, service, volume)) return;
  if (mayHavePlainSuccessor(state, service, volume, volume.agentId)) hold(state, service, volume);
}

function canHoldSet(state: State, service: Service): boolean {
  return state.orphans.restore !== undefined && currentVersion(service).app.refillsVolumes !== true;
}

function hold(state: State, service: Service, volume: VolumeRecord): void {
  holdIndex(state, service, volume);
  for (const instance of launchedAt(service, volume.index)) reviewInstance(state, instance);
  state.dirty.add(service);
}

/** The volumes that no record has, and on which an instance was launched. */
interface LaterVolumes {
  readonly indexByToken: ReadonlyMap<string, number>;
  /** Omits the indexes whose instance was held, because no client has written to such a volume. */
  readonly served: ReadonlySet<number>;
}

function laterVolumes(state: State, { record: { id, owner } }: Service): LaterVolumes {
  const orphans = [...ownedOrphans(state, id, owner.principal), ...endedOrphans(state, id, owner.principal)];
  const later = orphans.filter(({ record }) => hasUnrecordedVolume(state, record.launch));
  return {
    indexByToken: new Map(later.map(({ record: { launch } }) => [launch.volumeToken!, launch.index])),
    served: new Set(later.flatMap((orphan) => (isStillHeld(orphan) ? [] : [orphan.record.launch.index]))),
  };
}

function mayBeOutdated(state: State, service: Service, volume: VolumeRecord, later: LaterVolumes, silent: readonly string[]): boolean {
  if (later.served.has(volume.index)) return true;
  if (isInUse(state, service, volume)) return false;
  if (keptFinds(state, volume).length > 0) return true;
  if (unrecordedVolumes(state, volume).some((found) => mayBeOfIndex(found, volume.index, later))) return true;
  return silent.some((agentId) => agentId !== volume.agentId);
}

function mayBeReplacedSet(state: State, service: Service, volume: VolumeRecord): boolean {
  return predatesRestore(state, volume.token) && setsOfOtherOwners(state, volume).length > 0 && !isInUse(state, service, volume);
}

/** @param agentId limits the check to the volumes on that agent. */
function mayHavePlainSuccessor(state: State, service: Service, volume: VolumeRecord, agentId?: string): boolean {
  const plain = unrecordedVolumes(state, volume).filter((found) => found.lineage === undefined && found.agentId === (agentId ?? found.agentId));
  if (plain.length === 0) return false;
  const later = laterVolumes(state, service);
  return plain.some((found) => mayBeOfIndex(found, volume.index, later));
}

function mayBeOfIndex({ volumeId }: FoundVolume, index: number, { indexByToken }: LaterVolumes): boolean {
  return (indexByToken.get(tokenOf(volumeId)) ?? index) === index;
}

/** Explains the hold, and names the places that may have newer data. */
export function describeOutdatedVolume(state: State, volume: VolumeRecord): string {
  const sentences = [
    `instance ${volume.index} gets no traffic, because its volume ${persistenceId(volume, 0)} on ${volume.host} ` +
      "may have been replaced after the restored backup of etcd was made",
  ];
  const found = describeEarlierData(state, volume, "Newer data may be");
  if (found !== undefined) sentences.push(found);
  const hosts = silentAgents(state).flatMap((agentId) => (agentId === volume.agentId ? [] : [hostOf(state, agentId)]));
  if (hosts.length > 0) sentences.push(`Newer data may be on a host that has not reported: ${hosts.join(", ")}`);
  else if (found === undefined) sentences.push("No host in contact has reported another volume of the service");
  return sentences.join(". ");
}

/** A launch can give it snapshots before the restore has settled. That begins a new lineage. */
function isPlainInBackup(state: State, { token, set }: VolumeRecord): boolean {
  return predatesRestore(state, token) && (set === undefined || !predatesRestore(state, set.lineage));
}

/** A wipe or a switch stops the instance, unless its host is cut off. So one that has outlasted the restore indicates that its volume is current. */
function isInUse(state: State, service: Service, volume: VolumeRecord): boolean {
  // The masters report the tasks of the backup until their agent has connected.
  if (isSilent(state, volume.agentId)) return false;
  const hasRecord = launchedAt(service, volume.index).some(
    ({ phase, record }) => phase === "running" && predatesRestore(state, parseTaskId(record.taskId).uuid),
  );
  return hasRecord || orphansOn(state, volume).some(({ status }) => status.state === TaskState.TASK_RUNNING);
}

function silentAgents(state: State): string[] {
  const unanswered = state.copies.inventory.questions.keys();
  return Array.from(unanswered.filter((agentId) => isSilent(state, agentId)).take(MAX_SILENT));
}

/** It has not listed its volumes, and is not known to be in contact. */
function isSilent(state: State, agentId: string): boolean {
  const { inventory } = state.copies;
  if (!inventory.questions.has(agentId) || inventory.creating.has(agentId)) return false;
  return isAgentAway(state, agentId) || !state.instances.silentHosts.isResponding(agentId);
}
