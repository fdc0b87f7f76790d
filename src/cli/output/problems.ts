/** Shows problems in `mesarch status`. */
import { commandLines, type Problem } from "../../core/model/problems/problem.ts";
import { printable } from "../../util/base/printable.ts";
import type { Colors } from "./color.ts";

export type Line = [label: string, text: string];

/** @param output the last lines of its failed task. */
export function problemLines(problem: Problem, colors: Colors, output: readonly string[] = []): Line[] {
  const { workload, cause, remedy, severity } = problem;
  const paint = severity === "failure" ? colors.red : colors.yellow;
  const text = workload === undefined ? paint(printable(cause)) : `${paint(printable(workload.name))}: ${printable(cause)}`;
  const rest = [...output, printable(remedy), ...commandLines(problem).map((each) => `  ${printable(each)}`)];
  return [[printable(labelOf(problem)), text], ...rest.map((line): Line => ["", line])];
}

/** The problems of workloads are indented below their summary. */
function labelOf({ kind, workload, state, isImpaired }: Problem): string {
  if (workload !== undefined) return `  ${state ?? kind}`;
  if (kind === "host") return isImpaired ? "Host" : "Lost host";
  return kind === "restore" ? "Restore" : "Warning";
}
