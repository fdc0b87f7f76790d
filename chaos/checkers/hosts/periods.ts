/**
 * The times at which a condition holds. A rule with a deadline is an expression that must be empty. For example, a host is down
 * from 10 to 20, and is reported from 15 on. `down.after(3)` is 13 to 20, so `down.after(3).without(reported)` is 13 to 15: a violation.
 */

/** Includes `from`, and excludes `to`. */
export type Period = readonly [from: number, to: number];

export class Periods {
  /** Disjoint, and in order. */
  readonly all: readonly Period[];

  constructor(periods: readonly Period[]) {
    const merged: [number, number][] = [];
    for (const [from, to] of periods.filter(([from, to]) => from < to).sort(([a], [b]) => a - b)) {
      const last = merged.at(-1);
      if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to);
      else merged.push([from, to]);
    }
    this.all = merged;
  }

  static between(from: number, to: number): Periods {
    return new Periods([[from, to]]);
  }

  /** Each state lasts until the next one. */
  static where<T extends { readonly t: number }>(states: readonly T[], holds: (state: T) => boolean): Periods {
    return new Periods(states.flatMap((state, index): Period[] => (holds(state) ? [[state.t, states[index + 1]?.t ?? Infinity]] : [])));
  }

  static any(conditions: readonly Periods[]): Periods {
    return new Periods(conditions.flatMap(({ all }) => all));
  }

  static atLeast(count: number, conditions: readonly Periods[]): Periods {
    const changes = conditions.flatMap(({ all }) => all.flat()).map((t) => ({ t }));
    changes.sort((a, b) => a.t - b.t);
    return Periods.where(changes, ({ t }) => conditions.filter((condition) => condition.has(t)).length >= count);
  }

  has(time: number): boolean {
    return this.all.some(([from, to]) => from <= time && time < to);
  }

  and(other: Periods): Periods {
    return new Periods(this.all.flatMap(([from, to]) => other.all.map(([start, end]): Period => [Math.max(from, start), Math.min(to, end)])));
  }

  or(other: Periods): Periods {
    return Periods.any([this, other]);
  }

  without({ all }: Periods): Periods {
    const gapStarts = [-Infinity, ...all.map(([, to]) => to)];
    return this.and(new Periods(gapStarts.map((from, index) => [from, all[index]?.[0] ?? Infinity])));
  }

  /** The condition has held for this long without interruption. */
  after(ms: number): Periods {
    return new Periods(this.all.map(([from, to]) => [from + ms, to]));
  }
}
