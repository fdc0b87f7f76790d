/** Finds the holder of a guest, and the guests of a holder. An id can pass to another owner, so both must have the same one. */
import { TaskState } from "../../../../../sdk/index.ts";
import { type App, isStateful } from "../../../definitions/app.ts";
import { isLaunchHeld, isUndecided } from "../inventory/stage.ts";
import type { Instance } from "../../instances/instance-state.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, isRemoving, type Service, type State } from "../../state.ts";

export function holderOf(state: State, { volumesFrom }: App, principal: string): Service | undefined {
  const holder = volumesFrom === undefined ? undefined : state.services.get(volumesFrom);
  return holder?.record.owner.principal === principal && !isRemoving(holder) && isStateful(currentVersion(holder).app) ? holder : undefined;
}

/** The services whose current definitions name this holder. */
export function guestsOf(state: State, id: string, principal: string): Service[] {
  const isGuest = (service: Service): boolean =>
    service.record.owner.principal === principal && !isRemoving(service) && currentVersion(service).app.volumesFrom === id;
  return [...state.guests.services.get(id)].filter(isGuest);
}

/** A suspended holder has no index, but keeps its volume. */
export function sharedVolumeOf({ record, volumes }: Service): VolumeRecord | undefined {
  return volumes.get(record.indexes[0] ?? 0);
}

/** Returns the instance beside which a guest may start now. It need not be ready. */
export function runningHolder(state: State, app: App, principal: string): Instance | undefined {
  const holder = holderOf(state, app, principal);
  return holder && runningInstanceOf(state, holder);
}

export function runningInstanceOf(state: State, holder: Service): Instance | undefined {
  const volume = sharedVolumeOf(holder);
  if (volume === undefined) return undefined;
  // An instance that waits for the inventory keeps serving, and so do its guests.
  if (isLaunchHeld(state, holder, volume.index) && !isUndecided(state, holder, volume.index)) return undefined;
  return holder.instances.values().find(({ record, phase, status, hold, silence, guestsPausedUntil = 0 }) => {
    const isRunning = phase === "running" && status?.state === TaskState.TASK_RUNNING && record.stopReason === undefined;
    const isOnVolume = record.index === volume.index && record.launch?.agentId === volume.agentId;
    return isRunning && isOnVolume && hold === undefined && silence === undefined && guestsPausedUntil <= state.now;
  });
}

/** A guest without room for extra instances stops each one before it starts the successor, as a service with its own volumes does. */
export function stopsFirst({ volumesFrom, upgradeStrategy: { maxSurge, maximumOverCapacity } }: App): boolean {
  return volumesFrom !== undefined && (maxSurge ?? maximumOverCapacity) === 0;
}
