/** Converts between instants and local times. A local time is written as the instant at which UTC shows the same date and time. */

export const DAY_MS = 86_400_000;

/** For the zones from SystemV/AST4ADT to SystemV/YST9YDT, by their hours behind UTC. */
const SYSTEM_V_CITIES: Readonly<Record<string, string>> = {
  4: "Halifax",
  5: "New_York",
  6: "Chicago",
  7: "Denver",
  8: "Los_Angeles",
  9: "Anchorage",
};

const zones = new Map<string, TimeZone>();

/** The methods assume that a zone changes its offset at most once in two days, and by at most a day. */
export class TimeZone {
  /** An IANA name, or a fixed offset in milliseconds. */
  readonly #zone: string | number;

  private constructor(zone: string | number) {
    this.#zone = zone;
  }

  static fixed(offsetMs: number): TimeZone {
    return new TimeZone(offsetMs);
  }

  /** Whether the name stands for UTC or an offset from it. */
  static isFixed(name: string): boolean {
    return fixedOffsetOf(name.replace(/^Etc\//i, "")) !== undefined;
  }

  /** Accepts IANA names, Java's short names such as PST, and offsets such as +02:00 or GMT+2. Returns undefined for anything else. */
  static named(name: string): TimeZone | undefined {
    const offset = fixedOffsetOf(name);
    if (offset !== undefined) return TimeZone.fixed(offset);
    const key = name.toLowerCase();
    if (!zones.has(key)) {
      try {
        zones.set(key, new TimeZone(zoned(0, ianaName(name)).timeZoneId));
      } catch {
        return undefined;
      }
    }
    return zones.get(key);
  }

  /** Whole minutes: the seconds of historical offsets would shift every run of an interval that starts long ago. */
  offsetAt(instant: number): number {
    return typeof this.#zone === "number" ? this.#zone : Math.trunc(zoned(instant, this.#zone).offsetNanoseconds / 60e9) * 60_000;
  }

  /** A repeated local time is its first occurrence. A skipped one is the instant at which the clocks jump over it. */
  instantOf(local: number): number {
    const [before, after] = [this.offsetAt(local - DAY_MS), this.offsetAt(local + DAY_MS)];
    if (before === after || this.offsetAt(local - before) === before) return local - before;
    return this.offsetAt(local - after) === after ? local - after : this.nextTransition(local - after);
  }

  /** The latest local time that the clocks have shown up to `instant`. It stands still during a repeated hour. */
  latestLocalAt(instant: number): number {
    const [earlier, current] = [this.offsetAt(instant - DAY_MS), this.offsetAt(instant)];
    return earlier > current ? Math.max(instant + current, this.nextTransition(instant - DAY_MS) - 1 + earlier) : instant + current;
  }

  /** Returns the first instant after `instant` that has another offset, or Infinity if the offset never changes again. */
  nextTransition(instant: number): number {
    const transition = typeof this.#zone === "number" ? null : zoned(instant, this.#zone).getTimeZoneTransition("next");
    return transition?.epochMilliseconds ?? Infinity;
  }
}

/** Temporal refuses Java's own names. Intl resolves the short ones, and throws for an unknown name. */
function ianaName(name: string): string {
  const { timeZone } = new Intl.DateTimeFormat("en-US", { timeZone: name }).resolvedOptions();
  const [, hours, summerName] = /^SystemV\/[A-Z]{3}(\d{1,2})([A-Z]{3})?$/.exec(timeZone) ?? [];
  if (hours === undefined) return timeZone;
  return summerName === undefined ? `Etc/GMT+${hours}` : `America/${SYSTEM_V_CITIES[hours]}`;
}

function zoned(instant: number, zone: string): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(instant)).toZonedDateTimeISO(zone);
}

function fixedOffsetOf(name: string): number | undefined {
  return /^(?:UTC|GMT|Z)?$/i.test(name) ? 0 : parseOffset(name.replace(/^(?:UTC|GMT)/i, ""));
}

/** Reads +02:00, -0800 or +2 as milliseconds. */
export function parseOffset(text: string): number | undefined {
  const [, sign, hours, minutes = "0"] = /^([+-])(\d{1,2})(?::?([0-5]\d))?$/.exec(text) ?? [];
  if (sign === undefined || Number(hours) > 18) return undefined;
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
