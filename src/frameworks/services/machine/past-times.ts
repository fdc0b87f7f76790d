/**
 * Nothing has happened in the future (11.3). If a record shows that, a clock was set back since, and the event counts as just before this
 * term. The records are not rewritten for this, because this term's clock may be the wrong one.
 */
import type { State } from "./state.ts";

/** The fields that have the time of an event, from which a wait is measured. Deadlines have other names. */
const EVENT_TIME = /("(?:at|since|stagedAt|startedAt|launchedAt|requestedAt|endedAt)":)([\d.]+)/g;
/** Versions that are made in one millisecond, and the times of snapshots, can be this far ahead without a jump. */
const MAX_LEAD_MS = 2_000;
const utf8 = new TextDecoder();

/** Like `parseRecord`, for a record with the times of events. */
export function parseTimedRecord<T>(state: State, value: Uint8Array): T {
  const correct = (field: string, name: string, time: string): string => (Number(time) > state.now ? `${name}${beforeTerm(state)}` : field);
  return JSON.parse(utf8.decode(value).replace(EVENT_TIME, correct)) as T;
}

/** For a time that is part of an id or a label, such as a version. */
export function pastTime(state: State, time: number): number {
  return time > state.now + MAX_LEAD_MS ? beforeTerm(state) : time;
}

/** Early enough that a running instance stays ready. */
function beforeTerm({ termStartedAt, settings }: State): number {
  return termStartedAt - settings.startupMs;
}
