/** Converts between instants and local times. A local time is written as the instant at which UTC shows the same date and time. */

export const DAY_MS = 86_400_000;

const zones = new Map<string, TimeZone>();

/** The methods assume that a zone changes its offset at most once in two days, and by at most a day. */
export class TimeZone {
  readonly #offsetAt: (instant: number) => number;

  private constructor(offsetAt: (instant: number) => number) {
    this.#offsetAt = offsetAt;
  }

  static fixed(offsetMs: number): TimeZone {
    return new TimeZone(() => offsetMs);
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
        const format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
        zones.set(key, new TimeZone((instant) => parseOffset(format.format(instant).split("GMT")[1]!.slice(0, 6)) ?? 0));
      } catch {
        return undefined;
      }
    }
    return zones.get(key);
  }

  offsetAt(instant: number): number {
    return this.#offsetAt(instant);
  }

  /** A repeated local time is its first occurrence. A skipped one is the instant at which the clocks jump over it. */
  instantOf(local: number): number {
    const [before, after] = [this.offsetAt(local - DAY_MS), this.offsetAt(local + DAY_MS)];
    if (before === after || this.offsetAt(local - before) === before) return local - before;
    return this.offsetAt(local - after) === after ? local - after : this.transitionIn(local - after, local - before);
  }

  /** The latest local time that the clocks have shown up to `instant`. It stands still during a repeated hour. */
  latestLocalAt(instant: number): number {
    const [earlier, current] = [this.offsetAt(instant - DAY_MS), this.offsetAt(instant)];
    return earlier > current ? Math.max(instant + current, this.transitionIn(instant - DAY_MS, instant) - 1 + earlier) : instant + current;
  }

  /** The first instant with the new offset. The offsets at `from` and `to` must differ. */
  transitionIn(from: number, to: number): number {
    const old = this.offsetAt(from);
    let [low, high] = [Math.floor(from / 60_000), Math.floor(to / 60_000)];
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.offsetAt(middle * 60_000) === old) low = middle;
      else high = middle;
    }
    return high * 60_000;
  }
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
