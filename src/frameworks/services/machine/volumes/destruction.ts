/**
 * Decides whether the services framework may destroy a volume (21.12). It changes nothing.
 *
 *   a caller names its reason --> this table --> a retired record --> DESTROY, on the next offer of that volume
 *
 * Only `asRetired` makes such a record, and only such a record gets a DESTROY; scripts/check/layers.ts enforces both. So a volume that no
 * record has is left alone. If a row refuses, the volume stays in its record, and is judged again later.
 *
 *   reason             it destroys                                       if
 *   requested          the volumes that a command names                  always
 *   removalExpired     the volumes of a removed service                  the operator has set a retention
 *   setAsideExpired    the earlier volumes of an index                   the same, their host is in contact, and their disk works
 *   firstLaunchEnded   the volumes of an instance that never started     they are unconfirmed
 *   switchedOff        the copies that the definition no longer wants    the writer is sound, and responds to the current leader
 *   dissolved          the copies of a set that is being switched off    the writer has reported that it runs on plain volumes
 *   surplus            a copy beside a better one                        the writer and that copy have all of its data (surplus.ts)
 *   copyNotCreated     an unconfirmed copy                               the writer is sound, and the copy never ran or was listed as empty
 *   writerGone         the copies of a gone writer                       each was listed as empty since then
 */
import { assert } from "../../../../util/base/assert.ts";
import type { VolumeRecord } from "../records.ts";

export type Destruction =
  | { readonly reason: "requested" }
  | { readonly reason: "removalExpired" }
  | { readonly reason: "setAsideExpired"; readonly isHostInContact: boolean; readonly doesDiskWork: boolean }
  | { readonly reason: "firstLaunchEnded"; readonly isConfirmed: boolean }
  | { readonly reason: "switchedOff"; readonly isWriterSound: boolean; readonly isWriterResponding: boolean }
  | { readonly reason: "dissolved"; readonly isWriterPlain: boolean }
  | { readonly reason: "surplus"; readonly isContained: boolean }
  | { readonly reason: "copyNotCreated"; readonly isWriterSound: boolean; readonly hasNeverRun: boolean; readonly isListedAsEmpty: boolean }
  | { readonly reason: "writerGone"; readonly areAllListedAsEmpty: boolean };

export const REQUESTED: Destruction = { reason: "requested" };

export function mayDestroy(facts: Destruction): boolean {
  switch (facts.reason) {
    case "requested":
    case "removalExpired":
      return true;
    case "setAsideExpired":
      return facts.isHostInContact && facts.doesDiskWork;
    case "firstLaunchEnded":
      return !facts.isConfirmed;
    case "switchedOff":
      return facts.isWriterSound && facts.isWriterResponding;
    case "dissolved":
      return facts.isWriterPlain;
    case "surplus":
      return facts.isContained;
    case "copyNotCreated":
      return facts.isWriterSound && (facts.hasNeverRun || facts.isListedAsEmpty);
    case "writerGone":
      return facts.areAllListedAsEmpty;
  }
}

/** Ask `mayDestroy` first. */
export function asRetired(volume: VolumeRecord, destruction: Destruction): VolumeRecord {
  assert(mayDestroy(destruction), `the volume ${volume.token} must not be destroyed: ${JSON.stringify(destruction)}`);
  return { ...volume, set: undefined, isRetired: true };
}
