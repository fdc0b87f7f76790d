/** ISO 8601 durations and repeating intervals, `R[count]/[start]/period`, read as leniently as Chronos reads them. */
import { MesarchError } from "../../../sdk/index.ts";
import { DAY_MS, parseOffset, TimeZone } from "./time-zone.ts";

/** Months and days follow the calendar, and `ms` is elapsed time. */
export interface Period {
  readonly months: number;
  readonly days: number;
  readonly ms: number;
}

export interface Interval {
  readonly count: number;
  /** Undefined if the interval starts when it is defined. */
  readonly start: { readonly local: number; readonly offsetMs: number | undefined } | undefined;
  readonly period: Period;
}

const MEAN_MONTH_MS = 30.436875 * DAY_MS;
const LAST_INSTANT = Date.UTC(9999, 11, 31);
const PERIOD = /^P(?:(\d{1,3})Y)?(?:(\d{1,4})M)?(?:(\d{1,4})W)?(?:(\d{1,5})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,8})M)?(?:(\d{1,10}(?:[.,]\d{1,9})?)S)?)?$/i;
const DATE = /^(?:(\d{4})-(\d{1,2})-(\d{1,2})|(\d{4})(\d\d)(\d\d)(?!\d))/;
const TIME = /^[T ](\d{1,2})(?::?(\d{1,2})(?::?(\d{1,2})(?:[.,:](\d{1,9}))?)?)?/i;

export function parsePeriod(text: string): Period | undefined {
  const parts = PERIOD.exec(text.trim())?.slice(1);
  if (parts === undefined || parts.every((part) => part === undefined)) return undefined;
  const [years = 0, months = 0, weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = parts.map((part: string | undefined) =>
    Number(part?.replace(",", ".") ?? 0),
  );
  return { months: years * 12 + months, days: weeks * 7 + days, ms: Math.round(((hours * 60 + minutes) * 60 + seconds) * 1_000) };
}

export function meanLengthMs({ months, days, ms }: Period): number {
  return months * MEAN_MONTH_MS + days * DAY_MS + ms;
}

/** Throws "invalid". */
export function parseInterval(text: string): Interval {
  const [repeat = "", start, periodText, ...rest] = text.split("/").map((part) => part.trim());
  if (start === undefined || periodText === undefined || rest.length > 0) throw invalid("must have three parts");
  if (!/^R(?:\d{1,9}|-1)?$/i.test(repeat)) throw invalid("must begin with R, or with R and the number of runs");
  const count = /^R\d/i.test(repeat) ? Number(repeat.slice(1)) : Infinity;
  const period = parsePeriod(periodText);
  if (period === undefined) throw invalid("has a period that is not an ISO 8601 duration such as PT15M or P1D");
  if (count > 1 && meanLengthMs(period) < 1_000) throw invalid("has a period of less than a second");
  return { count, start: start === "" ? undefined : parseStart(start), period };
}

/**
 * Returns the first occurrence after `after`. Each is computed from the start, so that the 31st returns after a shorter month.
 *
 * @param named the job's time zone. As in Chronos, it replaces the offset of the start.
 * @param definedAt the start of an interval that has none.
 * @param isSetBack an endless interval without a start also occurs before `definedAt`, so that it does not wait for the clock.
 */
export function nextOccurrence(
  { count, start, period }: Interval,
  named: TimeZone | undefined,
  definedAt: number,
  after: number,
  isSetBack: boolean = false,
): number | undefined {
  const zone = named ?? TimeZone.fixed(start?.offsetMs ?? 0);
  const local = start?.local ?? definedAt + zone.offsetAt(definedAt);
  const first = start === undefined ? definedAt : zone.instantOf(local);
  const occurrence = (index: number): number => {
    const isElapsedTime = index === 0 || period.months + period.days === 0;
    return (isElapsedTime ? first : zone.instantOf(addMonths(local, index * period.months) + index * period.days * DAY_MS)) + index * period.ms;
  };
  const lowest = isSetBack && start === undefined && count === Infinity ? -Infinity : 0;
  // The estimate is low by at most a few periods.
  let index = Math.max(lowest, Math.floor((after - first) / Math.max(1, meanLengthMs(period))) - 1);
  while (index < count && occurrence(index) <= after) index += 1;
  return index < count && occurrence(index) <= LAST_INSTANT ? occurrence(index) : undefined;
}

function parseStart(text: string): NonNullable<Interval["start"]> {
  const date = DATE.exec(text);
  if (date === null) throw invalid("has a start that is not a date");
  const time = TIME.exec(text.slice(date[0].length));
  const suffix = text.slice(date[0].length + (time?.[0].length ?? 0)).trim();
  const [year = 0, month = 0, day = 0] = (date[1] === undefined ? date.slice(4) : date.slice(1, 4)).map(Number);
  const [hour = 0, minute = 0, second = 0] = time?.slice(1, 4).map((part: string | undefined) => Number(part ?? 0)) ?? [];
  const midnight = new Date(0).setUTCFullYear(year, month - 1, day);
  const offsetMs = /^(?:Z|UTC|GMT)$/i.test(suffix) ? 0 : parseOffset(suffix.replace(/^Z|Z$/i, ""));
  const isTime = minute < 60 && second < 60 && hour * 3_600 + minute * 60 + second <= 86_400;
  if (new Date(midnight).getUTCMonth() !== month - 1 || !isTime || (suffix !== "" && offsetMs === undefined)) {
    throw invalid("has a start that is not a valid date and time");
  }
  return { local: midnight + ((hour * 60 + minute) * 60 + second) * 1_000 + Number((time?.[4] ?? "").padEnd(3, "0").slice(0, 3)), offsetMs };
}

/** A day that the month does not have becomes its last day. */
function addMonths(local: number, months: number): number {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(local)).toZonedDateTimeISO("UTC").add({ months }).epochMilliseconds;
}

function invalid(message: string): MesarchError {
  return new MesarchError("invalid", message, { remedy: 'Write it like "R/2030-01-01T03:00:00Z/PT24H", or "R1//PT1M" to run once, now.' });
}
