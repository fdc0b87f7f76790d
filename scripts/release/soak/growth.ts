/** Decides whether the quantities that the soak measures still grow. */

/** The growth within one phase that counts as noise. */
const TOLERANCES = { "heap KiB": 1_024, descriptors: 4, files: 300, "disk KiB": 4_096, keys: 100, "data KiB": 128 } as const;

export interface Reading {
  readonly owner: string;
  readonly quantity: keyof typeof TOLERANCES;
  readonly value: number;
}

export interface Growth {
  readonly name: string;
  readonly before: number;
  readonly after: number;
  readonly isLeak: boolean;
  /** The value of every round, which distinguishes a single step from steady growth. */
  readonly series: string;
}

/**
 * Compares the lowest value of the first third of the rounds with that of the last third. A leak raises that floor, whereas a
 * temporary leadership or a pending clean-up only adds peaks: 5 9 5 5 9 5 5 9 9 goes from 5 to 5, and 5 9 6 7 11 8 9 13 10 from 5 to 9.
 */
export function findGrowth(rounds: readonly (readonly Reading[])[]): Growth[] {
  const third = Math.floor(rounds.length / 3);
  if (third === 0) throw new Error("at least three rounds are needed to find growth");
  const series = Map.groupBy(rounds.flat(), ({ owner, quantity }) => `${owner}: ${quantity}`);
  return [...series].map(([name, readings]) => {
    const values = readings.map(({ value }) => value);
    const before = Math.min(...values.slice(0, third));
    const after = Math.min(...values.slice(-third));
    return { name, before, after, isLeak: after - before > TOLERANCES[readings[0]!.quantity], series: values.join(" ") };
  });
}
