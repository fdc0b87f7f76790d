/** Decides whether a service that is defined again continues with the volumes that were kept at its removal (21.16). It changes no state. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { inheritImageVolumes } from "../../definitions/image-volumes.ts";
import type { Edit } from "../changes/proposal.ts";
import { isRemoving, type State } from "../state.ts";
import { awaySuccessorOf } from "./copies/kept-sets.ts";
import { checkVolumesFit } from "./storage-changes.ts";
import type { Removal } from "./volume-state.ts";

/** The latest removal of the whole service, of this owner or of any. The volumes that only one index has left do not count. */
export function latestRemovalOf(state: State, id: string, principal?: string): Removal | undefined {
  let latest: Removal | undefined;
  for (const removal of state.volumes.removalsById.get(id)) {
    const { setAside, owner, version } = removal.record;
    const isCandidate = setAside === undefined && (principal === undefined || owner.principal === principal);
    if (isCandidate && version > (latest?.record.version ?? "")) latest = removal;
  }
  return latest;
}

/** Returns the edit with the kept volumes of its service, if there are any. Throws if they cannot be used. */
export function withKeptVolumes(state: State, edit: Edit, creator: string, isAdmin: boolean): Edit {
  const service = state.services.get(edit.id);
  if (edit.app === undefined || (service !== undefined && !isRemoving(service))) return edit;
  const removal = latestRemovalOf(state, edit.id, service?.record.owner.principal ?? creator);
  if (removal === undefined) {
    // Only an admin may learn of the data of other owners. Data from before the cluster was secured has no owner.
    const foreign = latestRemovalOf(state, edit.id, isAdmin ? undefined : "");
    if (foreign !== undefined) throw otherOwner(foreign);
    return edit;
  }
  if (service?.volumes.keys().some((index) => removal.volumes.has(index)) === true) {
    throw new MesarchError("conflict", `${edit.id} is still being removed`, { remedy: "Repeat the command when it is gone." });
  }
  requireNoLaterWriter(state, removal);
  const app = inheritImageVolumes(edit.app, removal.record.app);
  requireFit(removal, app);
  return { ...edit, app, restores: removal.key, keptSince: removal.record.version };
}

/** Throws if the return of these volumes could start a second writer. */
export function requireNoLaterWriter(state: State, removal: Removal): void {
  const rival = awaySuccessorOf(state, removal);
  if (rival === undefined) return;
  throw new MesarchError("conflict", `a later instance of ${removal.record.app.id} may still be running on ${rival.host}, which is out of contact`, {
    remedy: "Wait for that host, or switch it off and run mesarch agent gone.",
  });
}

/** The indexes of a service that gets kept volumes. Those that it had come first, because the others may lack the latest data. */
export function indexesAfterReturn(earlier: readonly number[], count: number): number[] {
  const indexes = new Set(earlier.slice(0, count));
  for (let index = 0; indexes.size < count; index++) indexes.add(index);
  return [...indexes].sort((a, b) => a - b);
}

function requireFit(removal: Removal, app: App): void {
  const { record } = removal;
  try {
    checkVolumesFit(removal, record.app, app, false);
  } catch (error) {
    if (!(error instanceof MesarchError)) throw error;
    throw new MesarchError("conflict", `the volumes that are kept from the removal of ${app.id} do not fit its new definition: ${error.message}`, {
      remedy:
        "To continue with that data, define the volumes and the role as before. To start empty and keep the data, add --start-empty. " +
        `To destroy it, run mesarch data purge ${app.id} ${record.version}.`,
    });
  }
}

function otherOwner({ record: { app, owner, version } }: Removal): MesarchError {
  const holder = owner.principal === "" ? "no principal, so only an admin can restore them" : `principal '${owner.principal}'`;
  return new MesarchError("conflict", `${app.id} would start without its kept volumes, because they belong to ${holder}`, {
    remedy:
      `To continue with that data, first run mesarch service restore ${app.id} ${version}. To start empty and keep the data, add --start-empty. ` +
      `To destroy it, run mesarch data purge ${app.id} ${version}.`,
  });
}
