/**
 * Keeps a new index from starting empty while its repository has backups of it (21.16). Only a task can read a repository, so the index
 * gets a *probe*: a restore that fills nothing, and succeeds if it finds no backup. A real restore replaces it, or it is cancelled.
 */
import { isStateful } from "../../../definitions/app.ts";
import type { Definitions } from "../../../definitions/read-definitions.ts";
import { tokenRefusal } from "../../../machine/changes/project-protections.ts";
import type { Proposed } from "../../../machine/changes/proposal.ts";
import type { Steps } from "../../../../common/steps.ts";
import { apply, type ApplyOptions } from "../../../machine/commands/apply.ts";
import { isRemoving, type Service, type State } from "../../../machine/state.ts";
import type { VolumeHolder } from "../../../machine/volumes/volume-state.ts";
import type { ChangeOptions, ChangeResult } from "../../../views.ts";
import { cancelRestore } from "./backup-commands.ts";
import { BackupState, type IndexBackups } from "./backup-state.ts";
import { updateBackups } from "./backup-tasks.ts";

/** Gives each added index without data a probe, or the requested restore. These are stored first, so no takeover finds it without one. */
export function holdAddedIndexes(state: State, service: Service, change: Proposed, added: readonly number[], options: ChangeOptions): void {
  const { after, before, edit } = change;
  const { fromBackup, requestId, startsEmpty, project } = options;
  if (after?.durability?.backup === undefined || (startsEmpty === true && project === undefined)) return;
  const isNew = (before === undefined || isRemoving(service)) && edit.restores === undefined;
  // A new app of Marathon's API starts empty, and a seeded service has its data.
  if (isNew && edit.file === undefined && fromBackup === undefined) return;
  // Its image has no volumes either.
  if (!isNew && !isStateful(after) && service.readyCount > 0) return;
  const holder = state.volumes.removals.get(edit.restores ?? "") ?? service;
  for (const index of added.filter((each) => lacksData(holder, each))) {
    const entry = state.of(BackupState).getOrAdd(service, index);
    const request = fromBackup === undefined ? { from: "latest", isProbe: true as const } : { from: fromBackup, requestId };
    // An unused volume has given up its reservation, in which the task would run.
    const restore = { ...(entry.record.restore ?? { id: state.newId(), ...request }), replaces: holder.volumes.get(index)?.token };
    updateBackups(state, entry, { restore, attempt: undefined });
  }
}

/** A lost volume and an interrupted restore have holds of their own. */
function lacksData({ volumes, lostVolumes }: VolumeHolder, index: number): boolean {
  const volume = volumes.get(index);
  return !lostVolumes.has(index) && (volume === undefined || (volume.isUnused === true && volume.restoreFrom === undefined));
}

/** Like `apply`, but without kept volumes and probes. A deploy token's services keep their probes, because the backups are the owner's. */
export function* applyEmpty(state: State, definitions: Definitions, given: ApplyOptions): Steps<ChangeResult> {
  const options = { ...given, startsEmpty: true, usesKeptVolumes: undefined };
  const probes = definitions.apps.flatMap(({ id }) => probesOf(state, id));
  if (options.project !== undefined) {
    const held = probes.find(({ record }) => record.attempt?.probe === "found" || record.attempt?.probe === "failed");
    if (held !== undefined) throw tokenRefusal(options.project, `start ${held.record.serviceId} without its backups`);
    return yield* apply(state, definitions, options);
  }
  const result = yield* apply(state, definitions, options);
  if (options.dryRun !== true) for (const { record } of probes) cancelRestore(state, record.serviceId, record.index, options);
  return result;
}

function probesOf(state: State, id: string): IndexBackups[] {
  const service = state.services.get(id);
  const entries = service === undefined ? [] : state.of(BackupState).allOf(service);
  return entries.filter(({ record }) => record.restore?.isProbe === true);
}
