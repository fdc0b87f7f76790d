/**
 * Finds the local times that match a parsed cron expression. The library's own search tries every day of 400 years, which takes half
 * a second for some expressions that never match. This one uses the fact that the matching days of a month depend only on its length
 * and its first weekday, so it examines at most 28 kinds of month.
 */
import type { CronPattern } from "croner";
import { DAY_MS } from "./time-zone.ts";

/** The longest distance between two Februaries of the same kind is 40 years, across a century without a leap day. */
const SEARCHED_MONTHS = 41 * 12;
/** In the library's entry for a weekday, bits 0 to 4 select its first to fifth occurrence in a month, and this bit the last. */
const LAST_OCCURRENCE = 32;
const [SUNDAY, SATURDAY] = [0, 6];

export class Calendar {
  readonly #pattern: CronPattern;
  readonly #needsBothDays: boolean;
  readonly #daysByKind: Map<number, number[]> = new Map();

  /** @param needsBothDays whether the day of the month and the day of the week must both match. Otherwise one is enough. */
  constructor(pattern: CronPattern, needsBothDays: boolean) {
    this.#pattern = pattern;
    this.#needsBothDays = needsBothDays;
  }

  /** Returns the first matching local time after `after`. */
  next(after: number): number | undefined {
    const from = (Math.floor(after / 1_000) + 1) * 1_000;
    const year = new Date(from).getUTCFullYear();
    const firstMonth = new Date(from).getUTCMonth();
    for (let month = firstMonth; month < firstMonth + SEARCHED_MONTHS; month += 1) {
      if (!this.#pattern.month[month % 12]) continue;
      const start = Date.UTC(year, month);
      const length = (Date.UTC(year, month + 1) - start) / DAY_MS;
      for (const day of this.#daysOf(length, new Date(start).getUTCDay())) {
        const midnight = start + (day - 1) * DAY_MS;
        const second = this.#firstSecondOfDay(Math.max(0, from - midnight) / 1_000);
        if (second !== undefined) return midnight + second * 1_000;
      }
    }
    return undefined;
  }

  #firstSecondOfDay(from: number): number | undefined {
    const { hour, minute, second } = this.#pattern;
    let at = from;
    while (at < DAY_MS / 1_000) {
      if (!hour[Math.floor(at / 3_600)]) at += 3_600 - (at % 3_600);
      else if (!minute[Math.floor(at / 60) % 60]) at += 60 - (at % 60);
      else if (!second[at % 60]) at += 1;
      else return at;
    }
    return undefined;
  }

  #daysOf(length: number, firstWeekday: number): number[] {
    const kind = length * 7 + firstWeekday;
    const days = this.#daysByKind.getOrInsertComputed(kind, () => this.#findDays(length, firstWeekday));
    return days;
  }

  #findDays(length: number, firstWeekday: number): number[] {
    const pattern = this.#pattern;
    const weekdayOf = (day: number): number => (firstWeekday + day - 1) % 7;
    const nearestWorkday = (day: number): number => {
      if (weekdayOf(day) === SATURDAY) return day === 1 ? 3 : day - 1;
      if (weekdayOf(day) === SUNDAY) return day === length ? day - 2 : day + 1;
      return day;
    };
    const all = Array.from({ length }, (_, index) => index + 1);
    const computed = new Set(all.filter((day) => pattern.nearestWeekdays[day - 1]).map(nearestWorkday));
    if (pattern.lastDayOfMonth) computed.add(length);
    if (pattern.lastWeekday) computed.add(nearestWorkday(length));
    return all.filter((day) => {
      const occurrence = (1 << Math.floor((day - 1) / 7)) | (day + 7 > length ? LAST_OCCURRENCE : 0);
      const matchesWeekday = (pattern.dayOfWeek[weekdayOf(day)]! & occurrence) !== 0;
      const matchesDate = Boolean(pattern.day[day - 1]) || computed.has(day);
      return this.#needsBothDays ? matchesDate && matchesWeekday : matchesDate || matchesWeekday;
    });
  }
}
