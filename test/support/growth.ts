/** Compares the processor time that two sizes of one input cost. Unlike wall-clock time, it hardly depends on other processes. */

/** The large input is this many times the small one: linear work then costs 8 times as much, and quadratic work 64 times. */
export const SIZE_FACTOR = 8;
/** Leaves room for sorting, caches and garbage collection. */
const MAX_COST_FACTOR = 24;
/** A measurement that looks superlinear is repeated, and the cheapest run counts. */
const ATTEMPTS = 5;

/** Builds an input of the given size, and returns the work to measure. */
export type Prepare = (size: number) => () => unknown;

/** The processor time of this thread, in milliseconds. */
export function cpuMs(work: () => unknown): number {
  const before = process.threadCpuUsage();
  work();
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1000;
}

/**
 * Describes the costs if they grow faster than the input; returns undefined otherwise.
 *
 * @param noiseMs a cost of the large input below this is too small to compare.
 */
export function superlinearCost(size: number, prepare: Prepare, noiseMs = 10): string | undefined {
  const smallSize = Math.floor(size / SIZE_FACTOR);
  let [small, large] = [Infinity, Infinity];
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    large = Math.min(large, cpuMs(prepare(size)));
    if (large < noiseMs) return undefined;
    // The clock may tick only every few milliseconds, so the small input is measured as often as it fits into the large one.
    const runs = Array.from({ length: SIZE_FACTOR }, () => prepare(smallSize));
    small = Math.min(small, cpuMs(() => runs.forEach((run) => run())) / SIZE_FACTOR);
    if (large <= MAX_COST_FACTOR * small) return undefined;
  }
  return `size ${smallSize} costs ${small.toFixed(1)} ms, size ${size} costs ${large.toFixed(1)} ms`;
}

/** Repeated, these make the texts that parsers tend to rescan: one long word, many separators, many short segments. */
export const TEXT_UNITS: readonly string[] = ["a", " ", "/", "/a", "1", ":", "a.", "@"];
