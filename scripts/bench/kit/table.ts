/** The findings as people read them. */
import type { Findings, Line } from "./benchmark.ts";
import type { Machine } from "./machine.ts";

export function table(machine: Machine, findings: readonly Findings[]): string {
  const lines = findings.flatMap((each) => each.lines);
  const width = (column: (line: Line) => string): number => Math.max(0, ...lines.filter(({ goal }) => goal !== undefined).map((line) => column(line).length));
  const nameWidth = Math.max(0, ...lines.map(({ name }) => name.length));
  const valueWidth = width(({ value }) => value);
  const goalWidth = width(({ goal = "" }) => goal);
  const unit = `one etcd commit ${machine.commit_ms.p50} ms`;
  const row = ({ name, value, samples, goal, met }: Line): string => {
    const basis = samples === undefined ? "" : `  (${samples} ${samples === 1 ? "sample" : "samples"}; ${unit})`;
    if (goal === undefined) return `${name.padEnd(nameWidth)}  ${value}${basis}`;
    return `${name.padEnd(nameWidth)}  ${value.padEnd(valueWidth)}  ${goal.padEnd(goalWidth)}  ${(met === true ? "met" : "MISSED").padEnd(6)}${basis}`;
  };
  return [
    `${machine.cpu}, ${machine.cores} cores, ${machine.memory_mb} MB, ${machine.os}, Node ${machine.node}, etcd ${machine.etcd}, load before ${machine.load_before}`,
    "",
    ...lines.map(row),
    "",
    ...findings.flatMap((each) => each.conditions).map((condition) => `* ${condition}`),
  ].join("\n");
}
