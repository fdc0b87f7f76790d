/** The times at which a job is due, from a cron expression or a repeating interval. */
import { MesarchError } from "../../../sdk/index.ts";
import { nextMatch } from "./cron-expression.ts";
import { type Dialect, dialectOfNew, foreignDialect } from "./dialects.ts";
import { nextOccurrence, parseInterval } from "./interval.ts";
import { TimeZone } from "./time-zone.ts";

/** Returns the first due time after an instant, or undefined if there is none. Due times are at least a second apart. */
export type Schedule = (after: number) => number | undefined;

export function isInterval(text: string): boolean {
  return /^R/i.test(text);
}

/**
 * The schedule throws "invalid" if the text is malformed.
 *
 * @param zoneName default UTC, or the offset of the interval's start.
 * @param definedAt the start of an interval that has none.
 * @param isSetBack the clock was set back to before `definedAt`.
 */
export function scheduleOf(text: string, zoneName: string | undefined, definedAt: number, dialect?: Dialect, isSetBack: boolean = false): Schedule {
  const zone = zoneName === undefined ? undefined : TimeZone.named(zoneName);
  if (!isInterval(text)) return (after) => nextMatch(text, zone ?? TimeZone.fixed(0), after, dialect);
  const interval = parseInterval(text);
  return (after) => nextOccurrence(interval, zone, definedAt, after, isSetBack);
}

/** Applies the rules that only a new or changed schedule must meet, and returns the dialect to store with it. Throws "invalid". */
export function checkNewSchedule(text: string | undefined, zoneName: string | undefined, now: number): Dialect {
  if (text === undefined || isInterval(text)) return undefined;
  const foreign = foreignDialect(text);
  if (foreign !== undefined) throw new MesarchError("invalid", `schedule: ${foreign.message}`, { remedy: foreign.remedy });
  const dialect = dialectOfNew(text);
  if (scheduleOf(text, zoneName, now, dialect)(now) !== undefined) return dialect;
  throw new MesarchError("invalid", "schedule: matches no date", { remedy: 'Check the days: if one of them begins with "*", both must match.' });
}

/** Returns the last `count` due times in (`after`, `until`], oldest first. It bisects, so a long outage costs little more than a short one. */
export function lastDueTimes(schedule: Schedule, after: number, until: number, count: number): number[] {
  const first = count === 0 || after >= until ? undefined : schedule(after);
  if (first === undefined || first > until) return [];
  if (until - first < 1_000) return [first];
  const middle = Math.floor((first + until) / 2);
  const later = lastDueTimes(schedule, middle, until, count);
  return [...lastDueTimes(schedule, first - 1, middle, count - later.length), ...later];
}
