/**
 * Keeps a new service from starting empty while its repository has backups of it (21.16). Only a task can read a repository, so each new
 * index gets a *probe*: a restore that fills nothing, and succeeds if it finds no backup. A real restore replaces it, or it is cancelled.
 */
import { MesarchError } from "../../../../../sdk/index.ts";
import type { Definitions } from "../../../definitions/read-definitions.ts";
import { apply, type ApplyOptions } from "../../../machine/commands/apply.ts";
import { isRemoving, type State } from "../../../machine/state.ts";
import type { ChangeResult, ServiceChange } from "../../../views.ts";
import { applyWithRestores, cancelRestore } from "./backup-commands.ts";
import { type BackupRecord, BackupState } from "./backup-state.ts";

/** Like `apply`, but a new service with backups waits for its probes, unless it continues with kept volumes. */
export function applyWithProbes(state: State, definitions: Definitions, options: ApplyOptions): ChangeResult {
  const isAbsent = (id: string): boolean => !state.services.has(id) || isRemoving(state.services.get(id)!);
  if (!definitions.apps.some(({ id, durability }) => durability?.backup !== undefined && isAbsent(id))) return apply(state, definitions, options);
  const planned = apply(state, definitions, { ...options, dryRun: true });
  const empty = planned.changes.filter(
    ({ id, after, keptSince }) => after?.durability?.backup !== undefined && keptSince === undefined && isAbsent(id),
  );
  const removing = empty.find(({ id }) => state.services.has(id))?.id;
  if (removing !== undefined)
    throw new MesarchError("conflict", `${removing} is still being removed`, { remedy: "Repeat the command when it is gone." });
  if (options.dryRun === true) return planned;
  const records = empty.flatMap((change) => probesOf(state, change, planned.version));
  return records.length === 0 ? apply(state, definitions, options) : applyWithRestores(state, definitions, records, options);
}

/** Like `apply`, and the services of the document that still wait for a probe start empty. */
export function applyWithoutProbes(state: State, definitions: Definitions, options: ApplyOptions): ChangeResult {
  const result = apply(state, definitions, options);
  if (options.dryRun === true) return result;
  for (const { id } of definitions.apps) {
    const entries = state.of(BackupState).allOf(state.services.get(id)!);
    for (const { record } of entries) if (record.restore?.isProbe === true) cancelRestore(state, id, record.index, options);
  }
  return result;
}

/** A suspended service gets one too, for the instance with which it is resumed. */
function probesOf(state: State, { id, after }: ServiceChange, createdAt: string): BackupRecord[] {
  return Array.from({ length: Math.max(1, after!.instances) }, (_, index) => ({
    serviceId: id,
    index,
    createdAt,
    restore: { id: state.newId(), from: "latest", isProbe: true },
  }));
}
