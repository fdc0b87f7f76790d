/** Runs a benchmark on another checkout and on this one in turn, and reports the ratios of their figures. */
import type { Findings, Line } from "./benchmark.ts";
import { percentile, round } from "./samples.ts";
import { alternateRuns, type Both } from "./side-by-side.ts";

/**
 * | order       | runs                                                                    |
 * | ----------- | ----------------------------------------------------------------------- |
 * | alternating | in each round: the other checkout, this one twice, the other one again  |
 * | once        | the other checkout, then this one                                       |
 * | together    | both at the same time, for a benchmark that mostly waits                |
 */
export type Order = "alternating" | "once" | "together";

type Measure = (isBaseline: boolean) => Promise<Findings>;

export async function compare(name: string, rounds: number, measure: Measure, order: Order = "alternating"): Promise<Findings> {
  const runs = await runBoth(rounds, measure, order);
  const failure = [...runs.off, ...runs.on].find((run) => run.failure !== undefined)?.failure;
  if (failure !== undefined) throw new Error(failure);
  const names = Object.keys(runs.on[0]!.figures ?? {});
  if (names.length === 0) throw new Error(`${name} has no figures that can be compared`);
  const valuesOf = (findings: readonly Findings[], figure: string): number[] => findings.map(({ figures }) => figures![figure]!);
  const samples = names.map((figure) => [figure, { off: valuesOf(runs.off, figure), on: valuesOf(runs.on, figure) }] as const);
  return {
    report: {
      [`${name}_compared`]: Object.fromEntries(samples.map(([figure, { off, on }]) => [figure, { baseline: off, own: on }])),
      [`${name}_reports`]: { baseline: runs.off.map(({ report }) => report), own: runs.on.map(({ report }) => report) },
    },
    lines: samples.map(([figure, both]) => ratioLine(`${name}: ${figure}`, both)),
    conditions: runs.on[0]!.conditions,
  };
}

async function runBoth(rounds: number, measure: Measure, order: Order): Promise<Both<Findings[]>> {
  if (order === "alternating") return alternateRuns(rounds, (side) => measure(side === "off"));
  if (order === "once") return { off: [await measure(true)], on: [await measure(false)] };
  const [baseline, own] = [measure(true), measure(false)];
  // If one fails, the other must still remove its cluster.
  await Promise.allSettled([baseline, own]);
  return { off: [await baseline], on: [await own] };
}

/** The ratio is that of the medians. All runs are shown, so that a reader can tell a difference from noise. */
export function ratioLine(name: string, { off, on }: Both<readonly number[]>): Line {
  const list = (values: readonly number[]): string => values.map(round).join(", ");
  return { name, value: `${(median(on) / median(off)).toFixed(2)} x  (here ${list(on)}; baseline ${list(off)})` };
}

function median(values: readonly number[]): number {
  const negated = values.map((value) => -value);
  return (percentile(values, 0.5) - percentile(negated, 0.5)) / 2;
}
