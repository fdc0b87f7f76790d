/** Runs a benchmark on another checkout and on this one in turn, and reports the ratios of their figures. */
import type { Findings, Line } from "./benchmark.ts";
import { percentile, round } from "./samples.ts";
import { alternateRuns, type Both } from "./side-by-side.ts";

/** Each round measures the other checkout, this one twice, and the other one again. `isQuick` measures each only once. */
export async function compare(name: string, rounds: number, measure: (isBaseline: boolean) => Promise<Findings>, isQuick = false): Promise<Findings> {
  const runs = isQuick ? { off: [await measure(true)], on: [await measure(false)] } : await alternateRuns(rounds, (side) => measure(side === "off"));
  const failure = [...runs.off, ...runs.on].find((run) => run.failure !== undefined)?.failure;
  if (failure !== undefined) throw new Error(failure);
  const names = Object.keys(runs.on[0]!.figures ?? {});
  if (names.length === 0) throw new Error(`${name} has no figures that can be compared`);
  const valuesOf = (findings: readonly Findings[], figure: string): number[] => findings.map(({ figures }) => figures![figure]!);
  const samples = names.map((figure) => [figure, { off: valuesOf(runs.off, figure), on: valuesOf(runs.on, figure) }] as const);
  return {
    report: { [`${name}_compared`]: Object.fromEntries(samples.map(([figure, { off, on }]) => [figure, { baseline: off, own: on }])) },
    lines: samples.map(([figure, both]) => ratioLine(`${name}: ${figure}`, both)),
    conditions: runs.on[0]!.conditions,
  };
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
