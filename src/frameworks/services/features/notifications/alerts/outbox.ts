/** The notifications that some channel has not received yet (27.4). These functions do no I/O. */
import type { Notification } from "../channels/notification.ts";
import { catchUpDraft, type Draft } from "./announce.ts";
import type { Incidents } from "./incident.ts";
import { jsonBytes } from "./problem.ts";

export interface Outbox {
  /** The channels that know of the announced incidents, or will when they have received their entries. */
  readonly channels: readonly string[];
  /** Oldest first. */
  readonly entries: readonly Entry[];
}

export interface Entry {
  readonly notification: Notification;
  /** The channels that still need it. */
  readonly to: readonly string[];
  /** Set for a summary: the number of notifications that it replaces. */
  readonly replaces?: number;
}

/** Gives a draft its id, time and cluster. */
export type Stamp = (draft: Draft) => Notification;

export const EMPTY_OUTBOX: Outbox = { channels: [], entries: [] };

const MAX_ENTRIES = 100;
const MAX_BYTES = 192 * 1024;

/** Addresses the drafts to the known channels. A new channel gets the open incidents instead, and a removed one loses its entries. */
export function post(outbox: Outbox, channels: readonly string[], drafts: readonly Draft[], incidents: Incidents, stamp: Stamp): Outbox {
  const known = channels.filter((name) => outbox.channels.includes(name));
  const added = channels.filter((name) => !known.includes(name));
  if (drafts.length + added.length === 0 && known.length === outbox.channels.length) return outbox;
  let entries = without(outbox.entries, (name) => !known.includes(name));
  if (known.length > 0) entries.push(...drafts.map((draft) => ({ notification: stamp(draft), to: known })));
  const welcome = added.length === 0 ? undefined : catchUpDraft(incidents, 0);
  if (welcome !== undefined) entries.push({ notification: stamp(welcome), to: added });
  while (entries.length > MAX_ENTRIES || jsonBytes(entries) > MAX_BYTES) entries = summarized(entries, incidents, stamp);
  return { channels, entries };
}

export function nextFor({ entries }: Outbox, channel: string): Notification | undefined {
  return entries.find(({ to }) => to.includes(channel))?.notification;
}

export function delivered(outbox: Outbox, channel: string, id: string): Outbox {
  return { ...outbox, entries: without(outbox.entries, (name, { notification }) => name === channel && notification.id === id) };
}

/** The channels that need an entry of the older half get one summary in place of all their entries. */
function summarized(entries: readonly Entry[], incidents: Incidents, stamp: Stamp): Entry[] {
  const behind = new Set(entries.slice(0, Math.ceil(entries.length / 2)).flatMap(({ to }) => to));
  const missedBy = (name: string): number => entries.reduce((sum, { to, replaces = 1 }) => sum + (to.includes(name) ? replaces : 0), 0);
  const replaces = Math.max(...behind.values().map(missedBy));
  const summary = { notification: stamp(catchUpDraft(incidents, replaces)!), to: [...behind], replaces };
  return [...without(entries, (name) => behind.has(name)), summary];
}

function without(entries: readonly Entry[], isDone: (channel: string, entry: Entry) => boolean): Entry[] {
  return entries.map((entry) => ({ ...entry, to: entry.to.filter((name) => !isDone(name, entry)) })).filter(({ to }) => to.length > 0);
}
