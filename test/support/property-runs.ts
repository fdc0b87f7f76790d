/**
 * Parameters for `fc.assert`: `defaultCount` runs with a fixed seed. `PROPERTY_RUNS` sets another count and selects a random seed,
 * as in `PROPERTY_RUNS=1000000 npx ava --timeout 1d test/wire`. A failure reports its seed, and `PROPERTY_SEED` repeats it.
 */
export function runs(defaultCount: number): { numRuns: number; seed?: number } {
  const { PROPERTY_RUNS, PROPERTY_SEED } = process.env;
  const seed = PROPERTY_SEED ?? (PROPERTY_RUNS === undefined ? "1" : undefined);
  return { numRuns: Number(PROPERTY_RUNS ?? defaultCount), ...(seed !== undefined && { seed: Number(seed) }) };
}
