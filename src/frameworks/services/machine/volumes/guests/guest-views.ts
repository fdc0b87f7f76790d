/** Describes who shares which volumes, and why the tasks of a guest wait. */
import type { App } from "../../../definitions/app.ts";
import type { SharingView } from "../../../views.ts";
import { copyWaits, recoveryAdvice } from "../index-views.ts";
import { isWriterAway } from "../copies/sets.ts";
import { isUndecided } from "../inventory/stage.ts";
import { isRestoring } from "../../feature.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { indexesAwaitingOwner } from "../losses.ts";
import { guestsOf, holderOf, runningInstanceOf, sharedVolumeOf } from "./holders.ts";
import { absenceOf } from "../../instances/failed-disks.ts";

/** Undefined unless the service is a guest, or has some. */
export function sharingView(state: State, service: Service): SharingView | undefined {
  const { id, owner } = service.record;
  const { app } = currentVersion(service);
  const guests = guestsOf(state, app.volumesFrom ?? id, owner.principal);
  if (guests.length === 0) return undefined;
  const holder = app.volumesFrom === undefined ? service : holderOf(state, app, owner.principal);
  return { holder: app.volumesFrom ?? id, host: holder && sharedVolumeOf(holder)?.host, guests: guests.map(({ record }) => record.id).sort() };
}

/** Returns why no task with this definition can start, if the cause is its holder. */
export function holderWait(state: State, app: App, principal: string): string | undefined {
  if (app.volumesFrom === undefined) return undefined;
  const holder = holderOf(state, app, principal);
  if (holder !== undefined && runningInstanceOf(state, holder) !== undefined) return undefined;
  return `waiting for the volumes of ${app.volumesFrom}: ${holder === undefined ? "that service does not exist" : whyNotRunning(state, holder)}`;
}

/** Whether only the owner, a restore or the inventory can let the holder run. Another version of the guest would not help. */
export function awaitsHolderData(state: State, service: Service): boolean {
  const holder = holderOf(state, currentVersion(service).app, service.record.owner.principal);
  if (holder === undefined) return false;
  if (indexesAwaitingOwner(holder).length > 0 || isRestoring(state, holder)) return true;
  return holder.record.indexes.some((index) => isUndecided(state, holder, index)) && runningInstanceOf(state, holder) === undefined;
}

/** Describes what happens to the volumes of a holder, and so to its guests, while their host is out of contact. */
export function outlookOfHolder(state: State, holder: Service): string {
  const volume = sharedVolumeOf(holder);
  const advice = volume && recoveryAdvice(state, holder, volume)?.message;
  const subject = `the volumes of ${holder.record.id} are there`;
  return advice === undefined
    ? `${subject}, and have no copy`
    : `${subject}, and that service continues with all its data if the host returns. ${advice}`;
}

function whyNotRunning(state: State, holder: Service): string {
  const { id, indexes } = holder.record;
  const details = `See mesarch service status ${id}`;
  const volume = sharedVolumeOf(holder);
  if (indexes.length === 0) return `it is scaled to 0 instances. Run mesarch service scale ${id} 1`;
  if (indexesAwaitingOwner(holder).length > 0) return `its data was lost or is being imported, and has not been accepted. ${details}`;
  if (isRestoring(state, holder)) return "it is being restored from a backup";
  const [held] = copyWaits(state, holder);
  if (held !== undefined) return held.message;
  if (volume === undefined) return `it has no host yet. ${details}`;
  if (isWriterAway(state, volume)) return `${absenceOf(state, volume)}. ${recoveryAdvice(state, holder, volume)?.message ?? details}`;
  const isStarting = holder.instances.values().some(({ phase, record }) => phase === "staging" && record.stopReason === undefined);
  return isStarting ? `it is starting on ${volume.host}` : `it is not running. ${details}`;
}
