/**
 * A plain volume shows neither its index nor its age, so the one that a restored backup of etcd has may have been replaced since (21.7).
 *
 *   when the restore settles                           the index
 *   an instance from before it runs on the volume      keeps serving
 *   a disk has a volume that no record has             is held
 *   another host has not reported                      is held
 *   otherwise                                          serves
 */
import { TaskState } from "../../../../../sdk/index.ts";
import { reviewInstance } from "../../instances/instances.ts";
import { parseTaskId, predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, isRemoving, type Service, type State } from "../../state.ts";
import { isAgentAway, launchedAt, orphansOn } from "../copies/sets.ts";
import { persistenceId } from "../volume-resources.ts";
import { MAX_SILENT } from "./decision.ts";
import { describeEarlierData, holdIndex } from "./empty-volumes.ts";
import { hostOf } from "./found-sets.ts";

/** Call it before the restore is stored as settled. Nothing has got traffic by then, and no later term repeats an accepted hold. */
export function holdOutdatedVolumes(state: State): void {
  const silent = silentAgents(state);
  for (const service of state.services.values()) {
    if (service.volumes.size === 0 || isRemoving(service) || currentVersion(service).app.refillsVolumes === true) continue;
    for (const volume of service.volumes.values()) {
      if (!isPlainInBackup(state, volume) || isInUse(state, service, volume)) continue;
      if (silent.every((agentId) => agentId === volume.agentId) && describeEarlierData(state, volume) === undefined) continue;
      holdIndex(state, service, volume);
      for (const instance of launchedAt(service, volume.index)) reviewInstance(state, instance);
      state.dirty.add(service);
    }
  }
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

/** A wipe or a switch stops the instance. So one that has outlasted the restore shows that its volume is current. */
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
