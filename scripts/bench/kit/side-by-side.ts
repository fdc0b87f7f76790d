/** Measures the overhead of a feature by alternating runs with it off and on. */
import type { Findings } from "./benchmark.ts";
import type { Rate } from "./launch-rate.ts";

/** Each round uses ABBA order, so that a machine that gradually slows down does not bias one side. */
const ORDER = ["off", "on", "on", "off"] as const;

export type Side = (typeof ORDER)[number];

export interface Both<T> {
  readonly off: T;
  readonly on: T;
}

export async function alternateRuns<T>(rounds: number, measure: (side: Side) => Promise<T>): Promise<Both<T[]>> {
  const done: Both<T[]> = { off: [], on: [] };
  for (const side of Array.from({ length: rounds }, () => ORDER).flat()) done[side].push(await measure(side));
  return done;
}

export function formatComparison({ off, on }: Both<number>): string {
  return `off ${Math.round(off)}  on ${Math.round(on)}  (${on > off ? "+" : ""}${Math.round((on / off - 1) * 100)} %)`;
}

/** Compares the leader's peak throughput and CPU cost with the feature off and on. */
export async function sideBySide(
  {
    name,
    key,
    rounds = 1,
    what = "launches",
  }: { readonly name: string; readonly key: string; readonly rounds: number | undefined; readonly what?: "launches" | "lives" },
  measure: (side: Side) => Promise<Rate>,
): Promise<Omit<Findings, "conditions">> {
  const rates = await alternateRuns(rounds, measure);
  const both = (of: (rate: Rate) => number): Both<number> => ({ off: mean(rates.off.map(of)), on: mean(rates.on.map(of)) });
  const perSecond = both((rate) => rate.perSecond);
  const cost = both((rate) => rate.cost["leader"]!);
  const samples = rates.on.reduce((sum, { series }) => sum + series.length, 0);
  return {
    report: { [`${key}_${what}_per_s`]: perSecond, [what === "launches" ? `${key}_leader_cost_us` : `${key}_${what}_leader_cost_us`]: cost },
    lines: [
      { name: `${name}: ${what} a second`, value: formatComparison(perSecond), samples },
      { name: `  leader's processor time for one ${what === "launches" ? "launch" : "life"}, µs`, value: formatComparison(cost), samples },
    ],
  };
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
