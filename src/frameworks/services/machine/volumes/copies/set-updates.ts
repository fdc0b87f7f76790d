/** Changes the record of a writer and its copies. Each change returns the new record, because the old one is then out of date. */
import type { State } from "../../state.ts";
import type { Destruction } from "../destruction.ts";
import { beginRelease, retireRecord, saveVolume } from "../volumes.ts";
import type { CopyRecord, SetRecord, Writer } from "./set-records.ts";
import { abandoned, copyVolumes, volumeOf } from "./sets.ts";
import { endWatch } from "./task-slots.ts";

export function updateSet(state: State, writer: Writer, changes: Partial<SetRecord>): Writer {
  const record = { ...writer, set: { ...writer.set, ...changes } };
  const service = state.services.get(record.serviceId);
  saveVolume(state, service ?? state.volumes.removals.get(record.serviceId)!, record);
  if (service !== undefined) state.dirty.add(service);
  else for (const volume of [record, ...copyVolumes(record)]) beginRelease(state, volume);
  return record;
}

export function updateCopy(state: State, writer: Writer, token: string, changes: Partial<CopyRecord>, more: Partial<SetRecord> = {}): Writer {
  return updateSet(state, writer, { ...more, copies: writer.set.copies.map((copy) => (copy.token === token ? { ...copy, ...changes } : copy)) });
}

/** The retired record is stored first. load-sets.ts finishes the change. */
export function destroyCopy(state: State, writer: Writer, copy: CopyRecord, destruction: Destruction): Writer {
  retireRecord(state, volumeOf(writer, copy), destruction);
  return forgetCopy(state, writer, copy);
}

export function forgetCopy(state: State, writer: Writer, copy: CopyRecord): Writer {
  endWatch(state, copy);
  return updateSet(state, writer, { ...abandoned(writer.set, [copy]), copies: writer.set.copies.filter(({ token }) => token !== copy.token) });
}
