/** Wraps the commands of users, so that their entries in the history of changes are stored with their effects (31.3). */
import { historyLimits } from "../../core/model/change-history.ts";
import { sameBytes, sameContent } from "../../util/base/same-content.ts";
import { type ChangeDescription, historyWrites } from "../common/change-history.ts";
import { mapInSteps, type Steps } from "../common/steps.ts";
import { keys, secretName } from "./machine/records.ts";
import type { State } from "./machine/state.ts";
import { volumesOf } from "./machine/volumes/storage-changes.ts";
import type { ChangeOptions, ChangeResult, ServiceChange } from "./views.ts";

type Run<T> = (state: State) => T;

/** It is called before the command, whose arguments may still be invalid. */
export type Describe = (state: State) => readonly ChangeDescription[];

/** A command that writes nothing has no entry. That covers previews, and requests that are repeated after a lost response. */
export function recorded<T>(describe: Describe, run: Run<T>): Run<T> {
  return (state) => {
    const [earlier, changes] = [state.writes.length, describe(state)];
    const result = run(state);
    if (state.writes.length > earlier) record(state, changes);
    return result;
  };
}

/** Like `recorded`, for a command in steps. */
export function recordedInSteps<T>(describe: (state: State) => Steps<readonly ChangeDescription[]>, run: Run<Steps<T>>): Run<Steps<T>> {
  return function* (state) {
    const [earlier, changes] = [state.writes.length, yield* describe(state)];
    const result = yield* run(state);
    if (state.writes.length > earlier) yield* recordInSteps(state, changes);
    return result;
  };
}

/** For a command whose effect is not a write. */
export function record(state: State, changes: readonly ChangeDescription[]): void {
  for (const write of historyWrites(changes)) state.writes.push(write);
}

function* recordInSteps(state: State, changes: readonly ChangeDescription[]): Steps<void> {
  for (let first = 0; first < changes.length; first += historyLimits.entriesPerRow) {
    record(state, changes.slice(first, first + historyLimits.entriesPerRow));
    yield;
  }
}

/** `copyId` is a new service that gets the data. Both services have an entry then. */
export function onService(action: string, id: string, copyId?: string): Describe {
  return (state) => (copyId === undefined ? [id] : [id, copyId]).map((subject) => ({ action, subject, owner: ownerOf(state, id) }));
}

export function onTask(state: State, action: string, serviceId: string, taskId: string): ChangeDescription {
  return { action, subject: `${serviceId}/${taskId}`, owner: ownerOf(state, serviceId) };
}

export function onInstances(taskIds: readonly string[], wipes: boolean): Describe {
  return (state) =>
    [...new Set(taskIds)].flatMap((taskId) => {
      const { serviceId, stopReason } = state.instances.byTaskId.get(taskId)?.record ?? {};
      if (serviceId === undefined || (stopReason === "requested" && !wipes)) return [];
      return onTask(state, wipes ? "data.wipe" : "task.kill", serviceId, taskId);
    });
}

export function onRemoval(action: string, id: string, version: string): Describe {
  return (state) => [{ action, subject: id, version, owner: state.volumes.removals.get(keys.removal(id, version))?.record.owner.principal ?? "" }];
}

/** A repeated request stores the volume again. */
export function onImport(id: string, volumeId: string): Describe {
  return (state) => {
    const service = state.services.get(id);
    const isRepeated =
      service !== undefined &&
      volumesOf(service).some(({ index, persistenceId }) => persistenceId === volumeId && service.volumes.get(index)?.isImporting === true);
    return isRepeated ? [] : onService("data.import", id)(state);
  };
}

/** Without a value, the secret is removed. */
export function onSecret(owner: string, source: string, value?: Uint8Array): Describe {
  return (state) => {
    const subject = secretName(source);
    if (value !== undefined && sameBytes(state.secrets.get(owner)?.get(subject), value)) return [];
    return [{ action: value === undefined ? "secret.remove" : "secret.set", subject, owner }];
  };
}

function ownerOf(state: State, id: string): string {
  return state.services.get(id)?.record.owner.principal ?? "";
}

/** For a command that changes definitions. Each service that it really changes gets an entry. */
export function recordedChange(verb: string, { authorized }: ChangeOptions, run: Run<Steps<ChangeResult>>): Run<Steps<ChangeResult>> {
  return function* (state) {
    const earlier = state.writes.length;
    const groups = (authorized?.groups ?? []).map(({ id }) => ({ id, before: state.groups.get(id) }));
    const result = yield* run(state);
    // The result of a repeated request also lists what its first copy has changed.
    const written = new Set(state.writes.slice(earlier).map(({ key }) => key));
    const changed = result.changes.filter(({ id, action }) => action !== "none" && written.has(keys.service(id)));
    const ofGroups = groups.flatMap(({ id, before }): ChangeDescription[] => {
      const after = state.groups.get(id);
      const fields = after === undefined || sameContent(before?.dependencies ?? [], after.dependencies) ? [] : ["dependencies"];
      // The entries of its services imply that a group has appeared or disappeared.
      if (fields.length === 0 && (changed.length > 0 || (before === undefined) === (after === undefined))) return [];
      const action = `group.${after === undefined ? "remove" : before === undefined ? "create" : "update"}`;
      return [{ action, subject: id, owner: (before ?? after)!.owner.principal, fields }];
    });
    yield* recordInSteps(state, [...(yield* mapInSteps(changed, (change) => describeChange(state, verb, change))), ...ofGroups]);
    return result;
  };
}

function describeChange(state: State, verb: string, { id, before, after, differences }: ServiceChange): ChangeDescription {
  const { owner, version, deployment } = state.services.get(id)!.record;
  const done = after === undefined ? "remove" : verb === "update" && before === undefined ? "create" : verb;
  const fields = differences.map(({ field }) => field);
  return { action: `service.${done}`, subject: id, owner: owner.principal, version, fields, traceparent: deployment?.trace?.traceparent };
}
