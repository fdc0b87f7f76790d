/** When each step of the search last ran. The table is committed, so every clone continues the same rotation. No change outdates a row. */
import type { Step } from "./run-steps.ts";

export interface LastRun {
  readonly commit: string;
  /** In ISO 8601, so that dates compare as text. */
  readonly date: string;
  readonly result: string;
  /** 0 if it is unknown. */
  readonly minutes: number;
}

export type LastRuns = Map<string, LastRun>;

export const LAST_RUNS_FILE = "scripts/release/searched.tsv";
const HEADER = "# step\tcommit\tdate\tresult\tminutes";

export function parseLastRuns(text: string): LastRuns {
  const lines = text.split("\n").filter((line) => line !== "" && line !== HEADER);
  const rows = lines.map((line) => line.split("\t") as [string, string, string, string, string]);
  return new Map(rows.map(([name, commit, date, result, minutes]) => [name, { commit, date, result, minutes: Number(minutes) }]));
}

export function formatLastRuns(runs: LastRuns): string {
  const lines = Array.from(runs, ([name, { commit, date, result, minutes }]) => [name, commit, date, result, minutes].join("\t"));
  return `${[HEADER, ...lines.toSorted()].join("\n")}\n`;
}

/** Steps without a recorded run come first. */
export function oldestFirst(steps: readonly Step[], runs: LastRuns): Step[] {
  const dateOf = ({ name }: Step): string => runs.get(name)?.date ?? "";
  return steps.toSorted((a, b) => dateOf(a).localeCompare(dateOf(b)));
}

/** A step is never interrupted, so it starts only if its last run would fit. */
export function fits({ name }: Step, runs: LastRuns, minutesLeft: number): boolean {
  return (runs.get(name)?.minutes ?? 0) < minutesLeft;
}
